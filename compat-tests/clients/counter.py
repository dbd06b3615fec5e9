"""An exactly-once application of librdkafka: it counts, and keeps its place as an offset of its transactions.

  counter.py count BOOTSTRAP TOPIC      writes each number to partitions 0 to 2, aborts now and then; prints "committed N" until it is killed
  counter.py check BOOTSTRAP TOPIC      fences it; prints "counted N" if a read_committed consumer gets 0 to N-1 from each, once
"""

import faulthandler
import random
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

what, bootstrap, topic = sys.argv[1:4]
PARTITIONS = range(3)
PATIENCE = 50
# For a call within a transaction. One that takes longer costs the producer its place, as in Kafka Streams.
CALL_PATIENCE = 20
common = {"bootstrap.servers": bootstrap, "log_level": 2}
consumer = Consumer(
    {**common, "group.id": topic, "isolation.level": "read_committed", "enable.auto.commit": False, "enable.partition.eof": True}
)


def patiently(call):
    for _ in range(100):
        try:
            return call()
        except KafkaException as failure:
            if not failure.args[0].retriable() and failure.args[0].code() not in (KafkaError.NOT_COORDINATOR, KafkaError._TIMED_OUT):
                raise
            time.sleep(0.2)
    sys.exit("no answer")


def start():
    """A new producer, and where the last one has got to."""
    producer = Producer({**common, "transactional.id": topic, "transaction.timeout.ms": 30_000, "linger.ms": 0})
    patiently(lambda: producer.init_transactions(PATIENCE))
    offset = patiently(lambda: consumer.committed([TopicPartition(topic, 0)], PATIENCE))[0].offset
    return producer, max(offset, 0)


def send_offsets(producer, offset):
    """Prints a traceback and exits if librdkafka hangs past the call's timeout (see docs/limits.md)."""
    group = consumer.consumer_group_metadata()
    faulthandler.dump_traceback_later(CALL_PATIENCE + 10, exit=True)
    try:
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], group, CALL_PATIENCE)
    finally:
        faulthandler.cancel_dump_traceback_later()


def count():
    producer, number = start()
    # Closing a producer that hangs may hang too.
    given_up = []
    while True:
        try:
            producer.begin_transaction()
            for partition in PARTITIONS:
                producer.produce(topic, str(number), partition=partition)
            send_offsets(producer, number + 1)
            producer.flush(CALL_PATIENCE)
            # Whatever befalls a broker most likely finds a transaction open.
            time.sleep(0.05)
            if random.random() < 0.2:
                producer.abort_transaction(CALL_PATIENCE)
                continue
            producer.commit_transaction(CALL_PATIENCE)
            print("committed", number)
            number += 1
        except KafkaException as failure:
            print("starts again:", failure)
            given_up.append(producer)
            producer, number = start()


def check():
    _, counted = start()
    consumer.assign([TopicPartition(topic, partition, 0) for partition in PARTITIONS])
    read, ended = {partition: [] for partition in PARTITIONS}, set()
    deadline = time.monotonic() + PATIENCE
    while len(ended) < len(PARTITIONS) and time.monotonic() < deadline:
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            read[message.partition()].append(int(message.value()))
        elif message is not None and message.error().code() == KafkaError._PARTITION_EOF:
            ended.add(message.partition())
    for partition, numbers in read.items():
        if numbers != list(range(counted)):
            sys.exit(f"{counted} were committed, partition {partition} has {numbers}")
    print("counted", counted)


{"count": count, "check": check}[what]()
