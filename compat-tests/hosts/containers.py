"""Brokers in Docker containers go forward under load, come back, and end on Apache Kafka 4 without ZooKeeper.

Compose has created two of them, and `docker run` the third. Each publishes its port at an address of its own, with the name kafkaN.

Two further clusters have the rolling operations: one that is migrated to Kedge, and one that began in KRaft mode on
Kedge 0.2.0.
"""

import functools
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

CONTAINERS = ["shop-a-1", "shop-b-1", "third"]
ADDRESSES = {"zookeeper": "10.94.0.100", "kafka1": "10.94.0.101", "kafka2": "10.94.0.102", "kafka3": "10.94.0.103"}
# The engine's own DNS needs iptables.
EXTRA_HOSTS = [f"{name}:{address}" for name, address in ADDRESSES.items()]
COMPOSE_FILE = DIRECTORY / "compose.yaml"
# The first cluster's clean-up removes them.
OLD_IMAGES = DIRECTORY / "old-images.tar"
OWN_FILE = "/etc/kafka/own/truststore.jks"
RELEASE = engine.CACHE / "last-release/bin/kedge"
# It stands for another image before an upgrade.
MOVING_TAG = "kedge:latest"
KRAFT_CLUSTER = "MkU3OEVBNTcwNTJENDM2Qg"
PACE = "--quiet-period=1 --wait-timeout=180"
# In the first cluster, the first broker generates its ID.
STATE = {"first_id": 1001}


def variables(number, prefix="KAFKA_"):
    settings = {
        "LISTENERS": "PLAINTEXT://:9092",
        "ADVERTISED_LISTENERS": f"PLAINTEXT://kafka{number}:9092",
        "ZOOKEEPER_CONNECT": "zookeeper:2181",
        "MIN_INSYNC_REPLICAS": "2",
        "OFFSETS_TOPIC_NUM_PARTITIONS": "6",
        "TRANSACTION_STATE_LOG_NUM_PARTITIONS": "4",
        "LOG_CLEANER_DEDUPE_BUFFER_SIZE": "16777216",
    } | ({"BROKER_ID": str(number)} if number > 1 or STATE["first_id"] == 1 else {})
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


def kraft_variables(number):
    return {
        "CLUSTER_ID": KRAFT_CLUSTER,
        "KAFKA_NODE_ID": str(number),
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka1:9093,2@kafka2:9093,3@kafka3:9093",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
        "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://kafka{number}:9092",
        "KAFKA_MIN_INSYNC_REPLICAS": "2",
    }


def kraft_services():
    def node(number, volume):
        ports = [f"{ADDRESSES[f'kafka{number}']}:{port}:{port}" for port in (9092, 9093)]
        common = {"image": MOVING_TAG, "restart": "always", "extra_hosts": EXTRA_HOSTS}
        return common | {"environment": kraft_variables(number), "ports": ports, "volumes": [volume]}

    return {"a": node(1, "/var/lib/kafka/data"), "b": node(2, "data:/var/lib/kafka/data")}


def run_third_in_kraft_mode(*options):
    hosts = [f"--add-host={it}" for it in EXTRA_HOSTS]
    environment = [f"--env={key}={value}" for key, value in kraft_variables(3).items()]
    ports = [f"--publish={ADDRESSES['kafka3']}:{port}:{port}" for port in (9092, 9093)]
    docker(
        "run", "--detach", "--name=third", "--restart=on-failure:3", *hosts, *environment, *ports, *options, MOVING_TAG
    )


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
    is_unused = mount["Destination"] == "/var/lib/kafka/data" and mount.get("Name") != "shop_data"
    return "/run/node-" in mount["Source"] or (is_unused and STATE["cluster"] != KRAFT_CLUSTER)


def identities():
    """What has to stay the same through every replacement."""

    def identity(container):
        mounts = {(it.get("Name", it["Source"]), it["Destination"]) for it in container["Mounts"] if not is_new(it)}
        ports = {
            port: it[0]["HostPort"]
            for port, it in container["NetworkSettings"]["Ports"].items()
            if it and port != "9093/tcp"
        }
        policy = container["HostConfig"]["RestartPolicy"]
        return container["Config"]["Hostname"], mounts, ports, sorted(container["NetworkSettings"]["Networks"]), policy

    return [identity(inspect(name)) for name in CONTAINERS]


def images():
    return [inspect(name)["Config"]["Image"] for name in CONTAINERS]


def of_each(*keys):
    return [functools.reduce(dict.get, keys, inspect(name)) for name in CONTAINERS]


