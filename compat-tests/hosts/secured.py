"""A secured cluster takes the route combined under load: forward, back, and forward to Apache Kafka 4."""

import json
import re
import time

import bundle
import clients
import cluster
from cluster import APACHE_4, AS_ADMIN, KEDGE, ORIGINAL, assert_runs
from commands import (
    HOME,
    INVENTORY,
    PACE,
    PLAN,
    TRANSCRIPT,
    cluster_id,
    command,
    lose_zookeeper_and_old_files,
    plan,
    playbook,
    run,
    set_inventory,
)
from hosts import HOSTS, KAFKA1, KAFKA2, KAFKA3, wait_for
from scenario import main, step

DROP_IN = "/etc/systemd/system/kafka.service.d/zz-kedge.conf"
MIGRATION_FILE = "/var/lib/kedge-run/node-*/files/migration.properties"
TO_DUAL_WRITE = "--approve other-brokers --until migrate"


@step
def create_cluster():
    cluster.create(is_secured=True)


@step
def ansible_installs_kedge_and_shows_the_preview():
    plan("--route combined --from /etc/kafka/server.properties --command-config admin.properties")
    assert "first-broker" in playbook()
    cluster.assert_is_original()


@step
def a_wrong_inventory_changes_nothing():
    inventory, invocations = INVENTORY.read_text(), cluster.invocations()
    for settings, message in [
        ({"node.2.unit": "kafak.service"}, "broker 2 on kafka2: it runs in kafka.service, and not in kafak.service"),
        ({"node.1.unit": "zookeeper.service"}, "broker 1 on kafka1: it runs in kafka.service, and not in zookeeper"),
        ({"node.2.host": "kafka3", "node.3.host": "kafka2"}, "broker 2 on kafka3: this service is broker 3"),
        ({"node.3.host": "stranger@kafka3"}, "Permission denied"),
        ({"node.3.host": "guest@kafka3"}, "sudo: a password is required"),
        ({"sudo": "false"}, "set sudo=true"),
    ]:
        set_inventory(settings)
        try:
            assert message in run("", code=3)
        finally:
            INVENTORY.write_text(inventory)
    cluster.assert_is_original()
    assert cluster.invocations() == invocations
    for host in HOSTS:
        # A run takes its locks before it checks the hosts.
        assert not host.shell("find /var/lib -path '*/kedge-run/*' -type f -not -name lock")


@step
def a_slow_stop_outlasts_its_connection():
    pid = KAFKA2.show("MainPID")

    def disconnect(line):
        if "stopping broker 2" in line:
            wait_for("SIGTERM", lambda: KAFKA2.show("SubState") == "stop-sigterm")
            KAFKA2.shell(f"kill -STOP {pid}; kill -KILL $(pgrep --uid deploy --exact sshd)")

    assert "broker 2 on kafka2: the connection was lost" in run(TO_DUAL_WRITE, code=4, on_line=disconnect)
    # This is twice the unit's own TimeoutStopSec.
    time.sleep(4)
    KAFKA2.shell(f"kill -CONT {pid}")


@step
def the_next_run_reaches_dual_write():
    run(TO_DUAL_WRITE)
    assert_runs(KEDGE)
    for host in HOSTS:
        assert "shut down completed (kafka.server.KafkaServer)" in host.shell("journalctl -u kafka"), host.name
    clients.check()


@step
def a_support_bundle_has_the_journal_of_a_broker_that_is_down():
    KAFKA3.shell("systemctl stop kafka")
    output = command("./kedge support-bundle --plan plan --output case.tar.gz", codes=(2,))
    KAFKA3.shell("systemctl start kafka")
    assert "hosts/node-3: the metrics" in output and "hosts/node-2" not in output
    generated = re.findall(r"^password=(.+)", (PLAN / "controller-secret.properties").read_text(), re.MULTILINE)
    files = bundle.read(HOME / "case.tar.gz", ["s3cret", *generated])
    for node in ("hosts/node-2", "hosts/node-3"):
        assert "Kafka Server started" in files[f"{node}/logs/journal.log"]
        assert "zookeeper.connect=" in files[f"{node}/settings/in-use.properties"]
    assert "ActiveState=inactive" in files["hosts/node-3/service.txt"]
    assert "kafka_server_" in files["hosts/node-2/metrics.txt"]
    clients.wait_until_in_sync()


