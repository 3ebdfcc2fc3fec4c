"""Topics whose records must carry the ID of one of their schemas."""

import json
import uuid

import pytest
import requests
from confluent_kafka import KafkaError, Producer

from Harness.cluster import STEADY, Cluster
from Harness.mirror import Mirror
from Harness.registry import with_registry
from Harness.waiting import wait_until

ON = ["--config", "value.schema.validation=true"]


def register(url, subject, doc=""):
    """Returns a record of the schema, and a header with its GUID."""
    schema = json.dumps({"type": "record", "name": "R", "doc": f"{subject}{doc}", "fields": []})
    found = requests.post(f"{url}/subjects/{subject}/versions", json={"schema": schema}, timeout=60).json()
    return found["id"].to_bytes(5), [("__value_schema_id", b"\1" + uuid.UUID(found["guid"]).bytes)]


def send(producer, value, **more):
    """Returns the error, if any."""
    errors = []
    producer.produce("t", value, on_delivery=lambda error, _: errors.append(error), **more)
    assert producer.flush(60) == 0
    return errors[0]


def keys(cluster, *options):
    return cluster.apus("consume", "t", "--from-beginning", "--exit-at-end", "--format", "%k ", *options).stdout.split()


@pytest.mark.parametrize("codec", ["none", "lz4"])
def test_only_the_subjects_ids_pass(site, codec):
    site.apus("topic", "create", "t", "--partitions", 1, *ON, "--config", "records.validation=batch")
    producer, rest = Producer({"bootstrap.servers": site.bootstrap, "compression.type": codec}), b"x" * 500
    assert send(producer, b"\0\0\0\0\1").code() == KafkaError.INVALID_RECORD
    (own, own_header), (other, other_header) = register(site.registry, "t-value"), register(site.registry, "t-Other")
    for value, headers in (own + rest, []), (own + rest * 40, [("a", "b")]), (rest, own_header), (None, []):
        assert send(producer, value, headers=headers, key="good") is None
    for value, headers in (other + rest, []), (own + rest, other_header), (rest, []), (own[:4], []), (b"", []):
        error = send(producer, value, headers=headers, key="bad")
        assert error.code() == KafkaError.INVALID_RECORD
    lines = "\0\0\0\0\1\n\0\0\0\0\2\n\0\0\0\0\1\n"
    error = site.apus("produce", "t", input=lines, check=False).stderr
    assert "line 2" in error and "The value has the schema ID 2, but needs one of subject t-value" in error
    assert keys(site) == ["good"] * 4

    site.apus("topic", "alter", "t", "--config", "value.schema.subjects=t-*", "--config", "key.schema.validation=true")
    assert send(producer, other, key=register(site.registry, "t-key")[0]) is None and send(producer, other, key=own)
    requests.delete(f"{site.registry}/subjects/t-value", timeout=30)
    assert send(producer, own) is None
    requests.delete(f"{site.registry}/subjects/t-value?permanent=true", timeout=30)
    assert send(producer, own)


@pytest.mark.parametrize("settings", [{"retries": 0}, {"transactional.id": "x"}], ids=["plain", "transactional"])
def test_new_ids_pass_in_order_and_known_ones_without_the_registry(tmp_path, settings):
    cluster = with_registry(Cluster(tmp_path, settings=STEADY | {"transaction.state.log.num.partitions": 1}))
    for node in 2, 3:
        del cluster.nodes[node].settings["schema.registry.listener"]
    with cluster:
        cluster.apus("topic", "create", "_schemas", "--replica-assignment", 1, "--config", "cleanup.policy=compact")
        cluster.apus("topic", "create", "t", "--replica-assignment", "2:3", *ON)
        cluster.wait_for_metadata()
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "batch.num.messages": 1, "linger.ms": 0} | settings)
        if "transactional.id" in settings:
            producer.init_transactions(60)
            producer.begin_transaction()
        for turn in range(10):
            value, _ = register(cluster.nodes[1].registry, "t-value", turn)
            for number in range(10):
                producer.produce("t", None if number else value, key=str(10 * turn + number))
        assert producer.flush(60) == 0
        if "transactional.id" in settings:
            producer.commit_transaction(60)
        assert keys(cluster) == [str(number) for number in range(100)]

        cluster.nodes[1].kill()
        producer = Producer({"bootstrap.servers": cluster.nodes[2].address, "retries": 0})
        wait_until(lambda: send(producer, value) is None, "a known ID passes", 60)
        assert send(producer, b"text").code() == KafkaError.INVALID_RECORD
        assert send(producer, (99).to_bytes(5)).code() == KafkaError.NOT_ENOUGH_REPLICAS
        cluster.start(1)
        cluster.wait_healthy()
        cluster.nodes[2].kill()
        producer = Producer({"bootstrap.servers": cluster.nodes[3].address})
        assert send(producer, value) is None and send(producer, (99).to_bytes(5)).code() == KafkaError.INVALID_RECORD


def test_a_rejected_batch_of_a_transaction_is_not_waited_for(site):
    site.apus("topic", "create", "t", "--partitions", 1, *ON)
    value, _ = register(site.registry, "t-value")
    producer = Producer({"bootstrap.servers": site.bootstrap, "transactional.id": "x", "batch.num.messages": 1})
    producer.init_transactions(60)
    producer.begin_transaction()
    assert send(producer, value, key="aborted") is None
    # Both are sent before the broker rejects the first.
    site.nodes[1].pause()
    for each in b"text", value:
        producer.produce("t", each, key="aborted")
    producer.flush(1)
    site.nodes[1].resume()
    producer.flush(60)
    producer.abort_transaction(60)
    producer.begin_transaction()
    assert send(producer, value, key="committed") is None
    producer.commit_transaction(60)


def test_a_mirror_copies_every_record_and_validates_after_its_promotion(site, tmp_path):
    site.apus("topic", "create", "t", "--partitions", 1)
    site.apus("produce", "t", "--key-separator", ":", input="early:text")
    value, _ = register(site.registry, "t-value")
    site.apus("topic", "alter", "t", *ON)
    with Cluster(tmp_path / "copy", 1, STEADY) as copy:
        Mirror(site, copy).create("t|_schemas").promote()
        producer = Producer({"bootstrap.servers": copy.bootstrap})
        assert send(producer, value, key="late") is None and send(producer, b"text")
        assert keys(copy) == ["early", "late"]
