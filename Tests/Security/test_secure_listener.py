"""One node's secured listeners: limits before login, protocol mismatches, response order and large fetches."""

import os
import random
import socket
import ssl
import struct
import subprocess
from contextlib import ExitStack

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from Harness.ports import free_ports
from Harness.raw import Connection, api_versions, header, string
from Harness.secure_cluster import SecureCluster, jaas, password_of
from node_observation import http_listeners, metric

MIB = 1 << 20


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = {
        "listener.security.protocol.map": "CLIENT:SASL_SSL,CONTROLLER:SASL_SSL,NOTLS:SASL_PLAINTEXT",
        "listener.name.notls.sasl.enabled.mechanisms": "PLAIN",
        "listener.name.notls.plain.sasl.jaas.config": jaas("PLAIN", "node", users=["admin"]),
        "connections.max.reauth.ms": 3_600_000, "message.max.bytes": 8 * MIB, "max.unauthenticated.connections": 12,
        "connection.authentication.timeout.ms": 120_000,
        "log.cleaner.backoff.ms": 50, "log.flush.offset.checkpoint.interval.ms": 100, "segment.cache.bytes": 0,
    }
    cluster = SecureCluster(tmp_path_factory.mktemp("listener"), settings=settings, per_node=http_listeners(1))
    cluster.without_tls = ("127.0.0.1", free_ports(1)[0])
    cluster.nodes[1].settings["listeners"] += f",NOTLS://127.0.0.1:{cluster.without_tls[1]}"
    with cluster:
        yield cluster
        assert cluster.nodes[1].stop() == 0


@pytest.fixture(scope="module")
def records(cluster):
    """The 32 MiB of the topic `large`. Their sizes straddle TLS records and the broker's chunks."""
    generator = random.Random(1)
    values = [generator.randbytes(size) for size in (1, 16_384, 114_688, 300_001, 700_000, 3 * MIB) * 8]
    produce(cluster, "large", values, "segment.compression=none")
    return values


