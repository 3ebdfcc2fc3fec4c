"""What brokers and clients did between two instants, and the figures that follow from it."""

import os
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from statistics import mean

from Benchmarks.clients.hosts import Host
from Benchmarks.clients.rows import RECORD_BYTES, Row
from Benchmarks.cost.meters import cpu_ms
from Benchmarks.matrix import processes
from Benchmarks.replicated.jvm import compiler_seconds_since, compiler_threads

Figures = dict[str, float]


def thread_seconds(pid: int) -> dict[str, float]:
    threads = {}
    for path in Path(f"/proc/{pid}/task").iterdir():
        with suppress(OSError):
            name, fields = (path / "stat").read_text().rsplit(")", 1)
            # A busy compiler does not limit a client.
            if "CompilerThre" not in name:
                threads[path.name] = sum(map(int, fields.split()[11:13])) / processes.TICKS
    return threads


@dataclass
class Usage:
    """The sum over one or more windows."""

    # By client: first the consumers, then the producer.
    records: dict[int, int] = field(default_factory=lambda: defaultdict(int))
    seconds: float = 0
    broker_seconds: float = 0
    compiler_seconds: float = 0
    client_seconds: float = 0
    busiest_thread_seconds: float = 0
    disk_bytes: float = 0

    @contextmanager
    def window(self, pids: list[int], host: Host, disk_bytes: Callable[[], float]) -> Iterator[None]:
        pid = host.process.pid
        compilers, threads, disk = compiler_threads(pids), thread_seconds(pid), disk_bytes()
        counts, start, brokers, clients = host.request("count"), time.monotonic(), cpu_ms(pids), cpu_ms([pid])
        yield
        for index, count in enumerate(host.request("count")):
            self.records[index] += count - counts[index]
        self.seconds += time.monotonic() - start
        self.broker_seconds += (cpu_ms(pids) - brokers) / 1000
        self.client_seconds += (cpu_ms([pid]) - clients) / 1000
        self.disk_bytes += disk_bytes() - disk
        self.busiest_thread_seconds += max(seconds - threads.get(thread, 0) for thread, seconds in thread_seconds(pid).items())
        self.compiler_seconds += compiler_seconds_since(compilers, pids)

    def figures(self, row: Row) -> Figures:
        counts = list(self.records.values())
        if not all(counts):
            raise processes.Failed(f"a client made no progress: {counts} records in {self.seconds:.1f} s")
        # A record counts once it is both written and read, so neither a growing nor a shrinking lag raises the rate.
        records = min(counts[-1], mean(counts[: row.consumers] or counts))
        cpus = len(os.sched_getaffinity(0))
        return {
            "mb_per_second": records * RECORD_BYTES / 1e6 / self.seconds,
            "cpu_seconds_per_gb": self.broker_seconds / (records * RECORD_BYTES) * 1e9,
            "cores": self.broker_seconds / self.seconds,
            "client_cores": self.client_seconds / self.seconds,
            "client_share": max(self.busiest_thread_seconds, self.client_seconds / cpus) / self.seconds,
            "cpu_share": (self.broker_seconds + self.client_seconds) / cpus / self.seconds,
            "disk_mb_per_second": self.disk_bytes / 1e6 / self.seconds,
            "consumed_share": records / counts[-1],
            "compiler_share": self.compiler_seconds / self.broker_seconds,
        }
