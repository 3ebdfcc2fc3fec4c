"""The report's Markdown tables."""

import math

from Benchmarks.matrix.report import shown
from Benchmarks.matrix.runs import Figure
from Benchmarks.replicated.samples import Samples
from Benchmarks.replicated.targets import Ratio, all_targets, comparisons, divide, evaluate, is_measured, verdict
from Benchmarks.replicated.workloads import CURVE, SUSTAINED_SHARE, SYNC_DELAY_MS, WORKLOADS

SYSTEMS = ("apus", "baseline", "kafka")
RESOURCES = {"cores": "Broker cores", "peak_mib": "Peak MiB"}
PRODUCER = {"p50_ms": "Ack p50 ms", "p99_ms": "Ack p99 ms", "client_cores": "Client cores"}
THROUGHPUT = {"mb_per_second": "MB/s", "cpu_seconds_per_gb": "CPU s/GB"}
FAILOVER = {"p50_ms": "Pause p50 ms", "p99_ms": "Pause p99 ms", "failed_records": "Failed records"}
LATENCY = {"end_to_end_p50_ms": "End-to-end p50 ms", "end_to_end_p99_ms": "End-to-end p99 ms", "records_per_second": "Records/s"}


def table(title: str, head: list[str], rows: list[list[str]]) -> list[str]:
    return [f"## {title}", "", *(f"| {' | '.join(row)} |" for row in [head, ["---"] * len(head), *rows]), ""] if rows else []


def spread(values: list[float]) -> str:
    if not values:
        return "-"
    figure = Figure(values)
    return f"{shown(figure.median)}" + (f" ({shown(figure.least)}-{shown(figure.most)})" if len(values) > 1 else "")


def shown_ratios(ratios: list[Ratio]) -> str:
    return " or ".join("-" if math.isnan(ratio.value) else f"{ratio.value:.2f}" for ratio in ratios)


def outcome(ratios: list[Ratio]) -> str:
    return f"{shown_ratios(ratios)}, {verdict(ratios)}" if ratios else "not measured"


def ratio_table(samples: Samples) -> list[str]:
    rows = [[name, ratios[0].withheld or shown_ratios(ratios)] for name, ratios in comparisons(samples).items() if is_measured(ratios)]
    return table("Ratios", ["Ratio of medians, with `fsync` unless stated", "Apus"], rows)


def target_table(samples: Samples) -> list[str]:
    """For judging a change. It is printed, and is not part of the report."""
    results = {system: evaluate(samples, system) for system in ("apus", "baseline") if any(each.system == system for each in samples)}
    rows = []
    for name, ratios in all_targets(samples, "apus").items():
        limits = [f"at most {each.at_most:g}" if math.isfinite(each.at_most) else f"at least {each.at_least:g}" for each in ratios]
        rows.append([name, " or ".join(limits), *(outcome(found.get(name, [])) for found in results.values())])
    return table("Targets", ["Ratio, with `fsync` unless stated", "Target", *results], rows)


def backlog_table(samples: Samples) -> list[str]:
    rates = {workload.name: workload.rate for workload in WORKLOADS if workload not in CURVE}
    rows = [
        [each.workload, each.policy, each.system, str(each.round), shown(rate)]
        for each in samples
        if (rate := each.figures.get("records_per_second", math.inf)) < SUSTAINED_SHARE * rates.get(each.workload, 0)
    ]
    return table("Runs that fell behind, whose latency includes a backlog", ["Workload", "Policy", "Broker", "Round", "Records/s"], rows)


def disk_table(samples: Samples) -> list[str]:
    rows = [["Limit: each of three writers, MB/s", spread(samples.values("disk", "bandwidth", "mb_per_second"))]]
    for probe, title in ("sync", "Sync time"), ("slow-sync", f"Sync time with {SYNC_DELAY_MS} ms added"):
        rows += [[f"{title}, {rank} ms", spread(samples.values("disk", probe, f"{rank}_ms"))] for rank in ("p50", "p99")]
    return table("Disk", ["Measure", "Result"], rows)


def workload_table(samples: Samples, title: str, names: list[str], columns: dict[str, str]) -> list[str]:
    rows = [
        [name, policy, f"{system} (not warm)" if samples.is_cold(system, name, policy) else system, *map(spread, cells)]
        for name in names
        for policy in ("fsync", "os")
        for system in SYSTEMS
        if any(cells := [samples.values(system, name, key, policy) for key in columns])
    ]
    return table(title, ["Workload", "Policy", "Broker", *columns.values()], rows)


def cross_check_table(samples: Samples) -> list[str]:
    rows = []
    for policy in "fsync", "os":
        for system in SYSTEMS:
            value = divide(*(samples.median(system, name, "records_per_second", policy) for name in ("librdkafka", "bulk")))
            if not math.isnan(value):
                rows.append([policy, system, f"{value:.2f}"])
    return table("Cross-check", ["Policy", "Broker", "Records/s of librdkafka against `apus bench`"], rows)


def render(samples: Samples) -> list[str]:
    unlimited = [each.name for each in WORKLOADS if each.client and not each.rate]
    live = [each.name for each in WORKLOADS if each.rate and each not in CURVE]
    stages = {key: f"`{key.removeprefix('stage_')}`" for each in samples for key in each.figures if key.startswith("stage_")}
    failures = [
        [each.workload, each.policy, each.system, str(each.round), " ".join(each.error.replace("|", "/").split())]
        for each in samples
        if each.error
    ]
    return [
        *ratio_table(samples),
        *backlog_table(samples),
        *disk_table(samples),
        *workload_table(samples, "Throughput", unlimited, THROUGHPUT | PRODUCER | RESOURCES),
        *workload_table(samples, "Latency", live, LATENCY | PRODUCER | RESOURCES),
        *workload_table(samples, "Commit stages: median ms, interpolated within a histogram bucket", live, stages),
        *workload_table(samples, "Latency against throughput", [each.name for each in CURVE], LATENCY | THROUGHPUT),
        *workload_table(samples, "Failover", [each.name for each in WORKLOADS if each.fault], FAILOVER),
        *workload_table(samples, "JIT compilation", unlimited + live, {"compiler_share": "Share of the brokers' CPU time"}),
        *workload_table(samples, "Idle", ["idle"], RESOURCES),
        *cross_check_table(samples),
        *table("Failed runs", ["Workload", "Policy", "Broker", "Round", "Error"], failures),
    ]
