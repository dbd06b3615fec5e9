"""A secured cluster under load is migrated to Kedge 0.2.0. Then it is upgraded, reconfigured, restarted, and moved."""

import json
import os
import re
import shlex
import shutil
from pathlib import Path

import clients
import cluster
from cluster import APACHE_4, AS_ADMIN, KEDGE, assert_runs
from commands import HOME, PACE, PLAN, TRANSCRIPT, cluster_id, command, plan, run
from hosts import HERE, HOSTS, KAFKA1, KAFKA2, succeed, wait_for
from scenario import main, step

RELEASE = Path(os.environ["KEDGE_CACHE"], "last-release/bin/kedge")
NEW = Path(os.environ["KEDGE_BIN"])
MIGRATION_FILE = "/var/lib/kedge-run/node-*/files/migration.properties"
NEW_PASSWORD = "plugin-s3cret"
# A shell reports a signal in one of these ways.
KILLED = (-9, 137)


def install(binary):
    """Replaces the file as a package manager does, so that a running node has a deleted one."""
    shutil.copy(binary, HOME / "kedge")
    for host in HOSTS:
        directory = host.root / "opt/kedge/bin"
        directory.mkdir(parents=True, exist_ok=True)
        shutil.copy(binary, directory / "kedge.new")
        (directory / "kedge.new").rename(directory / "kedge")


def rolling(arguments, codes=(0,), **more):
    operation, _, options = arguments.partition(" ")
    pace = [option for option in PACE if option.split("=")[0] not in options]
    line = f"./kedge rolling {operation} plan --execute --cluster={cluster_id()} {shlex.join(pace)} {options}"
    return command(line, codes, **more)


def kill_at(words, arguments):
    def kill(line):
        if words in line:
            KAFKA1.test("pkill -KILL --uid ops --exact kedge")

    rolling(arguments, KILLED, on_line=kill)


def versions():
    return [host.shell(f"/proc/{host.show('MainPID')}/exe --version") for host in HOSTS]


def static_config(key):
    """Its value on each broker."""
    outputs = [command(f"./kedge configs {AS_ADMIN} --describe --all --broker {n} | grep ' {key}='") for n in (1, 2, 3)]
    return [re.search(r"=(\S+)", output)[1] for output in outputs]


def files():
    return [host.shell(f"cat {MIGRATION_FILE}") for host in HOSTS]


def entries():
    """The last entry of each key. One that was removed returns at the end of its file."""
    return [dict(line.split("=", 1) for line in text.splitlines() if "=" in line) for text in files()]


def starts():
    return [int(host.shell("journalctl -u kafka | grep -c 'Started kafka.service'")) for host in HOSTS]


def assert_restarts(before, expected):
    assert [now - then for now, then in zip(starts(), before, strict=True)] == expected


@step
def create_cluster():
    cluster.create(is_secured=True)


@step
def kedge_0_2_0_migrates_it():
    install(RELEASE)
    plan("--to kedge --route combined --from /etc/kafka/server.properties --command-config admin.properties", RELEASE)
    run("--approve other-brokers,finalize")
    assert_runs(KEDGE)


@step
def a_restart_does_not_upgrade_by_accident():
    install(NEW)
    before = starts()
    assert "Run kedge rolling upgrade first" in rolling("restart", (3,))
    assert "first-node" in command("./kedge rolling upgrade plan")
    assert_restarts(before, [0, 0, 0])


@step
def the_upgrade_stops_after_the_first_node_and_goes_back():
    old, new = (succeed(binary, "--version") for binary in (RELEASE, NEW))
    kill_at("stopping", "upgrade")
    assert "--approve other-nodes" in rolling("upgrade", (5,))
    assert sorted(versions()) == [old, old, new]
    assert "An operation is unfinished: kedge rolling upgrade" in rolling("restart", (3,))
    kill_at("starting", "upgrade --back")
    assert "is taken back" in rolling("upgrade --back")
    assert versions() == [old] * 3