def image_id(name):
    return docker("image", "inspect", "--format={{.Id}}", name)


def kedge(line, *codes, env=None):
    words = [os.environ["KEDGE_BIN"], *line.split()]
    result = subprocess.run(words, cwd=DIRECTORY, env=env, process_group=0, check=False, timeout=1200, **CAPTURED)
    print(f"$ kedge {line}\n{result.stdout}")
    assert result.returncode in codes, f"the exit code is {result.returncode}, and not in {codes}"
    return " ".join(result.stdout.split())


def add_to_inventory(*lines):
    with (DIRECTORY / "plan/inventory.properties").open("a") as file:
        file.write("\n".join([*lines, ""]))


def complete_inventory(key="container"):
    binary = os.environ["KEDGE_BIN"]
    add_to_inventory("connection=local", "sudo=false", f"kedge={binary}", f"directory={DIRECTORY}/run")
    add_to_inventory(
        *(f"node.{node}.{key}={name}" for node, name in zip((STATE["first_id"], 2, 3), CONTAINERS, strict=True))
    )


def plan(key="container", options=""):
    succeed("rm", "-rf", DIRECTORY / "plan")
    kedge(f"migrate plan --zookeeper zookeeper:2181 --route combined --out plan {options}", 0, 2)
    STATE["cluster"] = json.loads((DIRECTORY / "plan/plan.json").read_text())["cluster_id"]
    complete_inventory(key)
    add_to_inventory(f"kedge.image={STATE['image']}", "kafka4.image=apache/kafka")


def run(options, code=0):
    return kedge(f"migrate run plan --execute --cluster={STATE['cluster']} {PACE} {options}", code)


def rolling(arguments, code=0, **more):
    operation, _, options = arguments.partition(" ")
    return kedge(f"rolling {operation} plan --execute --cluster={STATE['cluster']} {PACE} {options}", code, **more)


def kill(arguments, **call):
    """Kills the command and the hosts' processes, before or after a call of Docker."""
    rolling(arguments, -9, env=engine.killing(**call))


def refused(arguments):
    before = of_each("State", "StartedAt")
    output = rolling(arguments, 3)
    assert of_each("State", "StartedAt") == before
    return output


def static_config(node, key):
    output = kedge(f"configs --bootstrap-server kafka1:9092 --describe --all --broker {node}", 0)
    return re.search(rf" {key}=(\S+)", output)[1]


def remember_containers():
    STATE["identities"], STATE["volumes"] = identities(), set(docker("volume", "ls", "--quiet").split())


def check_nothing_is_lost():
    assert identities() == STATE["identities"]
    assert STATE["volumes"] <= set(docker("volume", "ls", "--quiet").split())
    assert "replaced" not in docker("ps", "--all", "--format={{.Names}}")
    clients.check()


def start_third_and_load():
    succeed("install", "-d", "-o", "1001", DIRECTORY / "third")
    run_third("third", "--restart=unless-stopped", f"--volume={DIRECTORY}/third:/bitnami/kafka")
    start_load()


def start_load():
    clients.wait_until_in_sync()
    clients.seed()
    clients.start_load()


def remove_cluster():
    STATE["first_id"] = 1
    clients.stop_load()
    docker("rm", "--force", *docker("ps", "--all", "--quiet").split())
    docker("volume", "prune", "--force")
    succeed("rm", "-rf", clients.DELIVERIES, *(DIRECTORY / name for name in ("plan", "run", "third")))


def create_with_compose():
    compose(services(), "up", "--detach")
    docker("exec", "shop-b-1", "sh", "-c", f"umask 077; mkdir {Path(OWN_FILE).parent}; echo by hand >{OWN_FILE}")


def support_bundle(code):
    kedge("support-bundle --plan plan --output case.tar.gz", code)
    files = bundle.read(DIRECTORY / "case.tar.gz", ["s3cret"])
    assert "ssl.key.password=[hidden]" in files["hosts/node-2/settings/in-use.properties"]
    assert all("started" in files[f"hosts/node-{node}/logs/docker.log"] for node in (1001, 2, 3))
    return files


@step
def start_docker():
    # The nodes' users reach their files through it, as through /var/lib.
    DIRECTORY.chmod(0o755)
    Path("/run/hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{it} {name}\n" for name, it in ADDRESSES.items()))
    for address in ADDRESSES.values():
        succeed("ip", "address", "add", f"{address}/24", "dev", "switch")
    engine.start_containerd()
    STATE["engine"] = engine.start()
    STATE["image"] = engine.build_images()
    docker("save", f"--output={OLD_IMAGES}", "wurstmeister/kafka", "confluentinc/cp-kafka", "bitnami/kafka")


