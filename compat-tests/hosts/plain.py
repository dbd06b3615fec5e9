"""A plain cluster goes forward and back: on the route kedge with a separate controller, and on the offline route."""

import clients
import cluster
from cluster import KEDGE, assert_runs
from commands import plan, playbook, run, set_inventory
from hosts import HOSTS, KAFKA2, KAFKA3, wait_for
from scenario import main, step

CONTROLLER = "kraft-controller"


@step
def create_cluster():
    cluster.create(is_secured=False)


@step
def a_controller_does_not_take_another_unit():
    plan("--route kedge --to kedge --voters 3001@kafka2:9093")
    KAFKA2.shell("printf '[Service]\\nExecStart=/opt/start-backup.sh\\n' >/etc/systemd/system/backup.service")
    set_inventory({"node.3001.unit": "backup.service"})
    assert "the unit backup.service exists already" in playbook(code=2)
    KAFKA2.shell("rm /etc/systemd/system/backup.service")


@step
def a_separate_controller_gets_a_unit_that_starts_at_boot():
    set_inventory({"node.3001.unit": f"{CONTROLLER}.service"})
    run("--approve other-brokers --until migrate --accept-downtime")
    KAFKA2.reboot()
    clients.wait_until_in_sync()
    assert_runs(KEDGE)
    assert_runs(KEDGE, [KAFKA2], CONTROLLER)
    clients.check()


@step
def going_back_does_not_shorten_the_retention():
    file = KAFKA3.shell("ls /var/lib/kedge-run/node-*/files/migration.properties")
    KAFKA3.shell(f"echo log.retention.hours=720 >>{file}")
    assert "log.retention.hours=168 instead of log.retention.hours=720" in run("--back", code=3)
    assert_runs(KEDGE)
    KAFKA3.shell(f"sed -i '$d' {file}")


@step
def going_back_removes_the_controller():
    run("--back")
    assert KAFKA2.show("LoadState", CONTROLLER) == "not-found"
    assert not KAFKA2.processes(CONTROLLER)
    cluster.assert_is_original()
    clients.check()


@step
def an_adopted_broker_stays_stopped_after_a_reboot():
    plan("--route offline")
    # librdkafka can report a topic as unknown when a whole Apache Kafka 2.8 cluster starts again.
    clients.stop_load()
    run("--approve stop-brokers,export --until adopt")
    KAFKA3.reboot()
    wait_for("the unit to end", lambda: KAFKA3.show("ActiveState") == "inactive", 10)
    assert "stopped for its conversion" in KAFKA3.shell("journalctl --merge")
    assert not any(host.processes() for host in HOSTS)


@step
def going_back_starts_the_original_brokers():
    run("--back")
    clients.start_load()
    cluster.assert_is_original()
    clients.check()


main()