@step
def the_upgrade_is_killed_and_repeated():
    before = starts()
    kill_at("is in sync", "upgrade --approve other-nodes")
    kill_at("starting", "upgrade --approve other-nodes")
    rolling("upgrade --approve other-nodes")
    assert versions() == [succeed(NEW, "--version")] * 3
    assert "No node runs another version" in rolling("upgrade")
    assert_restarts(before, [1, 1, 1])
    assert_runs(KEDGE)
    clients.check()


@step
def the_timer_takes_a_backup():
    units = KAFKA1.root / "etc/systemd/system"
    for unit in (HERE / "../../scripts/dist/systemd").glob("kedge-backup.*"):
        (units / unit.name).write_text(unit.read_text().replace("/usr/bin/kedge", "/opt/kedge/bin/kedge"))
    KAFKA1.shell("install -m 600 -o kafka /home/ops/plan/controller-{client,secret}.properties /etc/kafka")
    KAFKA1.shell("sed -i s,/home/ops/plan,/etc/kafka, /etc/kafka/controller-client.properties")
    options = "CLIENT_OPTIONS=--controller-config /etc/kafka/controller-client.properties"
    for name, text in {
        "service": f'[Service]\nEnvironment=CONTROLLERS=kafka1:9093,kafka2:9093 KEEP=1 "{options}"\n',
        "timer": "[Timer]\nOnCalendar=*:*:0/2\nRandomizedDelaySec=0\nAccuracySec=1\n",
    }.items():
        (units / f"kedge-backup.{name}.d").mkdir()
        (units / f"kedge-backup.{name}.d/override.conf").write_text(text)
    KAFKA1.shell("systemctl daemon-reload; systemctl start kedge-backup.service")
    first = KAFKA1.shell("ls /var/lib/kedge-backup/*.backup")
    KAFKA1.shell("systemctl enable --now kedge-backup.timer")
    wait_for("the next backup to replace the first", lambda: not KAFKA1.test(f"test -e {first}"), 60)
    KAFKA1.shell("systemctl disable --now kedge-backup.timer")
    wait_for("the end of the backup", lambda: KAFKA1.show("ActiveState", "kedge-backup") == "inactive", 60)
    KAFKA1.shell("/opt/kedge/bin/kedge metadata-quorum backup --verify /var/lib/kedge-backup/*.backup", "kafka")


@step
def a_wrong_change_stops_no_node():
    before, texts = starts(), files()
    assert "num.partitions" in rolling("configure --set num.partitions=many", (3,))
    assert "would lose the replicas in" in rolling("configure --set log.dirs=/var/lib/kafka/disk1", (3,))
    assert files() == texts
    assert_restarts(before, [0, 0, 0])


@step
def a_change_with_which_a_node_does_not_start_goes_back():
    texts = files()
    # Only the start finds out that sshd has this port.
    assert "has exited on broker" in rolling("configure --set kedge.admin.listen=0.0.0.0:22", (3,))
    preview = command("./kedge rolling configure plan --back", (0, 3))
    assert "migration.properties" in preview and "kafka.service.d" not in preview
    rolling("configure --back")
    assert files() == texts


@step
def a_change_that_locks_the_operator_out_goes_back():
    before = entries()
    assert "decides who can use the node" in rolling("configure --unset super.users --wait-timeout=20", (3, 4))
    rolling("configure --back --accept-downtime")
    assert entries() == before
    clients.check()


@step
def a_change_that_keeps_the_followers_out_is_not_complete():
    before = entries()
    listeners = "advertised.listeners=CLIENT://kafka2:9092,INTERNAL://kafka2:9099"
    change = f"configure --nodes 2 --set {listeners}"
    assert "the canary can no longer write" in rolling(f"{change} --wait-timeout=60", (3,))
    # The ISRs have shrunk by now. With min.insync.replicas=1, the canary would write again.
    assert "is in sync with it" in rolling(f"{change} --wait-timeout=5 --no-canary", (3,))
    rolling("configure --back --accept-downtime")
    assert entries() == before
    clients.check()


