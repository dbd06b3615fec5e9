"""A member of the share group `workers`, with librdkafka, over TLS and SCRAM.

usage: share_member.py BOOTSTRAP CA_FILE NAME PASSWORD COUNT
It releases each record of `jobs` once and accepts it the second time. It prints the values when COUNT acceptances are confirmed,
or the first error.
"""

import sys

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def work(member: ShareConsumer, count: int) -> list[int]:
    accepted: list[int] = []
    member.subscribe(["jobs"])
    while len(accepted) < count:
        for message in member.poll(1):
            if error := message.error():
                raise KafkaException(error)
            if message.delivery_count() == 1:
                member.acknowledge(message, AcknowledgeType.RELEASE)
            else:
                member.acknowledge(message, AcknowledgeType.ACCEPT)
                accepted.append(int(message.value() or b""))
        for failure in member.commit_sync().values():
            if failure is not None:
                raise failure
    return sorted(accepted)


def main() -> None:
    bootstrap, ca_file, name, password, count = sys.argv[1:]
    config = {
        "bootstrap.servers": bootstrap,
        "group.id": "workers",
        "share.acknowledgement.mode": "explicit",
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": ca_file,
        "sasl.mechanism": "SCRAM-SHA-256",
        "sasl.username": name,
        "sasl.password": password,
    }
    with ShareConsumer(config) as member:
        try:
            print(work(member, int(count)))
        except KafkaException as error:
            print(error)


main()
