"""Brokers in Docker containers go forward under load, come back, and end on Apache Kafka 4 without ZooKeeper.

Compose has created two of them, and `docker run` the third. Each publishes its port at an address of its own, with the name kafkaN.
"""

import json
import os
import re
import subprocess
from pathlib import Path

import bundle
import clients
import engine
from engine import SHARED, docker
from hosts import CAPTURED, DIRECTORY, succeed
from scenario import main, step

CONTAINERS = {1001: "shop-a-1", 2: "shop-b-1", 3: "third"}
ADDRESSES = {"zookeeper": "10.94.0.100", "kafka1": "10.94.0.101", "kafka2": "10.94.0.102", "kafka3": "10.94.0.103"}
# The engine's own DNS needs iptables.
EXTRA_HOSTS = [f"{name}:{address}" for name, address in ADDRESSES.items()]
COMPOSE_FILE = DIRECTORY / "compose.yaml"
OWN_FILE = "/etc/kafka/own/truststore.jks"
STATE = {}


def variables(number, prefix="KAFKA_"):
    settings = {
        "LISTENERS": "PLAINTEXT://:9092",
        "ADVERTISED_LISTENERS": f"PLAINTEXT://kafka{number}:9092",
        "ZOOKEEPER_CONNECT": "zookeeper:2181",
        "MIN_INSYNC_REPLICAS": "2",
        "OFFSETS_TOPIC_NUM_PARTITIONS": "6",
        "TRANSACTION_STATE_LOG_NUM_PARTITIONS": "4",
        "LOG_CLEANER_DEDUPE_BUFFER_SIZE": "16777216",
    } | ({"BROKER_ID": str(number)} if number > 1 else {})
    return {prefix + key: value for key, value in settings.items()}


def services():
    def broker(number, image, **more):
        common = {"restart": "always", "extra_hosts": EXTRA_HOSTS, "depends_on": ["zookeeper"], "volumes": SHARED}
        ports = [f"{ADDRESSES[f'kafka{number}']}:9092:9092"]
        return common | {"image": image, "environment": variables(number), "ports": ports} | more

    zookeeper = {"image": "zookeeper", "ports": [f"{ADDRESSES['zookeeper']}:2181:2181"], "volumes": SHARED}
    first = broker(1, "wurstmeister/kafka")
    first["ports"].append("9999")
    second = broker(
        2, "confluentinc/cp-kafka", volumes=[*SHARED, "data:/var/lib/kafka/data"], networks=["default", "other"]
    )
    second["environment"]["KAFKA_OPTS"] = f"-Dexample.truststore={OWN_FILE}"
    second["environment"]["KAFKA_SSL_KEY_PASSWORD"] = "s3cret-of-b"
    second["healthcheck"] = {"test": "test -e /usr/bin/kafka-server-start.sh", "interval": "5s"}
    return {"zookeeper": zookeeper, "a": first, "b": second}


def compose(present, *arguments):
    COMPOSE_FILE.write_text(json.dumps({"services": present, "volumes": {"data": {}}, "networks": {"other": {}}}))
    overrides = [f"--file={path}" for path in DIRECTORY.glob("run/*/compose.override.yaml")]
    return succeed("docker-compose", "--project-name=shop", f"--file={COMPOSE_FILE}", *overrides, *arguments)


def run_third(name, *options):
    shared = [f"--volume={it}" for it in SHARED] + [f"--add-host={it}" for it in EXTRA_HOSTS]
    environment = [f"--env={key}={value}" for key, value in variables(3, "KAFKA_CFG_").items()]
    publish = f"--publish={ADDRESSES['kafka3']}:9092:9092"
    docker(
        "run",
        "--detach",
        f"--name={name}",
        "--network=shop_default",
        publish,
        *shared,
        *environment,
        *options,
        "bitnami/kafka",
    )


def inspect(name):
    return json.loads(docker("inspect", name))[0]


def is_new(mount):
    """The new containers also get the node's directory, and the empty volume that Apache Kafka's image asks for."""
    return "/run/node-" in mount["Source"] or (
        mount["Destination"] == "/var/lib/kafka/data" and mount["Name"] != "shop_data"
    )


def identities():
    """What has to stay the same through every replacement."""

    def identity(container):
        mounts = {(it.get("Name", it["Source"]), it["Destination"]) for it in container["Mounts"] if not is_new(it)}
        ports = {
            port: it[0]["HostPort"]
            for port, it in container["NetworkSettings"]["Ports"].items()
            if it and port != "9093/tcp"
        }
        policy = container["HostConfig"]["RestartPolicy"]["Name"]
        return container["Config"]["Hostname"], mounts, ports, sorted(container["NetworkSettings"]["Networks"]), policy

    return [identity(inspect(name)) for name in CONTAINERS.values()]


def images():
    return [inspect(name)["Config"]["Image"] for name in CONTAINERS.values()]


def kedge(line, *codes):
    result = subprocess.run(
        [os.environ["KEDGE_BIN"], *line.split()], cwd=DIRECTORY, check=False, timeout=1200, **CAPTURED
    )
    print(f"$ kedge {line}\n{result.stdout}")
    assert result.returncode in codes, f"the exit code is {result.returncode}, and not in {codes}"
    return " ".join(result.stdout.split())


