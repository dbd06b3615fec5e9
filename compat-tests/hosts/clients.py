"""Seeds the cluster, keeps it under load, and checks its data. As a program, it is the load."""

import subprocess
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka import admin as api
from hosts import DIRECTORY, wait_for

PARTITIONS = {"app-orders": 6, "app-payments": 2, "app-state": 2, "app-denied": 1}
AUTHORITY = DIRECTORY / "tls/ca.crt"
DELIVERIES = DIRECTORY / "deliveries"
STOP_REQUEST = DIRECTORY / "stop-load"


def settings(user="app", **more):
    result = {"bootstrap.servers": "kafka1,kafka2,kafka3", "log_level": 2, "reconnect.backoff.max.ms": 1000}
    if AUTHORITY.exists():
        result |= {"security.protocol": "SASL_SSL", "ssl.ca.location": str(AUTHORITY)}
        result |= {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": f"{user}-s3cret"}
    return result | {key.replace("_", "."): value for key, value in more.items()}


def wait_until_in_sync():
    client = api.AdminClient(settings("admin"))

    def is_in_sync():
        try:
            metadata = client.list_topics(timeout=120)
        except KafkaException as error:
            # A new broker lists no brokers until it has heard from the controller.
            if error.args[0].code() == KafkaError._PARTIAL:
                return False
            raise
        partitions = [partition for topic in metadata.topics.values() for partition in topic.partitions.values()]
        return len(metadata.brokers) == 3 and all(len(it.isrs) == len(it.replicas) for it in partitions)

    wait_for("three brokers in sync", is_in_sync)


def create_acls(client):
    def acl(kind, name, pattern, permission):
        return api.AclBinding(kind, name, pattern, "User:app", "*", "ALL", permission)

    acls = [acl(kind, "app-", "PREFIXED", "ALLOW") for kind in ("TOPIC", "GROUP", "TRANSACTIONAL_ID")]
    for future in client.create_acls([*acls, acl("TOPIC", "app-denied", "LITERAL", "DENY")]).values():
        future.result()


def seed():
    client = api.AdminClient(settings("admin"))
    if AUTHORITY.exists():
        create_acls(client)
    configs = {"app-state": {"cleanup.policy": "compact", "segment.ms": "10000"}}
    topics = [api.NewTopic(name, count, 3, config=configs.get(name, {})) for name, count in PARTITIONS.items()]
    for future in client.create_topics(topics).values():
        future.result()
    producer = Producer(settings("admin", enable_idempotence=True))
    for number in range(1000):
        producer.produce("app-state", str(number), str(number % 10))
    assert producer.flush(60) == 0
    write_transaction("committed").commit_transaction(60)
    write_transaction("aborted").abort_transaction(60)
    consumer = Consumer(settings(group_id="app-billing"))
    # This waits for the group's coordinator.
    consumer.committed([TopicPartition("app-payments", 0)], 60)
    consumer.commit(offsets=[TopicPartition("app-payments", 0, 3)], asynchronous=False)
    consumer.close()


def write_transaction(value):
    producer = Producer(settings(transactional_id="app-tx"))
    producer.init_transactions(90)
    producer.begin_transaction()
    for number in range(10):
        producer.produce("app-payments", value, partition=number % 2)
    assert producer.flush(60) == 0
    return producer


def start_load():
    with DELIVERIES.open("a") as output:
        subprocess.Popen([sys.executable, __file__], stdout=output)


def stop_load():
    STOP_REQUEST.touch()
    wait_for("the load to stop", lambda: not STOP_REQUEST.exists())


def load():
    def report(error, record):
        sys.stdout.write(f"failed: {error}\n" if error else f"{record.value().decode()}\n")
        sys.stdout.flush()

    producer = Producer(settings(enable_idempotence=True, max_in_flight=1, message_timeout_ms=0))
    while not STOP_REQUEST.exists():
        for partition in range(PARTITIONS["app-orders"]):
            producer.produce("app-orders", str(time.time_ns()), partition=partition, on_delivery=report)
            producer.poll(0)
            time.sleep(0.1)
    assert producer.flush(60) == 0
    STOP_REQUEST.unlink()


def read(topic):
    consumer = Consumer(settings(group_id="app-check", enable_partition_eof=True, enable_auto_commit=False))
    unread = set(range(PARTITIONS[topic]))
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in unread])
    records, deadline = [], time.monotonic() + 90
    while unread:
        assert time.monotonic() < deadline, f"the partitions {unread} of {topic} were not read to their end"
        for record in consumer.consume(1000, 0.2):
            if not record.error():
                records.append(record)
            elif record.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(record.partition())
    consumer.close()
    return records


def check():
    size = DELIVERIES.stat().st_size
    wait_for("further acknowledgements", lambda: DELIVERIES.stat().st_size > size)
    acknowledged = DELIVERIES.read_text().split("\n")[:-1]
    values = [record.value().decode() for record in read("app-orders")]
    lost = sorted(set(acknowledged) - set(values))
    assert not lost, f"{len(lost)} records have failed or are lost: {lost[:10]}"
    assert len(values) == len(set(values)), "records are duplicated"
    assert {int(it.key()): int(it.value()) for it in read("app-state")} == {key: 990 + key for key in range(10)}
    write_transaction("aborted").abort_transaction(60)
    assert [record.value() for record in read("app-payments")] == [b"committed"] * 10
    consumer = Consumer(settings(group_id="app-billing"))
    assert consumer.committed([TopicPartition("app-payments", 0)], 60)[0].offset == 3
    if AUTHORITY.exists():
        error = consumer.list_topics("app-denied", 30).topics["app-denied"].error
        assert error and error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED, error
    consumer.close()
    print(f"{len(acknowledged)} records were acknowledged, and none is lost or duplicated.")


if __name__ == "__main__":
    load()
