"""Runs the cases, one request at a time."""

import itertools
import select
import socket
import subprocess
import tempfile
import time
import warnings
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from Benchmarks.instructions_guard import brokers
from Benchmarks.instructions_guard.callgrind import INSTRUCTIONS, METRICS, read_counts
from Benchmarks.instructions_guard.cases import Case, fetch_request, produce_error, produce_request, records
from Benchmarks.validation import register
from Harness.raw import Connection
from Harness.waiting import wait_until

# The second lowest window counts. That leaves out rare work, such as growing a buffer or reserving disk space.
WARM_UP_REQUESTS, WINDOWS, REQUESTS_PER_WINDOW = 20, 9, 4

# Per request, by row and metric.
Counts = dict[str, dict[str, float]]


class Client:
    """Creates the topic of a case, and sends its requests."""

    def __init__(self, case: Case, topic: str, leader: Any, pair: list[brokers.Broker], stack: ExitStack) -> None:
        self.case, self.topic, self.brokers, self.end_offset = case, topic, pair[:len(case.rows)], 0
        configs = [f"--config={config}" for config in ("retention.ms=-1", f"min.insync.replicas={len(case.rows)}", *case.topic_configs)]
        assignment = "1:2" if case.kind == "replicate" else "1"
        create = ["topic", "create", topic, "--replica-assignment", assignment, *configs, "--bootstrap", leader.address]
        subprocess.run([leader.binary, *create], stdout=subprocess.DEVNULL, timeout=brokers.TIMEOUT_SECONDS, check=True)
        if "value.schema.validation=true" in case.topic_configs:
            wait_until(lambda: register(leader, f"{topic}-value", "") == 200, "the schema is registered")
        self.producer: Any = stack.enter_context(Connection(leader, brokers.TIMEOUT_SECONDS))
        self.consumer: Any = stack.enter_context(Connection(leader, brokers.TIMEOUT_SECONDS))
        self.producer.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # The first batch can need retries and timers, so it precedes the freeze.
        wait_until(self.produce_first, f"{case.name} accepts records")
        self.end_offset = case.records

    def produce_first(self) -> bool:
        self.producer.send(produce_request(self.topic, self.case, 0))
        return produce_error(self.topic, self.producer.receive()[1]) == 0

    def response(self, connection: Any) -> bytes:
        """Runs the brokers in turn until the whole response has arrived."""
        frame, turns, deadline = b"", itertools.cycle(self.brokers), time.monotonic() + brokers.TIMEOUT_SECONDS
        while len(frame) < 4 + int.from_bytes(frame[:4]):
            if time.monotonic() > deadline:
                raise TimeoutError(f"{self.case.name}: no response; the clock is frozen, so a request must not depend on a timer")
            if not select.select([connection.socket], [], [], 0)[0]:
                next(turns).run_until_idle()
            elif received := connection.socket.recv(1 << 20):
                frame += received
            else:
                raise EOFError(f"{self.case.name}: the broker closed the connection")
        return frame

    def exchange(self, times: int) -> None:
        case = self.case
        fetches = case.kind in ("fetch", "tail")
        for _ in range(times):
            if fetches:
                self.consumer.send(fetch_request(self.topic, self.end_offset if case.kind == "tail" else 0))
                self.brokers[0].run_until_idle()
            if case.kind != "fetch":
                self.producer.send(produce_request(self.topic, case, self.end_offset))
                if error := produce_error(self.topic, self.response(self.producer)):
                    raise RuntimeError(f"{case.name}: Produce returned error {error}")
                self.end_offset += case.records
            if fetches and self.response(self.consumer).count(records(case.records)) != 1:
                raise RuntimeError(f"{case.name}: Fetch did not return exactly one batch")

    def profiles(self) -> dict[str, list[str]]:
        """The profile of each window, by row."""
        self.exchange(WARM_UP_REQUESTS)
        for broker in self.brokers:
            broker.take_profile()
        profiles: dict[str, list[str]] = {row: [] for row in self.case.rows}
        for _ in range(WINDOWS):
            self.exchange(REQUESTS_PER_WINDOW)
            for row, broker in zip(profiles, self.brokers, strict=True):
                profiles[row].append(broker.take_profile())
        return profiles


def measure(binary: Path, cases: Sequence[Case], root: Path, keep: Path | None = None) -> Counts:
    """Tries twice, because the brokers start in real time, where a stalled machine can exceed a timeout."""
    try:
        return measure_once(binary, cases, root, keep)
    except (OSError, EOFError, RuntimeError, AssertionError, subprocess.SubprocessError) as error:
        warnings.warn(f"measuring again after {error!r}", stacklevel=1)
        return measure_once(binary, cases, root, keep)


def measure_once(binary: Path, cases: Sequence[Case], root: Path, keep: Path | None) -> Counts:
    """Starts new brokers under `root`. Writes the profile of each row's counted window to `keep`."""
    binary = binary.resolve()
    counts: Counts = {}
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=root))).resolve()
        cluster, pair = stack.enter_context(brokers.start(binary, directory))
        clients = [Client(case, f"topic-{number:02}", cluster.nodes[1], pair, stack) for number, case in enumerate(cases)]
        for broker in pair:
            broker.command(brokers.FREEZE)
        for broker in pair * 2:
            broker.run_until_idle()
        for client in clients:
            for row, profiles in client.profiles().items():
                windows = [read_counts(profile, binary) for profile in profiles]
                typical = {metric: sorted(window[metric] for window in windows)[1] for metric in METRICS}
                counts[row] = {metric: count / REQUESTS_PER_WINDOW for metric, count in typical.items()}
                if keep:
                    index = [window[INSTRUCTIONS] for window in windows].index(typical[INSTRUCTIONS])
                    keep.mkdir(parents=True, exist_ok=True)
                    (keep / f"{row}.callgrind").write_text(profiles[index])
    return counts
