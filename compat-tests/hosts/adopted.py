"""Brokers without a unit of their own go forward under load, come back, and end on Kedge without ZooKeeper."""

import clients
import cluster
from cluster import KEDGE, assert_runs
from commands import lose_zookeeper_and_old_files, plan, playbook, run
from hosts import DIRECTORY, HOSTS, KAFKA1, KAFKA2, KAFKA3
from scenario import main, step

START = "/opt/kafka/bin/kafka-server-start.sh"
FILE = "/etc/kafka/server.properties"
# With pam_systemd, `su -l` moves the broker out of the unit, as systemd-run does here.
INIT_SCRIPT = f"""#!/bin/sh
case $1 in
start) systemd-run --quiet --scope su -l -s /bin/sh kafka -c "{START} -daemon {FILE} >/var/lib/kafka/out 2>&1" ;;
stop) /opt/kafka/bin/kafka-server-stop.sh ;;
esac
"""
# As systemd-sysv-generator writes it.
INIT_UNIT = """[Unit]
SourcePath=/etc/init.d/kafka
[Service]
Type=forking
KillMode=process
GuessMainPID=no
RemainAfterExit=yes
ExecStart=/etc/init.d/kafka start
ExecStop=/etc/init.d/kafka stop
"""


def start_brokers():
    for host in HOSTS:
        host.shell("rm -rf /etc/systemd/system/kafka.service*")
    as_kafka = "setpriv --reuid=kafka --regid=kafka --init-groups"
    (KAFKA1.root / "etc/rc.local").write_text(f"{as_kafka} {START} -daemon {FILE} >/var/lib/kafka/out 2>&1\n")
    KAFKA1.shell("systemctl daemon-reload; sh /etc/rc.local")
    KAFKA2.shell(
        f"systemctl daemon-reload; cd /etc/kafka; {as_kafka} sh -c 'nohup {START} server.properties >/var/lib/kafka/out 2>&1 &'"
    )
    (KAFKA3.root / "etc/init.d").mkdir()
    (KAFKA3.root / "etc/init.d/kafka").write_text(INIT_SCRIPT)
    (KAFKA3.root / "etc/systemd/system/kafka.service").write_text(INIT_UNIT)
    KAFKA3.shell(
        "cd /etc/systemd/system; mkdir -p multi-user.target.wants; ln -s ../kafka.service multi-user.target.wants"
    )
    KAFKA3.shell("chmod +x /etc/init.d/kafka; systemctl daemon-reload; systemctl start kafka")


def original_brokers():
    """The user, the command line, the directory and the output of each broker."""
    show = (
        "pid=$(pgrep -f '^java .* kafka[.]Kafka '); ps -ww -o user=,args= $pid; readlink /proc/$pid/cwd /proc/$pid/fd/1"
    )
    return "\n".join(host.shell(show) for host in HOSTS)


@step
def create_cluster():
    cluster.create(is_secured=False, start_brokers=start_brokers)
    (DIRECTORY / "brokers").write_text(original_brokers())


@step
def the_preview_names_what_starts_the_old_broker_at_boot():
    plan("--route combined --to kedge")
    output = playbook()
    assert "/etc/rc.local may start the original broker" in output and "/etc/init.d/kafka may start" not in output


@step
def the_brokers_move_into_units():
    run("--approve other-brokers --until migrate")
    assert_runs(KEDGE)
    clients.check()


@step
def going_back_restores_the_original_commands():
    run("--back")
    assert original_brokers() == (DIRECTORY / "brokers").read_text()
    assert [host.show("LoadState") for host in HOSTS] == ["not-found", "not-found", "loaded"]
    for host in HOSTS:
        assert host.files() == (DIRECTORY / f"{host.name}.files").read_text(), host.name
    clients.check()


@step
def the_hosts_reboot_without_zookeeper_and_the_old_files():
    assert "/etc/rc.local may start the original broker" in run("--approve other-brokers,finalize")
    KAFKA1.shell("rm /etc/rc.local")
    lose_zookeeper_and_old_files(run("--approve clean-up"))
    assert_runs(KEDGE)
    clients.check()


main()
