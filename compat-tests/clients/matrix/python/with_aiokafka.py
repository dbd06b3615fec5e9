"""aiokafka: an event loop for each producer and consumer, and one for the admin client."""

import asyncio
import threading
from functools import lru_cache
from typing import Any

import aiokafka
from aiokafka import admin
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import for_code
from kin import member_settings, producer_settings, topic_verbs
from orders import BOOTSTRAP, RETENTION, Order, serve

ADMIN_LOOP = asyncio.new_event_loop()


def produce(order: Order, topic: str, acks: str, codec: str, count: str, pause_ms: str) -> None:
    async def run() -> None:
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, **producer_settings(acks, codec)) as producer:
            for number, value in order.records(count, pause_ms):
                place = await producer.send_and_wait(topic, value, partition=number % 2)
                order.say("acked", number, -1 if place is None else place.offset)

    asyncio.run(run())


def consume(order: Order, topic: str, group: str) -> None:
    async def run() -> None:
        async with aiokafka.AIOKafkaConsumer(topic, bootstrap_servers=BOOTSTRAP, **member_settings(group)) as consumer:
            while not order.stopped.is_set():
                for batch in (await consumer.getmany(timeout_ms=200)).values():
                    for message in batch:
                        order.read(message.value, message.partition, message.offset)

    asyncio.run(run())


@lru_cache(maxsize=None)
def admin_client() -> Any:
    async def start() -> Any:
        client = admin.AIOKafkaAdminClient(bootstrap_servers=BOOTSTRAP)
        await client.start()
        return client

    return asyncio.run_coroutine_threadsafe(start(), ADMIN_LOOP).result()


def call(name: str, *args: object) -> Any:
    response = asyncio.run_coroutine_threadsafe(getattr(admin_client(), name)(*args), ADMIN_LOOP).result()
    # aiokafka returns a topic's error in the response, where the other libraries raise it.
    for _topic, error_code, *_message in getattr(response, "topic_errors", []):
        if error_code:
            raise for_code(error_code)()
    return response


def alter(_: Order, topic: str) -> None:
    call("alter_configs", [ConfigResource(ConfigResourceType.TOPIC, topic, RETENTION)])


def config(_: Order, topic: str) -> Any:
    return call("describe_configs", [ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": None})])[0].resources[0][4][0][1]


def groups(_: Order, group: str) -> int:
    return sum(it[0] == group for it in call("list_consumer_groups"))


def members(_: Order, group: str) -> int:
    return len(call("describe_consumer_groups", [group])[0].groups[0][5])


def offsets(_: Order, group: str, _topic: str) -> int:
    return sum(it.offset for it in call("list_consumer_group_offsets", group).values())


threading.Thread(target=ADMIN_LOOP.run_forever, daemon=True).start()
serve([produce, consume, alter, config, groups, members, offsets, *topic_verbs(admin, call)])
