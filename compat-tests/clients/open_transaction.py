"""A transaction that stays open until SIGTERM: `open_transaction.py TOPIC`.

It writes "before" to partition 0 and waits. On SIGTERM it writes "after", commits, and prints what a read_committed consumer gets.
CLIENT_SETTINGS in the environment has librdkafka's settings as a JSON object, including `bootstrap.servers`.
"""

import json
import os
import signal
import sys
import threading
import time

import confluent_kafka

TIMEOUT = 40
# The highest that brokers allow by default.
TRANSACTION_TIMEOUT_MS = 900_000


def read_committed(settings: dict[str, str], topic: str, count: int) -> list[str]:
    consumer = confluent_kafka.Consumer({**settings, "group.id": "payments", "isolation.level": "read_committed"})
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    values: list[str] = []
    deadline = time.monotonic() + TIMEOUT
    while len(values) < count and time.monotonic() < deadline:
        message = consumer.poll(0.2)
        if message is not None and message.error() is None:
            values.append((message.value() or b"").decode())
    consumer.close()
    return values


def main() -> None:
    topic = sys.argv[1]
    settings = json.loads(os.environ["CLIENT_SETTINGS"])
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    producer = confluent_kafka.Producer({**settings, "transactional.id": "open", "transaction.timeout.ms": TRANSACTION_TIMEOUT_MS})
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    producer.produce(topic, "before", partition=0)
    assert producer.flush(TIMEOUT) == 0
    print("the transaction is open", flush=True)
    while not stopping.is_set():
        producer.poll(0.2)
    producer.produce(topic, "after", partition=0)
    producer.commit_transaction(TIMEOUT)
    print("committed:", *read_committed(settings, topic, 2), flush=True)


main()
