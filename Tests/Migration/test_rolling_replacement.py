"""Apus replaces the nodes of a running Kafka cluster one at a time, under load."""

import base64
import json
import os
import re
import shutil
from contextlib import contextmanager

import pytest

from Harness.secure_cluster import SecureCluster
from kafka_cluster import APUS, KAFKA, KafkaCluster, needs_kafka
from rolling_workload import Workload

pytestmark = [needs_kafka, pytest.mark.long, pytest.mark.timeout(900)]

# No timeout is set: Apus has to choose Kafka's.
SETTINGS = {"min.insync.replicas": 2, "metadata.log.max.record.bytes.between.snapshots": 4096}
KAFKA_FAULT = re.compile(r"Encountered .*fault|invalid (full|incremental) fetch response|while sending txn marker")


class SecureKafkaCluster(SecureCluster, KafkaCluster):
    pass


class Rollout:
    """Every step waits for a healthy cluster and for the workload."""

    def __init__(self, cluster, workload):
        self.cluster, self.workload = cluster, workload

    def start(self, number, program=None):
        cluster = self.cluster
        cluster.start(number, program=program)

        def leads():
            cluster.apus("cluster", "elect", "--preferred", "--all", check=False)
            return all(each["leader"] == each["replicas"][0] for each in cluster.partitions("orders").values())

        cluster.wait_until(leads, "preferred replicas lead", interval=0.5)
        programs = " ".join(node.program for node in cluster.nodes.values())
        self.workload.wait_for_progress(f"{programs}, controller {cluster.controller()}")

    def stop(self, number):
        node = self.cluster.nodes[number]
        assert node.stop() == (0 if node.program == APUS else 143), node.log_text()

    def replace(self, number, program):
        self.stop(number)
        self.start(number, program)

    def crash(self, number, program=None):
        self.cluster.nodes[number].kill()
        self.workload.wait_for_progress(f"killed {self.cluster.nodes[number].program} {number}")
        self.start(number, program)

    def pause(self, number):
        """To the others, this looks like a network partition: the connections stay open, and nothing arrives."""
        self.cluster.nodes[number].pause()
        self.workload.wait_for_progress(f"paused {self.cluster.nodes[number].program} {number}")
        self.cluster.nodes[number].resume()
        self.cluster.wait_healthy()

    def controller(self):
        seen = []
        self.cluster.wait_until(lambda: seen.append(self.cluster.controller()) or seen[-1], "an active controller")
        return seen[-1]

    def elect(self, program):
        """Restarts the active controller until a node that runs `program` takes over."""
        while self.cluster.nodes[number := self.controller()].program != program:
            self.replace(number, None)
        return number


@contextmanager
def rollout(cluster):
    with cluster, Workload(cluster) as workload:
        yield Rollout(cluster, workload)
    for path in cluster.directory.glob(f"*.{KAFKA}.*.log"):
        assert not [line for line in path.read_text().splitlines() if KAFKA_FAULT.search(line)], path


def test_brokers_under_kafkas_controller(tmp_path):
    # With this limit, a returning follower's backlog exceeds one response.
    cluster = KafkaCluster(tmp_path, 4, SETTINGS | {"replica.fetch.response.max.bytes": 4096}, controllers=[4])
    with rollout(cluster) as steps:
        steps.replace(1, APUS)
        steps.crash(2, APUS)
        steps.crash(1, KAFKA)
        for number in (1, 3, 4):
            steps.replace(number, APUS)


def test_combined_nodes(tmp_path):
    cluster = KafkaCluster(tmp_path, 3, SETTINGS)
    with rollout(cluster) as steps:
        last = steps.controller()
        first, second = sorted(set(cluster.nodes) - {last})
        steps.replace(first, APUS)
        steps.replace(second, APUS)
        steps.crash(last)
        # A Kafka broker and voter now run under an Apus controller.
        cluster.apus("topic", "create", "forwarded", bootstrap=cluster.nodes[last].address)
        assert cluster.apus("migrate", "finalize", check=False).returncode == 1
        steps.crash(steps.elect(APUS))
        steps.replace(last, APUS)
        cluster.apus("migrate", "finalize")
        steps.workload.wait_for_progress("finalized")


def test_the_way_back_from_an_apus_majority(tmp_path):
    cluster = KafkaCluster(tmp_path, 3, SETTINGS)
    with rollout(cluster) as steps:
        steps.replace(1, APUS)
        steps.replace(2, APUS)
        active = steps.elect(APUS)
        steps.replace(3 - active, KAFKA)
        # Kafka takes over the quorum, and the records that Apus wrote.
        steps.replace(active, KAFKA)


