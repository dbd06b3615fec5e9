"""Creates, boots and inspects the hosts on the network of run.sh."""

import os
import signal
import subprocess
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
DIRECTORY = Path(os.environ["KEDGE_HOSTS_DIR"])
CAPTURED = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}


def wait_for(what, condition, seconds=180):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"waited {seconds} s for {what}"
        time.sleep(0.2)


def succeed(*command):
    result = subprocess.run(command, check=False, timeout=900, **CAPTURED)
    assert result.returncode == 0, f"{command} has exited with {result.returncode}:\n{result.stdout}"
    return result.stdout.strip()


class Host:
    def __init__(self, number):
        self.name = f"kafka{number}"
        self.root = DIRECTORY / self.name
        self.pid_file = DIRECTORY / f"{self.name}.pid"

    def command(self, script, user="root"):
        enter = ["nsenter", "--all", "--target", self.pid_file.read_text()]
        become = ["setpriv", f"--reuid={user}", f"--regid={'root' if user == 'root' else 'users'}", "--init-groups"]
        return [*enter, *become, "--reset-env", "bash", "-ec", f"cd; {script}"]

    def shell(self, script, user="root"):
        return succeed(*self.command(script, user))

    def test(self, script):
        return subprocess.run(self.command(script), check=False, **CAPTURED).returncode == 0

    def boot(self):
        with (DIRECTORY / "boot.log").open("a") as log:
            process = subprocess.Popen([HERE / "boot.sh", self.name], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        find = ["pgrep", "--parent", str(process.pid), "--exact", "systemd"]
        wait_for(f"systemd on {self.name}", lambda: subprocess.run(find, check=False, **CAPTURED).stdout, 30)
        self.pid_file.write_text(succeed(*find))
        wait_for(f"the boot of {self.name}", lambda: self.test("systemctl is-active multi-user.target ssh"), 30)

    def reboot(self):
        self.shell("systemctl start shutdown.target; journalctl --sync")
        pid = self.pid_file.read_text()
        os.kill(int(pid), signal.SIGKILL)
        wait_for(f"{self.name} to power off", lambda: not Path("/proc", pid).exists())
        self.boot()

    def show(self, key, unit="kafka"):
        return self.shell(f"systemctl show --value --property={key} {unit}")

    def processes(self, unit="kafka"):
        """The user and the command line of each process of the unit."""
        lines = self.shell("ps -eww -o unit:80=,user=,args=").splitlines()
        return [" ".join(words[1:]) for words in map(str.split, lines) if words[0] == f"{unit}.service"]

    def files(self):
        """The checksums of the units and of Apache Kafka's files, and the targets of the links."""
        find = "find /etc/kafka /etc/systemd /run/systemd/system /opt/kafka"
        return self.shell(f"{find} -type f -exec sha256sum {{}} + -o -type l -printf '%p %l\\n' | sort")


HOSTS = KAFKA1, KAFKA2, KAFKA3 = Host(1), Host(2), Host(3)
