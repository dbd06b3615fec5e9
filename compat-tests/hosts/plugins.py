"""A secured Apache Kafka 2.8 with its own authorizer and principal builder reaches 3.9 in KRaft mode, and later Apache Kafka 4."""

import os
import shlex
import time
from pathlib import Path

import clients
import cluster
from cluster import APACHE_4, assert_runs
from commands import PACE, cluster_id, command, lose_zookeeper_and_old_files, plan, run
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka import admin as api
from hosts import DIRECTORY, HERE, HOSTS, succeed
from scenario import main, step

APACHE_3 = "/opt/kafka-3.9/bin/../libs/"
JAR = DIRECTORY / "teams.jar"
SETTINGS = """
authorizer.class.name=TeamPlugins$Rules
principal.builder.class=TeamPlugins$Builder
teams.denied.topic=app-denied
"""
VOTERS = ",".join(f"300{number}@kafka{number}:9093" for number in (1, 2, 3))


def install_plugins(home, hosts=HOSTS):
    for host in hosts:
        (host.root / home / "libs" / JAR.name).write_bytes(JAR.read_bytes())


def start_brokers():
    libraries = Path(os.environ["KEDGE_CACHE"], "cp/kafka-2.8.2.txt").read_text().strip()
    classes = DIRECTORY / "classes"
    succeed("javac", "--release", "11", "-cp", libraries, "-d", classes, HERE / "../clients/TeamPlugins.java")
    succeed("jar", "--create", "--file", JAR, "-C", classes, ".")
    install_plugins("opt/kafka")
    for host in HOSTS:
        with (host.root / "etc/kafka/server.properties").open("a") as file:
            file.write(SETTINGS)
        host.shell("systemctl enable --now kafka")


def check_permissions():
    """Brokers forward both requests to the active controller."""
    client, suffix = api.AdminClient(clients.settings()), time.time_ns()
    allowed, forbidden = f"app-{suffix}", f"other-{suffix}"
    client.create_topics([api.NewTopic(allowed, 1, 3)])[allowed].result(60)
    try:
        client.create_topics([api.NewTopic(forbidden, 1, 3)])[forbidden].result(60)
    except KafkaException as error:
        code = error.args[0].code()
    else:
        code = None
    assert code == KafkaError.TOPIC_AUTHORIZATION_FAILED, code


def check():
    check_permissions()
    clients.check()


def run_until(last_step, options=""):
    run(f"--until {last_step} --approve {last_step} {options}")
    check_permissions()


def assert_all_run(program):
    assert_runs(program)
    for number, host in enumerate(HOSTS, 3001):
        assert_runs(program, [host], f"kafka-controller-{number}")


@step
def create_cluster():
    cluster.create(is_secured=True, start_brokers=start_brokers)
    check()


@step
def a_missing_plugin_changes_nothing():
    plan(f"--voters {VOTERS} --from /etc/kafka/server.properties --command-config admin.properties")
    for host in HOSTS:
        (host.root / "opt/kedge/bin").mkdir(parents=True, exist_ok=True)
        succeed("cp", os.environ["KEDGE_BIN"], host.root / "opt/kedge/bin/kedge")
    install_plugins("opt/kafka-3.9", HOSTS[:2])
    assert "controller 3003 on kafka3: Apache Kafka 3.9 would not start" in run("", code=3)
    install_plugins("opt/kafka-3.9")


@step
def the_copy_is_made_and_taken_back():
    for name in ("first-upgrade", "other-upgrades", "raise-protocol", "start-controllers", "other-brokers"):
        run_until(name)
    assert "verdict equal" in run("--approve last-broker", code=5)
    check()
    run("--back --until format-controllers")
    check()
    assert "finish the rollback" in run("", code=3)
    assert "ends at the step raise-protocol" in run("--back", code=3)
    check()


@step
def the_cluster_ends_on_apache_kafka_3_9():
    run_until("kraft-brokers", "--approve other-brokers,last-broker")
    run_until("finalize")
    output = run("--approve clean-up")
    assert "/opt/kafka-3.9" not in output.partition("Keep all other files:")[2].partition("These old files")[0]
    lose_zookeeper_and_old_files(output)
    assert_all_run(APACHE_3)
    check()


@step
def it_continues_to_apache_kafka_4():
    move = f"./kedge rolling move plan --to apache-4 --execute --cluster={cluster_id()} {shlex.join(PACE)}"
    assert "cannot load the plugin" in command(move, (3,))
    install_plugins("opt/kafka-4")
    command(f"{move} --approve first-kafka-4", (5,))
    check_permissions()
    command(f"{move} --approve other-kafka-4")
    check_permissions()
    command(f"{move} --approve upgrade-features")
    assert_all_run(APACHE_4)
    check()


main()
