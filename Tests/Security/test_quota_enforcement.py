"""Quotas against librdkafka, which does not wait when it is throttled, and against raw connections."""

import contextlib
import os
import struct
import time
import urllib.request

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from Harness.cluster import Cluster, free_ports
from Harness.raw import Connection, api_versions, header
from Harness.secure_cluster import SecureCluster

RATE = 500_000
VALUE = os.urandom(5_000)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = {"http.listener": f"127.0.0.1:{free_ports(1)[0]}", "allow.everyone.if.no.acl.found": "true"}
    with SecureCluster(tmp_path_factory.mktemp("quotas"), settings=settings, protocol="SASL_PLAINTEXT") as running:
        yield running


def throttled(cluster, key):
    with urllib.request.urlopen(f"http://{cluster.nodes[1].settings['http.listener']}/metrics") as response:
        lines = response.read().decode().splitlines()
    return next(float(line.split()[-1]) for line in lines if line.startswith("apus_quota_throttle_seconds_total") and key in line)


def set_quota(cluster, entity, *values):
    cluster.apus("quota", "set", *entity.split(), *values)
    key = values[0].partition("=")[0]
    cluster.wait_until(lambda: key in cluster.apus("quota", "list", *entity.split()).stdout, "the broker lists the quota")


def produce(config, topic, byte_count, during=lambda: None):
    """Returns the seconds from the first acknowledgement to the last, and the total."""
    results, began = [], time.monotonic()
    producer = Producer(config | {"batch.size": 50_000, "enable.idempotence": True})
    for _ in range(byte_count // len(VALUE)):
        producer.produce(topic, VALUE, on_delivery=lambda error, _: results.append((error, time.monotonic())))
    during()
    assert producer.flush(120) == 0
    assert {error for error, _ in results} == {None}
    return results[-1][1] - results[0][1], results[-1][1] - began


def consume(config, topic, byte_count):
    """Returns the seconds from the first record to the last, and the total."""
    times, began = [], time.monotonic()
    with contextlib.closing(Consumer(config | {"group.id": topic, "enable.auto.commit": False})) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        for offset in range(byte_count // len(VALUE)):
            message = consumer.poll(60)
            assert (message.error(), message.offset()) == (None, offset)
            times.append(time.monotonic())
    return times[-1] - times[0], times[-1] - began


@pytest.mark.parametrize("seconds", [3, pytest.param(25, marks=[pytest.mark.long, pytest.mark.serial])])
def test_byte_rates(cluster, seconds):
    topic = f"bytes-{seconds}"
    cluster.apus("topic", "create", topic)
    set_quota(cluster, "--user alice", f"producer_byte_rate={RATE}", f"consumer_byte_rate={RATE}")
    for run, key in ((produce, "producer_byte_rate"), (consume, "consumer_byte_rate")):
        events, before = [], throttled(cluster, key)
        run(cluster.librdkafka("bob"), topic, RATE * 3)
        assert throttled(cluster, key) == before
        config = cluster.librdkafka("alice") | {"client.id": "broker-1-handover", "throttle_cb": events.append}
        active, total = run(config, topic, RATE * seconds)
        # One second of burst, and the last request is not waited for.
        assert total > seconds - 1.5
        assert any(event.throttle_time > 0 for event in events)
        assert throttled(cluster, key) > before
        if seconds >= 20:
            print(f"{key}: {seconds / active:.3f} of the quota")
            assert 0.9 < seconds / active < 1.1


def test_request_time_mutes_a_pipelining_client(cluster):
    set_quota(cluster, "--client-id busy", "request_percentage=0.00001")
    with cluster.connect(cluster.nodes[1], "bob") as connection:
        began = time.monotonic()
        for _ in range(3):
            connection.send(header(3, 3, client=b"busy") + struct.pack(">i", -1))
        assert [struct.unpack_from(">i", connection.receive()[1])[0] for _ in range(3)] == [0, 1000, 1000]
        assert time.monotonic() - began >= 1


def test_forwarded_mutations_are_charged_to_their_user(cluster):
    """librdkafka sends a version of CreateTopics that is served and then throttled, or one that is rejected."""
    set_quota(cluster, "--user alice", "controller_mutation_rate=0.01")
    for user in ("bob", "alice"):
        admin = AdminClient(cluster.librdkafka(user))
        first, second = admin.create_topics([NewTopic(f"{user}-{n}", 1, 1) for n in range(2)]).values()
        assert first.exception() is None
        assert second.exception() is None or user == "alice" and second.exception().args[0] == KafkaError.THROTTLING_QUOTA_EXCEEDED
        assert (throttled(cluster, "controller_mutation_rate") > 0) == (user == "alice")


def served(node, count):
    """Opens `count` connections at once and returns how many get a response."""
    total = 0
    with contextlib.ExitStack() as stack:
        for connection in [stack.enter_context(Connection(node)) for _ in range(count)]:
            with contextlib.suppress(EOFError, ConnectionError):
                total += bool(api_versions(connection))
    return total


def test_connection_limits(tmp_path):
    settings = {"max.connection.creation.rate": 10, "listener.name.plaintext.max.connections": 25}
    with Cluster(tmp_path, 1, settings) as plain:
        node, began = plain.nodes[1], time.monotonic()
        count = served(node, 30)
        assert 20 <= count <= 25
        assert time.monotonic() - began >= (count - 10) / 10
        plain.wait_until(lambda: "listener.name.plaintext.max.connections" in plain.log_text(), "the log names the limit")
        plain.apus("quota", "set", "--ip", "127.0.0.1", "connection_creation_rate=2")
        plain.wait_until(lambda: 0 < served(node, 12) < 12, "connections over the quota are closed")


@pytest.mark.long
def test_replication_and_a_controlled_shutdown_under_default_quotas(tmp_path):
    with Cluster(tmp_path, 3) as plain:
        plain.apus("topic", "create", "replicated")
        # Followers are ANONYMOUS too. If they were charged, no record would be acknowledged.
        set_quota(plain, "--default-user", f"producer_byte_rate={RATE}", "consumer_byte_rate=1")
        leader = plain.nodes[plain.leader("replicated", 0)]

        def stop_leader():
            time.sleep(3)
            leader.terminate()

        assert produce({"bootstrap.servers": plain.bootstrap}, "replicated", RATE * 10, stop_leader)[1] > 7
