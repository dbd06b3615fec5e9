"""Writes COUNT records of 100 kB with librdkafka's idempotent producer, with as many batches in flight as it allows.

  burst.py BOOTSTRAP TOPIC COUNT

It prints `rejected` for each batch that the broker rejects, and `delivered` when every record is written. It fails if a record is lost,
duplicated or out of order, or if the producer has raised its epoch.
"""

import logging
import sys

import confluent_kafka


class ProducerLog(logging.Handler):
    """Reports rejections, and keeps the reasons for which the producer has raised its epoch."""

    def __init__(self) -> None:
        super().__init__()
        self.epoch_bumps: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        line = record.getMessage()
        if "encountered error" in line:
            print("rejected", line, flush=True)
        if "epoch bump" in line:
            self.epoch_bumps.append(line)


def main(bootstrap: str, topic: str, count: int) -> None:
    log = ProducerLog()
    logger = logging.getLogger("librdkafka")
    logger.setLevel(logging.DEBUG)
    logger.addHandler(log)
    settings = {"enable.idempotence": True, "batch.num.messages": 1, "debug": "eos,msg", "logger": logger}
    producer = confluent_kafka.Producer(settings | {"bootstrap.servers": bootstrap})
    offsets: list[int | None] = []
    for _ in range(count):
        producer.produce(topic, b"v" * 100_000, on_delivery=lambda _, message: offsets.append(message.offset()))
    producer.flush(120)
    if log.epoch_bumps or offsets != list(range(count)):
        sys.exit(f"offsets: {offsets}, epoch bumps: {log.epoch_bumps}")
    print("delivered")


main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