@step
def data_in_the_writable_layer_is_refused():
    create_with_compose()
    run_third("third", "--user=0")
    clients.wait_until_in_sync()
    plan(key="unit")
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
    start_third_and_load()
    plan()
    STATE["identities"], STATE["images"] = identities(), images()
    support_bundle(2)
    run("--approve other-brokers --until migrate")
    assert "kafka_server_" in support_bundle(0)["hosts/node-3/metrics.txt"]
    assert images() == [STATE["image"]] * 3 and identities() == STATE["identities"]
    clients.check()


@step
def a_container_restarts_during_the_migration():
    before = of_each("Id")
    kill("restart --nodes 3", after="'update --restart=no '*")
    assert "has not finished its restart" in run("--back", 3)
    rolling("restart --nodes 3")
    assert of_each("Id") == before and identities() == STATE["identities"]


@step
def going_back_restores_the_containers():
    (file,) = DIRECTORY.glob("run/node-2-*/files/migration.properties")
    text = file.read_text()
    file.write_text(f"{text}log.retention.ms=-1\n")
    assert "--accept-loss" in run("--back", 3)
    file.write_text(text)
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
def apache_kafka_is_reconfigured_after_the_clean_up():
    remember_containers()
    change = "configure --nodes 2 --set num.replica.fetchers=2"
    kill(change, before="'update --restart=always '*")
    assert "Apache Kafka 4.4 with the new settings" in rolling(change)
    assert static_config(2, "num.replica.fetchers") == "2"
    check_nothing_is_lost()


@step
def the_engine_restarts():
    clients.stop_load()
    STATE["engine"].terminate()
    STATE["engine"].wait()
    engine.start()
    clients.wait_until_in_sync()
    clients.start_load()
    clients.check()


@step
def a_second_cluster_is_migrated_without_the_clean_up():
    remove_cluster()
    docker("load", f"--input={OLD_IMAGES}")
    engine.with_binary(STATE["image"], os.environ["KEDGE_BIN"], MOVING_TAG)
    STATE["former"] = image_id(MOVING_TAG)
    create_with_compose()
    start_third_and_load()
    plan(options="--to kedge")
    add_to_inventory(f"kedge.image={MOVING_TAG}")
    run("--approve other-brokers,finalize")
    remember_containers()


def images_of_compose(present):
    described = json.loads(compose(present, "config", "--format=json"))["services"]
    return [image_id(described[name]["image"]) for name in "ab"]


@step
def the_upgrade_goes_back_although_the_tag_has_moved():
    assert "No node runs another version" in rolling("upgrade")
    docker("tag", STATE["image"], MOVING_TAG)
    old, new, before = STATE["former"], image_id(MOVING_TAG), of_each("Id")
    assert "The container is replaced" in kedge("rolling upgrade plan", 0)
    assert of_each("Id") == before
    kill("upgrade", after="rename*")
    assert "--approve other-nodes" in rolling("upgrade", 5)
    assert sorted(of_each("Image")) == sorted([old, old, new])
    # The second node is left with both its containers.
    kill("upgrade --approve other-nodes", before="rm*-replaced-by-kedge")
    kill("upgrade --back", after="rm*-replaced-by-kedge")
    assert "is taken back" in rolling("upgrade --back")
    assert of_each("Image") == [old] * 3
    assert old in images_of_compose(services())
    check_nothing_is_lost()


@step
def the_upgrade_is_killed_and_repeated():
    kill("upgrade --approve other-nodes", before="rename*")
    rolling("upgrade --approve other-nodes")
    assert images() == [MOVING_TAG] * 3 and of_each("Image") == [image_id(STATE["image"])] * 3
    assert images_of_compose(services()) == of_each("Image")[:2]
    check_nothing_is_lost()


@step
def a_change_with_which_a_container_does_not_start_goes_back():
    assert "num.partitions" in refused("configure --set num.partitions=many")
    assert "is not on a volume" in refused("configure --nodes 3 --set log.dirs=/bitnami/kafka/data,/tmp/more")
    (file,) = DIRECTORY.glob("run/node-2-*/files/migration.properties")
    text, before = file.read_text(), of_each("Id")
    # Only the start finds out that the broker's listener has this port. Docker then starts it again and again.
    assert "has exited on broker" in rolling("configure --nodes 2 --set kedge.admin.listen=0.0.0.0:9092", 3)
    kill("configure --back", before="'start shop-b-1'")
    rolling("configure --back")
    assert file.read_text() == text and of_each("Id") == before
    check_nothing_is_lost()


