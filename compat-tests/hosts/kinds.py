"""Each kind of host either works, or is refused before anything has changed. docs/run.md has the same table."""

import re
import signal
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

import one_broker
from commands import removable_files
from hosts import CAPTURED, HERE, wait_for
from one_broker import HOST, KEDGE, UNITS, assert_has_records, brokers, kedge, run_arguments, shell
from scenario import STEPS, main, step

TO_KEDGE = "--route combined --to kedge"
OFFLINE = "--route offline"
PLAIN_UNIT = """printf '[Service]\\nUser=kafka\\nExecStart=%s\\n%s\\n' "$START_KAFKA" "${MORE:-}" | unit $UNITS/kafka.service
start_zookeeper; systemctl enable --now kafka
"""
LEVEL_PROGRAM = """public class Level {
    public static void main(String[] names) {
        var logger = (org.apache.logging.log4j.core.Logger) org.apache.logging.log4j.LogManager.getLogger(names[0]);
        System.out.println(logger.getLevel() + " " + logger.getAppenders().keySet());
    }
}"""


@dataclass
class Kind:
    """`title` is its row in the manual. `words` are in the preview or in the refusal."""

    name: str
    title: str
    script: str
    words: tuple[str, ...]
    is_refused: bool = False
    plan: str = TO_KEDGE
    inventory: tuple[str, ...] = ()
    user: str = "root"
    check: Callable[[], None] = lambda: None


def dependents_are_as_before():
    wait_for("Kafka Connect", lambda: HOST.test("systemctl is-active kafka-connect app-bound"), 10)
    assert not HOST.test("systemctl is-active app-stopped")


def unit_is_still_private():
    assert shell(f"stat -c %a {UNITS}/kafka.service") == "600"
    assert "chown" in HOST.show("ExecStartPre") and "2181" not in HOST.show("ExecStartPre")


def jvm_is_as_before():
    [(pid, _, line)] = brokers()
    for option in ("-Xmx240m", "-Djava.net.preferIPv4Stack=true", "-Dkafka.logs.dir=/var/log/kafka", "/opt/plugins/*"):
        assert option in line, line
    (HOST.root / "tmp/Level.java").write_text(LEVEL_PROGRAM)
    option = re.search(r"-Dlog4j2\S+", line)[0]
    level = shell(f"java {option} -cp '/opt/kafka-4/libs/*' /tmp/Level.java kafka.authorizer.logger")
    assert level.endswith("DEBUG [AuthorizerAppender]"), (pid, level)


def agent_keeps_the_old_libraries():
    assert HOST.test("test -e /opt/kafka/libs/truststore.jks")


