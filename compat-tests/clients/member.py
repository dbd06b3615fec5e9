"""A member of the group `readers`, on librdkafka. It prints "owns P..." whenever that changes, "read P OFFSET" for each record, and leaves
on SIGTERM.

  member.py BOOTSTRAP PROTOCOL SUBSCRIPTION [KEY=VALUE...]
"""

import signal
import sys

from confluent_kafka import Consumer

bootstrap, protocol, subscription = sys.argv[1:4]
config = {"bootstrap.servers": bootstrap, "group.id": "readers", "group.protocol": protocol, "auto.offset.reset": "earliest"}
consumer = Consumer({**config, "auto.commit.interval.ms": 200, **dict(pair.split("=") for pair in sys.argv[4:])})
stops = []
signal.signal(signal.SIGTERM, lambda *_: stops.append(True))
consumer.subscribe([subscription], on_lost=lambda *_: print("lost its partitions", flush=True))
told = None
while not stops:
    record = consumer.poll(0.1)
    if record is not None and record.error() is None:
        print("read", record.partition(), record.offset(), flush=True)
    owned = sorted(place.partition for place in consumer.assignment())
    if owned != told:
        print("owns", *owned, flush=True)
        told = owned
consumer.close()
