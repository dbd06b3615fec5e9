"""librdkafka through confluent-kafka, from 0.11.6 on."""

from functools import lru_cache, partial
from typing import Any, Callable, List

import confluent_kafka
from confluent_kafka import admin
from orders import BOOTSTRAP, RETENTION, Order, serve

CLUSTER = {"bootstrap.servers": BOOTSTRAP}
# Old releases wait for nothing by default, which a quorum takes for a request that is late already.
SECONDS = 30


def produce(order: Order, topic: str, acks: str, codec: str, count: str, pause_ms: str) -> None:
    settings = {"compression.codec": codec, "message.send.max.retries": 1000, "max.in.flight": 1}
    producer = confluent_kafka.Producer({**CLUSTER, **settings, "default.topic.config": {"acks": acks, "produce.offset.report": True}})
    failures = []

    def delivered(number: int, error: object, message: Any) -> None:
        if error is None:
            order.say("acked", number, -1 if message.offset() is None else message.offset())
        else:
            failures.append(error)

    for number, value in order.records(count, pause_ms):
        producer.produce(topic, value, partition=number % 2, on_delivery=partial(delivered, number))
        producer.poll(0)
        if failures:
            break
    producer.flush()
    if failures:
        raise confluent_kafka.KafkaException(failures[0])


def consume(order: Order, topic: str, group: str) -> None:
    settings = {"group.id": group, "auto.commit.interval.ms": 200, "heartbeat.interval.ms": 300}
    consumer = confluent_kafka.Consumer({**CLUSTER, **settings, "default.topic.config": {"auto.offset.reset": "earliest"}})
    consumer.subscribe([topic])
    while not order.stopped.is_set():
        message = consumer.poll(0.1)
        if message is not None and not message.error():
            order.read(message.value(), message.partition(), message.offset())
    consumer.close()


@lru_cache(maxsize=None)
def admin_client() -> Any:
    return admin.AdminClient(CLUSTER)


def call(name: str, argument: object, **options: int) -> Any:
    return next(iter(getattr(admin_client(), name)([argument], **options).values())).result()


def create(_: Order, topic: str) -> None:
    call("create_topics", admin.NewTopic(topic, 2, 1), operation_timeout=SECONDS)


def delete(_: Order, topic: str) -> None:
    call("delete_topics", topic, operation_timeout=SECONDS)


def widen(_: Order, topic: str) -> None:
    call("create_partitions", admin.NewPartitions(topic, 3), operation_timeout=SECONDS)


def describe(_: Order, topic: str) -> int:
    return len(admin_client().list_topics(timeout=SECONDS).topics[topic].partitions)


def alter(_: Order, topic: str) -> None:
    call("alter_configs", admin.ConfigResource("topic", topic, set_config=RETENTION))


def config(_: Order, topic: str) -> Any:
    return call("describe_configs", admin.ConfigResource("topic", topic))["retention.ms"].value


def list_groups(*names: str) -> Any:
    # librdkafka asks only the brokers in its cached metadata. For five minutes, that lacks a broker that was down when it was read.
    admin_client().list_topics(timeout=SECONDS)
    return admin_client().list_groups(*names, timeout=SECONDS)


def groups(_: Order, group: str) -> int:
    return sum(it.id == group for it in list_groups())


def members(_: Order, group: str) -> int:
    return len(list_groups(group)[0].members)


def offsets(_: Order, group: str, topic: str) -> int:
    consumer = confluent_kafka.Consumer({**CLUSTER, "group.id": group, "enable.auto.commit": False})
    committed = consumer.committed([confluent_kafka.TopicPartition(topic, it) for it in (0, 1)], timeout=SECONDS)
    consumer.close()
    return sum(it.offset for it in committed)


of_groups: List[Callable[..., Any]] = [groups, members] if hasattr(admin.AdminClient, "list_groups") else []
serve([produce, consume, create, delete, widen, describe, alter, config, offsets, *of_groups])
