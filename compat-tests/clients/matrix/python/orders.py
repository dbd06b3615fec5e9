"""What the drivers in Python share: the orders of ../README.md. Runs on Python 3.7 and later."""

import os
import sys
import threading
import time
import traceback
from typing import Any, Callable, Dict, Iterator, List, Tuple

BOOTSTRAP = sys.argv[1]
RETENTION = {"retention.ms": "3600000"}


class Order:
    def __init__(self, name: str) -> None:
        self.name = name
        self.stopped = threading.Event()

    def say(self, *words: object) -> None:
        os.write(1, " ".join(map(str, (self.name,) + words)).replace("\n", " ").encode() + b"\n")

    def records(self, count: str, pause_ms: str, padding: int = 200) -> Iterator[Tuple[int, bytes]]:
        """Number and value of each record, when it is due."""
        for number in range(int(count)):
            if self.stopped.is_set():
                return
            yield number, f"{self.name}:{number} ".encode() + b"x" * padding
            time.sleep(int(pause_ms) / 1000)

    def read(self, value: bytes, partition: int, offset: int) -> None:
        self.say("read", value.split()[0].decode(), partition, offset)


def serve(verbs: List[Callable[..., Any]]) -> None:
    """Each function carries out the orders of its name."""
    by_name = {verb.__name__: verb for verb in verbs}
    orders: Dict[str, Order] = {}

    def carry_out(order: Order, verb: str, args: List[str]) -> None:
        try:
            if verb in by_name:
                answer = by_name[verb](order, *args)
                order.say("done", "" if answer is None else answer)
            else:
                order.say("lacks")
        except Exception as error:
            traceback.print_exc()
            order.say("failed", repr(error))

    for line in sys.stdin:
        name, verb, *args = line.split()
        if verb == "stop":
            orders[name].stopped.set()
        else:
            orders[name] = Order(name)
            threading.Thread(target=carry_out, args=(orders[name], verb, args), daemon=True).start()
    os._exit(0)
