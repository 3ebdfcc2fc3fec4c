"""What a mirror copies, and what it rejects."""

import json
import re
import struct
import urllib.request

import pytest
from confluent_kafka import KafkaError, Producer

from Harness.mirror import Mirror
from Harness.ports import free_ports
from Harness.raw import header
from Harness.waiting import wait_until
from sites import (
    assert_copied,
    caught_up,
    client,
    commit,
    committed,
    configs,
    consumer,
    create,
    ranges,
    read,
    site,
    transactional,
    values,
    write,
)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    source = site(tmp_path_factory.mktemp("source"), **{"log.retention.ms": 999_999_999, "log.cleaner.backoff.ms": 100})
    copy = site(tmp_path_factory.mktemp("copy"), **{"http.listener": f"127.0.0.1:{free_ports(1)[0]}", "log.cleaner.enable": "false"})
    with source, copy:
        yield source, copy


@pytest.fixture
def mirror(pair, topic):
    made = Mirror(*pair, topic)
    yield made
    made.run("promote", "--force", check=False)
    made.run("delete", check=False)


def test_batches_keep_their_offsets_timestamps_and_compression(mirror, topic):
    create(mirror.source, topic, partitions=2)
    for number, codec in enumerate(["none", "gzip", "snappy", "lz4", "zstd"]):
        producer = Producer(client(mirror.source) | {"compression.type": codec})
        for index in range(200):
            producer.produce(topic, f"{codec} " * 30, str(index), number % 2, timestamp=1_790_000_000_000 + index, headers={"h": codec})
        producer.flush()
    assert_copied(mirror.create(topic), topic)
    source, copy = (next(side.nodes[1].data.glob(f"{topic}-0/*.log")).read_bytes() for side in (mirror.source, mirror.copy))
    assert copy == source
    assert [row["equal"] for row in json.loads(mirror.run("verify", "--json").stdout)] == [600, 400]


def test_topics_partitions_configs_and_the_log_start_follow(mirror, topic):
    mirror.create(f"{topic}.*", "--exclude", ".*-not")
    mirror.wait_for_problem("matches none")
    create(mirror.source, f"{topic}-not")
    create(mirror.source, topic, "segment.ms=777777", "unclean.leader.election.enable=true")
    write(mirror.source, topic, range(10))
    caught_up(mirror, topic)
    copied = configs(mirror.copy, topic)
    assert (copied["segment.ms"], copied["retention.ms"], copied["unclean.leader.election.enable"]) == ("777777", "999999999", "false")
    mirror.copy.apus("topic", "alter", topic, "--config", "retention.ms=-1")
    mirror.source.apus("topic", "delete-records", topic, "--before-offset", 4)
    mirror.source.apus("topic", "alter", topic, "--partitions", 3, "--config", "max.message.bytes=5000", "--delete-config", "segment.ms")
    write(mirror.source, topic, "ab", partition=2)
    assert_copied(mirror, topic)
    wait_until(lambda: configs(mirror.copy, topic)["max.message.bytes"] == "5000", "the config follows")
    copied = configs(mirror.copy, topic)
    assert (copied["segment.ms"], copied["retention.ms"]) == ("604800000", "-1")
    assert [each["topic"] for each in mirror.status()["topics"]] == [topic]


@pytest.mark.parametrize("start", [4, 10])
def test_a_source_that_begins_inside_a_batch_or_is_empty(mirror, topic, start):
    create(mirror.source, topic)
    write(mirror.source, topic, range(3))
    write(mirror.source, topic, range(7))
    mirror.source.apus("topic", "delete-records", topic, "--before-offset", start)
    assert_copied(mirror.create(topic), topic)
    mirror.promote()
    write(mirror.copy, topic, ["next"])
    assert ranges(mirror.copy, topic) == [(start, 11)]


