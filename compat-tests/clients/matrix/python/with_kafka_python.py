"""kafka-python, from 1.4.7 on. Release 3 has renamed the admin calls, and answers with dictionaries."""

from contextlib import closing
from functools import lru_cache
from typing import Any

import kafka
from kafka import admin
from kin import member_settings, producer_settings, topic_verbs
from orders import BOOTSTRAP, RETENTION, Order, serve

IS_3 = kafka.__version__.startswith("3.")


def produce(order: Order, topic: str, acks: str, codec: str, count: str, pause_ms: str) -> None:
    settings = {**producer_settings(acks, codec), "retries": 1000, "max_in_flight_requests_per_connection": 1}
    with closing(kafka.KafkaProducer(bootstrap_servers=BOOTSTRAP.split(","), **settings)) as producer:
        for number, value in order.records(count, pause_ms):
            order.say("acked", number, producer.send(topic, value, partition=number % 2).get().offset)


def consume(order: Order, topic: str, group: str) -> None:
    with closing(kafka.KafkaConsumer(topic, bootstrap_servers=BOOTSTRAP.split(","), **member_settings(group))) as consumer:
        if IS_3:
            # A member that joins without the topic's metadata joins again, and stalls if poll() times out during that second join.
            consumer.partitions_for_topic(topic)
        while not order.stopped.is_set():
            for batch in consumer.poll(timeout_ms=500).values():
                for message in batch:
                    order.read(message.value, message.partition, message.offset)


@lru_cache(maxsize=None)
def admin_client() -> Any:
    return kafka.KafkaAdminClient(bootstrap_servers=BOOTSTRAP.split(","))


def call(name: str, *args: object) -> Any:
    return getattr(admin_client(), name.replace("consumer_", "") if IS_3 else name)(*args)


def alter(_: Order, topic: str) -> None:
    call("alter_configs", [admin.ConfigResource("TOPIC", topic, RETENTION)])


def config(_: Order, topic: str) -> Any:
    answer = call("describe_configs", [admin.ConfigResource("TOPIC", topic, {"retention.ms": None})])
    if IS_3:
        return answer["topic"][topic].get("retention.ms", {}).get("value")
    return (answer[0] if isinstance(answer, list) else answer).resources[0][4][0][1]


def groups(_: Order, group: str) -> int:
    return sum(it["group_id" if IS_3 else 0] == group for it in call("list_consumer_groups"))


def members(_: Order, group: str) -> int:
    answer = call("describe_consumer_groups", [group])
    return len(answer[group]["members"] if IS_3 else answer[0][5])


def offsets(_: Order, group: str, _topic: str) -> int:
    answer = call("list_consumer_group_offsets", group)
    return sum(it.offset for it in (answer[group] if IS_3 else answer).values())


of_topics = topic_verbs(admin, call, describes=hasattr(kafka.KafkaAdminClient, "describe_topics"))
serve([produce, consume, alter, config, groups, members, offsets, *of_topics])
