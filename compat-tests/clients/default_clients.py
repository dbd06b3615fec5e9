"""A librdkafka producer and consumer with default settings, for `cargo xtask chaos`. When standard input is closed, the
producer stops and prints `flushed`. The consumer runs until the process is killed.

  default_clients.py SETTINGS HISTORY_FILE TOPIC NAME

SETTINGS is a JSON object with `bootstrap.servers` and the security settings. NAME is that of the producer and of the group. Chaos.java
describes the lines of the history.
"""

import itertools
import json
import os
import select
import sys
import time

import confluent_kafka

RECORDS_PER_SECOND = 10
FLUSH_SECONDS = 60


def main(settings: dict[str, str], history: int, topic: str, name: str) -> None:
    def report(*fields: object) -> None:
        os.write(history, (" ".join(map(str, fields)) + "\n").encode())

    def delivered(error: confluent_kafka.KafkaError | None, message: confluent_kafka.Message) -> None:
        sequence = message.key().decode()
        if error is None:
            latency_us = int(message.latency() * 1e6)
            report("acked", name, sequence, topic, message.partition(), message.offset(), latency_us, int(time.time() * 1000))
        else:
            report("failed", name, sequence, error)

    producer = confluent_kafka.Producer(settings)
    # Without this, a consumer that stops reading logs nothing that shows whether it or a broker is at fault.
    debug = {"debug": "broker,metadata,cgrp"}
    consumer = confluent_kafka.Consumer(settings | debug | {"group.id": name, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    is_producing = True
    for sequence in itertools.count():
        if is_producing and select.select([sys.stdin], [], [], 0)[0]:
            is_producing = False
            if n_undelivered := producer.flush(FLUSH_SECONDS):
                report("failed", name, n_undelivered, "records are not delivered")
            print("flushed", flush=True)
        if is_producing:
            producer.produce(topic, key=str(sequence), value=f"{name}:{sequence}", on_delivery=delivered)
            producer.poll(0)
        for message in consumer.consume(1000, 1 / RECORDS_PER_SECOND):
            error = message.error()
            if error is None:
                record = message.value().decode().rsplit(":", 1)
                report("group", name, "read", *record, topic, message.partition(), message.offset())
            elif error.name().endswith("AUTHORIZATION_FAILED"):
                report("failed", name, error)
            else:
                print(error, file=sys.stderr, flush=True)


main(json.loads(sys.argv[1]), os.open(sys.argv[2], os.O_WRONLY | os.O_CREAT | os.O_APPEND), sys.argv[3], sys.argv[4])