def test_compaction_gaps(mirror, topic):
    def fill():
        for number in range(6):
            mirror.source.apus("produce", topic, "--key-separator", ":", input=f"a:{number}\nb:{number}\n" + "c:1\n" * (number == 2))
        wait_until(lambda: len(read(mirror.source, topic)) == 5, "the source is compacted")

    create(mirror.source, topic, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0")
    fill()
    assert_copied(mirror.create(topic), topic)
    mirror.run("pause")
    fill()
    mirror.run("resume")
    caught_up(mirror, topic)
    (row,) = json.loads(mirror.run("verify", "--json").stdout)
    assert (row["equal"], row["onlyHere"], row["onlySource"]) == (5, 5, 0)


def test_a_copy_is_read_only_and_says_why(mirror, topic):
    create(mirror.source, topic)
    write(mirror.source, topic, "a")
    caught_up(mirror.create(topic), topic)
    errors, producer = [], transactional(mirror.copy, topic)
    producer.begin_transaction()
    producer.produce(topic, "b", on_delivery=lambda error, _: errors.append(error.code()))
    producer.flush()
    producer.abort_transaction(30)
    assert errors == [KafkaError.POLICY_VIOLATION]
    with mirror.copy.connect(mirror.copy.nodes[1]) as connection:
        # WriteTxnMarkers, as `kafka-transactions.sh abort` sends it.
        marker = struct.pack(">qh?BB", 1, 0, False, 2, len(topic) + 1) + topic.encode() + struct.pack(">BiBiB", 2, 0, 0, 0, 0)
        connection.send(header(27, 1) + b"\0\2" + marker + b"\0")
        assert connection.receive()[1][-6:-4] == struct.pack(">h", KafkaError.POLICY_VIOLATION)
    for command in ["produce", topic], ["topic", "alter", topic, "--partitions", 2]:
        assert f"read-only copy of mirror '{topic}'" in mirror.copy.apus(*command, input="c\n", check=False).stderr
    assert mirror.copy.apus("topic", "delete-records", topic, "--all", check=False).returncode == 1
    assert "1 read-only topic(s)" in mirror.run("delete", check=False).stderr
    write(mirror.source, topic, "d")
    assert_copied(mirror, topic)


def test_groups_follow_unless_they_have_run_here(mirror, topic):
    create(mirror.source, topic)
    write(mirror.source, topic, range(10))
    caught_up(mirror.create(topic, "--groups", "g-.*"), topic)
    commit(mirror.copy, "g-committed", topic, 1)
    with consumer(mirror.copy, "g-reading") as reader:
        reader.subscribe([topic])
        assert reader.poll(60).offset() == 0
        for group in "g-committed", "g-reading", "other":
            commit(mirror.source, group, topic, 5)
        for offset, expected in (7, 7), (99, 10), (2, 2):
            commit(mirror.source, "g-moved", topic, offset)
            wait_until(lambda expected=expected: committed(mirror.copy, "g-moved", topic).offset == expected, "the offset follows")
        copied = committed(mirror.copy, "g-moved", topic)
        assert (copied.metadata, copied.leader_epoch) == ("note", None)
        assert [committed(mirror.copy, group, topic).offset for group in ("g-committed", "g-reading", "other")] == [1, -1001, -1001]
        assert mirror.status()["groupsWithOwnOffsets"] == ["g-committed", "g-reading"]


def test_group_ids_outside_ascii_follow(mirror, topic):
    create(mirror.source, topic)
    write(mirror.source, topic, range(10))
    caught_up(mirror.create(topic), topic)
    for group in "facturación", "注文":
        commit(mirror.source, group, topic, 7)
        wait_until(lambda group=group: committed(mirror.copy, group, topic).offset == 7, "the offset follows")


def test_a_paused_mirror_shows_its_lag(mirror, topic):
    create(mirror.source, topic)
    write(mirror.source, topic, range(3))
    caught_up(mirror.create(topic), topic)
    mirror.run("pause")
    write(mirror.source, topic, range(5))
    mirror.wait(topic, "lagRecords", [5])
    assert re.search(rf"{topic} +1 +5 +\S.* paused", mirror.run("status").stdout)
    assert "is paused" in mirror.promote(check=False).stderr
    url = f"http://{mirror.copy.nodes[1].settings['http.listener']}"
    with urllib.request.urlopen(f"{url}/metrics") as metrics, urllib.request.urlopen(f"{url}/api/mirrors") as console:
        series = dict(line.rsplit(" ", 1) for line in metrics.read().decode().splitlines())
        assert [row["lagRecords"] for row in json.load(console)["rows"]] == [5]
    labels = f'{{mirror="{topic}",topic="{topic}"}}'
    assert float(series[f"apus_mirror_lag_records{labels}"]) == 5 and float(series[f"apus_mirror_lag_seconds{labels}"]) > 0
    mirror.run("resume")
    assert_copied(mirror, topic)


def test_promotion_of_one_topic_waits_for_its_transaction(mirror, topic):
    other = f"{topic}-other"
    for name in topic, other:
        create(mirror.source, name)
    producer = transactional(mirror.source, topic)
    producer.begin_transaction()
    producer.produce(topic, "a")
    producer.flush()
    caught_up(mirror.create(f"{topic}.*"), topic)
    assert "a transaction is open" in mirror.promote(topic, "--wait", "500ms", check=False).stderr
    producer.commit_transaction()
    mirror.promote(topic)
    write(mirror.copy, topic, "b")
    for name in topic, other:
        write(mirror.source, name, ["late"])
    assert_copied(mirror, other)
    assert values(mirror.copy, topic) == ["a", "b"]
    mirror.wait_for_problem(f"1 record(s) in {topic} that were not copied")


def test_a_recreated_topic_stops_alone(mirror, topic):
    other = f"{topic}-other"
    for name in topic, other:
        create(mirror.source, name)
        write(mirror.source, name, "a")
    caught_up(mirror.create(f"{topic}.*"), topic)
    mirror.source.apus("topic", "delete", topic)
    mirror.wait(topic, "cause", ["topic-missing"])
    create(mirror.source, topic, "retention.ms=1234567")
    for name in topic, other:
        write(mirror.source, name, "xyz")
    mirror.wait(topic, "cause", ["topic-recreated"])
    assert_copied(mirror, other)
    assert values(mirror.copy, topic) == ["a"] and configs(mirror.copy, topic)["retention.ms"] != "1234567"
    assert [mirror.run(verb, check=False).returncode for verb in ("status", "verify")] == [2, 2]
    mirror.copy.apus("topic", "delete", topic)
    assert_copied(mirror, topic)


def test_retention_that_outruns_the_mirror_stops_one_partition(mirror, topic):
    create(mirror.source, topic, partitions=2)
    write(mirror.source, topic, "ab")
    caught_up(mirror.create(topic), topic)
    mirror.run("pause")
    write(mirror.source, topic, "cde")
    mirror.source.apus("topic", "delete-records", topic, "--all")
    write(mirror.source, topic, "f", partition=1)
    mirror.run("resume")
    mirror.wait_for_problem("the source deleted offsets 2 to 4")
    mirror.wait(topic, "endOffset", [2, 1])
    assert "Nothing was changed" in mirror.run("resync").stdout and values(mirror.copy, topic) == ["a", "b", "f"]
    mirror.run("resync", "--execute")
    assert_copied(mirror, topic)


def test_mistakes_change_nothing(mirror, topic):
    for side, value in (mirror.source, "a"), (mirror.copy, "b"):
        create(side, topic)
        write(side, topic, value)
    for source, pattern, reason in [
        (mirror.copy.bootstrap, ".*", "The source is this cluster"),
        (f"127.0.0.1:{free_ports(1)[0]}", ".*", "connection refused"),
        (mirror.source.bootstrap, "*", "must be a regular expression"),
    ]:
        assert reason in mirror.run("create", "--source", source, "--topics", pattern, check=False).stderr
    assert "does not exist" in mirror.run("pause", check=False).stderr
    mirror.create(topic).wait_for_problem("a topic of that name exists here")
    assert "no writable topic here from which" in mirror.run("reverse", check=False).stderr
    assert "the address leads to cluster" in mirror.run("alter", "--source", mirror.copy.bootstrap, check=False).stderr
    assert "no authorizer" in mirror.run("alter", "--acls", check=False).stderr
    write(mirror.copy, topic, "c")
    assert values(mirror.copy, topic) == ["b", "c"]


def test_a_pause_that_outlasts_the_tombstones_is_a_problem(mirror, topic):
    create(mirror.source, topic, "cleanup.policy=compact", "delete.retention.ms=100")
    mirror.source.apus("produce", topic, "--json", input='{"key": "k", "payload": "v"}')
    caught_up(mirror.create(topic), topic)
    mirror.run("pause")
    mirror.source.apus("produce", topic, "--json", input='{"key": "k"}')
    mirror.wait_for_problem("above delete.retention.ms")
