"""Searches by `apus consume` and by the console's API, which must find the same records."""

import json
import signal
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer

from Harness.apus_process import BINARY, Apus, apus
from Harness.cluster import Cluster
from Harness.ports import free_ports

COUNT, START = 4_600, 1_700_000_000_000
NEVER_EXPIRES = {"log.retention.ms": -1, "transaction.state.log.num.partitions": 1}


def run(broker, *arguments, **more):
    return apus(*arguments, "--bootstrap", broker.address, **more)


def write(broker, topic, partitions, records, settings=None):
    run(broker, "topic", "create", topic, "--partitions", partitions)
    producer = Producer({"bootstrap.servers": broker.address, "batch.num.messages": 100, **(settings or {})})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(30) == 0


def order(number):
    value = json.dumps({"n": number, "user": {"id": number % 1_000}, "city": "Zürich" if number == 7 else "Oslo"}, ensure_ascii=number == 7)
    headers = [("trace", f"Trace-{number}É")] + [("retry", None)] * (number % 2_000 == 0)
    return {"key": f"order-{number}", "value": value, "partition": number % 3, "timestamp": START + number, "headers": headers}


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with Apus(tmp_path_factory.mktemp("data"), NEVER_EXPIRES | {"http.listener": f"127.0.0.1:{free_ports(1)[0]}"}) as broker:
        write(broker, "orders", 3, map(order, range(COUNT)))
        write(broker, "packed", 3, map(order, range(COUNT)), {"compression.type": "zstd"})
        yield broker


def get(broker, view, **query):
    address = f"http://{broker.settings['http.listener']}/api/{view}?{urllib.parse.urlencode(query, quote_via=urllib.parse.quote)}"
    with urllib.request.urlopen(address) as response:
        return json.load(response)


def steps(broker, **query):
    found = [get(broker, "search", **query)]
    while found[-1]["cursor"]:
        found.append(get(broker, "search", **query, cursor=found[-1]["cursor"]))
    return found


def payloads(found):
    return [record["payload"] for step in found for record in step["records"]]


@pytest.mark.parametrize(
    ("flags", "query", "expected"),
    [
        ("--key order-45", {"key": "order-45"}, [45]),
        ("--grep order-459", {"text": "order-459"}, [459, *range(4_590, 4_600)]),
        ("--grep trace-4599", {"text": "trace-4599"}, []),
        ("--grep TRACE-4599 -i", {"text": "TRACE-4599", "ignoreCase": "true"}, [4_599]),
        ("--grep -12é -i", {"text": "-12é", "ignoreCase": "true"}, [12]),
        ("--grep Zürich", {"text": "Zürich"}, [7]),
        ("--grep ZÜRICH -i", {"text": "ZÜRICH", "ignoreCase": "true"}, [7]),
        ("--header retry", {"header": "retry"}, [0, 2_000, 4_000]),
        ("--header retry --header trace=Trace-0É", {"header": "retry\ntrace=Trace-0É"}, [0]),
        ("--field user.id=42", {"field": "user.id=42"}, range(42, COUNT, 1_000)),
        ('--field city="Zürich"', {"field": "city=Zürich"}, [7]),
        (f"--from-time {START + 100} --to-time {START + 250}", {"time": START + 100, "endTime": START + 250}, range(100, 250)),
        ("--partition 1 --offset 10 --end-offset 12", {"partition": 1, "offset": 10, "endOffset": 12}, [31, 34]),
        ("--offset -1 --end-offset 99999", {"last": 1, "endOffset": 99_999}, range(COUNT - 3, COUNT)),
        ("--offset 99999 --grep o", {"offset": 99_999, "text": "o"}, []),
    ],
)
def test_what_is_found(broker, flags, query, expected):
    for topic in ("orders", "packed"):
        for values in (run(broker, "consume", topic, *flags.split()).stdout.splitlines(), payloads(steps(broker, topic=topic, **query))):
            assert sorted(json.loads(value)["n"] for value in values) == list(expected)


def test_several_topics(broker):
    assert sorted(run(broker, "consume", "orders", "packed", "orders", "--key", "order-1", "--format", "%t ").stdout.split()) == [
        "orders",
        "packed",
    ]
    for mode in ([], ["--group", "readers"], ["--group", "workers", "--share"]):
        names = run(
            broker, "consume", "orders", "packed", "--from-beginning", "--count", 2 * COUNT, "--format", "%t ", *mode
        ).stdout.split()
        assert names.count("orders") == names.count("packed") == COUNT
    assert len(run(broker, "consume", "orders,packed", "--key", "order-1", "--key", "order-2").stdout.splitlines()) == 4
    missing = run(broker, "consume", "orders", "odrers", "--key", "order-1", check=False)
    assert (missing.returncode, missing.stdout) == (1, "") and "odrers" in missing.stderr


def test_the_outcome_is_reported(broker):
    assert "searched 4,600 records, found 0" in run(broker, "consume", "orders", "--key", "order").stderr
    assert len(run(broker, "consume", "orders", "--grep", "Oslo", "--count", 7).stdout.splitlines()) == 7
    assert [record["offset"] for record in get(broker, "records", topic="orders", partition=0, key="order-45")["records"]] == [15]


def test_a_wrong_clock_hides_no_record(broker):
    times = [START + (10**6 if number == 3 or 2_500 <= number < 3_200 else number) for number in range(4_000)]
    write(broker, "skewed", 1, ({"value": str(time), "timestamp": time} for time in times))
    expected = [str(time) for time in times if START + 10 <= time < START + 3_500]
    assert run(broker, "consume", "skewed", "--from-time", START + 10, "--to-time", START + 3_500).stdout.split() == expected
    assert payloads(steps(broker, topic="skewed", time=START + 10, endTime=START + 3_500, limit=333)) == expected