def plan(with_containers=True):
    succeed("rm", "-rf", DIRECTORY / "plan")
    kedge("migrate plan --zookeeper zookeeper:2181 --route combined --out plan", 0, 2)
    lines = ["connection=local", "sudo=false", f"kedge={os.environ['KEDGE_BIN']}", f"directory={DIRECTORY}/run"]
    lines += [f"kedge.image={STATE['image']}", "kafka4.image=apache/kafka"]
    lines += [f"node.{node}.{'container' if with_containers else 'unit'}={name}" for node, name in CONTAINERS.items()]
    with (DIRECTORY / "plan/inventory.properties").open("a") as file:
        file.write("\n".join([*lines, ""]))


def run(options, code=0):
    cluster = json.loads((DIRECTORY / "plan/plan.json").read_text())["cluster_id"]
    return kedge(f"migrate run plan --execute --cluster={cluster} --quiet-period=1 --wait-timeout=180 {options}", code)


def support_bundle(code):
    kedge("support-bundle --plan plan --output case.tar.gz", code)
    files = bundle.read(DIRECTORY / "case.tar.gz", ["s3cret"])
    assert "ssl.key.password=[hidden]" in files["hosts/node-2/settings/in-use.properties"]
    assert all("started" in files[f"hosts/node-{node}/logs/docker.log"] for node in CONTAINERS)
    return files


@step
def create_cluster():
    Path("/run/hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{it} {name}\n" for name, it in ADDRESSES.items()))
    for address in ADDRESSES.values():
        succeed("ip", "address", "add", f"{address}/24", "dev", "switch")
    engine.start_containerd()
    STATE["engine"] = engine.start()
    STATE["image"] = engine.build_images()
    compose(services(), "up", "--detach")
    docker("exec", "shop-b-1", "sh", "-c", f"umask 077; mkdir {Path(OWN_FILE).parent}; echo by hand >{OWN_FILE}")


@step
def data_in_the_writable_layer_is_refused():
    run_third("third", "--user=0")
    clients.wait_until_in_sync()
    plan(with_containers=False)
    assert "it runs in a container" in run("", 3)
    plan()
    before = inspect("third")["State"]["StartedAt"]
    assert "its log directory /bitnami/kafka/data is not on a volume" in run("", 3)
    assert inspect("third")["State"]["StartedAt"] == before
    docker("exec", "third", "killall", "java")
    docker("wait", "third")
    docker("rm", "third")


@step
def the_containers_get_kedge():
    succeed("install", "-d", "-o", "1001", DIRECTORY / "third")
    run_third("third", "--restart=unless-stopped", f"--volume={DIRECTORY}/third:/bitnami/kafka")
    clients.wait_until_in_sync()
    clients.seed()
    clients.start_load()
    STATE["identities"], STATE["images"] = identities(), images()
    plan()
    support_bundle(2)
    run("--approve other-brokers --until migrate")
    assert "kafka_server_" in support_bundle(0)["hosts/node-3/metrics.txt"]
    assert images() == [STATE["image"]] * 3 and identities() == STATE["identities"]
    clients.check()


@step
def going_back_restores_the_containers():
    run("--back")
    assert images() == STATE["images"] and identities() == STATE["identities"]
    assert docker("exec", "shop-b-1", "cat", OWN_FILE) == "by hand"
    assert not re.search("Recreate|Creat", compose(services(), "up", "--detach"))
    clients.check()


@step
def the_containers_end_on_apache_kafka_4():
    output = run("--approve other-brokers,finalize,upgrade-features,clean-up")
    assert images() == ["apache/kafka"] * 3 and identities() == STATE["identities"]
    assert inspect("shop-b-1")["State"]["Health"]["Status"] == "healthy"
    assert "Remove zookeeper from its depends_on" in output and "You can stop ZooKeeper" in output
    removable = output.partition("Keep all other files:")[2].partition("These old files")[0]
    docker("rmi", *re.findall(r"the image (\S+)", removable))
    succeed("rm", *re.findall(r": (/\S+)", removable))
    assert len(docker("ps", "--all", "--quiet").split()) == 4
    clients.check()


@step
def compose_creates_the_same_containers_without_zookeeper():
    docker("rm", "--force", "shop-zookeeper-1")
    present = {name: service | {"depends_on": []} for name, service in services().items() if name != "zookeeper"}
    for name in present:
        compose(present, "up", "--detach", "--force-recreate", "--renew-anon-volumes", name)
        clients.wait_until_in_sync()
    assert images() == ["apache/kafka"] * 3
    assert [it[:2] + it[3:] for it in identities()] == [it[:2] + it[3:] for it in STATE["identities"]]
    clients.check()


@step
def the_engine_restarts():
    clients.stop_load()
    STATE["engine"].terminate()
    STATE["engine"].wait()
    engine.start()
    clients.wait_until_in_sync()
    clients.start_load()
    clients.check()


main()