def produce(cluster, topic, values, *configs):
    cluster.apus("topic", "create", topic, *(part for each in configs for part in ("--config", each)))
    producer = Producer(cluster.librdkafka() | {"message.max.bytes": 8 * MIB, "batch.size": 500_000, "enable.idempotence": True})
    errors = []
    for value in values:
        producer.produce(topic, value, partition=0, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(120) == 0 and not any(errors)


def consume(cluster, topic, count):
    consumer = Consumer(cluster.librdkafka() | {"group.id": "none", "enable.auto.commit": False, "max.partition.fetch.bytes": 20 * MIB})
    consumer.assign([TopicPartition(topic, 0, 0)])
    try:
        return [message.value() for message in consumer.consume(count, 120)]
    finally:
        consumer.close()


def fetch(topic, offset, correlation=1, wait_ms=0):
    limits = struct.pack(">iiiib", -1, wait_ms, 1, 50 * MIB, 0)
    return header(1, 4, correlation) + limits + struct.pack(">i", 1) + string(topic) + struct.pack(">iiqi", 1, 0, offset, 50 * MIB)


def only_line(cluster, port):
    """The one log line about the connection from this port."""
    def lines():
        return [line for line in cluster.nodes[1].log if f"peer=127.0.0.1:{port} " in line]
    cluster.wait_until(lines, "a log line")
    (line,) = lines()
    return line


def test_plaintext_on_a_tls_listener_gets_an_alert_and_one_log_line(cluster):
    node = cluster.nodes[1]
    before = metric(node, "apus_authentications_total", result="tls_failure")
    with Connection(node) as connection:
        connection.send(header(18, 0))
        assert connection.receive_exactly(7)[0] == 21 and connection.is_closed_by_peer()
        assert "plaintext on a TLS listener" in only_line(cluster, connection.socket.getsockname()[1])
    assert metric(node, "apus_authentications_total", result="tls_failure") == before + 1


def test_tls_on_a_listener_without_it_gives_one_log_line(cluster):
    with socket.create_connection(cluster.without_tls, 20) as client:
        port = client.getsockname()[1]
        with pytest.raises(OSError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(client, server_hostname="localhost")
    assert "a TLS ClientHello on a SASL_PLAINTEXT listener" in only_line(cluster, port)


def test_a_large_request_before_login_is_rejected_by_its_length(cluster):
    with cluster.connect(cluster.nodes[1], user=None) as connection:
        connection.send_raw(struct.pack(">i", 40_000))
        assert connection.is_closed_by_peer()
        assert "40000 bytes before login" in only_line(cluster, connection.socket.getsockname()[1])


def test_a_request_behind_a_failed_login_is_not_served(cluster):
    token = b"\0admin\0wrong-marker"
    with cluster.connect(cluster.nodes[1], user=None) as connection:
        requests = (header(17, 1) + string("PLAIN"), header(36, 1) + struct.pack(">i", len(token)) + token, header(3, 0) + bytes(4))
        connection.send_raw(b"".join(struct.pack(">i", len(each)) + each for each in requests))
        assert [connection.receive()[1][1] for _ in range(2)] == [0, 58]
        assert connection.is_closed_by_peer()
        line = only_line(cluster, connection.socket.getsockname()[1])
    assert "authentication failed" in line and "wrong-marker" not in line


def test_repeated_failures_are_all_counted_but_not_all_logged(cluster):
    node = cluster.nodes[1]
    before = metric(node, "apus_authentications_total", result="tls_failure")
    for _ in range(100):
        with socket.create_connection(node.host_port, 20, ("127.0.0.3", 0)) as client:
            client.sendall(b"GET / HTTP/1.1\r\n\r\n")
            client.makefile("rb").read()
    assert metric(node, "apus_authentications_total", result="tls_failure") == before + 100
    assert 0 < node.log_text().count("peer=127.0.0.3:") < 100


def test_one_host_cannot_use_up_the_unauthenticated_connections(cluster):
    def is_served(stack, host):
        client = stack.enter_context(socket.create_connection(cluster.without_tls, 20, (host, 0)))
        try:
            client.sendall(struct.pack(">i", len(header(18, 0))) + header(18, 0))
            return client.recv(4) != b""
        except ConnectionError:
            return False

    with ExitStack() as stack:
        assert [is_served(stack, "127.0.0.2") for _ in range(13)] == [True] * 12 + [False]
        assert is_served(stack, "127.0.0.1")
    assert "max.unauthenticated.connections=12 reached" in cluster.log_text()
    with ExitStack() as stack:
        cluster.wait_until(lambda: is_served(stack, "127.0.0.2"), "closed connections no longer count")
        for _ in range(30):
            assert api_versions(stack.enter_context(cluster.connect(cluster.nodes[1])))


def test_a_connection_must_authenticate_in_time(tmp_path):
    with SecureCluster(tmp_path, settings={"connection.authentication.timeout.ms": 2_000}) as cluster:
        node = cluster.nodes[1]
        with cluster.connect(node) as logged_in, Connection(node) as silent, cluster.connect(node, user=None) as anonymous:
            for connection, message in ((silent, "TLS handshake failed"), (anonymous, "authentication failed")):
                assert connection.is_closed_by_peer()
                line = only_line(cluster, connection.socket.getsockname()[1])
                assert message in line and "connection.authentication.timeout.ms=2000" in line
            assert api_versions(logged_in)


def test_a_bad_key_store_stops_the_start_before_ports_and_data(tmp_path):
    node = SecureCluster(tmp_path, settings={"listener.name.controller.ssl.keystore.location": tmp_path / "missing.pem"}).nodes[1]
    # If the node bound its ports first, it would report this one as taken.
    with socket.create_server(node.host_port):
        assert node.spawn().process.wait(60) == 78
    assert "listener CONTROLLER" in node.log_text() and "missing.pem" in node.log_text()
    assert not node.data.exists()


def test_reauthentication_keeps_the_order_of_responses(cluster, records):
    token = f"\0admin\0{password_of('admin')}".encode()
    with cluster.connect(cluster.nodes[1]) as connection:
        connection.send(fetch("large", len(records), 1, wait_ms=300))
        connection.send(header(17, 1, 2) + string("PLAIN"))
        connection.send(header(36, 1, 3) + struct.pack(">i", len(token)) + token)
        connection.send(header(18, 0, 4))
        responses = [connection.receive() for _ in range(4)]
    assert [(correlation, body[:2]) for correlation, body in responses] == [(number, b"\0\0") for number in (1, 2, 3, 4)]


@pytest.mark.parametrize("is_cached", [True, False])
def test_large_fetches(cluster, records, is_cached):
    if not is_cached:
        for path in (cluster.nodes[1].data / "large-0").glob("*.log"):
            with path.open("rb") as file:
                os.fsync(file)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    assert [hash(value) for value in consume(cluster, "large", len(records))] == [hash(value) for value in records]


def test_sealed_segments(cluster):
    values = [b"record %d " % number * 1_000 for number in range(500)]
    produce(cluster, "sealed", values, f"segment.bytes={MIB}", "segment.zstd.lag.ms=0")
    cluster.wait_until(lambda: len(list((cluster.nodes[1].data / "sealed-0").glob("*.log.zst"))) >= 3, "sealed segments")
    assert [hash(value) for value in consume(cluster, "sealed", len(values))] == [hash(value) for value in values]


def test_clients_that_do_not_read_hold_no_records_in_memory(cluster, records):
    node = cluster.nodes[1]
    before = node.resident_kib()
    with ExitStack() as stack:
        for _ in range(10):
            connection = stack.enter_context(cluster.connect(node))
            connection.send(fetch("large", 0))
            (length,) = struct.unpack(">i", connection.receive_exactly(4))
            assert length > 30 * MIB
        assert node.resident_kib() - before < 30 * 1024
        connection.send(header(18, 0, 2))
        with connection.socket.makefile("rb") as stream:
            assert stream.read(length).find(records[-1]) > 0
            assert struct.unpack(">ii", stream.read(8))[1] == 2


def test_clients_that_exit_cause_no_warning(cluster, records):
    before = len(cluster.nodes[1].log)
    subprocess.run([*cluster.kcat(), "-C", "-t", "large", "-c", "1"], check=True, capture_output=True, timeout=120)
    Connection(cluster.nodes[1]).close()
    cluster.connect(cluster.nodes[1]).close()
    cluster.wait_healthy()
    assert [line for line in cluster.nodes[1].log[before:] if "peer=" in line] == []
