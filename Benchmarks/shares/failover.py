"""The pause in deliveries after a broker is killed. The broker has a different role for each group."""

import argparse
import itertools
import re
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from confluent_kafka import KafkaException, ShareConsumer

from Benchmarks.matrix import processes
from Benchmarks.shares.brokers import NODES, Brokers
from Benchmarks.shares.load import HEARTBEAT_SECONDS, default_consumer, repeating
from Harness.share_groups import EARLIEST, LEADER, ROLES
from Harness.waiting import wait_until

HERE = Path(__file__).resolve().parent
WORK_MS = 50
# Longer than a record's lock.
TIMEOUT_SECONDS = 35
# A worker has recovered after this many deliveries, which span a heartbeat.
RECOVERY_POLLS = (HEARTBEAT_SECONDS + 1) * 1000 // WORK_MS
BACKLOG_RECORDS = 1_000_000
# The times of a group's deliveries so far.
Deliveries = Callable[[str], list[float]]


@dataclass(frozen=True)
class Pause:
    seconds: float
    has_ended: bool

    def __str__(self) -> str:
        return f"{self.seconds:.2f}" if self.has_ended else f"over {self.seconds:.2f}"


# By client and role.
Pauses = dict[tuple[str, str], list[Pause]]


def longest_pause(deliveries: list[float], killed: float, end: float) -> Pause:
    times = [killed, *(each for each in deliveries if killed < each < end), end]
    return max((Pause(later - earlier, later < end) for earlier, later in itertools.pairwise(times)), key=lambda pause: pause.seconds)


@contextmanager
def librdkafka_workers(brokers: Brokers, topics: dict[str, str]) -> Iterator[Deliveries]:
    """`topics` has the topic of each group."""
    times: dict[str, list[float]] = {group: [] for group in topics}

    def poll(group: str, consumer: ShareConsumer) -> None:
        try:
            if any(not message.error() for message in consumer.poll(1)):
                times[group].append(time.monotonic())
        except KafkaException as error:
            print(f"error {group} {error}", flush=True)

    with ExitStack() as stack:
        consumers = {group: stack.enter_context(default_consumer(brokers, group, topic)) for group, topic in topics.items()}
        with repeating([partial(poll, *each) for each in consumers.items()], WORK_MS / 1000):
            yield times.__getitem__


@contextmanager
def java_workers(home: Path, brokers: Brokers, topics: dict[str, str]) -> Iterator[Deliveries]:
    command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{home}/libs/*", HERE / "Workers.java"]
    with tempfile.NamedTemporaryFile() as log:
        service = processes.Service([*command, brokers.bootstrap, WORK_MS, *itertools.chain(*topics.items())], log.name)

        def deliveries(group: str) -> list[float]:
            if service.process.poll() is not None:
                raise processes.Failed(f"the Java workers have exited: {service.log_end()}")
            return [int(each) / 1e9 for each in re.findall(rf"delivery {group} (\d+)\n", service.log.read_text())]

        try:
            yield deliveries
        finally:
            service.stop()
            for line in sorted(set(re.findall(r"^(?:error|Exception) .*", service.log.read_text(), re.MULTILINE))):
                print(line, flush=True)


def run_round(brokers: Brokers, number: int, kafka_home: Path | None) -> dict[tuple[str, str], Pause]:
    victim = NODES[number % len(NODES)]
    watched: dict[tuple[str, str], Callable[[], list[float]]] = {}
    with ExitStack() as stack:
        for client in ("Java", "librdkafka") if kafka_home else ("librdkafka",):
            topics = {}
            for index, role in enumerate(ROLES):
                others = (node for node in NODES if node != victim)
                nodes = {each: victim if each == role else next(others) for each in ROLES}
                topic = f"led-by-{nodes[LEADER]}"
                group = brokers.admin.place_group(f"{client}-{number}-{index}", topic, nodes)
                brokers.admin.configure(group, EARLIEST)
                topics[group] = topic
            workers = java_workers(kafka_home, brokers, topics) if kafka_home and client == "Java" else librdkafka_workers(brokers, topics)
            deliveries = stack.enter_context(workers)
            watched |= {(client, role): partial(deliveries, group) for role, group in zip(ROLES, topics, strict=True)}
        wait_until(lambda: all(len(times()) >= 40 for times in watched.values()), "all workers receive records", seconds=90)
        brokers.restore_leaders()
        killed = time.monotonic()
        brokers.kill(victim)
        while (end := time.monotonic()) < killed + TIMEOUT_SECONDS:
            if all(sum(each > killed for each in times()) >= RECOVERY_POLLS for times in watched.values()):
                break
            time.sleep(0.5)
        pauses = {key: longest_pause(times(), killed, end) for key, times in watched.items()}
        # A consumer that still waits for the dead broker would take long to close.
        brokers.restart(victim)
    return pauses


def measure(system: str, brokers: Brokers, options: argparse.Namespace) -> Pauses:
    for node in NODES:
        brokers.fill(f"led-by-{node}", node, BACKLOG_RECORDS, record_bytes=10, batch_records=500)
    pauses: Pauses = {}
    for number in range(options.rounds):
        brokers.restore_leaders()
        for key, pause in run_round(brokers, number, options.kafka_home).items():
            print(f"{system}, {', '.join(key)}: {pause} s", flush=True)
            pauses.setdefault(key, []).append(pause)
    return pauses


def report(results: dict[str, Pauses]) -> list[str]:
    keys = next(iter(results.values()))
    return [
        "Brokers and clients have default settings. Each round kills the next of three nodes with SIGKILL. All three are also controllers.",
        f"Each group has one worker, which reads a backlog and sleeps {WORK_MS} ms after each poll.",
        "A cell has each round's longest time without a delivery, in seconds.",
        "",
        f"| Client | Killed broker | {' | '.join(results)} |",
        "|---|---|" + "---|" * len(results),
        *(f"| {' | '.join([*key, *(', '.join(map(str, pauses[key])) for pauses in results.values())])} |" for key in keys),
    ]