@step
def the_change_is_killed_and_repeated():
    before = starts()
    # The node's user cannot give the new file this group.
    KAFKA2.shell(f"chgrp root {MIGRATION_FILE}; chmod 640 {MIGRATION_FILE}")
    (HOME / "new.properties").write_text(f"plugin.password={NEW_PASSWORD}\n")
    change = "configure --set num.replica.fetchers=2 --set-file new.properties --unset group.initial.rebalance.delay.ms"
    kill_at("stopping", change)
    kill_at("starting", change)
    rolling(change)
    assert static_config("num.replica.fetchers") == ["2"] * 3
    assert static_config("group.initial.rebalance.delay.ms") == ["3000"] * 3
    assert KAFKA2.shell(f"stat -c '%U %G %a' {MIGRATION_FILE}") == "kafka kafka 600"
    assert "have these settings already" in rolling(change)
    assert_restarts(before, [1, 1, 1])


@step
def the_restart_of_some_nodes_is_killed_and_repeated():
    before = starts()
    kill_at("starting", "restart --nodes 1,3")
    assert "has not finished its restart" in run("", code=3)
    rolling("restart --nodes 1,3")
    assert_restarts(before, [1, 0, 1])


@step
def the_move_to_apache_kafka_is_killed_and_repeated():
    before = starts()
    kill_at("stopping", "move --to apache-4")
    kill_at("handover start --execute", "move --to apache-4")
    assert "keeps its feature levels" in rolling("move --to apache-4")
    assert_runs(APACHE_4)
    assert_restarts(before, [1, 1, 1])
    assert static_config("num.replica.fetchers") == ["2"] * 3
    assert "this plan has ended" in run("--approve clean-up", code=3)
    KAFKA1.shell("systemctl disable --now zookeeper")
    clients.check()


@step
def the_move_to_kedge_is_killed_and_repeated():
    before = starts()
    kill_at("starting", "move --to kedge")
    assert "--approve passive-voters" in rolling("move --to kedge", (5,))
    assert sum(any(KEDGE in line for line in host.processes()) for host in HOSTS) == 1
    kill_at("handover take --execute", "move --to kedge --approve passive-voters")
    rolling("move --to kedge")
    assert_runs(KEDGE)
    assert_restarts(before, [1, 1, 1])
    clients.check()


@step
def the_cluster_ends_on_apache_kafka_with_its_features():
    rolling("move --to apache-4 --approve upgrade-features")
    features = cluster.tool(f"org.apache.kafka.tools.FeatureCommand {AS_ADMIN} describe", "/opt/kafka-4")
    assert re.search(r"metadata\.version.*FinalizedVersionLevel: 4\.4", features), features
    assert "ends at the step upgrade-features" in rolling("move --to apache-4 --back", (3,))
    rolling("move --to kedge --approve other-nodes,passive-voters")
    clients.check()
    rolling("move --to apache-4")
    rolling("configure --nodes 2 --set num.replica.fetchers=3")
    KAFKA2.reboot()
    clients.wait_until_in_sync()
    assert static_config("num.replica.fetchers") == ["2", "3", "2"]
    assert_runs(APACHE_4)
    assert "kedge" not in command(f"./kedge topics {AS_ADMIN} --list")
    clients.check()


@step
def the_canary_has_lost_nothing_and_no_password_is_shown():
    reports = sorted(PLAN.glob("rolling-*"))
    canaries = [json.loads(path.read_text())["canary"] for path in reports if path.suffix == ".json"]
    assert sum(canary["acknowledged"] for canary in canaries) > 0, canaries
    assert all(canary["lost"] == canary["duplicated"] == 0 for canary in canaries), canaries
    for path in [TRANSCRIPT, PLAN / "run.log", *reports]:
        assert "s3cret" not in path.read_text(), path
    for host in HOSTS:
        readable = host.shell("grep -rlsF s3cret /var/lib /etc/systemd /tmp /home/ops/plan || true", "guest")
        assert not readable, f"{host.name}: {readable}"


main()
