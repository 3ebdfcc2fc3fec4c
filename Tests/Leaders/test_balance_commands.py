"""`apus cluster balance`, `maintenance` and `can-stop` against real nodes."""

import json
import os
import signal
import subprocess
from contextlib import contextmanager

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from Harness.apus_process import BINARY
from Harness.cluster import STEADY, Cluster

SETTINGS = {**STEADY, "slow.broker.detection.enable": "false"}
BALANCE = ("cluster", "balance", "--sample", "0s")


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("balance"), 3, SETTINGS) as cluster:
        cluster.admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        yield cluster
        del cluster.admin


@contextmanager
def topic_on(nodes, assignment, records=0, config=None):
    nodes.admin.create_topics([NewTopic("t", len(assignment), replica_assignment=assignment, config=config or {})])["t"].result(60)
    try:
        nodes.wait_replicated("t")
        producer = Producer({"bootstrap.servers": nodes.bootstrap})
        for number in range(records * len(assignment)):
            producer.produce("t", os.urandom(100_000), partition=number % len(assignment))
        assert producer.flush(60) == 0
        yield
    finally:
        nodes.apus("topic", "delete", "t", "--if-exists")
        nodes.wait_until(lambda: "t" not in nodes.apus("topic", "list").stdout.split() and nodes.brokers_agree(), "the topic is gone")


def replicas(nodes):
    return [each["replicas"] for each in nodes.partitions("t").values()]


def throttles(nodes, topics=("t",)):
    resources = [ConfigResource("topic", topic) for topic in topics] + [ConfigResource("broker", str(node)) for node in nodes.nodes]
    entries = [entry for each in resources for entry in nodes.admin.describe_configs([each])[each].result(60).values()]
    return [entry.value for entry in entries if "replication.throttled" in entry.name and not entry.is_default]


def test_balance_fills_an_empty_broker(nodes, tmp_path):
    before = [[1, 2]] * 6
    with topic_on(nodes, before, records=5):
        assert "0 -> 4" in nodes.apus(*BALANCE).stdout
        assert json.loads(nodes.apus(*BALANCE, "--json", "--exclude", 3).stdout)["bytesToCopy"] == 0
        assert replicas(nodes) == before
        done = nodes.apus(*BALANCE, "--apply", "--json", "--batch-size", 3, "--rollback", tmp_path / "undo.json")
        report = json.loads(done.stdout)
        assert report["outcome"] == "completed" and "1.91 MiB of 1.91 MiB copied" in done.stderr
        assert [(each["after"]["replicas"], each["after"]["preferredLeaders"]) for each in report["brokers"]] == [(4, 2)] * 3
        nodes.wait_until(lambda: not throttles(nodes), "no throttle is left")
        nodes.wait_until(lambda: "nothing to move" in nodes.apus(*BALANCE, check=False).stdout, "the cluster is balanced")
        nodes.apus("cluster", "reassign", "apply", tmp_path / "undo.json", "--wait")
        nodes.wait_until(lambda: replicas(nodes) == before, "the rollback is complete")


@pytest.mark.long_except("SIGINT")
@pytest.mark.parametrize("cause", ["SIGINT", "SIGTERM", "SIGHUP", "cancel", "delete"])
def test_an_interrupted_balance_leaves_nothing_behind(nodes, cause):
    command = ["env", "--default-signal=HUP", BINARY, *BALANCE, "--apply", "--throttle", "1000", "--json", "--bootstrap", nodes.bootstrap]
    with topic_on(nodes, [[1]] * 3, records=40), subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as run:
        try:
            nodes.wait_until(lambda: "1000" in throttles(nodes) and sum(map(len, replicas(nodes))) == 5, "throttled moves are running")
            assert "a reassignment is in progress" in nodes.apus(*BALANCE, check=False).stderr
            if cause.startswith("SIG"):
                run.send_signal(signal.Signals[cause])
            else:
                nodes.apus(*(("topic", "delete", "t") if cause == "delete" else ("cluster", "reassign", "cancel", "--all")))
            outcome = json.loads(run.communicate(timeout=120)[0])["outcome"]
        finally:
            run.kill()
        assert (run.returncode, outcome) == (1, "cancelled" if cause.startswith("SIG") else "failed")
        nodes.wait_until(lambda: not throttles(nodes, topics=()), "no broker is throttled")
        if cause != "delete":
            nodes.wait_until(lambda: not throttles(nodes) and replicas(nodes) == [[1]] * 3, "the topic is as before")


@pytest.mark.parametrize("option", ["--throttle=0", "--batch-size=0", "--tolerance=0", "--sample=2h", "--exclude=x"])
def test_bad_options(nodes, option):
    done = nodes.apus("cluster", "balance", option, check=False)
    assert done.returncode == 64 and option.split("=")[0] in done.stderr


def test_maintenance_is_shown_and_explained(nodes):
    with topic_on(nodes, [[3, 1]]):
        assert "leads no partition" in nodes.apus("cluster", "maintenance", "enable", 3).stdout
        nodes.wait_healthy()
        nodes.wait_until(lambda: "alive, maintenance" in nodes.apus("cluster", "status", check=False).stdout, "status shows it")
        assert "broker 3 neither gains nor loses replicas (maintenance)" in nodes.apus(*BALANCE).stdout
        history = nodes.apus("cluster", "explain", "t", 0).stdout
        assert "broker 3 entered maintenance" in history and "because broker 3 was in maintenance" in history
    nodes.apus("cluster", "maintenance", "disable", 3)
    nodes.wait_until(lambda: [each["maintenance"] for each in nodes.status()["brokers"]] == [False] * 3, "maintenance has ended")
    assert nodes.apus("cluster", "maintenance", "enable", 9, check=False).returncode == 1


def test_a_single_replica_keeps_its_broker(nodes):
    with topic_on(nodes, [[2]]):
        done = nodes.apus("cluster", "maintenance", "enable", 2, "--json", check=False)
        nodes.apus("cluster", "maintenance", "disable", 2)
        assert (done.returncode, json.loads(done.stdout)["stillLeads"]) == (2, ["t-0"])
        done = nodes.apus("cluster", "can-stop", 2, "--probe-timeout", "30s", check=False)
        assert done.returncode == 1 and "t-0: ISR size would be 0" in done.stdout
        done = nodes.apus("cluster", "can-stop", 9, "--probe-timeout", "30s", check=False)
        assert done.returncode == 2 and "no node 9" in done.stdout


def test_can_stop_notices_a_frozen_node_before_the_controller_does(nodes):
    with topic_on(nodes, [[1, 2, 3]], config={"min.insync.replicas": "2"}):
        frozen, other = set(nodes.nodes) - {nodes.controller()}
        nodes.apus("cluster", "can-stop", other, "--wait", "60s")
        nodes.nodes[frozen].pause()

        def names_both_reasons():
            done = nodes.apus("cluster", "can-stop", other, "--probe-timeout", "1500ms", check=False)
            assert done.returncode != 0
            return "the quorum needs 2 of 3" in done.stdout and "t-0: ISR size would be 1" in done.stdout

        try:
            nodes.wait_until(names_both_reasons, "the quorum and the partition block")
        finally:
            nodes.nodes[frozen].resume()
        nodes.apus("cluster", "can-stop", other, "--wait", "60s")