@step
def a_deleted_drop_in_is_restored_without_a_restart():
    invocations = cluster.invocations()
    KAFKA1.shell(f"rm {DROP_IN}")
    KAFKA2.shell(f"rm {DROP_IN}; systemctl daemon-reload")
    run(TO_DUAL_WRITE)
    assert all(host.test(f"test -e {DROP_IN}") for host in HOSTS)
    assert cluster.invocations() == invocations


@step
def a_rebooted_host_starts_kedge():
    KAFKA2.reboot()
    clients.wait_until_in_sync()
    assert_runs(KEDGE)


@step
def going_back_needs_the_original_installation():
    invocations = cluster.invocations()
    KAFKA3.shell("mv /opt/kafka /opt/removed")
    assert "broker 3 on kafka3: its original Apache Kafka is no longer in /opt/kafka/" in run("--back", code=3)
    KAFKA3.shell("mv /opt/removed /opt/kafka")
    assert cluster.invocations() == invocations


@step
def going_back_restores_the_hosts():
    run("--back")
    cluster.assert_is_original()
    clients.check()


@step
def a_crash_loop_pauses_the_run():
    def break_file(line):
        if "stopping broker 1" in line:
            KAFKA1.shell(f"echo num.partitions=many >>{MIGRATION_FILE}")

    assert "Kedge has exited on broker 1" in run(TO_DUAL_WRITE, code=3, on_line=break_file)
    wait_for("the limit of starts", lambda: KAFKA1.show("ActiveState") == "failed")
    assert int(KAFKA1.show("NRestarts")) > 1
    KAFKA1.shell(f"sed -i /=many/d {MIGRATION_FILE}")
    run("--approve other-brokers --until other-brokers")
    assert_runs(KEDGE)


@step
def ansible_restores_a_reverted_broker_and_stops_before_finalize():
    KAFKA3.shell(f"rm {DROP_IN}; systemctl daemon-reload; systemctl restart kafka")
    clients.wait_until_in_sync()
    assert_runs(ORIGINAL, [KAFKA3])
    output = playbook(kedge_cluster=cluster_id(), kedge_approve="other-brokers", kedge_options=PACE)
    assert "--approve finalize" in output
    assert_runs(KEDGE)


@step
def the_run_ends_on_apache_kafka_4():
    output = run("--approve finalize,upgrade-features --sign .ssh/id_ed25519")
    assert "Do NOT stop ZooKeeper yet: broker 1 on kafka1: kafka.service stops with zookeeper.service" in output
    assert "those of Apache Kafka 4.4: metadata.version=" in output
    assert_runs(APACHE_4)
    assert_runs(f"-cp /opt/plugins/metrics.jar:{APACHE_4}* ", [KAFKA3])
    features = cluster.tool(f"org.apache.kafka.tools.FeatureCommand {AS_ADMIN} describe", "/opt/kafka-4")
    assert re.search(r"metadata\.version.*FinalizedVersionLevel: 4\.4", features), features


@step
def the_hosts_reboot_without_zookeeper_and_the_old_files():
    lose_zookeeper_and_old_files(run("--approve clean-up --sign .ssh/id_ed25519"))
    invocations = cluster.invocations()
    assert "Nothing was changed. The migration is complete" in run("--approve clean-up")
    assert cluster.invocations() == invocations
    assert "kedge" not in command(f"./kedge configs {AS_ADMIN} --describe --entity-type brokers")
    assert "kedge" not in command(f"./kedge topics {AS_ADMIN} --list")
    assert_runs(APACHE_4)
    clients.check()


@step
def the_reports_are_signed_and_no_password_is_shown():
    canary = json.loads((PLAN / "run-report.json").read_text())["canary"]
    assert canary["acknowledged"] > 0 and canary["lost"] == canary["duplicated"] == 0, canary
    reports = ["run-report.json", "run-report.html", "report.json", "report.html"]
    command('echo "ops $(cat /etc/ssh/authorized_keys)" >signers')
    for name in reports:
        command(f"ssh-keygen -Y verify -f signers -I ops -n kedge-report -s plan/{name}.sig <plan/{name}")
    generated = re.findall(r"^password=(.+)", (PLAN / "controller-secret.properties").read_text(), re.MULTILINE)
    assert generated
    for password in ["s3cret", *generated]:
        for path in [TRANSCRIPT, PLAN / "run.log", *(PLAN / name for name in reports)]:
            assert password not in path.read_text(), path
        for host in HOSTS:
            assert password not in host.shell("journalctl --merge"), host.name
            readable = host.shell(
                f"grep -rlsF -e '{password}' /var/lib /etc/systemd /tmp /home/ops/plan || true", "guest"
            )
            assert not readable, f"{host.name}: {readable}"


main()