KINDS = [
    Kind(
        "requires_zookeeper",
        "A unit that requires ZooKeeper, or waits for it",
        """unit $UNITS/kafka.service <<END
[Unit]
Requires=zookeeper.service
After=zookeeper.service
[Service]
User=kafka
ExecStartPre=+/bin/chown kafka /var/lib/kafka
ExecStartPre=/bin/bash -c 'until : </dev/tcp/kafka1/2181; do sleep 0.2; done'
ExecStart=$START_KAFKA
END
chmod 600 $UNITS/kafka.service; systemctl daemon-reload; systemctl enable --now kafka""",
        ("kafka.service stops with zookeeper.service", "ExecStartPre=/bin/bash in kafka.service refers to ZooKeeper"),
        check=unit_is_still_private,
    ),
    Kind(
        "dependents",
        "A unit that Kafka Connect or applications depend on",
        """mkdir -p /usr/lib/systemd/system/kafka.service.d
printf '[Unit]\\nPartOf=zookeeper.service\\n' >/usr/lib/systemd/system/kafka.service.d/zookeeper.conf
printf '[Unit]\\nBindsTo=zookeeper.service\\n[Service]\\nUser=kafka\\nExecStart=%s\\n' "$START_KAFKA" |
    unit /usr/lib/systemd/system/kafka.service
app() { printf '[Unit]\\n%s\\n[Service]\\nRestart=always\\nExecStart=/bin/sleep %s\\n' "$2" "$3" | unit $UNITS/$1.service; }
app kafka-connect Requires=kafka.service infinity
app app-bound BindsTo=kafka-connect.service infinity
app app-stopped Requires=kafka.service infinity
app app-restarting $'Wants=kafka.service\\nStartLimitIntervalSec=0' 0.1
start_zookeeper; systemctl start kafka kafka-connect app-bound app-restarting""",
        ("kafka-connect.service depends on it", "app-bound.service depends on it"),
        check=dependents_are_as_before,
    ),
    Kind(
        "zookeeper_depends_on_the_broker",
        "A unit with which ZooKeeper stops",
        "printf '[Unit]\\nPartOf=kafka.service\\nBefore=kafka.service\\n' >>$UNITS/zookeeper.service\n" + PLAIN_UNIT,
        ("zookeeper.service depends on it, but is left running",),
        plan=f"{OFFLINE} --to kedge",
    ),
    Kind(
        "java_in_a_sandbox",
        "A unit that runs `java` itself, or has a sandbox",
        """printf 'audit=DEBUG\\nlog4j.logger.kafka.authorizer.logger=${audit}\\n' >>/opt/kafka/config/log4j.properties
unit $UNITS/kafka.service <<END
[Service]
User=kafka
ProtectSystem=strict
PrivateTmp=yes
SystemCallFilter=@system-service
ReadWritePaths=/var/lib/kafka /var/log/kafka
ExecStart=/usr/bin/java -cp "/opt/kafka/libs/*:/opt/plugins/*" -Xmx240m -XX:TieredStopAtLevel=1 -Djava.net.preferIPv4Stack=true \\
    -Dkafka.logs.dir=/var/log/kafka -Dlog4j.configuration=file:/opt/kafka/config/log4j.properties kafka.Kafka /etc/kafka/server.properties
END
start_zookeeper; systemctl enable --now kafka""",
        ("not passed on: -XX:TieredStopAtLevel", "keeps the heap -Xmx240m", "stay in force: ProtectSystem"),
        plan=OFFLINE,
        check=jvm_is_as_before,
    ),
    Kind(
        "read_only_installation",
        "A unit whose broker cannot write to its directory for log files",
        "MORE=$'ProtectSystem=strict\\nPrivateTmp=yes\\nReadWritePaths=/var/lib/kafka'\n" + PLAIN_UNIT,
        ("stay in force: ProtectSystem",),
        plan=OFFLINE,
    ),
    Kind(
        "drops_its_rights",
        "A unit that starts as root, and changes the user itself",
        """unit $UNITS/kafka.service <<END
[Service]
ExecStartPre=/bin/chown root /var/log/kafka
ExecStartPre=/bin/chown kafka /var/log/kafka
ExecStart=/bin/su -s /bin/sh kafka -c "$START_KAFKA 2>&1 | tee /var/log/kafka/out"
END
start_zookeeper; systemctl enable --now kafka""",
        ("ExecStartPre=/bin/chown still runs", "tee does not start again"),
    ),
    Kind(
        "relative_paths",
        "A forking unit with relative paths, and files of its own in the old installation",
        """cp /etc/kafka/server.properties /opt/kafka/config/; touch /opt/kafka/libs/truststore.jks
unit $UNITS/kafka.service <<END
[Service]
Type=forking
User=kafka
WorkingDirectory=/opt/kafka
Environment=KAFKA_OPTS=-Dexample.truststore=libs/truststore.jks
ExecStart=/bin/sh -c 'bin/kafka-server-start.sh -daemon config/server.properties'
ExecStop=/opt/kafka/bin/kafka-server-stop.sh
END
start_zookeeper; systemctl enable --now kafka""",
        ("kafka-server-stop.sh is replaced by SIGTERM",),
        check=agent_keeps_the_old_libraries,
    ),
    Kind(
        "edited_start_script",
        "A start script that sets `JMX_PORT`",
        "sed -i '1a export KAFKA_OPTS=\"-Dcom.sun.management.jmxremote.port=9999 -Dcom.sun.management.jmxremote.ssl=false "
        "-Dcom.sun.management.jmxremote.authenticate=false\"' /opt/kafka/bin/kafka-server-start.sh\n" + PLAIN_UNIT,
        ("the new unit kafka-controller-3001.service",),
        plan="--route apache-brokers --to kedge --voters 3001@kafka1:9093",
    ),
    Kind(
        "outside_its_unit",
        "A broker that was started by hand beside its unit",
        """printf '[Service]\\nUser=kafka\\nExecStart=/bin/false\\n' | unit $UNITS/kafka.service
install -d -m 700 /root/private; cd /root/private
start_zookeeper; as_kafka /opt/kafka/bin/kafka-server-start.sh -daemon /etc/kafka/server.properties >/var/log/kafka/out 2>&1""",
        ("a process outside a unit, which moves into kafka.service", "systemctl enable kafka.service"),
    ),
    Kind(
        "daemon_without_root",
        "`-daemon` or `nohup`, without root or without systemd",
        "start_zookeeper; as_kafka sh -c 'nohup $0 >/var/log/kafka/out 2>&1 &' \"$START_KAFKA\"",
        ("nothing starts the new program at boot",),
        inventory=("directory=/var/lib/kafka/run",),
        user="kafka",
    ),
    Kind(
        "starts_zookeeper_too",
        "A unit that also runs ZooKeeper or another program",
        """printf '%s\\n' "$START_ZOOKEEPER &" "exec $START_KAFKA" >/etc/kafka/start.sh
printf '[Service]\\nUser=kafka\\nExecStart=/bin/sh /etc/kafka/start.sh\\n' | unit $UNITS/kafka.service; systemctl start kafka""",
        ("also runs java org.apache.zookeeper.server.ZooKeeperServerMain",),
        is_refused=True,
    ),
    *(
        Kind(
            name,
            "supervisord or Cloudera Manager, without a hook",
            """printf '[supervisord]\\nnodaemon=true\\n[program:kafka]\\nuser=kafka\\ncommand=%s\\n' "$START_KAFKA" >/etc/kafka/supervisord.conf
printf '[Service]\\nWorkingDirectory=/tmp\\nExecStart=/opt/ansible/bin/python -m supervisor.supervisord -c /etc/kafka/supervisord.conf\\n' |
    unit $UNITS/supervisor.service
start_zookeeper; systemctl start supervisor""",
            (words, "hook in the inventory"),
            is_refused=True,
            inventory=inventory,
        )
        for name, inventory, words in [
            ("supervisord", (), "it runs under python"),
            ("unit_of_supervisord", ("unit=supervisor",), "supervisor.service also runs python"),
        ]
    ),
    Kind(
        "restart_loop",
        "A shell loop that starts the broker again",
        """echo "while true; do $START_KAFKA; done" >/etc/kafka/loop.sh
start_zookeeper; (as_kafka /bin/sh /etc/kafka/loop.sh >/dev/null 2>&1 &)""",
        ("it runs under sh /etc/kafka/loop.sh",),
        is_refused=True,
    ),
    Kind(
        "hidden_by_the_sandbox",
        "A sandbox that hides Kedge or the inventory's `directory`",
        "MORE=PrivateTmp=yes\n" + PLAIN_UNIT,
        ("inside the restrictions of kafka.service: its service cannot enter /var/tmp",),
        is_refused=True,
        inventory=("directory=/var/tmp/kedge-run",),
    ),
    Kind(
        "directory_in_the_log_directory",
        "The inventory's `directory` inside a log directory",
        PLAIN_UNIT,
        ("/var/lib/kafka/data is a log directory",),
        is_refused=True,
        inventory=("directory=/var/lib/kafka/data/kedge-run",),
    ),
    Kind(
        "full_disk",
        "A log directory with less free space than [Kedge's reserve](troubleshooting.md#a-disk-is-full)",
        "mount -t tmpfs -o size=100m,uid=900 tmpfs /var/lib/kafka/data; head -c 92M /dev/zero >/var/lib/kafka/data/other\n"
        + PLAIN_UNIT,
        ("Kedge rejects producers below its reserve of 10 MiB",),
        is_refused=True,
    ),
]