def test_dedicated_controllers_of_a_dynamic_quorum(tmp_path):
    cluster = KafkaCluster(tmp_path, 5, SETTINGS | {"min.insync.replicas": 1, "transaction.state.log.min.isr": 1}, controllers=[3, 4, 5])
    voters = cluster.voters.split(",")
    servers = ",".join(voter.partition("@")[2] for voter in voters)
    for node in cluster.nodes.values():
        node.settings |= {"controller.quorum.voters": None, "controller.quorum.bootstrap.servers": servers}
    initial = (f"{voter}:{base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip('=')}" for voter in voters)
    cluster.format_arguments = ["--initial-controllers", ",".join(initial)]

    def restart_from_snapshot(number, program):
        steps.stop(number)
        shutil.rmtree(cluster.nodes[number].data / "__cluster_metadata-0")
        steps.start(number, program)

    with rollout(cluster) as steps:
        restart_from_snapshot(1, APUS)
        last = steps.controller()
        first, second = sorted({3, 4, 5} - {last})
        steps.replace(first, APUS)
        steps.replace(second, APUS)
        steps.crash(last)
        steps.elect(APUS)
        restart_from_snapshot(2, KAFKA)
        steps.replace(last, APUS)
        steps.replace(2, APUS)


@pytest.mark.parametrize("protocol", ["SASL_SSL", "SSL"])
def test_a_secured_cluster(tmp_path, protocol):
    # Brokers log in to each other with SCRAM. Controllers cannot, because the credentials are in the metadata log.
    scram = {"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512"} if protocol == "SASL_SSL" else {}
    credential = ["--add-scram", "SCRAM-SHA-512=[name=node,password=node-secret]"]
    cluster = SecureKafkaCluster(tmp_path, 3, SETTINGS | scram, protocol=protocol, format_arguments=credential)

    def check_access(name):
        """Each broker forwards the requests, so the principal passes between the two programs."""
        alice = {"user": "alice", "mechanism": "SCRAM-SHA-512", "password": name, "check": False}
        cluster.apus("user", "create", "alice", environment={**os.environ, "APUS_NEW_PASSWORD": name})
        cluster.apus("acl", "add", "--allow-principal", "User:alice", "--producer", "--topic", name, "--resource-pattern-type", "prefixed")
        steps.workload.wait_for_progress(f"access to {name}")
        for number, node in cluster.nodes.items():
            done = cluster.apus("topic", "create", f"{name}-{number}", bootstrap=node.address, **alice)
            assert done.returncode == 0, done.stderr
            assert "TOPIC_AUTHORIZATION_FAILED" in cluster.apus("topic", "create", "denied", bootstrap=node.address, **alice).stderr
        cluster.apus("user", "delete", "alice")
        steps.workload.wait_for_progress("deleted the user")

    with rollout(cluster) as steps:
        last = steps.controller()
        first, second = sorted(set(cluster.nodes) - {last})
        steps.replace(first, APUS)
        check_access("under-kafka")
        steps.replace(second, APUS)
        steps.elect(APUS)
        check_access("under-apus")
        steps.replace(last, APUS)


def test_log_directories_reassignments_and_pauses(tmp_path):
    directories = {number: {"log.dirs": f"{tmp_path}/node-{number},{tmp_path}/second-{number}"} for number in (1, 2, 3)}
    cluster = KafkaCluster(tmp_path, 4, SETTINGS, directories, controllers=[4])

    def reassign(*replicas):
        plan = tmp_path / "plan.json"
        partitions = [{"topic": topic, "partition": 0, "replicas": replicas} for topic in ("orders", "apus-verify")]
        plan.write_text(json.dumps({"version": 1, "partitions": partitions}))
        cluster.apus("cluster", "reassign", "apply", plan, "--wait")
        steps.workload.wait_for_progress(f"replicas {replicas}")
        assert cluster.partitions("orders")[0]["replicas"] == list(replicas)

    def move_between_programs():
        for replicas in ((2, 3), (1, 2), (3, 1, 2)):
            reassign(*replicas)

    with rollout(cluster) as steps:
        steps.replace(1, APUS)
        move_between_programs()
        steps.pause(1)
        steps.replace(4, APUS)
        move_between_programs()
        steps.pause(2)
        steps.replace(1, KAFKA)


@pytest.mark.parametrize("elected", [KAFKA, APUS])
def test_a_follower_that_missed_an_unclean_election(tmp_path, elected):
    """It learns of the new leader from Kafka's snapshot, which does not say how that was elected."""
    settings = {"min.insync.replicas": 1, "metadata.log.max.record.bytes.between.snapshots": 1024}
    with KafkaCluster(tmp_path, 3, settings, controllers=[3]) as cluster:
        cluster.script("kafka-topics", "--create", "--topic", "events", "--replica-assignment", "1:2")
        cluster.apus("produce", "events", input="kept\n")
        cluster.nodes[2].stop()
        cluster.apus("produce", "events", input="lost\nlost\n")
        cluster.nodes[1].stop()
        cluster.start(2, program=elected)
        cluster.script("kafka-leader-election", "--election-type", "unclean", "--topic", "events", "--partition", 0)
        cluster.apus("produce", "events", input="new\n")

        def snapshots():
            return set((cluster.nodes[3].data / "__cluster_metadata-0").glob("*.checkpoint"))

        before = snapshots()
        cluster.apus("topic", "create", "filler", "--partitions", 20, "--replication-factor", 1)
        cluster.wait_until(lambda: snapshots() - before, "a snapshot after the election")
        shutil.rmtree(cluster.nodes[1].data / "__cluster_metadata-0")
        cluster.start(1, program=APUS)
        cluster.nodes[2].stop()
        assert cluster.apus("consume", "events", "--from-beginning", "--count", 2).stdout == "kept\nnew\n"
