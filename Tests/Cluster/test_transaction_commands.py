"""`apus txn`, `apus produce --transactional-id` and `apus consume --group`: what they show and change, and their exit codes."""

import json
import signal
import struct
import subprocess
import time

import pytest
from confluent_kafka import KafkaException, Producer
from kafka.record.default_records import DefaultRecordBatchBuilder

from Harness.apus_process import BINARY, apus
from Harness.cluster import STEADY, Cluster
from Harness.raw import Connection, header, produce_error, produce_v3, string
from test_groups import SETTINGS
from test_transactions import PARTITIONS, values_of

# However recently they were written to.
HANGING = ["--hanging", "--max-transaction-timeout", "0s"]


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    # Leaders do not ask coordinators on behalf of old clients: one of those can leave a transaction that hangs.
    settings = {**STEADY, **SETTINGS, "transaction.partition.verification.enable": "false"}
    with Cluster(tmp_path_factory.mktemp("three"), settings=settings) as cluster:
        yield cluster


@pytest.fixture
def created(three, topic):
    three.apus("topic", "create", topic, "--partitions", PARTITIONS, "--replication-factor", 3, "--config", "max.message.bytes=10000")
    three.wait_for_metadata()
    return topic


@pytest.fixture
def background(three):
    """Commands that run until the test ends them."""
    started = []

    def start(*arguments):
        command = [str(BINARY), *map(str, arguments), "--bootstrap", three.bootstrap]
        started.append(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        return started[-1]

    yield start
    for process in started:
        if process.poll() is None:
            process.kill()
            process.communicate()


def read(cluster, topic, *arguments):
    return sorted(cluster.apus("consume", topic, "--from-beginning", "--exit-at-end", *arguments).stdout.splitlines())


def test_all_lines_are_committed_or_none(three, created, background):
    """Before the input ends nobody sees any of it, after an error nobody ever does, and who has the id puts out whoever had it."""
    def see():
        # As in Kafka, a commit is answered before its markers are written.
        state = lambda: json.loads(three.apus("txn", "describe", created, "--json").stdout)["state"]
        three.wait_until(lambda: state() != "PrepareCommit", "the markers are written")
        own = read(three, created, "--read-committed")
        assert sorted(values_of(three.bootstrap, created, lambda _: True)) == own
        return own

    def begin(name):
        """A command whose input has not ended, with one record in each partition already."""
        process = background("produce", created, "--transactional-id", created, "--json")
        for number in range(PARTITIONS):
            process.stdin.write(json.dumps({"payload": f"{name} {number}", "partition": number}) + "\n")
        process.stdin.flush()
        wanted = {f"{name} {number}" for number in range(PARTITIONS)}
        three.wait_until(lambda: wanted <= set(read(three, created)), "the records are in the log")
        return process

    def end(process, line):
        """Its last line, and what became of it."""
        _, told = process.communicate(line + "\n", timeout=30)
        return process.returncode, told

    first = begin("first")
    assert see() == []
    assert end(first, '{"payload": "first end"}')[0] == 0
    expected = sorted(["first end", *(f"first {number}" for number in range(PARTITIONS))])
    assert see() == expected

    for mistake, reason in [(json.dumps({"payload": "x" * 20_000}), "MESSAGE_TOO_LARGE"), ("no JSON", "line 7")]:
        code, told = end(begin(f"bad {reason}"), mistake)
        assert code == 1 and reason in told, told
        # Readers do not wait for it either: what comes later is seen at once.
        assert see() == expected
        three.apus("produce", created, "--transactional-id", created, input=f"after {reason}\n")
        expected = sorted([*expected, f"after {reason}"])
        assert see() == expected

    former = begin("former")
    three.apus("produce", created, "--transactional-id", created, input="new 1\nnew 2\n")
    code, told = end(former, '{"payload": "too late"}')
    assert code == 1 and ("PRODUCER_FENCED" in told or "INVALID_PRODUCER_EPOCH" in told), told
    assert see() == sorted([*expected, "new 1", "new 2"])


def members(cluster, group):
    done = cluster.apus("group", "describe", group, "--json", check=False)
    return [each["partitions"] for each in json.loads(done.stdout)["members"]] if done.returncode == 0 else []


def committed_lag(cluster, group):
    return sum(each["lag"] for each in json.loads(cluster.apus("group", "describe", group, "--json").stdout)["offsets"])


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_goes_on_where_it_was(three, topic, background, protocol):
    three.apus("topic", "create", topic, "--partitions", 2, "--replication-factor", 3)
    three.wait_for_metadata()
    group = ["consume", topic, "--group", topic, "--group-protocol", protocol]

    def produce(name):
        """One batch in each partition."""
        lines = [[f"{name} {partition} {number}" for number in range(10)] for partition in (0, 1)]
        for partition in (0, 1):
            three.apus("produce", topic, "--partition", partition, input="".join(f"{line}\n" for line in lines[partition]))
        return lines

    # Ends in the middle of a batch: 3, and then 12, of 20.
    lines = produce("alone")
    told = [three.apus(*group, "--from-beginning", "--count", count).stdout.splitlines() for count in (3, 12)]
    assert [len(each) for each in told] == [3, 12] and committed_lag(three, topic) == 5
    # The start counts only where nothing is committed.
    told.append(three.apus(*group, "--count", 5).stdout.splitlines())
    assert sorted(sum(told, [])) == sorted(sum(lines, [])) and committed_lag(three, topic) == 0

    two = [background(*group, "--count", 10) for _ in range(2)]
    three.wait_until(lambda: sorted(members(three, topic)) == [[f"{topic}-0"], [f"{topic}-1"]], "each has a partition", timeout=20)
    lines = produce("together")
    told = [process.communicate(timeout=30) for process in two]
    assert sorted(output.splitlines() for output, _ in told) == lines
    assert [process.returncode for process in two] == [0, 0], [errors for _, errors in told]
    assert members(three, topic) == [] and committed_lag(three, topic) == 0


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_reader_that_is_stopped_commits_and_leaves(three, topic, background, protocol):
    """Without --count it ends by Ctrl-C. What it has printed is committed then, and the next one need not wait for its session's end."""
    three.apus("topic", "create", topic, "--partitions", 1, "--replication-factor", 3)
    three.wait_for_metadata()
    three.apus("produce", topic, input="1\n2\n3\n")
    reader = background("consume", topic, "--group", topic, "--group-protocol", protocol, "--from-beginning")
    assert [reader.stdout.readline() for _ in range(3)] == ["1\n", "2\n", "3\n"]
    reader.send_signal(signal.SIGINT)
    reader.wait(20)
    assert members(three, topic) == []
    assert committed_lag(three, topic) == 0


def test_a_group_gets_past_the_end_of_a_transaction(three, topic, background):
    """Nobody is handed the marker that stands there, but it counts as read."""
    three.apus("topic", "create", topic, "--partitions", 1, "--replication-factor", 3)
    three.wait_for_metadata()
    three.apus("produce", topic, "--transactional-id", topic, input="1\n2\n")
    reader = background("consume", topic, "--group", topic, "--read-committed", "--from-beginning")
    assert [reader.stdout.readline() for _ in range(2)] == ["1\n", "2\n"]

    def lags():
        return [each["lag"] for each in json.loads(three.apus("group", "describe", topic, "--json").stdout)["offsets"]]

    three.wait_until(lambda: lags() == [0], "all is committed", timeout=20)


def test_a_group_of_a_missing_topic(three):
    """As without a group: it is an error, not a wait that has no end."""
    done = three.apus("consume", "no-such-topic", "--group", "missing", "--count", 1, "--timeout", "3s", check=False, timeout=15)
    assert done.returncode == 1 and "no-such-topic" in done.stderr


def test_an_open_transaction_is_seen_and_aborted(three, created):
    def transactions(*arguments):
        return {each["id"]: each for each in json.loads(three.apus("txn", "list", "--json", *arguments).stdout)}

    producer = Producer({"bootstrap.servers": three.bootstrap, "transactional.id": created, "log_level": 0})
    producer.init_transactions(30)
    producer.begin_transaction()
    for partition in (4, 1):
        producer.produce(created, b"open", partition=partition)
    assert producer.flush(30) == 0
    began = time.time()
    three.apus("produce", created, "--partition", 1, input="behind\n")

    listed = transactions("--state", "Ongoing")[created]
    assert listed["state"] == "Ongoing" and listed == transactions()[created]
    assert created not in transactions("--state", "Empty", "--state", "CompleteCommit")
    table = three.apus("txn", "list").stdout.splitlines()
    assert table[0].startswith("TRANSACTIONAL ID") and [created, "Ongoing"] in [line.split()[:2] for line in table]
    found = json.loads(three.apus("txn", "describe", created, "--json").stdout)
    assert found["partitions"] == [f"{created}-1", f"{created}-4"] and {key: found[key] for key in listed} == listed
    assert found["timeoutMs"] == 60_000 and abs(found["startedAt"] / 1000 - began) < 30
    text = three.apus("txn", "describe", created).stdout.splitlines()
    assert f"{created}: Ongoing" in text[0] and text[-2:] == found["partitions"]
    # Its coordinator knows it: it does not hang, and is left alone.
    assert three.apus("txn", "list", *HANGING, "--json", "--topic", created).stdout.strip() == "[]"
    three.apus("txn", "abort", *HANGING, "--topic", created)
    assert read(three, created, "--read-committed") == []

    # One that nobody knows does not keep the other from being aborted.
    aborted = three.apus("txn", "abort", "nobody", created, check=False)
    assert aborted.returncode == 1 and "transactional id nobody does not exist" in aborted.stderr and created in aborted.stderr
    assert read(three, created, "--read-committed") == ["behind"]
    assert read(three, created) == ["behind", "open", "open"]
    after = json.loads(three.apus("txn", "describe", created, "--json").stdout)
    assert after["state"] in ("Empty", "CompleteAbort") and after["partitions"] == []
    with pytest.raises(KafkaException) as refusal:
        producer.commit_transaction(30)
    assert refusal.value.args[0].name() in ("_FENCED", "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH")
    assert read(three, created, "--read-committed") == ["behind"]


def test_a_transaction_that_hangs_is_found_and_ended(three, created):
    """One that no coordinator knows, as an old client leaves it where leaders do not ask."""
    batch = DefaultRecordBatchBuilder(
        magic=2, compression_type=0, is_transactional=1, producer_id=4_000_000, producer_epoch=3, base_sequence=0, batch_size=1 << 20)
    batch.append(0, int(time.time() * 1000), None, b"hangs", [])
    frame = produce_v3(created, bytes(batch.build()), partition=2)
    # The same with a transactional id.
    begin = header(0, 3)
    frame = begin + string("old") + frame[len(begin) + 2:]
    # A client that asks again is the first to write, so that the leader is there for the one that does not.
    three.apus("produce", created, "--partition", 2, input="before\n")
    with Connection(three.nodes[three.leader(created, 2)]) as connection:
        connection.send(frame)
        assert produce_error(connection.receive()[1]) == 0
    three.apus("produce", created, "--partition", 2, input="behind\n")
    assert read(three, created, "--read-committed") == ["before"]

    # Some coordinator might yet end it.
    assert "Aborted" not in three.apus("txn", "abort", "--hanging").stderr
    hanging = json.loads(three.apus("txn", "list", *HANGING, "--json").stdout)
    assert [(each["topic"], each["partition"], each["producerId"], each["producerEpoch"], each["firstOffset"]) for each in hanging] == [
        (created, 2, 4_000_000, 3, 1)]
    assert abs(hanging[0]["lastWrittenAt"] / 1000 - time.time()) < 60
    assert three.apus("txn", "list", *HANGING).stdout.splitlines()[1].split()[:4] == [created, "2", "4000000", "1"]
    assert "producer 4000000" in three.apus("txn", "abort", *HANGING).stderr
    assert three.apus("txn", "list", *HANGING).stdout == ""
    assert read(three, created, "--read-committed") == ["before", "behind"] and read(three, created) == ["before", "behind", "hangs"]


def test_what_is_refused(three):
    for arguments, reason in [
        (["txn", "describe", "nobody"], "transactional id nobody does not exist"), (["txn", "list", "--state", "Odd"], "unknown transaction state Odd"),
        (["txn", "list", "--hanging", "--topic", "no-such-topic"], "no-such-topic"),
    ]:
        done = three.apus(*arguments, check=False)
        assert done.returncode == 1 and reason in done.stderr and done.stdout == "", (arguments, done)
    for arguments in [
        ["txn", "abort"], ["txn", "abort", "id", "--hanging"], ["txn", "abort", "id", "--topic", "topic"], ["txn", "describe"],
        ["txn", "list", "--topic", "topic"], ["txn", "list", "--max-transaction-timeout", "15m"],
        ["txn", "list", "--hanging", "--state", "Ongoing"],
        ["consume", "topic", "--group", "group", "--group-protocol", "range"],
        *(["consume", "topic", "--group", "group", *more] for more in (
            ["--offset", 3], ["--partition", 0], ["--from-time", "-10m"], ["--exit-at-end"])),
        ["produce", "topic", "--transactional-id", "id", "--acks", 1], ["produce", "topic", "--transactional-id", ""],
    ]:
        done = apus(*arguments, check=False, input="")
        assert done.returncode == 64 and "Usage" in done.stderr, (arguments, done)


def test_followers_describe_their_producers(three, created):
    producer = Producer({"bootstrap.servers": three.bootstrap, "enable.idempotence": True})
    producer.produce(created, b"value", partition=0)
    assert producer.flush(60) == 0
    three.wait_replicated(created)
    topic = b"\2" + bytes([len(created) + 1]) + created.encode() + b"\2" + struct.pack(">i", 0)
    for node in three.nodes.values():
        with Connection(node) as connection:
            connection.send(header(61, 0) + b"\0" + topic + b"\0\0")
            # No error, no message, and one producer.
            assert connection.receive()[1][5:].startswith(topic + b"\0\0\0\2")