def assert_has_words(output, words):
    for expected in words:
        assert expected in " ".join(output.split()), expected


def is_refused(kind):
    before = brokers(), HOST.files()
    assert_has_words(kedge(run_arguments(""), (3,), kind.user), (*kind.words, "Nothing was changed"))
    assert (brokers(), HOST.files()) == before
    assert not HOST.test("test -e /var/lib/kafka/data/kedge-run")


def works(kind):
    def run(options, code=0):
        return kedge(run_arguments(options), (code,), kind.user)

    [(_, user, line)], files = brokers(), HOST.files()
    assert_has_words(kedge("migrate run plan --accept-downtime", (0,), kind.user), kind.words)
    run("--until adopt" if OFFLINE in kind.plan else "--until first-broker")
    run("--back")
    assert [process[1:] for process in brokers()] == [[user, line]] and HOST.files() == files
    if "apache-brokers" in kind.plan:
        # The only broker's restart in dual-write takes its partitions offline, which the guard rails notice.
        run("--until kraft-brokers")
        kedge("migrate resume --bootstrap-controller kafka1:9093", (0,))
    removable = removable_files(run("--approve clean-up"))
    assert any(path.endswith("server.properties") for _, path in removable), removable
    last = brokers()
    shell(f"systemctl stop zookeeper; rm -r {UNITS}/zookeeper.service {' '.join(path for _, path in removable)}")
    shell("systemctl daemon-reload")
    assert "The migration is complete" in run("")
    assert brokers() == last and {process[1] for process in last} == {"kafka"}
    kind.check()
    if kind.user == "root":
        shell("systemctl restart kafka")
    one_broker.wait_for_broker()
    assert_has_records()
    assert "__kedge_canary" not in shell(f"{KEDGE} topics {one_broker.BROKER} --list")


