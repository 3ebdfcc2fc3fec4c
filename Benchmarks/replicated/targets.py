"""The performance targets, as ratios of medians within one benchmark run."""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial

from Benchmarks.replicated.samples import Samples

THROUGHPUT_WORKLOADS = ("bulk", "wide", "small")
RATE, CPU = "mb_per_second", "cpu_seconds_per_gb"


@dataclass(frozen=True)
class Ratio:
    value: float
    at_least: float = -math.inf
    at_most: float = math.inf
    # Why there is no value, although the workload ran.
    withheld: str = ""


# A name, and ratios of which one must be within its limit.
Target = tuple[str, list[Ratio]]


def divide(numerator: float, denominator: float) -> float:
    return numerator / denominator if denominator else math.nan


def verdict(ratios: list[Ratio]) -> str:
    if any(ratio.at_least <= ratio.value <= ratio.at_most for ratio in ratios):
        return "met"
    if ratios[0].withheld:
        return ratios[0].withheld
    return "not measured" if any(math.isnan(ratio.value) for ratio in ratios) else "missed"


def cost_of_fsync(samples: Samples, system: str) -> Iterator[Target]:
    own, disk = partial(samples.median, system), partial(samples.median, "disk")
    for name in THROUGHPUT_WORKLOADS:
        of_os, of_disk = divide(own(name, RATE), own(name, RATE, "os")), divide(own(name, RATE), disk("bandwidth", RATE))
        yield f"{name}: throughput against `os`, or against the disk's limit", [Ratio(of_os, at_least=0.75), Ratio(of_disk, at_least=0.6)]
    for name, probe in ("live", "sync"), ("live-slow", "slow-sync"), ("live-slow-wide", "slow-sync"):
        for percentile, limit in ("p50", 3), ("p99", 10):
            key = f"end_to_end_{percentile}_ms"
            syncs = divide(own(name, key) - own(name, key, "os"), disk(probe, "p50_ms"))
            yield f"{name}: end-to-end {percentile} above `os`, in sync times", [Ratio(syncs, at_most=limit)]


def cost_of_scale(samples: Samples, system: str) -> Iterator[Target]:
    own = partial(samples.median, system)
    for policy in "fsync", "os":
        value = divide(own("bulk", CPU, policy), own("single", CPU, policy))
        yield f"bulk: CPU per GB against single, `{policy}`", [Ratio(value, at_most=3.3)]
    for name in "live-cold", "live-sealed":
        yield f"{name}: producers' p99 against live", [Ratio(divide(own(name, "p99_ms"), own("live", "p99_ms")), at_most=2)]
    for name in "partitions-x10", "connections-x10":
        for title, key, limit in ("CPU per GB", CPU, 2), ("peak memory", "peak_mib", 10):
            yield f"{name}: {title} against bulk", [Ratio(divide(own(name, key), own("bulk", key)), at_most=limit)]


def latency_of_fsync(samples: Samples, system: str) -> Iterator[Target]:
    for percentile, limit in ("p50", 2), ("p99", 3):
        own = partial(samples.median, system, "live", f"end_to_end_{percentile}_ms")
        yield f"live: end-to-end {percentile} against `os`", [Ratio(divide(own("fsync"), own("os")), at_most=limit)]


def at_defaults(samples: Samples, system: str) -> Iterator[Target]:
    """The disk's limit is measured for each of three writers, so one broker has three times as much."""
    for name, limit, writers in ("bulk", 1.3, 1), ("wide", 1.3, 1), ("single", 1.1, 3):
        rate, kafka = samples.median(system, name, RATE), samples.median("kafka", name, RATE, "os")
        withheld = "Kafka is not warm" if samples.is_cold("kafka", name, "os") else ""
        of_kafka = Ratio(math.nan if withheld else divide(rate, kafka), at_least=limit, withheld=withheld)
        of_disk = Ratio(divide(rate, writers * samples.median("disk", "bandwidth", RATE)), at_least=0.85)
        yield f"{name}: throughput against Kafka as shipped, or against the disk's limit", [of_kafka, of_disk]


def against_kafka(samples: Samples, system: str) -> Iterator[Target]:
    pairs = [("both as shipped", "fsync", "os", 1.0), ("both syncing", "fsync", "fsync", 2.0), ("neither syncing", "os", "os", 1.5)]
    for name in THROUGHPUT_WORKLOADS:
        for title, policy, kafka_policy, limit in pairs:
            value = divide(samples.median(system, name, RATE, policy), samples.median("kafka", name, RATE, kafka_policy))
            withheld = "Kafka is not warm" if samples.is_cold("kafka", name, kafka_policy) else ""
            yield f"{name}: throughput against Kafka, {title}", [Ratio(math.nan if withheld else value, at_least=limit, withheld=withheld)]


def cost_of_shutdown(samples: Samples, system: str) -> Iterator[Target]:
    failed = sum(samples.values(system, "sigterm", "failed_records") or [math.nan])
    # A lost record fails the whole run.
    withheld = "a run failed" if any(each.error for each in samples if (each.system, each.workload) == (system, "sigterm")) else ""
    yield "sigterm: count of failed records", [Ratio(math.nan if withheld else failed, at_most=0, withheld=withheld)]
    limit = 20 + 10 * samples.median("disk", "sync", "p50_ms")
    for rank in "p50", "p99":
        value = samples.median(system, "sigterm", f"{rank}_ms") / limit
        yield f"sigterm: {rank} pause against 20 ms plus 10 sync times", [Ratio(value, at_most=1)]


def against_baseline(samples: Samples, system: str) -> Iterator[Target]:
    own, baseline = partial(samples.median, system), partial(samples.median, "baseline")
    for name in "idle", "live":
        yield f"{name}: CPU time against the baseline", [Ratio(divide(own(name, "cores"), baseline(name, "cores")), at_most=0.5)]
    for name in *THROUGHPUT_WORKLOADS, "single":
        value = divide(own(name, RATE, "os"), baseline(name, RATE, "os"))
        yield f"{name}: throughput against the baseline, `os`", [Ratio(value, at_least=1)]
    value = divide(own("kill-leader", "p50_ms"), baseline("kill-leader", "p50_ms"))
    yield "kill-leader: p50 pause against the baseline", [Ratio(value, at_most=1)]


def comparisons(samples: Samples) -> dict[str, list[Ratio]]:
    """The ratios that describe Apus without a target or another version of it."""
    groups = (at_defaults, against_kafka, latency_of_fsync, cost_of_fsync, cost_of_scale)
    return dict(target for group in groups for target in group(samples, "apus"))


def all_targets(samples: Samples, system: str) -> dict[str, list[Ratio]]:
    groups = [cost_of_fsync, cost_of_scale, against_kafka, latency_of_fsync, at_defaults, cost_of_shutdown]
    groups += [] if system == "baseline" else [against_baseline]
    return dict(target for group in groups for target in group(samples, system))


def is_measured(ratios: list[Ratio]) -> bool:
    return any(ratio.withheld or not math.isnan(ratio.value) for ratio in ratios)


def evaluate(samples: Samples, system: str) -> dict[str, list[Ratio]]:
    """The targets for which something was measured."""
    return {name: ratios for name, ratios in all_targets(samples, system).items() if is_measured(ratios)}
