"""The performance targets, as ratios of medians within one benchmark run."""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial

from samples import Samples

THROUGHPUT_WORKLOADS = ("bulk", "wide", "small")
RATE, CPU = "mb_per_second", "cpu_seconds_per_gb"


@dataclass(frozen=True)
class Ratio:
    value: float
    at_least: float = -math.inf
    at_most: float = math.inf


# A name, and ratios of which one must be within its limit.
Target = tuple[str, list[Ratio]]


def divide(numerator: float, denominator: float) -> float:
    return numerator / denominator if denominator else math.nan


def verdict(ratios: list[Ratio]) -> str:
    if any(ratio.at_least <= ratio.value <= ratio.at_most for ratio in ratios):
        return "met"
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


def against_kafka(samples: Samples, system: str) -> Iterator[Target]:
    pairs = [("both as shipped", "fsync", "os", 1.0), ("both syncing", "fsync", "fsync", 2.0), ("neither syncing", "os", "os", 1.5)]
    for name in THROUGHPUT_WORKLOADS:
        for title, policy, kafka_policy, limit in pairs:
            value = divide(samples.median(system, name, RATE, policy), samples.median("kafka", name, RATE, kafka_policy))
            yield f"{name}: throughput against Kafka, {title}", [Ratio(value, at_least=limit)]


def against_baseline(samples: Samples, system: str) -> Iterator[Target]:
    own, baseline = partial(samples.median, system), partial(samples.median, "baseline")
    for name in "idle", "live":
        yield f"{name}: CPU time against the baseline", [Ratio(divide(own(name, "cores"), baseline(name, "cores")), at_most=0.5)]
    for name in *THROUGHPUT_WORKLOADS, "single":
        value = divide(own(name, RATE, "os"), baseline(name, RATE, "os"))
        yield f"{name}: throughput against the baseline, `os`", [Ratio(value, at_least=1)]


def evaluate(samples: Samples, system: str) -> dict[str, list[Ratio]]:
    """The targets for which something was measured."""
    groups = [cost_of_fsync, cost_of_scale, against_kafka, *([] if system == "baseline" else [against_baseline])]
    found = (target for group in groups for target in group(samples, system))
    return {name: ratios for name, ratios in found if not all(math.isnan(ratio.value) for ratio in ratios)}
