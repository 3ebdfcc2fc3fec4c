"""The plot of end-to-end latency against throughput."""

import math
from itertools import product
from pathlib import Path

from Benchmarks.replicated.samples import Samples
from Benchmarks.replicated.workloads import CURVE, SUSTAINED_SHARE, Workload

SYSTEMS = {"apus": ("Apus", "#3b82f6"), "baseline": ("Apus baseline", "#8b949e"), "kafka": ("Kafka", "#f59e0b")}
KAFKA_POLICIES = {"fsync": "flush.messages=1", "os": "as shipped"}


def curve_points(samples: Samples, system: str, policy: str) -> tuple[list[Workload], bool]:
    """The measured rates up to the first that the brokers did not sustain, and whether there is such a rate."""
    points = []
    for workload in CURVE:
        if not math.isnan(rate := samples.median(system, workload.name, "records_per_second", policy)):
            points.append(workload)
            if rate < SUSTAINED_SHARE * workload.rate:
                return points, True
    return points, False


def plot(samples: Samples, path: Path) -> list[str]:
    """Returns the Markdown that shows the plot, or nothing if no curve was measured."""
    path.unlink(missing_ok=True)
    curves = {key: found for key in product(SYSTEMS, ("fsync", "os")) if (found := curve_points(samples, *key))[0]}
    if not curves:
        return []
    # Importing matplotlib takes seconds.
    from Benchmarks.matrix.figures import INK, plain, plt, save

    figure, panels = plt.subplots(1, 2, figsize=(11, 4.4), sharey=True)
    for panel, rank in zip(panels, ("p50", "p99"), strict=True):
        for (system, policy), (points, is_saturated) in curves.items():
            name, color = SYSTEMS[system]
            label = f"{name}, {KAFKA_POLICIES[policy] if system == 'kafka' else policy}"
            if any(samples.is_cold(system, each.name, policy) for each in points):
                label += " (not warm)"
            keys = "mb_per_second", f"end_to_end_{rank}_ms"
            rates, latencies = ([samples.median(system, each.name, key, policy) for each in points] for key in keys)
            panel.plot(rates, latencies, "o-" if policy == "fsync" else "o--", color=color, markersize=3, label=label)
            if is_saturated:
                panel.plot(rates[-1], latencies[-1], "x", color=color, markersize=9)
        panel.plot([], [], "x", color=INK, label="Saturated")
        panel.set(title=rank, xlabel="Throughput, MB/s", yscale="log", xlim=(0, None))
        panel.yaxis.set_major_formatter(plain)
        panel.grid(axis="y")
    panels[0].set_ylabel("End-to-end latency, ms")
    save(figure, panels, panels[-1].get_legend_handles_labels()[1], path)
    return [f"![End-to-end latency against throughput]({path.name})", ""]
