"""The librdkafka client of the wide benchmark. examples/bench/cases/wide/client.rs describes its arguments and its input."""

import random
import sys

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, OffsetSpec

CONNECTION = {"bootstrap.servers": sys.argv[1]}
if len(sys.argv) > 2:
    CONNECTION |= {"security.protocol": "SSL", "ssl.ca.location": sys.argv[2]}


def values(size):
    numbers = random.Random(1)
    form = b'{"id":%d,"event":"click","url":"/items/"}'
    return [b"".join(form % numbers.getrandbits(30) for _ in range(size // 40 + 1))[:size] for _ in range(1000)]


def consumer_of(group):
    return Consumer(CONNECTION | {"group.id": group, "auto.offset.reset": "earliest"})


def fail(error, _message):
    raise RuntimeError(error)


def produce(topic, count, size, codec):
    producer = Producer(CONNECTION | {"compression.type": codec, "delivery.report.only.error": True})
    pool = values(size)
    for index in range(count):
        producer.produce(topic, pool[index % len(pool)], on_delivery=fail)
    producer.flush()


def consume(topic, count, _width, group):
    with consumer_of(group) as consumer:
        consumer.subscribe([topic])
        while count > 0:
            for message in consumer.consume(min(count, 1000), 0.1):
                if message.error():
                    fail(message.error(), message)
                count -= 1
        consumer.commit(asynchronous=False)


def transact(topic, count, records, transactional_id):
    producer = Producer(CONNECTION | {"transactional.id": transactional_id})
    # Otherwise the first transaction waits a second for the topic's metadata.
    producer.list_topics(topic)
    producer.init_transactions()
    for _ in range(count):
        producer.begin_transaction()
        for index in range(records):
            producer.produce(topic, bytes(100), partition=index)
        producer.commit_transaction()


def commit(topic, count, width, group):
    with consumer_of(group) as consumer:
        for turn in range(count):
            consumer.commit(offsets=[TopicPartition(topic, index, turn) for index in range(width)], asynchronous=False)


def join(topic, count, _width, group):
    for _ in range(count):
        with consumer_of(group) as consumer:
            consumer.subscribe([topic])
            while not consumer.assignment():
                consumer.poll(0.005)


def ask(admin, operation, topic, width, name, turn):
    topics = [f"{topic}-{index}" for index in range(width)]
    match operation:
        case "list-offsets":
            wanted = {TopicPartition(topic, index): OffsetSpec.for_timestamp(1) for index in range(width)}
            return admin.list_offsets(wanted)
        case "fetch-offsets":
            return admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(name)])
        case "describe-group":
            return admin.describe_consumer_groups([name])
        case "describe-topics":
            return admin.describe_topics(TopicCollection(topics))
        case "describe-configs":
            return admin.describe_configs([ConfigResource("topic", each) for each in topics])
        case "alter-configs":
            change = ConfigEntry("retention.ms", f"60480000{turn % 10}", incremental_operation=AlterConfigOpType.SET)
            changes = [ConfigResource("topic", each, incremental_configs=[change]) for each in topics]
            return admin.incremental_alter_configs(changes)
    raise ValueError(operation)


def main():
    admin = AdminClient(CONNECTION)
    operations = {each.__name__: each for each in (produce, consume, transact, commit, join)}
    for line in sys.stdin:
        operation, topic, count, width, name = line.split()
        if operation in operations:
            operations[operation](topic, int(count), int(width), name)
        else:
            for turn in range(int(count)):
                for answer in ask(admin, operation, topic, int(width), name, turn).values():
                    answer.result()
        print("step done")


main()
