"""One broker and its ZooKeeper on kafka1, set up anew for each kind of host."""

import re
import shutil
import subprocess
from os import environ

from hosts import CAPTURED, HERE, KAFKA1, succeed, wait_for

HOST = KAFKA1
BROKER = "--bootstrap-server kafka1:9092"
KEDGE = "/opt/kedge/bin/kedge"
ALL_STEPS = "other-brokers,kraft-brokers,finalize,stop-brokers,export,start-kraft"
START_ZOOKEEPER = "/opt/kafka/bin/kafka-run-class.sh org.apache.zookeeper.server.ZooKeeperServerMain /etc/kafka/zoo.cfg"
START_KAFKA = "/opt/kafka/bin/kafka-server-start.sh /etc/kafka/server.properties"
UNITS = "/etc/systemd/system"
# Each kind's script has these. `unit PATH` takes the file from standard input, and makes it start at boot.
PRELUDE = f"""
START_KAFKA='{START_KAFKA}' START_ZOOKEEPER='{START_ZOOKEEPER}' UNITS={UNITS}
unit() {{ mkdir -p "${{1%/*}}"; {{ cat; printf '[Install]\\nWantedBy=multi-user.target\\n'; }} >"$1"; systemctl daemon-reload; }}
as_kafka() {{ setpriv --reuid=kafka --regid=kafka --init-groups "$@"; }}
start_zookeeper() {{ systemctl start zookeeper; until (: </dev/tcp/kafka1/2181) 2>/dev/null; do sleep 0.2; done; }}
"""
RESET = f"""
units=$(systemctl list-units --all --plain --no-legend 'kafka*' 'zookeeper*' 'app-*' 'supervisor*' | cut -d' ' -f1)
[ -z "$units" ] || systemctl disable $units 2>/dev/null || true
rm -rf {{{UNITS},{UNITS}/multi-user.target.wants,/run/systemd/system,/usr/lib/systemd/system}}/{{kafka,zookeeper,app-,supervisor}}*
pkill -KILL -f '^/bin/sh /etc/kafka/|supervisord' || true
[ -z "$units" ] || systemctl stop --no-block $units 2>/dev/null || true
while pkill -KILL --uid kafka; do sleep 0.1; done
systemctl daemon-reload; systemctl reset-failed
! mountpoint -q /var/lib/kafka/data || umount /var/lib/kafka/data
rm -rf /var/lib/kafka /var/lib/kedge* /var/log/kafka /etc/kafka /etc/init.d /etc/rc.local /opt/kafka /root/plan
install -d -o kafka -g kafka /var/lib/kafka /var/lib/kafka/data /var/log/kafka /etc/kafka
printf '%s\\n' dataDir=/var/lib/kafka/zookeeper clientPort=2181 admin.enableServer=false >/etc/kafka/zoo.cfg
printf '%s\\n' broker.id=1 log.dirs=/var/lib/kafka/data zookeeper.connect=kafka1:2181 listeners=PLAINTEXT://kafka1:9092 \\
    offsets.topic.replication.factor=1 log.cleaner.dedupe.buffer.size=4000000 >/etc/kafka/server.properties
printf '[Service]\\nUser=kafka\\nSuccessExitStatus=143\\nExecStart=%s\\n' "$START_ZOOKEEPER" | unit $UNITS/zookeeper.service
"""


def create_host():
    succeed(HERE / "install_system.sh", HOST.name)
    succeed(HERE / "install_kafka.sh", HOST.name, "/opt/kafka-4", "4.4.0")
    (HOST.root / "opt/kedge/bin").mkdir(parents=True)
    shutil.copy(environ["KEDGE_BIN"], HOST.root / KEDGE[1:])
    HOST.boot()


def shell(script):
    return HOST.shell(PRELUDE + script)


def set_up(script):
    """Starts a new cluster with this script, and writes ten records."""
    (HOST.root / "reset.sh").write_text(PRELUDE + RESET)
    HOST.shell("bash -e /reset.sh")
    succeed(HERE / "install_kafka.sh", HOST.name, "/opt/kafka", "3.9.2")
    (HOST.root / "set-up.sh").write_text(PRELUDE + script)
    HOST.shell("bash -e /set-up.sh >/set-up.log 2>&1 || cat /set-up.log /none")
    wait_for_broker()
    shell(f"{KEDGE} topics {BROKER} --create --topic orders; seq 10 | {KEDGE} produce {BROKER} --topic orders")


def wait_for_broker():
    wait_for("the broker", lambda: HOST.test(f": </dev/tcp/kafka1/9092 && {KEDGE} topics {BROKER} --list"))


def assert_has_records():
    consume = f"{KEDGE} consume {BROKER} --topic orders --partition 0 --offset earliest --max-messages 10"
    assert shell(f"timeout 60 {consume} 2>/dev/null").split() == [str(number) for number in range(1, 11)]


def brokers():
    """The process ID, the user and the command line of each broker."""
    lines = shell("ps -eww -o pid=,user=,args=").splitlines()
    return [
        line.split(None, 2)
        for line in lines
        if re.search(r"^\S+ \S+ +(\S*java .* kafka\.Kafka|\S*kedge server) ", line.strip())
    ]


def kedge(arguments, codes, user="root"):
    prefix = "cd /var/lib/kafka; exec setpriv --reuid=kafka --regid=kafka --init-groups " if user == "kafka" else ""
    result = subprocess.run(HOST.command(f"{prefix}{KEDGE} {arguments}"), check=False, timeout=600, **CAPTURED)
    print(f"$ kedge {arguments}\n{result.stdout}")
    assert result.returncode in codes, f"the exit code is {result.returncode}, and not in {codes}"
    return result.stdout


def plan(options, inventory, user):
    kedge(f"migrate plan --zookeeper kafka1:2181 --out plan {options} >/dev/null", (0, 2), user)
    directory = HOST.root / ("var/lib/kafka" if user == "kafka" else "root")
    with (directory / "plan/inventory.properties").open("a") as file:
        file.write("\n".join(["connection=local", "sudo=False", *inventory, ""]))


def run_arguments(options):
    cluster = shell("sed -n s/^cluster.id=//p /var/lib/kafka/data/meta.properties")
    pace = "--accept-downtime --quiet-period=0 --wait-timeout=120"
    return f"migrate run plan --execute --cluster={cluster} {pace} --approve={ALL_STEPS} {options}"
