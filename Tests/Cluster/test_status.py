"""`apus cluster status`, `apus doctor` and the console's API, during outages and with damaged internal topics."""

import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest

from Harness.apus_process import BINARY
from Harness.ports import free_ports

OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"


@pytest.fixture
def three(cluster):
    ports = dict(enumerate(free_ports(3), 1))
    three = cluster(per_node={node: {"http.listener": f"127.0.0.1:{port}"} for node, port in ports.items()})
    three.http_ports = ports
    three.apus("topic", "create", "orders", "--partitions", 3)
    three.wait_replicated("orders")
    return three


def console(cluster, node):
    with urlopen(f"http://127.0.0.1:{cluster.http_ports[node]}/api/status", timeout=60) as response:
        return json.load(response)


def status(cluster, *flags):
    """The timeout is longer than the test's, so the command must not wait for it."""
    return cluster.apus("cluster", "status", "--timeout", "10m", *flags, check=False)


def doctor(cluster, *flags):
    done = cluster.apus("doctor", "--json", "--data", cluster.nodes[1].data, *flags, check=False)
    return done.returncode, json.loads(done.stdout)


def lose_quorum(cluster, fault, survivor_role):
    """Stops one node, waits for the failover, and stops another. Returns the second node and the survivor."""
    getattr(cluster.nodes[1], fault)()
    seen = {}

    def has_failed_over():
        seen.update(cluster.status())
        return seen["health"] == "degraded" and [each["fenced"] for each in seen["brokers"]] == [True, False, False]

    cluster.wait_until(has_failed_over, "only broker 1 is fenced")
    leader = seen["quorum"]["leader"]
    [follower] = {2, 3} - {leader}
    second, survivor = (follower, leader) if survivor_role == "leader" else (leader, follower)
    getattr(cluster.nodes[second], fault)()
    return second, survivor


@pytest.mark.long_except("kill-leader")
@pytest.mark.parametrize("survivor_role", ["leader", "follower"])
@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_lost_quorum_is_reported(three, fault, survivor_role):
    second, survivor = lose_quorum(three, fault, survivor_role)

    def run(function, *arguments):
        """On a starved machine even the survivor can miss the probe timeout. Only that outcome is retried."""
        for _ in range(5):
            with suppress(HTTPError):
                result = function(three, *arguments)
                if three.nodes[survivor].cluster in str(result):
                    return result
        return function(three, *arguments)

    with ThreadPoolExecutor(4) as pool:
        calls = [(status,), (status, "--json"), (console, survivor), (doctor,)]
        text, document, served, (code, findings) = pool.map(lambda call: run(*call), calls)
    assert (text.returncode, document.returncode, code) == (2, 2, 1)
    assert "controller quorum lost" in text.stdout and "stale data" in text.stdout
    assert [str(second), "alive"] not in [line.split()[:2] for line in text.stdout.splitlines()]
    for report in (json.loads(document.stdout), served):
        assert report["health"] == "unavailable" and report["stale"] and report["quorum"] is None
        assert report["reasons"][0].startswith("controller quorum lost")
        assert [each["id"] for each in report["brokers"] if each["reachable"]] == [survivor]
        assert report["brokers"][second - 1]["state"] == "unreachable"
    assert any(each["verdict"] == "bad" and "controller quorum lost" in each["text"] for each in findings)
    assert any("stale" in each["text"] for each in findings)

    for node in (three.nodes[1], three.nodes[second]):
        (node.spawn if fault == "kill" else node.resume)()
    three.wait_healthy()
    three.wait_until(lambda: not console(three, survivor)["stale"], "the console shows current data")


@pytest.mark.long
@pytest.mark.serial
@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_status_exits_within_five_seconds(three, fault):
    def check():
        start = time.monotonic()
        assert status(three).returncode == 2
        assert time.monotonic() - start < 5

    _, survivor = lose_quorum(three, fault, "leader")
    check()
    getattr(three.nodes[survivor], fault)()
    check()


@pytest.mark.long
def test_frozen_broker_is_reported_before_it_is_fenced(cluster):
    three = cluster(settings={"broker.session.timeout.ms": 120_000})
    three.apus("topic", "create", "orders", "--partitions", 3)
    three.wait_replicated("orders")
    victim = max({1, 2, 3} - {three.controller()})
    three.nodes[victim].pause()
    done = status(three, "--probe-timeout", "10s")
    assert done.returncode == 2 and "stale" not in done.stdout
    assert f"unreachable: broker {victim}" in done.stdout and "led by an unreachable broker" in done.stdout


def test_printed_commands_repair_internal_topics(three):
    damage = ["--partitions", 1, "--replication-factor", 1, "--config", "cleanup.policy=delete", "--config", "min.insync.replicas=1"]
    for name in (OFFSETS, TRANSACTIONS):
        three.apus("topic", "create", name, *damage)
    three.apus("produce", "orders", "--partition", 0, input="read\n")
    consume = ["consume", "orders", "--group", "billing", "--from-beginning", "--count", 1]
    assert three.apus(*consume).stdout == "read\n"

    three.wait_until(lambda: len(three.status()["reasons"]) == 5, "only the damage is reported")
    three.wait_for_metadata()
    done = status(three, "--probe-timeout", "1m")
    commands = [line.split("fix: ")[1] for line in done.stdout.splitlines() if "fix: " in line]
    assert done.returncode == 1 and len(commands) == 5, done.stdout
    code, findings = doctor(three, "--probe-timeout", "1m")
    internal = (OFFSETS, TRANSACTIONS, "__share_group_state", "__cluster_metadata")
    damaged = [each for each in findings if each["text"].startswith(internal)]
    assert code == 1 and {each["verdict"] for each in damaged} == {"bad"}
    for printed in ([each["fix"] for each in damaged], [each["command"] for each in console(three, 2)["repairs"]]):
        assert [each.split(" --bootstrap")[0] for each in printed] == [each.split(" --bootstrap")[0] for each in commands]

    environment = {**os.environ, "PATH": f"{BINARY.parent}:{os.environ['PATH']}"}
    while commands:
        subprocess.run(["bash", "-o", "pipefail", "-c", commands.pop(0)], env=environment, check=True, timeout=120)
        three.wait_until(lambda: len(three.status()["reasons"]) == len(commands), "the finding goes away")
    three.wait_healthy()
    three.wait_for_metadata()
    assert not any(each["text"].startswith(internal) for each in doctor(three)[1])

    # The committed offset now survives the loss of the broker that had the only copy.
    three.apus("produce", "orders", "--partition", 0, input="unread\n")
    three.wait_replicated(OFFSETS)
    three.nodes[three.partitions(OFFSETS)[0]["replicas"][0]].kill()
    assert three.apus(*consume).stdout == "unread\n"
