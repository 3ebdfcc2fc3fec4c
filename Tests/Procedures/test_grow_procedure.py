"""The procedure "Grow from one node to three", and the other ways in which operators get there."""

import json
import os
import signal
import subprocess
from contextlib import contextmanager

import pytest

from Harness.apus_process import BINARY, Apus, apus
from Harness.cluster import STEADY, Cluster
from procedure import TOPIC, Procedure

INTERNAL = ("__consumer_offsets", "__transaction_state")
DURABILITY_KINDS = {"notVoter", "singleVoter", "configMismatch", "replicationFactor", "minInSyncReplicas", "topicOverride"}
# As in Kafka's sample file for one node.
SINGLE = {"offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1}


@contextmanager
def single_node(tmp_path, start="plain", dynamic=True):
    """Yields three nodes with their new files, and the old process, which still runs on the directory and address of node 1."""
    few = {"offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2}
    cluster = Cluster(tmp_path, 3, {**STEADY, **few, "min.insync.replicas": 2}, dynamic=dynamic)
    first = cluster.nodes[1]
    if start == "plain":
        old = Apus(first.data, few, listen=first.address)
    else:
        kept = {key: first.settings[key] for key in ("node.id", "process.roles", "listeners", "controller.listener.names")}
        old = Apus(first.data, {**kept, **few, **SINGLE, "controller.quorum.voters": cluster.voters.split(",")[0]}, listen=None)
    try:
        with old:
            for number, node in cluster.nodes.items():
                node.arguments = ["--cluster-id", old.cluster] if number > 1 else ["--standalone"] * dynamic
            apus("produce", "orders", "--transactional-id", "t", "--bootstrap", first.address, input="read\nunread\n")
            assert consume_one(cluster) == "read\n"
            yield cluster, old
    finally:
        cluster.end()


def consume_one(cluster):
    return cluster.apus("consume", "orders", "--group", "billing", "--from-beginning", "--count", 1).stdout


def durability(cluster, *flags):
    return json.loads(cluster.apus("cluster", "durability", "--json", "--probe-timeout", "1m", *flags).stdout)


def kinds(cluster):
    return [each["kind"] for each in durability(cluster)["findings"]]


def start_grown(cluster):
    for node in cluster.nodes.values():
        node.spawn()
    for node in cluster.nodes.values():
        node.wait_until_ready()
    cluster.wait_for_metadata()


def assert_durable(cluster, *topics):
    report = durability(cluster)
    assert report["findings"] == [] and report["voters"] == [1, 2, 3], report
    [minimum] = [each["effective"] for each in report["settings"] if each["key"] == "min.insync.replicas"]
    assert minimum == {"1": "2", "2": "2", "3": "2"}
    for topic in (*INTERNAL, "orders", *topics):
        cluster.wait_replicated(topic)
        assert all(sorted(each["replicas"]) == [1, 2, 3] for each in cluster.partitions(topic).values()), topic
    # The records and the group's offset no longer depend on the first node.
    cluster.nodes[1].kill()
    assert consume_one(cluster) == "unread\n"


@pytest.mark.long_except("plain")
@pytest.mark.parametrize("start", ["plain", "file"])
def test_grow_from_one_node_to_three(tmp_path, start):
    with single_node(tmp_path, start) as (cluster, old):
        with Procedure("Grow from one node to three", cluster, verify=["--replication-factor", 1]) as procedure:
            assert old.stop() == 0
            start_grown(cluster)
            cluster.wait_until(lambda: "controllers 2,3 are not voters" in str(durability(cluster)), "both controllers are registered")
            shown = procedure.run()
            assert "min.insync.replicas is 1 for the cluster" in shown and f"--apply --topic {TOPIC} --topic orders" in shown, shown
            assert "every configured durability setting is in effect" in procedure.run()
            procedure.run()
            cluster.wait_for_metadata()
            preferred = [each["replicas"][0] for topic in (*INTERNAL, "orders", TOPIC) for each in cluster.partitions(topic).values()]
            assert sorted(preferred) == [1, 1, 1, 2, 2, 2, 3, 3, 3]
        assert ".sh" not in cluster.log_text()
        cluster.nodes[1].stop()
        cluster.nodes[1].arguments = []
        cluster.start(1)
        assert_durable(cluster, TOPIC)


@pytest.mark.long
def test_status_and_doctor_print_commands_that_work(tmp_path):
    """Here all three files list three static voters."""
    with single_node(tmp_path, dynamic=False) as (cluster, old):
        old.stop()
        start_grown(cluster)
        cluster.wait_healthy()
        done = cluster.apus("cluster", "status", "--json", "--probe-timeout", "1m")
        warnings = [each for each in json.loads(done.stdout)["warnings"] if each["kind"] in DURABILITY_KINDS]
        assert [each["kind"] for each in warnings] == ["replicationFactor", "minInSyncReplicas"]
        findings = json.loads(cluster.apus("doctor", "--json", "--probe-timeout", "1m", check=False).stdout)
        for warning in warnings:
            [found] = [each for each in findings if each["text"] == warning["problem"]]
            assert found["verdict"] == "doubtful" and found["fix"].startswith("apus cluster durability --apply")
        environment = {**os.environ, "PATH": f"{BINARY.parent}:{os.environ['PATH']}"}
        subprocess.run(["bash", "-c", warnings[0]["command"]], env=environment, check=True, timeout=120)
        assert_durable(cluster)


@pytest.mark.long
def test_a_static_first_node_and_topics_that_grow_later(tmp_path):
    with single_node(tmp_path) as (cluster, old):
        old.stop()
        first = cluster.nodes[1]
        first.arguments = []
        # Without --standalone or a voter list, it says what is missing.
        first.spawn()
        cluster.wait_until(lambda: "start it once with --standalone" in first.log_text(), "the hint is logged")
        first.kill()
        first.settings["controller.quorum.voters"] = cluster.voters.split(",")[0]
        start_grown(cluster)
        cluster.wait_until(lambda: "controllers 2,3 are not voters" in str(durability(cluster)), "both controllers are registered")
        report = durability(cluster, "--apply")
        assert "kraft.version=1" in report["applied"][0] and report["voters"] == [1, 2, 3]
        assert [each["kind"] for each in report["findings"]] == ["configMismatch", "replicationFactor"]
        assert cluster.partitions("orders")[0]["replicas"] == [1]
        cluster.wait_healthy()

        # One replica under a minimum of two: writes must go on during a slow copy, and Ctrl-C must undo it.
        cluster.apus("produce", "orders", input=("x" * 100_000 + "\n") * 200)
        command = [BINARY, "cluster", "durability", "--apply", "--topic", "orders", "--throttle", "1KB", "--bootstrap", cluster.bootstrap]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as copying:
            try:
                cluster.wait_until(lambda: len(cluster.partitions("orders")[0]["replicas"]) == 3, "the copy has started")
                cluster.wait_for_metadata()
                cluster.apus("produce", "orders", input="during the copy\n")
                assert cluster.partitions("orders")[0]["isr"] == [1]
                copying.send_signal(signal.SIGINT)
                assert copying.wait(60) == 1 and "cancelled" in copying.stderr.read()
            finally:
                copying.kill()
        cluster.wait_until(lambda: kinds(cluster) == ["configMismatch", "replicationFactor"], "the topic's minimum is restored")
        cluster.wait_until(lambda: cluster.partitions("orders")[0]["replicas"] == [1], "the copy is cancelled")
        assert "throttled" not in cluster.apus("broker", "config").stdout

        first.stop()
        del first.settings["controller.quorum.voters"]
        cluster.start(1)
        durability(cluster, "--apply", "--topic", "orders")
        cluster.wait_until(lambda: not kinds(cluster), "nothing is left")
        assert_durable(cluster)
