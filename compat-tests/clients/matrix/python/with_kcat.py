"""kcat: a process for each partition that is written, and for each member."""

import itertools
import json
import re
import subprocess
import threading
from subprocess import PIPE
from typing import IO, Iterable, Optional

from orders import BOOTSTRAP, Order, serve

KCAT = ["kcat", "-b", BOOTSTRAP]
# It reads its input a kibibyte at a time.
PADDING = 1024


def pipe(stream: Optional[IO[bytes]]) -> IO[bytes]:
    assert stream is not None
    return stream


def report(order: Order, partition: int, lines: Iterable[bytes]) -> None:
    """It names no record, and reports in the order of its input."""
    delivered = filter(None, (re.search(rb"Message delivered .*\(offset (-?\d+)\)", line) for line in lines))
    for number, found in zip(itertools.count(partition, 2), delivered):
        order.say("acked", number, int(found[1]))


def produce(order: Order, topic: str, acks: str, codec: str, count: str, pause_ms: str) -> None:
    command = [*KCAT, "-P", "-E", "-vv", "-t", topic, "-X", f"acks={acks}", "-X", f"compression.codec={codec}", "-X", "max.in.flight=1"]
    writers = [subprocess.Popen([*command, "-p", partition], stdin=PIPE, stderr=PIPE, bufsize=0) for partition in "01"]
    reports = [threading.Thread(target=report, args=(order, index, it.stderr)) for index, it in enumerate(writers)]
    for thread in reports:
        thread.start()
    for number, value in order.records(count, pause_ms, PADDING):
        pipe(writers[number % 2].stdin).write(value + b"\n")
    for writer, thread in zip(writers, reports):
        pipe(writer.stdin).close()
        thread.join()
        if writer.wait() != 0:
            raise RuntimeError(f"kcat ended with {writer.returncode}")


def consume(order: Order, topic: str, group: str) -> None:
    settings = ["-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=200", "-X", "heartbeat.interval.ms=300"]
    # The member ends with this process.
    command = ["setpriv", "--pdeathsig", "KILL", *KCAT, "-q", "-u", "-E", "-f", r"%p %o %s\n", *settings, "-G", group, topic]
    member = subprocess.Popen(command, stdout=PIPE)

    def stop() -> None:
        order.stopped.wait()
        member.terminate()

    threading.Thread(target=stop, daemon=True).start()
    for line in pipe(member.stdout):
        partition, offset, value = line.split(maxsplit=2)
        order.read(value, int(partition), int(offset))
    if member.wait() != 0:
        raise RuntimeError(f"kcat ended with {member.returncode}")


def describe(_: Order, topic: str) -> int:
    topics = json.loads(subprocess.check_output([*KCAT, "-L", "-J"]))["topics"]
    return sum(len(it["partitions"]) for it in topics if it["topic"] == topic)


serve([produce, consume, describe])
