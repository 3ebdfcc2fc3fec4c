"""What a run says, by the names that tables and pictures share."""

from dataclasses import dataclass
from typing import Callable

from Benchmarks.matrix.runs import figure


def payload_bytes(run, phase):
    """What users would call their data; with contents of their own size, as it was sent."""
    workload = run["workload"]
    return phase["records"] * workload["record_size"] if workload["contents"] == "random" else phase["bytes"]


def rate(part):
    return lambda run: payload_bytes(run, run[part]) / 1e6 / run[part]["seconds"]


def cpu_per(part, of):
    """Seconds of the broker's processors; None of a broker whose processes are not seen."""
    def value(run):
        spent = run[part]["broker_cpu_seconds"]
        # A read takes so little that it may be less than what the kernel counts in.
        return None if spent is None else max(spent, 0.01) / of(run, run[part])
    return value


def gigabytes(run, phase):
    return payload_bytes(run, phase) / 1e9


def millions(run, phase):
    return phase["records"] / 1e6


def client_share(run):
    """Of one processor: a generator that has none left measures itself."""
    return run["produce"]["client_cpu_seconds"] / run["produce"]["seconds"]


@dataclass
class Metric:
    title: str
    value: Callable
    more_is_better: bool = False
    # Tables show how many times the reference's it is. Left out where another column has the same ratio.
    has_ratio: bool = True


WRITTEN = Metric("written, MB/s", rate("produce"), True)
RECORDS = Metric("written, records/s", lambda run: run["produce"]["records"] / run["produce"]["seconds"], True, False)
ACKNOWLEDGED = Metric("acknowledged, p99 ms", lambda run: run["produce"]["p99_ms"], has_ratio=False)
CPU_BYTES = Metric("CPU s/GB", cpu_per("produce", gigabytes))
CPU_RECORDS = Metric("CPU s/million records", cpu_per("produce", millions), has_ratio=False)
READ = Metric("read, MB/s", rate("read"), True)
READ_CPU = Metric("reading, CPU s/GB", cpu_per("read", gigabytes), has_ratio=False)
MEMORY = Metric("peak MiB", lambda run: run.get("peak_mib"))
CLIENT = Metric("load's CPU", client_share)
END_TO_END = [Metric(f"end to end, {name} ms", lambda run, key=key: run["produce"]["read"][key])
              for name, key in (("p50", "p50_ms"), ("p99", "p99_ms"), ("p99.9", "p999_ms"))]
FIRST_RECORD = Metric("first record after, ms", lambda run: run["first_record_ms"])
IDLE = Metric("idle MiB", lambda run: run["idle_mib"])

COLUMNS = {
    "produce": [WRITTEN, RECORDS, ACKNOWLEDGED, CPU_BYTES, CPU_RECORDS, READ, READ_CPU, MEMORY],
    "live": [WRITTEN, *END_TO_END, ACKNOWLEDGED, CPU_BYTES, MEMORY],
    "start": [FIRST_RECORD, IDLE],
}


def of(runs, system, cell, metric):
    """The metric's figure over all rounds, or None."""
    return figure(runs.of(system, cell), metric.value)
