"""Kills a leader while the brokers are busy with other work, and compares a producer's pause with that in an idle cluster."""

import contextlib
import os
import struct
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median
from typing import Any

from Benchmarks import conditions
from Benchmarks.matrix import processes
from Benchmarks.replicated.leader_runs import option_parser, table, write_report
from Harness.cluster import Cluster
from Harness.probe import CLIENTS, Probe
from Harness.raw import Connection, header, string

TOPIC, PARTITIONS = "probe", 12

# Starts the work, and returns a function that tells whether it is still under way.
Work = Callable[[], Callable[[], bool]]
# Each round's pause in seconds, and whether the work was under way at the kill.
Rounds = list[tuple[float, bool]]


def array(items: list[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


def compact(items: list[bytes]) -> bytes:
    count, prefix = len(items) + 1, b""
    while count > 127:
        count, prefix = count >> 7, prefix + bytes([count & 127 | 128])
    return prefix + bytes([count]) + b"".join(items)


def wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        if time.monotonic() > deadline:
            raise processes.Failed(f"timed out waiting for {what}")
        time.sleep(0.002)


class Bench:
    """Three nodes. The victim and the bystander are not the active controller."""

    def __init__(self, cluster: Any) -> None:
        self.cluster = cluster
        self.topics: list[str] = []
        self.controller = cluster.controller()
        self.victim, self.bystander = sorted(set(cluster.nodes) - {self.controller})
        self.create(TOPIC, PARTITIONS)

    def send(self, request: bytes) -> None:
        """Returns when the request is sent. The connection stays open until the next one."""
        self.connection = Connection(self.cluster.nodes[self.controller], timeout=180)
        self.connection.send(request)

    def ask(self, request: bytes) -> bytes:
        self.send(request)
        return bytes(self.connection.receive()[1])

    def begin_creation(self, topic: str, count: int, only_on: int | None = None) -> None:
        shape = struct.pack(">ihi", count, 3, 0)
        if only_on is not None:
            shape = struct.pack(">ih", -1, -1) + array([struct.pack(">iii", each, 1, only_on) for each in range(count)])
        self.send(header(19, 2) + array([string(topic) + shape + array([])]) + struct.pack(">i?", 120_000, False))
        self.topics.append(topic)

    def create(self, topic: str, count: int, only_on: int | None = None) -> None:
        self.begin_creation(topic, count, only_on)
        if error := struct.unpack_from(">h", self.connection.receive()[1], 10 + len(topic))[0]:
            raise processes.Failed(f"cannot create {topic}: error {error}")

    def begin_deletion(self, topic: str) -> None:
        self.send(header(20, 1) + array([string(topic)]) + struct.pack(">i", 120_000))
        self.topics.remove(topic)

    def has_log(self, node: int, topic: str, partition: int) -> bool:
        return os.path.exists(self.cluster.nodes[node].data / f"{topic}-{partition}")

    def settle(self) -> None:
        """Waits for full ISRs and preferred leaders."""

        def is_preferred(topic: str) -> bool:
            self.cluster.apus("cluster", "elect", "--preferred", "--topic", topic, check=False)
            return all(each["leader"] == each["replicas"][0] for each in self.cluster.partitions(topic).values())

        self.cluster.wait_healthy(180)
        for topic in self.topics:
            self.cluster.wait_replicated(topic, 180)
            while not is_preferred(topic):
                time.sleep(0.2)
        if self.cluster.controller() != self.controller:
            raise processes.Failed("the active controller changed: the machine is too busy for this benchmark")

    def round(self, work: Work = lambda: lambda: True) -> tuple[float, bool]:
        self.settle()
        led = [number for number, each in self.cluster.partitions(TOPIC).items() if each["leader"] == self.victim]
        probe = Probe(self.cluster.bootstrap, TOPIC, range(PARTITIONS), CLIENTS["tuned"]).start()
        # Until the load reports show the controller which partitions are busy.
        time.sleep(1.3)
        was_under_way = work()()
        began = time.monotonic()
        self.cluster.nodes[self.victim].kill()
        probe.wait_recovered(time.monotonic())
        pause = max(probe.partitions[number].longest_gap(began, time.monotonic() - 0.01) for number in led)
        probe.stop()
        if probe.errors():
            raise processes.Failed(f"the producer lost records: {probe.errors()[:3]}")
        self.cluster.nodes[self.victim].start(180)
        return pause, was_under_way


@contextlib.contextmanager
def bench(root: Path, settings: dict[str, object] | None = None) -> Iterator[Bench]:
    # Only kills are measured, which need no session. Leaders must not move for being busy.
    steady = {"broker.session.timeout.ms": 9_000, "controller.quorum.fetch.timeout.ms": 4_000, "slow.broker.detection.ms": 600_000}
    with tempfile.TemporaryDirectory(dir=root) as directory, Cluster(directory, 3, {**steady, **(settings or {})}) as cluster:
        yield Bench(cluster)


def idle(root: Path, rounds: int, size: int) -> dict[str, Rounds]:
    with bench(root) as each:
        return {"None": [each.round() for _ in range(rounds + 2)]}


def creation_and_deletion(root: Path, rounds: int, size: int) -> dict[str, Rounds]:
    with bench(root) as each:

        def change(topic: str, creates: bool) -> Callable[[], bool]:
            if creates:
                each.begin_creation(topic, size)
            else:
                each.begin_deletion(topic)
            wait_until(lambda: each.has_log(each.bystander, topic, size // 30) == creates, f"the first logs of {topic}")
            return lambda: each.has_log(each.bystander, topic, size - 1) != creates

        results: dict[bool, Rounds] = {True: [], False: []}
        for topic in (f"bulk-{number}" for number in range(rounds)):
            for creates in (True, False):
                results[creates].append(each.round(lambda: change(topic, creates)))  # noqa: B023
                wait_until(lambda: each.has_log(each.bystander, topic, size - 1) == creates, f"the last log of {topic}")  # noqa: B023
        return {f"Creation of {size:,} partitions": results[True], f"Deletion of {size:,} partitions": results[False]}


def reassignment(root: Path, rounds: int, size: int) -> dict[str, Rounds]:
    with bench(root) as each:
        each.create("moved", size, only_on=each.controller)
        homes = [each.controller, each.bystander]

        def move() -> Callable[[], bool]:
            homes.reverse()
            partitions = [struct.pack(">i", number) + compact([struct.pack(">i", homes[0])]) + b"\0" for number in range(size)]
            topic = compact([bytes([letter]) for letter in b"moved"]) + compact(partitions) + b"\0"
            each.send(header(45, 0) + b"\0" + struct.pack(">i", 120_000) + compact([topic]) + b"\0")
            wait_until(lambda: each.has_log(homes[0], "moved", size // 30), "the first moved logs")
            return lambda: each.has_log(homes[1], "moved", size - 1)

        results: Rounds = []
        for _ in range(rounds):
            results.append(each.round(move))
            wait_until(lambda: not any(each.has_log(homes[1], "moved", number) for number in range(size)), "the end of the reassignment")
        return {f"Reassignment of {size:,} partitions": results}


def snapshots(root: Path, rounds: int, size: int) -> dict[str, Rounds]:
    """Client quotas make the metadata large without adding logs. Every change is followed by a snapshot."""
    with bench(root, {"metadata.log.max.record.bytes.between.snapshots": 1}) as each:
        bystander, count = each.cluster.nodes[each.bystander], size * 20

        def set_quotas(numbers: range) -> None:
            quota = array([string("producer_byte_rate") + struct.pack(">d?", time.time_ns() // 1_000_000, False)])
            entries = [array([string("client-id") + string(f"client-{number}")]) + quota for number in numbers]
            if error := struct.unpack_from(">h", each.ask(header(49, 0) + array(entries) + b"\0"), 8)[0]:
                raise processes.Failed(f"cannot set quotas: error {error}")

        def write() -> Callable[[], bool]:
            before = bystander.log_text().count("metadata snapshot up to")
            set_quotas(range(1))
            return lambda: bool(bystander.log_text().count("metadata snapshot up to") == before)

        def load() -> Callable[[], bool]:
            bystander.kill()
            time.sleep(1)
            bystander.spawn()
            wait_until(lambda: "quorum leader: node" in bystander.log_text(), "the restarted voter")
            return lambda: "metadata loaded" not in bystander.log_text()

        for first in range(0, count, 5_000):
            set_quotas(range(first, min(first + 5_000, count)))
        writing = [each.round(write) for _ in range(rounds)]
        loading: Rounds = []
        for _ in range(rounds):
            loading.append(each.round(load))
            bystander.wait_until_ready(180)
        return {f"Writing a snapshot of {count:,} records": writing, f"Loading a snapshot of {count:,} records": loading}


def coordinators(root: Path, rounds: int, size: int) -> dict[str, Rounds]:
    """The victim coordinates the groups, so the kill itself starts the work."""
    with bench(root) as each:
        each.ask(header(10, 0) + string("group"))
        each.topics.append("__consumer_offsets")
        each.settle()
        offsets = array([string(TOPIC) + array([struct.pack(">iq", number, 0) + string("") for number in range(PARTITIONS)])])
        wanted, accepted, number, deadline = size * 3, 0, 0, time.monotonic() + 180
        with Connection(each.cluster.nodes[each.victim], timeout=180) as connection:
            while accepted < wanted:
                if time.monotonic() > deadline:
                    raise processes.Failed(f"only {accepted} of {wanted} groups could commit offsets")
                for number in range(number + 1, number + 201):  # noqa: B020
                    group = string(f"group-{number}") + struct.pack(">i", -1) + string("") + struct.pack(">q", -1)
                    connection.send(header(8, 2) + group + offsets)
                accepted += sum(connection.receive()[1][-2:] == b"\0\0" for _ in range(200))
        return {f"Loading {wanted:,} groups": [each.round() for _ in range(rounds)]}


def many_partitions(root: Path, rounds: int, size: int) -> dict[str, Rounds]:
    with bench(root) as each:
        count = size * 10 // 3
        for first in range(PARTITIONS, count, 5_000):
            each.create(f"idle-{first}", min(5_000, count - first))
        return {f"None, with {count:,} partitions": [each.round() for _ in range(rounds)]}


KINDS = {
    "topics": creation_and_deletion,
    "reassignment": reassignment,
    "snapshots": snapshots,
    "coordinators": coordinators,
    "partitions": many_partitions,
}


def main() -> None:
    parser = option_parser(__doc__)
    parser.add_argument("--quick", action="store_true", help="three rounds instead of nine")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS))
    parser.add_argument("--size", type=int, default=3_000, help="partitions to create, delete and reassign; all other sizes scale with it")
    options = parser.parse_args()
    if not 30 <= options.size <= 9_000:
        parser.error("--size must be between 30 and 9000")
    root, rounds = conditions.data_root(options.directory, needs_disk=True), 3 if options.quick else 9
    results: dict[str, Rounds] = {}
    for measure in (idle, *(KINDS[kind] for kind in options.kinds)):
        for name, measured in measure(root, rounds, options.size).items():
            results[name] = measured
            print(f"{name}: {', '.join(f'{pause * 1000:.0f}' for pause, _ in measured)} ms", flush=True)
    usual = median(pause for pause, _ in results["None"])
    rows = [["Other work", "Rounds", "Median, ms", "Longest, ms", "Ratio"]]
    for name, measured in results.items():
        pauses = [pause for pause, was_under_way in measured if was_under_way]
        figures = [f"{median(pauses) * 1000:.0f}", f"{max(pauses) * 1000:.0f}", f"{median(pauses) / usual:.1f}"] if pauses else ["-"] * 3
        rows.append([name, f"{len(pauses)} of {len(measured)}", *figures])
    lines = [
        *conditions.header("Failover in a busy cluster", conditions.own_command(), root),
        f"Three nodes. A tuned librdkafka producer writes to {PARTITIONS} partitions every 5 ms with `acks=all`, and a leader is killed.",
        "The pause is the longest gap between acknowledgements in its partitions. A round counts if the work was under way at the kill.",
        "The ratio compares the median with the first row's.",
        "",
        *table(rows),
    ]
    write_report(options.out / "busy-failover.md", lines)


if __name__ == "__main__":
    main()