def test_transactions_and_tombstones(broker):
    write(broker, "ledger", 1, [{"key": "k"}, {"value": b"\xff\x00"}, {"key": "", "value": "empty"}])
    producer = Producer({"bootstrap.servers": broker.address, "transactional.id": "t"})
    producer.init_transactions()
    for value, end in (("committed", producer.commit_transaction), ("aborted", producer.abort_transaction), ("open", producer.flush)):
        producer.begin_transaction()
        producer.produce("ledger", value, "k")
        producer.flush()
        end()
    assert run(broker, "consume", "ledger", "--key", "k").stdout == "\ncommitted\naborted\nopen\n"
    assert run(broker, "consume", "ledger", "--key", "k", "--read-committed").stdout == "\ncommitted\n"
    assert payloads(steps(broker, topic="ledger", key="k", readCommitted="true")) == [None, "committed"]
    assert run(broker, "consume", "ledger", "--key", "").stdout == "empty\n"


def test_the_console_pages_through_many_partitions(broker):
    write(broker, "wide", 150, ({"value": str(number), "partition": number % 150} for number in range(450)))
    found = steps(broker, topic="wide", limit=100)
    assert sorted(map(int, payloads(found))) == list(range(450))
    assert found[0]["total"] == sum(step["searched"] for step in found) == 450


def test_concurrent_requests_do_not_hide_topics_from_each_other(broker):
    def ask(number):
        if number % 3 == 0:
            assert "orders" in [row["topic"] for row in get(broker, "topics")]
        elif number % 3 == 1:
            assert len(get(broker, "topic", name="orders")["partitions"]) == 3
        else:
            with pytest.raises(urllib.error.HTTPError, match="404"):
                get(broker, "search", topic="absent")

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(ask, range(150)))


def background(broker, *arguments):
    command = [BINARY, "consume", *arguments, "--bootstrap", broker.address]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def test_a_search_is_cancelled(broker):
    # The pipe fills, so it cannot end before the signal.
    with background(broker, "orders", "packed", "--grep", "order", "--json") as search:
        search.stdout.readline()
        search.send_signal(signal.SIGINT)
        assert search.wait(20) == 130


def test_follow(broker):
    write(broker, "live", 1, [{"value": "hit 1"}])
    with background(broker, "live", "--grep", "hit", "--follow", "--from-beginning", "--count", "2") as search:
        assert search.stdout.readline() == "hit 1\n"
        run(broker, "produce", "live", input="miss\nhit 2\n")
        assert search.stdout.read() == "hit 2\n"


@pytest.mark.parametrize(
    ("flags", "cause"),
    [
        ("--key k --group g", "would lose"),
        ("--field n>5", "no other operators"),
        ("--field n==5", "no other operators"),
        ("--header =x", "NAME=VALUE"),
        ("--from-time -1h --to-time -2h", "after the start"),
        ("--offset 5 --end-offset 5", "not included"),
        ("--follow --end-offset 5", "--follow cannot"),
    ],
)
def test_mistakes_are_named(broker, flags, cause):
    done = run(broker, "consume", "orders", *flags.split(), check=False)
    assert done.returncode == 64 and cause in done.stderr


@pytest.mark.parametrize("query", [{"cursor": "x"}, {"cursor": "0;0,-1,2,3"}, {"limit": 0}, {"partition": 3}, {"offset": 1, "last": 1}])
def test_the_console_rejects_bad_queries(broker, query):
    with pytest.raises(urllib.error.HTTPError, match="400"):
        get(broker, "search", topic="orders", **query)


def test_a_lost_broker_makes_results_incomplete_and_says_so(tmp_path):
    console = {1: {"http.listener": f"127.0.0.1:{free_ports(1)[0]}"}}
    with Cluster(tmp_path, settings={"offsets.topic.num.partitions": 1}, per_node=console) as cluster:
        cluster.apus("topic", "create", "single", "--replica-assignment", "1,3")
        cluster.apus("topic", "create", "double", "--replica-assignment", "1:2,2:3", "--set", "min.insync.replicas=2")
        for partition in (0, 1):
            cluster.apus("produce", "single", "--partition", partition, input=f"hit {partition}\n")
        cluster.apus("group", "reset-offsets", "g", "--topic", "single", "--to-earliest")
        assert cluster.apus("topic", "describe", "--under-replicated-partitions").stdout == ""
        cluster.nodes[3].stop()
        cluster.wait_for_metadata()
        node = cluster.nodes[1]

        done = run(node, "consume", "single", "--grep", "hit", check=False)
        assert (done.returncode, done.stdout) == (1, "hit 0\n") and "incomplete: no leader for single-1" in done.stderr
        found = steps(node, topic="single")
        assert (payloads(found), found[0]["skipped"]) == (["hit 0"], [1])
        groups = run(node, "group", "list")
        assert " 1+ " in groups.stdout and "single-1 has no leader" in groups.stderr
        # It must not wait for a leader.
        assert "single-1 has no leader" in run(node, "group", "describe", "g", "--timeout", "1h").stderr
        assert "node 3" in get(node, "disks")["warnings"][0]
        for state, topic, partition in [
            ("under-replicated", "double", 1),
            ("under-min-isr", "double", 1),
            ("at-min-isr", "double", 0),
            ("unavailable", "single", 1),
        ]:
            rows = run(node, "topic", "describe", topic, f"--{state}-partitions").stdout.splitlines()[1:]
            assert [row.split()[:2] for row in rows] == [[topic, str(partition)]]
