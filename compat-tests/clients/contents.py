"""Fills topics and reads them back: `contents.py write|read|resume SETTINGS TOPIC...`.

SETTINGS has librdkafka's settings as a JSON object. Each command prints a JSON list of lines.

write   produces records to every partition, commits an offset in the middle of each, and prints the acknowledged records and offsets
read    prints every record and committed offset in the same form
resume  joins the group, and prints the offset of the first record that it gets from each partition
"""

import json
import sys
import time
import uuid
from collections.abc import Callable
from typing import Any

import confluent_kafka
from confluent_kafka import KafkaError, Message, TopicPartition

TIMEOUT = 50
GROUP = "readers"
RECORDS_PER_PARTITION = 200

Settings = dict[str, Any]


def partitions_of(client: Any, topics: list[str]) -> list[tuple[str, int]]:
    found = client.list_topics(timeout=TIMEOUT).topics
    return [(topic, partition) for topic in topics for partition in sorted(found[topic].partitions)]


def record_line(message: Message) -> str:
    return f"record {message.topic()} {message.partition()} {message.offset()} {(message.value() or b'').decode()}"


def offset_line(topic: str, partition: int, offset: int) -> str:
    return f"offset {topic} {partition} {offset}"


def consumer_of(settings: Settings) -> confluent_kafka.Consumer:
    own = {"group.id": GROUP, "enable.auto.commit": False, "auto.offset.reset": "error", "enable.partition.eof": True}
    return confluent_kafka.Consumer({**settings, **own})


def ask_coordinator(call: Callable[[], list[TopicPartition]]) -> list[TopicPartition]:
    """Waits for a coordinator that is still starting. The Java client does that itself, and librdkafka leaves it to the caller."""
    starting = (KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE, KafkaError.COORDINATOR_LOAD_IN_PROGRESS)
    deadline = time.monotonic() + TIMEOUT
    while True:
        try:
            return call()
        except confluent_kafka.KafkaException as error:
            if error.args[0].code() not in starting or time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def write(settings: Settings, topics: list[str]) -> list[str]:
    lines: list[str] = []
    offsets: dict[tuple[str, int], list[int]] = {}

    def delivered(error: KafkaError | None, message: Message) -> None:
        assert error is None, error
        lines.append(record_line(message))
        offsets.setdefault((message.topic(), message.partition()), []).append(message.offset())

    # Not idempotent, because the old record formats have no producer IDs.
    producer = confluent_kafka.Producer({**settings, "acks": "all", "batch.num.messages": 20, "max.in.flight": 1})
    for topic, partition in partitions_of(producer, topics):
        for _ in range(RECORDS_PER_PARTITION):
            producer.produce(topic, uuid.uuid4().hex, partition=partition, on_delivery=delivered)
    assert producer.flush(TIMEOUT) == 0
    committed = [TopicPartition(topic, partition, min(acked) + 100 + partition) for (topic, partition), acked in offsets.items()]
    consumer = consumer_of(settings)
    results = ask_coordinator(lambda: consumer.commit(offsets=committed, asynchronous=False))
    assert all(result.error is None for result in results), results
    consumer.close()
    return lines + [offset_line(it.topic, it.partition, it.offset) for it in committed]


def read(settings: Settings, topics: list[str]) -> list[str]:
    consumer = consumer_of(settings)
    unread = set(partitions_of(consumer, topics))
    committed = ask_coordinator(lambda: consumer.committed([TopicPartition(*it) for it in unread], timeout=TIMEOUT))
    lines = [offset_line(it.topic, it.partition, it.offset) for it in committed]
    consumer.assign([TopicPartition(topic, partition, 0) for topic, partition in unread])
    deadline = time.monotonic() + TIMEOUT
    while unread:
        assert time.monotonic() < deadline, f"did not reach the end of {unread}"
        message = consumer.poll(0.2)
        if message is None:
            continue
        if message.error() is None:
            lines.append(record_line(message))
        else:
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            unread.discard((message.topic(), message.partition()))
    consumer.close()
    return lines


def resume(settings: Settings, topics: list[str]) -> list[str]:
    consumer = consumer_of(settings)
    count = len(partitions_of(consumer, topics))
    consumer.subscribe(topics)
    first: dict[tuple[str, int], int] = {}
    deadline = time.monotonic() + TIMEOUT
    while len(first) < count:
        assert time.monotonic() < deadline, f"got records only from {first}"
        message = consumer.poll(0.2)
        if message is not None and message.error() is None:
            first.setdefault((message.topic(), message.partition()), message.offset())
    consumer.close()
    return [offset_line(topic, partition, offset) for (topic, partition), offset in first.items()]


command = {"write": write, "read": read, "resume": resume}[sys.argv[1]]
print(json.dumps(command(json.loads(sys.argv[2]), sys.argv[3:])))
