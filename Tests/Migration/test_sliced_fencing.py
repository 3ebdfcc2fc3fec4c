"""A Kafka broker follows an Apus controller through a fencing of many slices."""

import re

import pytest

from kafka_cluster import APUS, KafkaCluster, needs_kafka

pytestmark = [needs_kafka, pytest.mark.long, pytest.mark.timeout(900)]


def test_kafka_takes_over_from_brokers_that_are_fenced_together(tmp_path):
    cluster = KafkaCluster(tmp_path, 4, {"controller.max.records.per.step": 2, "broker.session.timeout.ms": 6000}, controllers=[4])
    cluster.format()
    for number in (2, 3, 4):
        cluster.nodes[number].program = APUS
    try:
        cluster.start()
        cluster.apus("topic", "create", "orders", "--partitions", 30)
        cluster.wait_replicated("orders")
        for number in (2, 3):
            cluster.nodes[number].pause()
        kafka = cluster.nodes[1]

        def sees_one_broker():
            brokers = cluster.status(bootstrap=kafka.address).get("brokers", [])
            return [each["id"] for each in brokers if not each["fenced"]] == [1]

        cluster.wait_until(sees_one_broker, "the Kafka broker sees both brokers fenced", timeout=120)
        for number in (2, 3):
            cluster.nodes[number].kill()
        assert [(each["leader"], each["isr"]) for each in cluster.partitions("orders").values()] == [(1, [1])] * 30
        assert not re.search(r"Encountered .*fault", kafka.log_text())
    finally:
        cluster.end()
