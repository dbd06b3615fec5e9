"""The operator's commands, as the user ops on kafka1."""

import json
import os
import re
import shlex
import shutil
import subprocess

import clients
from cluster import EXPORT_LOGIN
from hosts import CAPTURED, DIRECTORY, HERE, HOSTS, KAFKA1

HOME = KAFKA1.root / "home/ops"
PLAN = HOME / "plan"
INVENTORY = PLAN / "inventory.properties"
TRANSCRIPT = DIRECTORY / "commands.log"
PACE = ["--quiet-period=1", "--wait-timeout=180"]


def command(line, codes=(0,), on_line=lambda line: None):
    """Returns the output, without its line breaks."""
    print(f"$ {line}")
    output = ""
    words = KAFKA1.command(f"{EXPORT_LOGIN}; export LANG=C.UTF-8; {line}", "ops")
    with TRANSCRIPT.open("a") as transcript, subprocess.Popen(words, **CAPTURED) as process:
        for text in process.stdout:
            print(text, end="")
            transcript.write(text)
            output += text
            on_line(text)
    assert process.returncode in codes, f"the exit code is {process.returncode}, and not in {codes}"
    return " ".join(output.split())


def cluster_id():
    return KAFKA1.shell("sed -n s/^cluster.id=//p /var/lib/kafka/disk1/meta.properties")


def plan(options, binary=None):
    shutil.copy(binary or os.environ["KEDGE_BIN"], HOME / "kedge")
    shutil.rmtree(PLAN, ignore_errors=True)
    command(f"./kedge migrate plan --zookeeper kafka1:2181/kafka --out plan {options}", codes=(0, 2))
    (HOME / "ssh_config").write_text("User deploy\n")
    set_inventory({"ssh.config": "/home/ops/ssh_config", "node.2.kafka4.java.home": "/usr"})


def set_inventory(settings):
    lines = [line for line in INVENTORY.read_text().splitlines() if line.split("=")[0] not in settings]
    INVENTORY.write_text("\n".join(lines + [f"{key}={value}" for key, value in settings.items()]) + "\n")


def run(options, code=0, **more):
    line = f"./kedge migrate run plan --execute --cluster={cluster_id()} {shlex.join(PACE)} {options}"
    return command(line, (code,), **more)


def removable_files(output):
    """The host and the path of each file that the last step has listed."""
    listed = output.partition("Keep all other files:")[2].partition("These old files")[0]
    return re.findall(r" on (kafka\d): (/\S+)", listed)


def lose_zookeeper_and_old_files(output):
    """Does what the last step allows, and reboots every host."""
    assert "You can stop ZooKeeper" in output
    KAFKA1.shell("systemctl disable --now zookeeper; rm /etc/systemd/system/zookeeper.service")
    removable = removable_files(output)
    for host in HOSTS:
        paths = sorted({path for name, path in removable if name == host.name})
        assert {"/opt/kafka/libs", "/etc/kafka/server.properties"} <= set(paths), f"{host.name}: {paths}"
        host.shell(f"rm -r {shlex.join(paths)}")
        host.reboot()
        clients.wait_until_in_sync()


def playbook(code=0, **variables):
    shutil.copy(HERE / "../../scripts/dist/run/migrate.yml", HOME)
    (HOME / "hosts").write_text("[kafka]\n" + "".join(f"{host.name}\n" for host in HOSTS))
    variables |= {"kedge_plan": "/home/ops/plan", "kedge_binary": "/home/ops/kedge"}
    variables |= {"ansible_python_interpreter": "/usr/bin/python3"}
    extra = shlex.quote(json.dumps(variables))
    return command(f"/opt/ansible/bin/python -m ansible playbook -i hosts migrate.yml -e {extra}", (code,))
