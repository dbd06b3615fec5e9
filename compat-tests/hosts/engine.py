"""A real Docker engine on the network of run.sh, and stand-ins for the images that people run."""

import json
import os
import shutil
import subprocess
from pathlib import Path

from hosts import CAPTURED, DIRECTORY, HERE, succeed, wait_for

CACHE = Path(os.environ["KEDGE_CACHE"])
PROGRAMS = [CACHE / "docker" / name for name in ("debian/usr/bin", "debian/usr/sbin", "conda/bin")]
os.environ["PATH"] = ":".join([*map(str, PROGRAMS), os.environ["PATH"]])
os.environ |= {"DOCKER_HOST": "unix:///run/docker.sock", "DOCKER_CONFIG": str(DIRECTORY / "docker-client")}
CONTAINERD = "/run/containerd/containerd.sock"
JAVA_HOME = Path("/usr/bin/java").resolve().parents[1]
# The images get Java and Apache Kafka's libraries from this machine.
SHARED = [f"{path}:{path}:ro" for path in (JAVA_HOME, *Path("/etc").glob("java*"))] + [f"{CACHE}/m2:/opt/maven:ro"]
# Writes each variable with the prefix $1 as a property, as all these images do.
FROM_VARIABLES = """properties() { env | sed -n "/_OPTS=/d; s/^$1//p" | awk -F= '{ k = tolower($1); gsub("_", ".", k); print k substr($0, length($1) + 1) }'; }"""


def docker(*arguments):
    return succeed("docker", *arguments)


def in_background(*command):
    with (DIRECTORY / f"{command[0]}.log").open("a") as log:
        return subprocess.Popen(command, stdout=log, stderr=log)


def start_containerd():
    """Its plugin `opt` would create a directory outside the test's."""
    config = f'version = 2\nroot = "{DIRECTORY}/containerd"\n'
    config += 'disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n'
    Path("/run/containerd.toml").write_text(config)
    in_background("containerd", "--config=/run/containerd.toml")
    wait_for("containerd", Path(CONTAINERD).exists)


def start():
    config = {
        "cgroup-parent": f"/{Path(os.environ['KEDGE_HOSTS_CGROUP']).name}-docker",
        "containerd": CONTAINERD,
        "data-root": f"{DIRECTORY}/docker",
        "deprecated-key-path": "/run/docker-key.json",
        "ip-masq": False,
        "iptables": False,
    }
    Path("/run/daemon.json").write_text(json.dumps(config))
    process = in_background("dockerd", "--config-file=/run/daemon.json")
    wait_for("Docker", lambda: subprocess.run(["docker", "info"], check=False, **CAPTURED).returncode == 0, 120)
    return process


def build(name, version, home, script, *instructions):
    """An image with BusyBox and this version of Apache Kafka, which starts this script."""
    root = DIRECTORY / "images" / name.replace("/", "-")
    succeed(HERE / "install_kafka.sh", root.relative_to(DIRECTORY), home, version)
    libraries = succeed(
        "ldd", JAVA_HOME / "bin/java", *JAVA_HOME.glob("lib/server/libjvm.so"), JAVA_HOME / "lib/libzip.so"
    )
    for path in {Path(word) for word in libraries.split() if word[0] == "/" and not word.startswith(str(JAVA_HOME))}:
        # The image has no ld.so.conf, which may have led to another compiler's libraries.
        target = root / (path.relative_to("/") if path.name.startswith("ld-") else f"lib/{path.name}")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)
    for directory in ("bin", "tmp", "etc/kafka", "var/lib/kafka/data", "opt/bitnami/kafka/config"):
        (root / directory).mkdir(parents=True, exist_ok=True)
        (root / directory).chmod(0o777 if directory != "bin" else 0o755)
    shutil.copy(CACHE / "docker/debian/bin/busybox", root / "bin")
    for applet in set(succeed(root / "bin/busybox", "--list").split()) - {"busybox"}:
        (root / "bin" / applet).symlink_to("busybox")
    (root / "start").write_text(f"{FROM_VARIABLES}\n{script}\n")
    succeed("tar", "-cf", f"{root}.tar", "-C", root, ".")
    changes = [f"ENV PATH={JAVA_HOME}/bin:/bin", 'CMD ["/bin/sh", "/start"]', *instructions]
    docker("import", *(f"--change={change}" for change in changes), f"{root}.tar", name)


def with_binary(image, binary, name):
    """Kedge's image with another binary."""
    container = docker("create", image)
    docker("cp", "--follow-link", binary, f"{container}:/usr/bin/kedge")
    docker("commit", container, name)
    docker("rm", container)


def killing(before="-", after="-"):
    """An environment whose `docker` kills its process group at a call that matches one of these shell patterns."""
    script = DIRECTORY / "killing/docker"
    script.parent.mkdir(exist_ok=True)
    lines = [
        "#!/bin/sh",
        f'case "$*" in {before}) kill -KILL 0; esac',
        f'{shutil.which("docker")} "$@" || exit',
        f'case "$*" in {after}) kill -KILL 0; esac',
    ]
    script.write_text("\n".join([*lines, ""]))
    script.chmod(0o755)
    return os.environ | {"PATH": f"{script.parent}:{os.environ['PATH']}"}


def build_images():
    """Returns the name of Kedge's image."""
    build(
        "wurstmeister/kafka",
        "2.8.2",
        "/opt/kafka",
        """{ echo broker.id=-1; echo log.dirs=/kafka/kafka-logs-$HOSTNAME; properties KAFKA_; } >/opt/kafka/config/server.properties
exec /opt/kafka/bin/kafka-server-start.sh /opt/kafka/config/server.properties""",
        "VOLUME /kafka",
    )
    build(
        "confluentinc/cp-kafka",
        "2.8.2",
        "/usr",
        """{ echo log.dirs=/var/lib/kafka/data; properties KAFKA_; } >/etc/kafka/kafka.properties
exec /usr/bin/kafka-server-start.sh /etc/kafka/kafka.properties""",
        "USER 1000:1000",
        "VOLUME /var/lib/kafka/data",
    )
    # Its shell stays the first process, and passes no signal on.
    build(
        "bitnami/kafka",
        "2.8.2",
        "/opt/bitnami/kafka",
        """{ echo log.dirs=/bitnami/kafka/data; properties KAFKA_CFG_; } >/opt/bitnami/kafka/config/server.properties
/opt/bitnami/kafka/bin/kafka-server-start.sh /opt/bitnami/kafka/config/server.properties; echo The broker has exited.""",
        "USER 1001",
    )
    build("apache/kafka", "4.4.0", "/opt/kafka", "exit 1", "USER 1000:1000", "VOLUME /var/lib/kafka/data")
    zookeeper = "org.apache.zookeeper.server.ZooKeeperServerMain"
    start = f"KAFKA_OPTS=-Dzookeeper.admin.enableServer=false exec /opt/kafka/bin/kafka-run-class.sh {zookeeper} 2181 /tmp/data"
    build("zookeeper", "3.9.2", "/opt/kafka", start)
    return docker("load", "--input", DIRECTORY / "kedge.tar").split()[-1]
