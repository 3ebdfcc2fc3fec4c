"""The memory and connection limits of Docs/limits.md, against real nodes."""

import re
import struct
from types import SimpleNamespace
from urllib.request import urlopen

import pytest

from Harness import stalled_clients as stalled
from Harness.cluster import Cluster
from Harness.ports import free_ports
from Harness.raw import Connection, api_versions, header, string
from Harness.stalled_clients import MIB, TOPIC
from Harness.waiting import wait_until


def assert_closed(connection, node, reason):
    assert connection.is_closed_by_peer()
    wait_until(lambda: reason in node.log_text(), f"{reason} in the log")


@pytest.mark.parametrize("kind", stalled.STALLS)
@pytest.mark.parametrize("clients, seconds", [(25, 0), pytest.param(250, 10, marks=pytest.mark.long)])
def test_stalled_clients_do_not_exhaust_memory(tmp_path, kind, clients, seconds):
    assert 0 < stalled.peak_mib(tmp_path / "data", kind, clients, seconds) < 700


def test_a_follower_catches_up_while_stalled_clients_hold_both_budgets(tmp_path):
    http = dict(enumerate(free_ports(3), start=1))
    settings = {
        **stalled.SETTINGS,
        "queued.max.request.bytes": MIB,
        "queued.max.response.bytes": MIB // 2,
        "connections.max.stall.ms": 3_600_000,
        "socket.send.buffer.bytes": 128 << 10,
        "min.insync.replicas": 2,
    }
    with Cluster(tmp_path, 3, settings, {node: {"http.listener": f"127.0.0.1:{port}"} for node, port in http.items()}) as cluster:
        cluster.apus("topic", "create", TOPIC, "--config", f"segment.bytes={4 * MIB}")
        cluster.wait_replicated(TOPIC)
        leader_id = cluster.leader(TOPIC, 0)
        leader, follower_id = cluster.nodes[leader_id], leader_id % 3 + 1

        def gauge(name):
            with urlopen(f"http://127.0.0.1:{http[leader_id]}/metrics", timeout=60) as response:
                return float(re.search(rf"^apus_{name} (\S+)$", response.read().decode(), re.MULTILINE)[1])

        assert cluster.nodes[follower_id].stop() == 0
        stalled.seal_first_segment(leader, 4)
        with stalled.connections(leader, 6) as clients:
            stalled.unread_fetches(clients[:3])
            stalled.partial_requests(clients[3:])
            wait_until(lambda: gauge("queued_response_bytes") >= MIB // 2 and gauge("waiting_connections") == 2, "full budgets")
            cluster.start(follower_id)
            cluster.wait_replicated(TOPIC)
            stalled.produce(leader)
            assert stalled.can_fetch(leader, offset=5), "the active segment needs no memory"
            assert not stalled.can_fetch(leader), "the sealed segment does"
            assert gauge("queued_request_bytes") >= 100 * MIB
        wait_until(lambda: gauge("queued_request_bytes") == gauge("queued_response_bytes") == 0, "empty budgets")
        assert stalled.can_fetch(leader)


@pytest.mark.parametrize("name, count", [("", 300_000), ("x" * 30_000, 600)], ids=["elements", "strings"])
def test_the_decoded_size_of_a_request_is_limited(start, name, count):
    node = start({"http.listener": ""})
    with Connection(node) as connection:
        connection.send(header(3, 1) + struct.pack(">i", count) + string(name) * count)
        assert_closed(connection, node, "socket.request.max.decoded.bytes=16777216")


def test_max_connections_exempts_the_inter_broker_listener(start):
    ports = free_ports(2)
    settings = {
        "http.listener": "",
        "listeners": "CLIENTS://127.0.0.1:{},BROKERS://127.0.0.1:{}".format(*ports),
        "listener.security.protocol.map": "CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT",
        "inter.broker.listener.name": "BROKERS",
        "max.connections": 1,
    }
    node = start(settings, listen=None)
    clients, brokers = (SimpleNamespace(host_port=("127.0.0.1", port)) for port in ports)
    with stalled.connections(brokers, 2), stalled.connections(clients, 1), Connection(clients) as extra, Connection(brokers) as follower:
        assert_closed(extra, node, "max.connections reached")
        assert api_versions(follower)


@pytest.mark.parametrize(
    "key, value, reason",
    [
        ("max.connections", 0, "max.connections reached"),
        ("max.connections.per.ip.overrides", "localhost:0", "max.connections.per.ip reached"),
    ],
)
def test_connection_limits_apply_to_a_single_listener(start, key, value, reason):
    node = start({"http.listener": "", key: value})
    with Connection(node) as connection:
        assert_closed(connection, node, reason)
