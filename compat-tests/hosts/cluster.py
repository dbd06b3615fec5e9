"""Builds the Apache Kafka 2.8 cluster, and checks what its hosts run."""

import clients
from hosts import DIRECTORY, HERE, HOSTS, KAFKA1, succeed, wait_for

ORIGINAL = "/opt/kafka/bin/../libs/"
KEDGE = "/opt/kedge/bin/kedge server "
APACHE_4 = "/opt/kafka-4/bin/../libs/"
EXPORT_LOGIN = ". /etc/kafka/environment; export KAFKA_OPTS"
AS_ADMIN = "--bootstrap-server kafka1:9092 --command-config admin.properties"


def tool(arguments, home="/opt/kafka"):
    return KAFKA1.shell(f"{EXPORT_LOGIN}; {home}/bin/kafka-run-class.sh {arguments}", "ops")


def create_users():
    tool("org.apache.zookeeper.ZooKeeperMain -server kafka1 create /kafka '' sasl:kafka:cdrwa,world:anyone:r")
    for user in ("broker", "admin", "app"):
        credential = f"'SCRAM-SHA-512=[password={user}-s3cret]'"
        tool(f"kafka.admin.ConfigCommand --zookeeper kafka1:2181/kafka --alter --user {user} --add-config {credential}")


def set_dynamic_configs():
    keystore = [
        "keystore.location=/etc/kafka/renewed.jks",
        "keystore.password=store-s3cret",
        "key.password=store-s3cret",
    ]
    for entity, configs in {
        "--user app": "producer_byte_rate=1048576,consumer_byte_rate=4194304",
        "--broker-defaults": "log.retention.ms=2592000000",
        "--broker 2": ",".join(f"listener.name.client.ssl.{it}" for it in keystore),
    }.items():
        tool(f"kafka.admin.ConfigCommand {AS_ADMIN} --alter {entity} --add-config {configs}")


def create(is_secured, start_brokers=None):
    for host in HOSTS:
        succeed(HERE / "install_system.sh", host.name)
        succeed(HERE / "install_kafka.sh", host.name, "/opt/kafka", "2.8.2")
        succeed(HERE / "install_kafka.sh", host.name, "/opt/kafka-3.9", "3.9.2")
        succeed(HERE / "install_kafka.sh", host.name, "/opt/kafka-4", "4.4.0")
    succeed(HERE / "install_units.sh")
    for host in HOSTS:
        host.boot()
    if is_secured:
        succeed(HERE / "install_security.sh")
    KAFKA1.shell("systemctl enable --now zookeeper")
    wait_for("ZooKeeper", lambda: KAFKA1.test(": </dev/tcp/kafka1/2181"))
    if is_secured:
        create_users()
    if start_brokers:
        start_brokers()
    for host in HOSTS:
        if not start_brokers:
            host.shell("systemctl enable --now kafka")
        (DIRECTORY / f"{host.name}.files").write_text(host.files())
    clients.wait_until_in_sync()
    clients.seed()
    if is_secured:
        set_dynamic_configs()
    clients.start_load()


def invocations():
    """The IDs that systemd gives to each start of the brokers' units."""
    return [host.show("InvocationID") for host in HOSTS]


def assert_runs(program, hosts=HOSTS, unit="kafka"):
    for host in hosts:
        processes = host.processes(unit)
        assert [line.split()[0] for line in processes if program in line] == ["kafka"], f"{host.name}: {processes}"


def assert_is_original():
    assert_runs(ORIGINAL)
    for host in HOSTS:
        changed = set(host.files().splitlines()) ^ set((DIRECTORY / f"{host.name}.files").read_text().splitlines())
        assert not changed, f"{host.name}: {changed}"
        assert "kedge" not in host.show("DropInPaths")
