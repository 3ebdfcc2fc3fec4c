"""Share groups through `apus consume --share`, `apus group` and the cluster's checks."""

import json
import select
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from Harness.apus_process import BINARY, Apus, apus
from Harness.cluster import Cluster

SETTINGS: dict[str, int] = {
    "offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
}


class Queue:
    """A topic, and a share group of the same name."""

    def __init__(self, bootstrap: str, name: str, partitions: int = 1) -> None:
        self.bootstrap, self.name = bootstrap, name
        self.consume: list[str] = ["consume", name, "--share", "--group", name]
        self.run("topic", "create", name, "--partitions", partitions)

    def run(self, *arguments: object, **more: Any) -> str:
        return apus(*arguments, "--bootstrap", self.bootstrap, **more).stdout

    def error(self, *arguments: object, status: int = 1, **more: Any) -> str:
        done = apus(*arguments, "--bootstrap", self.bootstrap, check=False, **more)
        assert done.returncode == status, done
        return done.stderr

    def add(self, values: Iterable[object], *options: object) -> None:
        self.run("produce", self.name, *options, input="".join(f"{value}\n" for value in values))

    def take(self, count: int, *options: str) -> list[tuple[str, int]]:
        """The values with their delivery counts."""
        lines = self.run(*self.consume, "--from-beginning", "--json", "--count", count, *options).splitlines()
        return [(record["payload"], record["deliveryCount"]) for record in map(json.loads, lines)]

    def describe(self) -> dict[str, Any]:
        return json.loads(self.run("group", "describe", self.name, "--json"))

    @contextmanager
    def worker(self, *options: str, stderr: int | None = None) -> Iterator[subprocess.Popen[bytes]]:
        command = [BINARY, *self.consume, "--from-beginning", "--bootstrap", self.bootstrap, *options]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=stderr, bufsize=0) as process:
            try:
                yield process
            finally:
                process.kill()


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def read_until(worker: subprocess.Popen[bytes], values: set[str]) -> None:
    while values:
        assert select.select([worker.stdout], [], [], 60)[0] and worker.poll() is None, values
        values = values - {worker.stdout.readline().decode().strip()}


def notice(worker: subprocess.Popen[bytes]) -> str:
    assert select.select([worker.stderr], [], [], 60)[0]
    return worker.stderr.readline().decode().strip()


