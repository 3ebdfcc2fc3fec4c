"""SASL requests by hand, and one record's round trip with each client library."""

import struct
import subprocess
import uuid

import confluent_kafka
import kafka

from Harness.raw import header, string


def handshake(connection, mechanism, version=1):
    """Returns the error code."""
    connection.send(header(17, version) + string(mechanism))
    return struct.unpack_from(">h", connection.receive()[1])[0]


def authenticate(connection, token):
    """Returns the error code, the server's token and the session lifetime in milliseconds."""
    connection.send(header(36, 1) + struct.pack(">i", len(token.encode())) + token.encode())
    body = connection.receive()[1]
    error, message_length = struct.unpack_from(">hh", body)
    return error, body[8 + max(0, message_length):-8].decode(), struct.unpack(">q", body[-8:])[0]


def librdkafka_round_trip(config):
    topic = uuid.uuid4().hex
    producer = confluent_kafka.Producer(config)
    producer.produce(topic, b"record", partition=0)
    assert producer.flush(60) == 0
    consumer = confluent_kafka.Consumer(config | {"group.id": topic, "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    try:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
        return consumer.poll(60).value()
    finally:
        consumer.close()


def kafka_python_round_trip(config):
    partition = kafka.TopicPartition(uuid.uuid4().hex, 0)
    producer = kafka.KafkaProducer(**config)
    producer.send(partition.topic, b"record", partition=0).get(60)
    producer.close()
    consumer = kafka.KafkaConsumer(**config, auto_offset_reset="earliest", consumer_timeout_ms=60_000)
    try:
        consumer.assign([partition])
        return next(consumer).value
    finally:
        consumer.close()


def kcat_round_trip(command):
    command = [*command, "-t", uuid.uuid4().hex, "-p0", "-m60"]
    subprocess.run([*command, "-P"], input=b"record", check=True, timeout=90)
    return subprocess.run([*command, "-C", "-o0", "-c1"], stdout=subprocess.PIPE, check=True, timeout=90).stdout.strip()
