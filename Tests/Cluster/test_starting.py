"""A broker that listens already, and does not serve yet."""

import asyncio

from aiokafka import AIOKafkaProducer
from confluent_kafka import Producer

from Harness.raw import Connection, header


def leave_one_starting(nodes):
    """Node 1 waits for a quorum."""
    nodes.end()
    nodes.nodes[1].spawn()

    def is_listening():
        try:
            Connection(nodes.nodes[1]).close()
        except ConnectionRefusedError:
            return False
        return True

    nodes.wait_until(is_listening, "it listens")


def handshake(software):
    """ApiVersions v3."""
    return header(18, 3) + bytes([0, len(software) + 1]) + software + b"\x021\0"


def test_only_other_nodes_get_through_the_handshake(cluster):
    nodes = cluster(3)
    leave_one_starting(nodes)
    with Connection(nodes.nodes[1]) as connection:
        connection.send(handshake(b"apus"))
        assert connection.receive()[1][:2] == b"\0\0"
    for request in (header(18, 0), handshake(b"librdkafka")):
        with Connection(nodes.nodes[1]) as connection:
            connection.send(request)
            assert connection.is_closed_by_peer()


def test_a_transaction_of_aiokafka_outlasts_a_slow_start(cluster, topic):
    """It would end for good if the connection were closed at its FindCoordinator."""
    nodes = cluster(3)
    nodes.apus("topic", "create", topic, "--partitions", 1)
    nodes.wait_for_metadata()

    async def write(producer, value):
        async with producer.transaction():
            await producer.send(topic, value)

    async def run():
        async with AIOKafkaProducer(bootstrap_servers=nodes.bootstrap, transactional_id="patient", retry_backoff_ms=20) as producer:
            await write(producer, b"before")
            nodes.end()
            writing = asyncio.create_task(write(producer, b"meanwhile"))
            # It finds its coordinator gone, and looks for another.
            await asyncio.sleep(0.5)
            await asyncio.to_thread(leave_one_starting, nodes)
            await asyncio.sleep(2)
            await asyncio.to_thread(nodes.start, 2, 3)
            await writing

    asyncio.run(run())
    assert nodes.apus("consume", topic, "--from-beginning", "--read-committed", "--count", 2).stdout.split() == ["before", "meanwhile"]


def test_librdkafka_does_not_take_it_for_a_broker_too_old_for_the_handshake(cluster):
    nodes = cluster(3)
    leave_one_starting(nodes)
    producer = Producer({
        "bootstrap.servers": nodes.nodes[1].address, "transactional.id": "early", "reconnect.backoff.max.ms": 200, "log_level": 0})
    producer.poll(1)
    nodes.start(2, 3)
    producer.init_transactions(60)