@pytest.fixture(scope="module")
def bootstrap(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with Apus(tmp_path_factory.mktemp("shares") / "data", SETTINGS) as broker:
        yield broker.address


@pytest.fixture
def queue(bootstrap: str, topic: str) -> Queue:
    return Queue(bootstrap, topic)


def test_only_printed_records_are_delivered_and_acknowledged(queue: Queue) -> None:
    queue.add("abcdef", "--compression", "zstd")
    assert queue.take(2) == [("a", 1), ("b", 1)]
    assert queue.take(2, "--release") == [("c", 1), ("d", 1)]
    assert queue.take(1, "--reject") == [("c", 2)]
    assert queue.take(2) == [("d", 2), ("e", 1)]
    group = queue.describe()
    assert (group["type"], group["state"], [(row["end"], row["lag"]) for row in group["offsets"]]) == ("share", "Empty", [(6, 1)])
    queue.run("produce", queue.name, "--json", input=queue.run(*queue.consume, "--json", "--count", 1))
    assert queue.run(*queue.consume, "--format", "%o=%s", "--count", 1) == "6=f"


def test_a_worker_skips_transaction_markers_and_leaves_on_a_signal(queue: Queue) -> None:
    producer = Producer({"bootstrap.servers": queue.bootstrap, "transactional.id": queue.name})
    producer.list_topics(queue.name)
    producer.init_transactions()
    for value in "ab":
        producer.begin_transaction()
        producer.produce(queue.name, value)
        producer.commit_transaction()
    with queue.worker() as worker:
        read_until(worker, set("ab"))
        eventually(lambda: queue.describe()["offsets"][0]["lag"] == 0)
        worker.terminate()
        assert worker.wait(60) == 0
    assert queue.describe()["members"] == []


def test_a_blocked_worker_is_the_holder_and_accepts_nothing(queue: Queue) -> None:
    value = "x" * 200_000
    queue.add([value])
    with queue.worker() as worker:
        assert worker.stdout.read(1) == b"x"
        group = queue.describe()
        [member], [row] = group["members"], group["offsets"]
        assert 0 < row["oldest"].pop("lockRemainingMs") <= 30_000 and row["acquired"] == 1
        assert row["oldest"] == {
            "offset": 0, "state": "acquired", "deliveryCount": 1, "member": member["id"], "clientId": "apus-cli", "host": member["host"],
        }
        assert f"apus-cli at {member['host']} ({member['id']}), lock expires in" in queue.run("group", "describe", queue.name)
        assert "has 1 member" in queue.error("group", "reset-offsets", queue.name, "--to-latest")
        assert "NON_EMPTY_GROUP" in queue.error("group", "delete", queue.name)
        advice = f"Still in the group: apus-cli at {member['host']} ({member['id']}). Stop these workers"
        for command in (["delete"], ["delete-offsets", "--topic", queue.name], ["reset-offsets", "--to-latest"]):
            assert advice in queue.error("group", *command, queue.name)
        worker.stdout.close()
        assert worker.wait(60) == 0
    assert queue.take(1) == [(value, 2)]


def test_offsets_are_reset_and_deleted(queue: Queue) -> None:
    name = queue.name
    queue.add("abcd")
    queue.run("group", "reset-offsets", name, "--share", "--topic", name, "--to-offset", 2)
    assert {"name": name, "state": "Empty", "type": "share"} in json.loads(queue.run("group", "list", "--no-lag", "--json"))
    assert queue.take(1) == [("c", 1)]
    queue.run("group", "reset-offsets", name, "--to-earliest")
    queue.run("group", "reset-offsets", name, "--by", 1)
    assert queue.take(2) == [("b", 1), ("c", 1)]
    assert "whole topics" in queue.error("group", "delete-offsets", name, "--topic", f"{name}:0")
    queue.run("group", "delete-offsets", name, "--topic", name)
    assert queue.describe()["offsets"] == []
    assert "share.auto.offset.reset=latest" in queue.error(*queue.consume, "--from-beginning")
    queue.run("group", "delete", name)
    assert "GROUP_ID_NOT_FOUND" in queue.error("group", "describe", name)


def test_mistakes_name_their_cause(queue: Queue) -> None:
    for options in (["--offset", 1], ["--partition", 0], ["--exit-at-end"], ["--read-committed"], ["--release", "--reject"]):
        assert options[0] in queue.error(*queue.consume, *options, status=64).splitlines()[0]
    assert "requires --group" in queue.error("consume", queue.name, "--share", status=64)
    assert "require --share" in queue.error("consume", queue.name, "--reject", status=64)
    assert "UNKNOWN_TOPIC" in queue.error("consume", "missing", "--share", "--group", "g")
    queue.add("a")
    queue.run("consume", queue.name, "--group", queue.name, "--from-beginning", "--count", 1)
    for command in (queue.consume, [*queue.consume, "--from-beginning"], ["group", "reset-offsets", queue.name, "--share", "--to-latest"]):
        assert "not a share group" in queue.error(*command)


def test_status_repairs_the_state_topic(start: Callable[..., Apus]) -> None:
    queue = Queue(start(SETTINGS).address, "jobs")
    queue.add("a")
    queue.take(1)

    def repairs() -> list[dict[str, str]]:
        return json.loads(queue.run("cluster", "status", "--json", check=False))["repairs"]

    assert repairs() == []
    queue.run("topic", "alter", "__share_group_state", "--config", "cleanup.policy=compact", "--config", "retention.ms=7d")
    eventually(repairs)
    found = repairs()
    assert [each["command"].split()[5] for each in found] == ["retention.ms=-1", "cleanup.policy=delete"]
    for each in found:
        apus(*each["command"].split()[1:])
    eventually(lambda: not repairs())


@pytest.mark.long
@pytest.mark.parametrize("options", [("--count", "1000"), ()], ids=["limited", "unlimited"])
def test_a_worker_reads_all_leaders_and_survives_its_coordinator(tmp_path: Path, options: tuple[str, ...]) -> None:
    with Cluster(tmp_path, 3, SETTINGS | {"broker.session.timeout.ms": 4_000}) as cluster:
        queue = Queue(cluster.bootstrap, "jobs", partitions=3)
        cluster.wait_replicated("jobs")

        def add(values: str) -> None:
            queue.add((json.dumps({"partition": index % 3, "payload": value}) for index, value in enumerate(values)), "--json")

        add("abcdefghi")
        assert sorted(queue.take(4) + queue.take(4) + queue.take(1)) == [(value, 1) for value in "abcdefghi"]
        with queue.worker(*options) as worker:
            add("jkl")
            read_until(worker, set("jkl"))
            cluster.nodes[queue.describe()["coordinator"]].kill()
            add("mno")
            read_until(worker, set("mno"))
            eventually(lambda: [row["lag"] for row in queue.describe()["offsets"]] == [0, 0, 0])


def test_doctor_and_describe_find_a_stuck_queue_without_workers(start: Callable[..., Apus]) -> None:
    queue = Queue(start(SETTINGS).address, "jobs")
    queue.add("ab")
    queue.take(1)

    def findings() -> str:
        report = json.loads(apus("doctor", "--json", "--bootstrap", queue.bootstrap, check=False).stdout)
        return " ".join(str(finding) for finding in report if "share group" in str(finding))

    assert findings() == ""
    queue.run("group", "config", "jobs", "--set", "errors.deadletterqueue.topic.name=jobs-dlq")
    assert "must start with dlq." in findings()
    queue.run("group", "config", "jobs", "--set", "errors.deadletterqueue.topic.name=dlq.jobs")
    queue.run("topic", "create", "dlq.jobs", "--config", "errors.deadletterqueue.group.enable=true")
    assert findings() == ""
    queue.run("topic", "alter", "dlq.jobs", "--config", "cleanup.policy=compact")
    assert "cleanup.policy=delete" in findings()
    queue.run("topic", "delete", "__share_group_state")
    assert "no state for this partition" in queue.run("group", "describe", "jobs")
    queue.run("group", "reset-offsets", "jobs", "--topic", "jobs", "--to-earliest")
    assert queue.take(2) == [("a", 1), ("b", 1)]


def test_status_and_a_worker_report_a_blocked_queue(start: Callable[..., Apus]) -> None:
    queue = Queue(start(SETTINGS).address, "jobs")
    queue.add("ab")
    queue.take(1)

    def warnings() -> list[str]:
        report = json.loads(queue.run("cluster", "status", "--json"))
        return [each["problem"] for each in report["warnings"] if each["kind"] == "shareGroup"]

    assert warnings() == []
    queue.run("group", "config", "jobs", "--set", "errors.deadletterqueue.topic.name=dlq.jobs")
    with queue.worker("--reject", stderr=subprocess.PIPE) as worker:
        warning = notice(worker)
        assert warning.startswith("Warning: share group jobs on jobs-0: Cannot write dead letters")
        assert warnings() == [warning.removeprefix("Warning: ")]
        assert not select.select([worker.stderr], [], [], 2.5)[0]
    queue.run("topic", "delete", "__share_group_state")
    eventually(lambda: "share group jobs on jobs-0: The share group has no state" in queue.run("cluster", "status"))


def test_a_waiting_worker_names_the_holder(queue: Queue) -> None:
    queue.add(["x" * 200_000])
    with queue.worker() as holder:
        assert holder.stdout.read(1) == b"x"
        [member] = queue.describe()["members"]
        with queue.worker(stderr=subprocess.PIPE) as worker:
            assert f"member {member['id']} holds offset 0 of {queue.name}-0" in notice(worker)


def test_a_worker_reports_an_outage_of_all_brokers_once(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, SETTINGS | {"broker.session.timeout.ms": 4_000}) as cluster:
        queue = Queue(cluster.bootstrap, "jobs", partitions=3)
        cluster.wait_replicated("jobs")
        queue.add("a")
        queue.take(1)
        with queue.worker(stderr=subprocess.PIPE) as worker:
            queue.add("b")
            read_until(worker, {"b"})
            eventually(lambda: [row["lag"] for row in queue.describe()["offsets"]] == [0, 0, 0])
            for node in cluster.nodes.values():
                node.kill()
            assert notice(worker).startswith("Warning: cannot reach the leader of jobs-0, jobs-1, jobs-2; retrying")
            cluster.start()
            assert notice(worker) == "Note: reconnected"
            queue.add("c")
            read_until(worker, {"c"})


@pytest.mark.parametrize("name", ["__consumer_offsets", "__share_group_state"])
def test_the_state_topic_is_protected_like_the_offsets_topic(queue: Queue, name: str) -> None:
    queue.add("a")
    queue.take(1)
    assert "INVALID_TOPIC" in queue.error("produce", name, input="a\n")
    assert "INVALID_TOPIC" in queue.error("topic", "delete-records", name, "--all")
    assert "cannot be changed" in queue.error("topic", "alter", name, "--partitions", 2)
    queue.run("topic", "delete", "--pattern", name, "--if-exists")
    assert json.loads(queue.run("topic", "describe", name, "--json"))[0]["internal"]
