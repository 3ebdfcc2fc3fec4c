"""The check at /brokerz, and the shipped HAProxy configuration."""

import json
import socket
import ssl
import struct
import subprocess
import time
from contextlib import suppress
from types import SimpleNamespace
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
from confluent_kafka import Producer

from Harness.apus_process import Apus
from Harness.certificates import Authority
from Harness.cluster import STEADY, Cluster
from Harness.haproxy import PROGRAM, Balancer
from Harness.probe import read_all
from Harness.raw import Connection, api_versions
from Harness.waiting import wait_until


class BalancedCluster(Cluster):
    """Clients use TLS, which HAProxy passes through."""

    def __init__(self, directory):
        self.authority = Authority(directory / "ca")
        tls = {"ssl.keystore.type": "PEM", "ssl.keystore.location": self.authority.issue("node").keystore}
        super().__init__(directory, 3, STEADY | tls | {"console.enable": "false"})
        self.balancer = Balancer(dict.fromkeys(self.nodes, "127.0.0.1"))
        for number, node in self.nodes.items():
            node.settings |= self.balancer.settings(number, node.settings["listeners"], "SSL")

    def check(self, node, broker):
        try:
            response = urlopen(f"http://{self.balancer.http[node]}/brokerz?id={broker}", timeout=30)
        except HTTPError as error:
            response = error
        with response:
            return response.status, json.load(response).get("state")

    def connect_client(self, node):
        def attempt():
            with suppress(OSError):
                connection = Connection(SimpleNamespace(host_port=tuple(self.balancer.front[node].split(":"))), timeout=60)
                context = ssl.create_default_context(cafile=self.authority.certificate)
                connection.socket = context.wrap_socket(connection.socket, server_hostname="localhost")
                return api_versions(connection) and connection

        return wait_until(attempt, f"broker {node} responds through HAProxy", 60)


@pytest.fixture
def cluster(tmp_path):
    if not PROGRAM:
        pytest.skip("haproxy is not installed")
    with BalancedCluster(tmp_path) as cluster, subprocess.Popen(cluster.balancer.command(tmp_path)) as haproxy:
        yield cluster
        haproxy.kill()


@pytest.mark.parametrize("is_controller", [False, True])
def test_only_the_connections_of_a_frozen_broker_are_closed(cluster, is_controller):
    def send(number):
        producer.produce("t", str(number), on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(90) == 0

    controller = cluster.controller()
    lost = controller if is_controller else controller % 3 + 1
    others = [node for node in cluster.nodes if node != lost]
    cluster.apus("topic", "create", "t", "--replica-assignment", ":".join(map(str, [lost, *others])))
    connections = {node: cluster.connect_client(node) for node in cluster.nodes}
    tls, errors = {"security.protocol": "ssl", "ssl.ca.location": str(cluster.authority.certificate)}, []
    producer = Producer(tls | {"bootstrap.servers": cluster.balancer.bootstrap, "enable.idempotence": True, "socket.timeout.ms": 300_000})
    send(0)
    cluster.nodes[lost].pause()
    send(1)
    assert connections[lost].is_closed_by_peer() and all(api_versions(connections[node]) for node in others)
    wait_until(lambda: all(cluster.check(node, lost) == (410, "fenced") for node in others), "both survivors report the fencing", 60)
    cluster.nodes[lost].resume()
    cluster.connect_client(lost).close()
    assert errors == [None, None] and read_all(cluster.balancer.bootstrap, "t", 0, security=tls) == [(0, 0), (1, 1)]


def test_a_node_without_a_quorum_does_not_know_and_connections_stay(cluster):
    assert [cluster.check(1, broker) for broker in (1, 2, 7)] == [(200, "unfenced"), (200, "unfenced"), (404, "unregistered")]
    assert {cluster.check(1, bad) for bad in ("", "one", -1, 2**31)} == {(400, None)}
    connection = cluster.connect_client(1)
    for node in 2, 3:
        cluster.nodes[node].pause()
    wait_until(lambda: cluster.check(1, 2) == (503, "unknown"), "the last node doubts its metadata", 60)
    time.sleep(4)  # Longer than HAProxy's `timeout check`.
    assert api_versions(connection)


def test_a_reset_is_not_a_warning(tmp_path):
    with Apus(tmp_path / "data", environment={"APUS_LOG_LEVEL": "debug"}) as broker:
        with Connection(broker) as connection:
            api_versions(connection)
            connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        lines = wait_until(lambda: [line for line in broker.log_text().splitlines() if "reset by peer" in line], "the reset is logged", 60)
        assert all(" DEBUG " in line for line in lines)