@step
def create_host():
    one_broker.create_host()


@step
def the_manual_has_every_kind():
    manual = (HERE / "../../docs/run.md").read_text()
    for kind in KINDS:
        assert f"| {kind.title} | {'Refused' if kind.is_refused else 'Works'}" in manual, kind.title


def add_step(kind):
    def try_kind():
        one_broker.set_up(kind.script)
        one_broker.plan(kind.plan, kind.inventory, kind.user)
        (is_refused if kind.is_refused else works)(kind)

    STEPS[kind.name] = try_kind


for each in KINDS:
    add_step(each)


@step
def an_interruption_names_the_stopped_broker():
    one_broker.set_up(PLAIN_UNIT)
    one_broker.plan(TO_KEDGE, (), "root")
    with subprocess.Popen(HOST.command(f"exec {KEDGE} {run_arguments('')}"), **CAPTURED) as process:
        next(
            line for line in process.stdout if "its process has not exited yet" in line or "its service or pod" in line
        )
        shell(f"pkill -{signal.SIGINT.value} -f '^{KEDGE} migrate run'")
        output = process.stdout.read()
    assert re.search(r"^\nbroker 1 on kafka1 is .*\nThe run is interrupted", output, re.MULTILINE), output
    wait_for("the broker's exit", lambda: not brokers() and HOST.show("ActiveState") == "inactive")
    assert "broker 1 on kafka1 is DOWN, and stays stopped" in kedge("migrate run plan --accept-downtime", (3,))
    assert "broker 1: to Apache Kafka 3.9" in kedge("migrate run plan --back", (0,))
    assert "Do NOT stop" not in kedge(run_arguments(""), (0,))
    for option in ("--plan plan", one_broker.BROKER):
        assert "STATE final" in kedge(f"migrate status {option}", (0,))
    assert "The run is interrupted" in shell("cat plan/run.log")
    assert "<dt>Interruptions</dt><dd>1</dd>" in shell("cat plan/run-report.html")
    assert_has_records()


main()