@step
def a_longer_retention_is_not_taken_back_by_accident():
    rolling("configure --nodes 2 --set log.retention.ms=-1")
    assert "--accept-loss" in refused("configure --back")


@step
def the_move_to_apache_kafka_goes_back():
    assert "apache/kafka is Apache Kafka 4.4" in kedge("rolling move plan --to apache-4", 0)
    kill("move --to apache-4", after="'start '[st]*")
    rolling("move --to apache-4 --back")
    assert images() == [MOVING_TAG] * 3
    check_nothing_is_lost()


@step
def the_move_to_apache_kafka_is_killed_and_repeated():
    kill("move --to apache-4", before="rm*-replaced-by-kedge")
    assert "keeps its feature levels" in rolling("move --to apache-4")
    assert images() == ["apache/kafka"] * 3
    check_nothing_is_lost()
    docker("rm", "--force", "shop-zookeeper-1")
    present = {name: service | {"depends_on": []} for name, service in services().items() if name != "zookeeper"}
    compose(present, "up", "--detach", "--force-recreate", "a")
    clients.wait_until_in_sync()
    assert images() == ["apache/kafka"] * 3
    remember_containers()


@step
def the_move_to_kedge_is_killed_and_repeated():
    kill("move --to kedge", after="rename*")
    rolling("move --to kedge --approve passive-voters")
    assert images() == [MOVING_TAG] * 3 and images_of_compose(services()) == of_each("Image")[:2]
    check_nothing_is_lost()


@step
def a_third_cluster_begins_in_kraft_mode():
    remove_cluster()
    engine.with_binary(STATE["image"], RELEASE, MOVING_TAG)
    STATE["cluster"], STATE["former"] = KRAFT_CLUSTER, image_id(MOVING_TAG)
    compose(kraft_services(), "up", "--detach")
    run_third_in_kraft_mode()
    clients.wait_until_in_sync()
    kedge("rolling inventory --bootstrap-server kafka1:9092 --out plan", 0)
    complete_inventory()


@step
def what_would_be_lost_is_refused():
    assert "does not run with a properties file" in refused("configure --set num.io.threads=4")
    add_to_inventory(f"kedge.image={STATE['image']}", "kafka4.image=apache/kafka")
    assert "Follow docs/apache-4.md" in refused("move --to apache-4")
    assert "its log directory /var/lib/kafka/data/log is not on a volume" in refused("upgrade")
    docker("stop", "third")
    docker("cp", "--archive", "third:/var/lib/kafka/data", DIRECTORY / "third")
    succeed("chown", "-R", "1001", DIRECTORY / "third")
    docker("rm", "third")
    run_third_in_kraft_mode(f"--volume={DIRECTORY}/third:/var/lib/kafka/data")
    start_load()
    docker("cp", COMPOSE_FILE, "third:/etc/kafka/secrets/own.jks")
    assert "writable layer of third: /etc/kafka/secrets/own.jks" in refused("upgrade")
    docker("exec", "--user=0", "third", "rm", "/etc/kafka/secrets/own.jks")
    add_to_inventory("node.2.container=third", "node.3.container=shop-b-1")
    assert "is not this node" in refused("restart")
    complete_inventory()


@step
def containers_with_variables_restart():
    remember_containers()
    before, starts = of_each("Id"), of_each("State", "StartedAt")
    add_to_inventory("kedge.image=")
    kill("restart", after="'update --restart=no '*")
    kill("restart", after="'update --restart='[ao]*")
    rolling("restart")
    assert of_each("Id") == before and not set(starts) & set(of_each("State", "StartedAt"))
    assert "set kedge.image" in refused("upgrade")
    check_nothing_is_lost()


@step
def containers_with_variables_are_upgraded():
    docker("tag", STATE["image"], MOVING_TAG)
    add_to_inventory(f"kedge.image={MOVING_TAG}")
    kill("upgrade", after="rename*")
    assert f"set the service's image to {MOVING_TAG}" in rolling("upgrade", 5)
    rolling("upgrade --back")
    assert of_each("Image") == [STATE["former"]] * 3
    kill("upgrade --approve other-nodes", before="rm*-replaced-by-kedge")
    rolling("upgrade --approve other-nodes")
    assert of_each("Image") == [image_id(MOVING_TAG)] * 3
    assert not re.search("Recreate|Creat", compose(kraft_services(), "up", "--detach"))
    check_nothing_is_lost()


main()
