"""Kafka's share consumer and scripts against Apus, and a half-finished queue that moves between the two."""

import subprocess
from pathlib import Path

import pytest

from Harness.apus_process import apus
from Harness.share_groups import EARLIEST, GROUP_COORDINATOR, SHARE_COORDINATOR
from kafka_cluster import APUS, KAFKA, KafkaCluster, java_command, kafka_script, needs_kafka
from share_queue import FEW_PARTITIONS, Queue, deliveries, finish_all_but, take

pytestmark = [needs_kafka, pytest.mark.long, pytest.mark.timeout(900)]

# Kafka delivers a record alone from half of the limit on.
SETTINGS = FEW_PARTITIONS | {
    "group.share.delivery.count.limit": 10, "group.share.min.heartbeat.interval.ms": 500, "group.share.heartbeat.interval.ms": 500,
}
ONE_NODE = SETTINGS | {"share.coordinator.state.topic.replication.factor": 1, "share.coordinator.state.topic.min.isr": 1}


@pytest.mark.parametrize("mode", ["batch_optimized", "record_limit"])
def test_java_share_consumer(broker, topic, mode):
    expected = ["0x1", "1x1", "2x1", "2x1", "3x1", "3x2", "3x3", "3x4", "3x5"]
    with Queue(broker, topic) as queue:
        queue.write(["ACCEPT", "REJECT", "RENEW", "RELEASE"])
        command = java_command(Path(__file__).with_name("ShareWorker.java"), broker.address, topic, mode, len(expected))
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        polls = [line.split()[1:] for line in done.stdout.splitlines() if line.startswith("poll ")]
        assert sorted(each for poll in polls for each in poll) == expected
        assert mode != "record_limit" or max(map(len, polls)) == 2
        queue.wait_for_lag(0)


def test_scripts(broker):
    def script(name, *arguments):
        return kafka_script(name, "--bootstrap-server", broker.address, *arguments).stdout

    def groups(*arguments):
        return script("kafka-share-groups", "--group", "jobs", *arguments)

    def row(*arguments):
        names, cells = (line.split() for line in groups(*arguments).splitlines() if line.startswith(("GROUP", "TOPIC", "jobs")))
        return dict(zip(names, cells, strict=True))

    with Queue(broker, "jobs") as queue:
        queue.write("abc")
        with queue.worker() as worker:
            take(worker, 3)
            assert row("--describe", "--members")["ASSIGNMENT"] == "jobs:0"
            assert ["jobs", "Stable"] in map(str.split, script("kafka-share-groups", "--list", "--state").splitlines())
        queue.write("de")
        assert row("--describe").items() >= {"START-OFFSET": "3", "LAG": "2"}.items()
        assert row("--reset-offsets", "--topic", "jobs", "--to-earliest", "--execute")["NEW-OFFSET"] == "0"
        assert script("kafka-console-share-consumer", "--group", "jobs", "--topic", "jobs", "--max-messages", 5).split() == list("abcde")
        queue.wait_for_lag(0)
        assert row("--delete-offsets", "--topic", "jobs")["STATUS"] == "Successful"
        assert queue.offsets()["StartOffset"] == -1
        assert "successful" in groups("--delete")
        assert "jobs" not in script("kafka-share-groups", "--list").split()


class HalfFinished:
    """Each step adds 20 records, and leaves every third for the next step. Those must return, with their delivery counts, and no others."""

    def __init__(self, queue):
        self.queue, self.end, self.left = queue, 0, []

    def step(self):
        added = range(self.end, self.end + 20)
        self.queue.write(added)
        expected = [(offset, 2) for offset in self.left] + [(offset, 1) for offset in added]
        if self.end:
            self.queue.wait_for_lag(len(expected))
        self.end, self.left = added.stop, added[1::3]
        assert finish_all_but(self.queue, len(expected), self.left.__contains__) == expected
        self.queue.wait_for_lag(len(self.left))

    def finish(self):
        assert deliveries(take(self.queue.worker(), len(self.left))) == [(offset, 2) for offset in self.left]
        self.queue.wait_for_lag(0)


def test_kafka_to_apus_and_back_node_by_node(tmp_path):
    """The three roles are on three nodes, so each program serves the other in each role."""
    with KafkaCluster(tmp_path, 3, SETTINGS) as cluster, Queue(cluster, "jobs") as queue:
        def preferred_replicas_lead():
            cluster.apus("cluster", "elect", "--preferred", "--all", check=False)
            topics = queue.admin.client.list_topics(timeout=60).topics.values()
            return all(each.leader == each.replicas[0] for topic in topics for each in topic.partitions.values())

        leader = cluster.leader("jobs", 0)
        second, third = sorted(set(cluster.nodes) - {leader})
        queue.group = queue.admin.place_group("workers", "jobs", {SHARE_COORDINATOR: second, GROUP_COORDINATOR: third})
        queue.admin.configure(queue.group, EARLIEST)
        progress = HalfFinished(queue)
        progress.step()
        for program in (APUS, KAFKA):
            for number in (leader, second, third):
                cluster.replace(number, program)
                cluster.wait_until(preferred_replicas_lead, "preferred replicas lead", interval=0.5)
                progress.step()
        progress.finish()


def test_a_cluster_that_apus_created_moves_to_kafka_and_back(tmp_path):
    with KafkaCluster(tmp_path, 1, ONE_NODE, program=APUS) as cluster, Queue(cluster, "jobs") as queue:
        progress = HalfFinished(queue)
        progress.step()
        cluster.stop()
        apus("migrate", "export", cluster.nodes[1].data)
        cluster.start(program=KAFKA)
        progress.step()
        cluster.end()
        cluster.start(program=APUS)
        progress.finish()
