"""Lag in `apus group` and `apus topic`, and the flags that Kafka's scripts have."""

import json
import time
from datetime import UTC, datetime

import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from Harness.apus_process import apus
from Harness.waiting import wait_until

HOUR = 3_600_000
NOW = int(time.time() * 1_000)


@pytest.fixture(scope="module")
def run(broker):
    """The topics `orders` and `refunds` have ten records each, from 10 hours to 1 hour old."""

    def run(line, **more):
        done = apus(*line.split(), "--bootstrap", broker.address, **more)
        return json.loads(done.stdout) if "--json" in line and not more else done

    producer = Producer({"bootstrap.servers": broker.address})
    for topic in ("orders", "refunds"):
        run(f"topic create {topic} --partitions 1")
        for offset in range(10):
            producer.produce(topic, "x", timestamp=NOW - (10 - offset) * HOUR)
    assert producer.flush(30) == 0
    run("group reset-offsets billing --topic orders --to-offset 7")
    run("group reset-offsets billing --topic refunds --to-offset 5")
    run("group reset-offsets audit --topic refunds --to-latest")
    return run


def lags(groups):
    return {group["name"]: (group["lag"], group["lagMs"] and group["lagMs"] // HOUR) for group in groups}


def test_groups_show_their_lag(run):
    assert lags(run("group list --json")) == {"audit": (0, 0), "billing": (8, 5)}
    assert run("group list").stdout.splitlines()[2].split() == ["billing", "Empty", "classic", "0", "8", "5h"]
    assert run("group list --no-lag --json")[0] == {"name": "audit", "state": "Empty", "type": "classic"}
    assert lags(run("group list --topic orders --json")) == lags(run("topic describe orders --json")[0]["consumers"]) == {"billing": (3, 3)}
    assert run("topic describe orders").stdout.splitlines()[-1].split()[::4] == ["billing", "3"]
    assert run("group list --topic odrers", check=False).returncode == 1


def test_describe_takes_several_groups(run):
    assert run("group describe audit --json")["name"] == "audit"
    assert [group["name"] for group in run("group describe --all-groups --json")] == ["audit", "billing"]
    done = run("group describe billing nobody audit", check=False)
    assert done.returncode == 1 and "nobody" in done.stderr and "Group billing" in done.stdout and "\n\nGroup audit" in done.stdout


def test_kafkas_reset_flags(run):
    moment = datetime.fromtimestamp((NOW - 4.5 * HOUR) / 1_000, UTC).strftime("%Y-%m-%dT%H:%M:%S.000")
    cases = {"--shift-by -6": [1, 0], f"--to-datetime {moment}": [6, 6], "--by-duration PT2H59M": [8, 8], "--by-duration 1d": [0, 0]}
    for flags, expected in cases.items():
        assert [row["to"] for row in run(f"group reset-offsets billing --all-topics {flags} --dry-run --json")] == expected
    for flags in ("--by-duration P1M", "--by-duration 60", "--to-latest --all-topics --topic orders"):
        assert run(f"group reset-offsets billing {flags}", check=False).returncode == 64


@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ("audit --topic orders --shift-by 1", "there is no committed offset"),
        ("audit --shift-by -11", "has no offset -1; using 0"),
        ("audit --to-datetime 2099-01-01T00:00:00.000", "no record is that late"),
        ("adit --topic orders --to-latest", "does not exist yet"),
    ],
)
def test_a_surprising_reset_warns(run, line, warning):
    assert warning in run(f"group reset-offsets {line} --dry-run").stderr


def test_a_commit_past_the_end_is_not_taken_for_no_lag(broker, run):
    consumer = Consumer({"bootstrap.servers": broker.address, "group.id": "ahead"})
    consumer.commit(offsets=[TopicPartition("refunds", 0, 500)], asynchronous=False)
    consumer.close()
    for line in ("group list", "group describe --group ahead", "topic describe refunds"):
        assert "500 is past the end of refunds-0" in run(line).stderr


@pytest.mark.parametrize(("flag", "seconds"), [("--set", 50), ("--config", 55)])
def test_both_flags_change_configs(run, flag, seconds):
    topic = f"t{seconds}"
    for change, show, key in [
        (f"topic create {topic}", f"topic config {topic}", "segment.ms"),
        (f"topic alter {topic}", f"topic config {topic}", "retention.ms"),
        (f"topic config {topic}", f"topic config {topic}", "delete.retention.ms"),
        ("group config billing", "group config billing", "consumer.session.timeout.ms"),
        ("broker config --default", "broker config --default", "log.cleaner.backoff.ms"),
    ]:
        run(f"{change} {flag} {key}={seconds}s")
        assert run(f"{show} --key {key} --json")[0]["value"] == f"{seconds}000"


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_member_that_never_commits_is_a_consumer(broker, run, protocol):
    consumer = Consumer(
        {"bootstrap.servers": broker.address, "group.id": protocol, "group.protocol": protocol, "enable.auto.commit": False}
    )
    consumer.subscribe(["orders"])
    wait_until(lambda: consumer.poll(0.1) or consumer.assignment(), "the assignment")
    (row,) = [group for group in run("topic describe orders --json")[0]["consumers"] if group["name"] == protocol]
    consumer.close()
    assert (row["members"], row["lag"], row["topics"]) == (1, None, ["orders"])


def test_share_groups_and_many_groups(broker, run):
    run("consume orders --share --group workers --from-beginning --count 4")
    admin = AdminClient({"bootstrap.servers": broker.address})
    requests = [ConsumerGroupTopicPartitions(f"g{number}", [TopicPartition("orders", 0, number % 10)]) for number in range(250)]
    for futures in [admin.alter_consumer_group_offsets([request]) for request in requests]:
        next(iter(futures.values())).result()
    expected = {f"g{number}": (10 - number % 10,) * 2 for number in range(250)}
    assert lags(run("group list --topic orders --json")) == expected | {"workers": (6, 6), "billing": (3, 3)}
