"""Rejected and exhausted records arrive in the group's dead-letter topic (KIP-1191)."""

import time

import pytest
from confluent_kafka import KafkaException

from Harness.cluster import STEADY
from Harness.secure_cluster import SecureCluster
from Harness.waiting import wait_until
from share_queue import ACCEPT, EXPLICIT, FEW_PARTITIONS, REJECT, RELEASE, Queue, deliveries, take, values

TOPIC_NAME, COPY = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"
ENABLED = {"errors.deadletterqueue.group.enable": "true"}
AUTO_CREATE = {"errors.deadletterqueue.auto.create.topics.enable": "true"}


def decide(message):
    return {b"good": ACCEPT, b"bad": REJECT, b"poison": RELEASE}[message.value()]


def copying_queue(server, name):
    return Queue(server, name, {TOPIC_NAME: f"dlq.{name}", COPY: "true"})


def dead_letters(queue):
    """A record is finished only after its dead letter is written."""
    queue.wait_for_lag(0)
    return queue.read(f"dlq.{queue.topic}")


@pytest.mark.parametrize("copies", [False, True])
def test_a_dead_letter_names_its_origin(broker, topic, copies):
    with Queue(broker, topic, {TOPIC_NAME: f"dlq.{topic}"} | ({COPY: "true"} if copies else {})) as queue:
        queue.admin.create_topic(f"dlq.{topic}", config=ENABLED)
        queue.write(["good", "bad", "poison"], key=str.upper, headers={"trace": "7"})
        take(queue.worker(EXPLICIT), 7, decide)
        causes = set()
        for letter, (value, offset, count) in zip(dead_letters(queue), [(b"bad", 1, 1), (b"poison", 2, 5)], strict=True):
            headers = {key: text.decode() for key, text in letter.headers()}
            causes.add(headers.pop("__dlq.errors.message"))
            origin = {"topic": topic, "partition": 0, "offset": offset, "group": topic, "delivery.count": count}
            assert headers == {f"__dlq.errors.{key}": str(each) for key, each in origin.items()} | ({"trace": "7"} if copies else {})
            assert (letter.key(), letter.value()) == ((value.upper(), value) if copies else (None, None))
        assert len(causes) == 2


def test_a_letter_says_why_its_value_is_missing(broker, topic):
    with copying_queue(broker, topic) as queue:
        queue.admin.create_topic(f"dlq.{topic}", config=ENABLED | {"max.message.bytes": "2000"})
        queue.write(["x" * 5000])
        take(queue.worker(EXPLICIT), 1, lambda _: REJECT)
        (letter,) = dead_letters(queue)
        assert letter.value() is None and b"limit is 2000" in dict(letter.headers())["__dlq.errors.omitted"]


def test_a_missing_topic_is_created_if_enabled(start):
    with copying_queue(start(FEW_PARTITIONS | AUTO_CREATE), "jobs") as queue:
        queue.write(["bad"])
        take(queue.worker(EXPLICIT), 1, decide)
        assert values(dead_letters(queue)) == ["bad"]


@pytest.mark.parametrize("crashes", [False, True])
def test_a_record_waits_for_a_missing_topic(start, crashes):
    node = start(FEW_PARTITIONS)
    with copying_queue(node, "jobs") as queue:
        queue.write(["bad", "good"])
        with queue.worker(EXPLICIT) as worker:
            take(worker, 2, decide)
        if crashes:
            node.kill()
            node.start()
        queue.write(["good"])
        assert deliveries(take(queue.worker(), 1)) == [(2, 1)]
        assert queue.offsets()["StartOffset"] == 0
        queue.admin.create_topic("dlq.jobs", config=ENABLED)
        assert values(dead_letters(queue)) == ["bad"]


@pytest.mark.parametrize(("prefix", "configs"), [("dlq.", {}), ("other.", ENABLED)], ids=["not_enabled", "wrong_prefix"])
def test_other_topics_get_no_dead_letters(broker, topic, prefix, configs):
    with Queue(broker, topic, {TOPIC_NAME: prefix + topic, COPY: "true"}) as queue:
        queue.admin.create_topic(prefix + topic, config=configs)
        queue.write(["bad"])
        take(queue.worker(EXPLICIT), 1, decide)
        time.sleep(0.5)
        assert queue.offsets()["StartOffset"] == 0
        queue.admin.create_topic(f"dlq.valid.{topic}", config=ENABLED)
        queue.admin.configure(topic, {TOPIC_NAME: f"dlq.valid.{topic}"})
        queue.wait_for_lag(0)
        assert values(queue.read(f"dlq.valid.{topic}")) == ["bad"]
        assert queue.read(prefix + topic) == []


def test_an_internal_topic_is_rejected(broker, topic):
    with pytest.raises(KafkaException, match="INVALID_CONFIG"):
        Queue(broker, topic, {TOPIC_NAME: "__consumer_offsets"})


@pytest.mark.long_except("remote")
@pytest.mark.parametrize("target", ["remote", "created"])
def test_a_worker_needs_no_rights_on_the_dead_letter_topic(tmp_path, target):
    cluster = SecureCluster(tmp_path, 2, STEADY | FEW_PARTITIONS | AUTO_CREATE, protocol="SASL_PLAINTEXT")
    with cluster, copying_queue(cluster, "jobs") as queue:
        cluster.apus("acl", "add", "--allow-principal", "User:alice", "--operation", "read", "--topic", "jobs", "--group", "jobs")
        for node in cluster.nodes.values():
            wait_until(lambda node=node: "alice" in cluster.apus("acl", "list", bootstrap=node.address).stdout, "the ACLs")
        if target == "remote":
            queue.admin.create_topic("dlq.jobs", config=ENABLED, replica_assignment=[[3 - cluster.leader("jobs", 0)]])
            cluster.apus("quota", "set", "--user", "node", "producer_byte_rate=1")
        queue.write(["good", "bad"])
        worker = queue.worker(cluster.librdkafka("alice") | EXPLICIT)
        take(worker, 2, decide)
        assert values(dead_letters(queue)) == ["bad"]
        # The quota of the brokers' own user would hold back a second letter for minutes.
        queue.write(["bad"])
        take(worker, 1, decide)
        assert values(dead_letters(queue)) == ["bad", "bad"]
