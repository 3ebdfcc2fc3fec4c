"""Acknowledged records a second, CPU time and memory, with many workers on one partition."""

import argparse
import itertools
import time
from dataclasses import dataclass
from statistics import median

from Benchmarks.matrix import processes
from Benchmarks.replicated.jvm import compiler_seconds_since, compiler_threads, prioritizing_compilers
from Benchmarks.shares.brokers import NODES, Backlog, Brokers
from Benchmarks.shares.load import CLIENTS
from Harness.share_groups import EARLIEST, ROLES

# These records fill a batch of 16 KiB, the default of Java's producer.
RECORD_BYTES, BATCH_RECORDS = 100, 148
LOADS = {
    "protocol": "One thread sends the requests of a default Java share consumer for all workers, and does not decode the records.",
    "librdkafka": "Each worker is a thread with a default `ShareConsumer` of confluent-kafka.",
}
_groups = itertools.count()


@dataclass(frozen=True)
class Run:
    rate: float
    cpu_microseconds: float
    compiler_share: float
    client_cores: float
    memory_mib: float
    errors: int

    @property
    def cpu_without_compiler(self) -> float:
        return self.cpu_microseconds * (1 - self.compiler_share)


@dataclass(frozen=True)
class Runs:
    """By the number of workers."""

    small: dict[int, Run]
    large: dict[int, list[Run]]

    def median(self, workers: int, figure: str) -> float:
        return float(median(getattr(run, figure) for run in self.large[workers]))


def run_once(brokers: Brokers, backlog: Backlog, workers: int, options: argparse.Namespace, label: str) -> Run:
    """A new group reads the backlog. The measurement leaves out the start, and ends before the backlog does."""
    brokers.restore_leaders()
    group = brokers.admin.place_group(f"run-{next(_groups)}", backlog.topic, dict(zip(ROLES, NODES, strict=True)))
    brokers.admin.configure(group, EARLIEST)
    with CLIENTS[options.client](brokers, group, backlog.topic, workers) as tally:

        def wait(seconds: float, records: float) -> None:
            deadline = time.monotonic() + seconds
            while tally.delivered < records and time.monotonic() < deadline:
                time.sleep(0.01)

        def counters() -> tuple[float, ...]:
            return processes.cpu_seconds(*brokers.pids), time.monotonic(), time.process_time(), tally.confirmed

        wait(60, 1)
        wait(0.6, 0.1 * backlog.records)
        compilers, before = compiler_threads(brokers.pids), counters()
        wait(options.seconds, 0.95 * backlog.records)
        cpu, seconds, client_cpu, records = (now - then for now, then in zip(counters(), before, strict=True))
        if not records:
            raise processes.Failed(f"{label}: no acknowledgement was confirmed during the measurement: {tally}")
        compiling = compiler_seconds_since(compilers, brokers.pids) / max(cpu, 0.01)
        memory = processes.resident_mib(*brokers.pids)
        run = Run(records / seconds, cpu / records * 1e6, compiling, client_cpu / seconds, memory, tally.errors)
    print(f"{label}, {workers} workers: {run.rate:,.0f} records/s, {run.cpu_microseconds:.2f} µs each, {compiling:.0%} JIT", flush=True)
    return run


def measure(system: str, brokers: Brokers, options: argparse.Namespace) -> Runs:
    def fill(topic: str, records: int) -> Backlog:
        return brokers.fill(topic, NODES[0], records, record_bytes=RECORD_BYTES, batch_records=BATCH_RECORDS)

    backlog = fill("small", options.backlog // 10)
    small = {workers: run_once(brokers, backlog, workers, options, f"{system}, small backlog") for workers in options.workers}
    backlog = fill("large", options.backlog)
    if system == "Kafka":
        deadline, counts = time.monotonic() + options.warm_seconds, itertools.cycle(options.workers)
        with prioritizing_compilers(brokers.pids):
            while time.monotonic() < deadline:
                run_once(brokers, backlog, next(counts), options, "warming Kafka")
    large: dict[int, list[Run]] = {workers: [] for workers in options.workers}
    for workers in options.workers * options.rounds:
        large[workers].append(run_once(brokers, backlog, workers, options, system))
    return Runs(small, large)


def report(results: dict[str, Runs], options: argparse.Namespace) -> list[str]:
    lines = [
        f"Three brokers with default settings serve one partition with three replicas. Records have {RECORD_BYTES} bytes, in batches of",
        f"{BATCH_RECORDS}. The leader, the share coordinator and the group coordinator are different brokers.",
        LOADS[options.client],
        "A record counts when the broker confirms its acknowledgement. CPU time and memory are sums over the brokers.",
        f"Figures are medians of {options.rounds} runs of up to {options.seconds:g} s.",
        *([f"Kafka first runs the same load for {options.warm_seconds:g} s."] if "Kafka" in results else []),
        "",
        "| Workers | Broker | Records/s | Range | CPU µs per record | Of that, JIT compiler | Cores used by the load | Errors |",
        "|---|---|---|---|---|---|---|---|",
    ]
    rows = [(workers, system, runs) for workers in options.workers for system, runs in results.items()]
    for workers, system, runs in rows:
        rates = [run.rate for run in runs.large[workers]]
        lines.append(
            f"| {workers} | {system} | {median(rates):,.0f} | {min(rates):,.0f} to {max(rates):,.0f} "
            f"| {runs.median(workers, 'cpu_microseconds'):.2f} | {runs.median(workers, 'compiler_share'):.0%} "
            f"| {runs.median(workers, 'client_cores'):.2f} | {sum(run.errors for run in runs.large[workers])} |"
        )
    if len(results) == 2:
        apus, kafka = results["Apus"], results["Kafka"]
        lines += ["", "Apus as a multiple of Kafka:", ""]
        lines += ["| Workers | Records/s | CPU time per record | The same without the JIT compiler |", "|---|---|---|---|"]
        figures = ("rate", "cpu_microseconds", "cpu_without_compiler")
        for workers in options.workers:
            ratios = (f"{apus.median(workers, each) / kafka.median(workers, each):.2f}" for each in figures)
            lines.append(f"| {workers} | {' | '.join(ratios)} |")
    lines += [
        "",
        "Resident memory in MiB, by the backlog. The small backlog is measured once, before the large one exists and before any warming.",
        "",
        f"| Workers | Broker | {options.backlog // 10:,} records | {options.backlog:,} records |",
        "|---|---|---|---|",
    ]
    for workers, system, runs in rows:
        lines.append(f"| {workers} | {system} | {runs.small[workers].memory_mib:,.0f} | {runs.median(workers, 'memory_mib'):,.0f} |")
    return lines
