"""Authenticates with two libraries, and lets each write and read one record.

usage: log_in.py BOOTSTRAP TOPIC DIRECTORY "PROTOCOL MECHANISM NAME PASSWORD"
The directory has the certificates; with OAUTHBEARER the password is a token.
Prints a line for each library: what it read, or why it could not.
"""

import asyncio
import ssl
import sys
import time

import aiokafka
import aiokafka.abc
import confluent_kafka

BOOTSTRAP, TOPIC, DIRECTORY, LOGIN = sys.argv[1:]
PROTOCOL, MECHANISM, NAME, PASSWORD = LOGIN.split(" ")


def with_librdkafka():
    told = []
    config = {
        "bootstrap.servers": BOOTSTRAP,
        "security.protocol": PROTOCOL,
        "ssl.ca.location": f"{DIRECTORY}/ca.pem",
        "error_cb": lambda error: told.append(error.str()),
    }
    if PROTOCOL == "SSL":
        config |= {"ssl.certificate.location": f"{DIRECTORY}/{NAME}.crt", "ssl.key.location": f"{DIRECTORY}/{NAME}.key"}
    elif MECHANISM == "OAUTHBEARER":
        config |= {"sasl.mechanism": MECHANISM, "oauth_cb": lambda _: (PASSWORD, 4e9)}
    else:
        config |= {"sasl.mechanism": MECHANISM, "sasl.username": NAME, "sasl.password": PASSWORD}
    producer = confluent_kafka.Producer(config)
    producer.produce(TOPIC, b"librdkafka")
    deadline = time.monotonic() + 30
    while producer.flush(0.5):
        if refused := [text for text in told if "SASL" in text]:
            # Without the time that it took.
            return refused[0].split(" (after")[0]
        if time.monotonic() > deadline:
            return str(told)
    consumer = confluent_kafka.Consumer(config | {"group.id": MECHANISM, "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    while (message := consumer.poll(20)) is not None:
        if message.error() is None and message.value() == b"librdkafka":
            consumer.close()
            return "librdkafka"
    return "nothing came back"


class Token(aiokafka.abc.AbstractTokenProvider):
    async def token(self):
        return PASSWORD


async def with_aiokafka():
    config = {"bootstrap_servers": BOOTSTRAP, "security_protocol": PROTOCOL, "sasl_mechanism": MECHANISM}
    config["ssl_context"] = ssl.create_default_context(cafile=f"{DIRECTORY}/ca.pem")
    if PROTOCOL == "SSL":
        config["ssl_context"].load_cert_chain(f"{DIRECTORY}/{NAME}.pem")
    elif MECHANISM == "OAUTHBEARER":
        config["sasl_oauth_token_provider"] = Token()
    else:
        config |= {"sasl_plain_username": NAME, "sasl_plain_password": PASSWORD}
    producer = aiokafka.AIOKafkaProducer(**config)
    try:
        await producer.start()
        await producer.send_and_wait(TOPIC, b"aiokafka")
    finally:
        await producer.stop()
    consumer = aiokafka.AIOKafkaConsumer(TOPIC, auto_offset_reset="earliest", **config)
    await consumer.start()
    try:
        async for message in consumer:
            if message.value == b"aiokafka":
                return "aiokafka"
    finally:
        await consumer.stop()


def told_by(attempt):
    try:
        return attempt()
    except Exception as error:
        return f"{type(error).__name__}: {error}"


print(told_by(with_librdkafka))
print(told_by(lambda: asyncio.run(asyncio.wait_for(with_aiokafka(), 30))))
