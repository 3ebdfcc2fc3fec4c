"""Plots produce latency while one of three disks turns slow and recovers. KAFKA_HOME adds Kafka, with and without syncs."""

import argparse
import os
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from threading import Timer

from confluent_kafka import Producer

from Benchmarks import conditions
from Benchmarks.matrix import processes
from Benchmarks.replicated.kafka_nodes import kafka_cluster
from Benchmarks.replicated.leader_runs import (
    PARTITIONS,
    TOPIC,
    apus,
    create_topic,
    event_table,
    events_since,
    option_parser,
    positive,
    table,
    write_report,
)
from Harness.cluster import Cluster
from Harness.slow_sync import SlowDisk

SLOW_NODE = 3
REACTION_SECONDS = 10


@dataclass
class Run:
    start: float = 0
    # The second at which a round began, and its duration in milliseconds.
    rounds: list[tuple[float, float]] = field(default_factory=list)
    failed: int = 0

    def median_text(self, first: float, last: float) -> str:
        values = [duration for second, duration in self.rounds if first <= second < last]
        return f"{median(values):,.1f}" if values else "-"


def write_rounds(producer: Producer, seconds: float, pause: float) -> Run:
    run, start = Run(time.time()), time.monotonic()

    def delivered(error: object, _: object) -> None:
        run.failed += error is not None

    while (began := time.monotonic()) - start < seconds:
        for partition in range(PARTITIONS):
            producer.produce(TOPIC, bytes(100), partition=partition, on_delivery=delivered)
        producer.flush()
        run.rounds.append((began - start, (time.monotonic() - began) * 1000))
        time.sleep(pause)
    return run


def measure(bootstrap: str, disk: SlowDisk, options: argparse.Namespace) -> Run:
    producer = Producer({"bootstrap.servers": bootstrap, "acks": "all", "linger.ms": 0, "message.timeout.ms": 60_000, "log_level": 0})
    write_rounds(producer, options.warm_up, pause=0)
    timers = [Timer(options.before, disk.set_delay, [options.delay_ms]), Timer(options.before + options.slow, disk.set_delay, [0])]
    try:
        for timer in timers:
            timer.start()
        return write_rounds(producer, options.before + options.slow + options.after, pause=0.1)
    finally:
        for timer in timers:
            timer.cancel()


def measure_kafka(home: Path, directory: Path, disk: SlowDisk, options: argparse.Namespace) -> dict[str, Run]:
    with kafka_cluster(home, directory, 3, wrappers={SLOW_NODE: disk.wrapper}, may_suspend=False) as (bootstrap, _):
        create_topic(bootstrap)
        shipped = measure(bootstrap, disk, options)
        apus(bootstrap, "topic", "alter", TOPIC, "--config", "flush.messages=1")
        return {"Kafka, flush.messages=1": measure(bootstrap, disk, options), "Kafka as shipped (no sync)": shipped}


def plot(runs: dict[str, Run], options: argparse.Namespace) -> None:
    # Importing matplotlib takes seconds.
    from Benchmarks.matrix.figures import INK, plain, plt, save

    figure, panel = plt.subplots(figsize=(11, 4.4))
    panel.axvspan(options.before, options.before + options.slow, color=INK, alpha=0.07, linewidth=0)
    for layer, ((name, run), color) in enumerate(zip(runs.items(), ("#3b82f6", "#f59e0b", "#8b949e"), strict=False)):
        panel.plot(*zip(*run.rounds, strict=True), color=color, linewidth=1, label=name, drawstyle="steps-post", zorder=5 - layer)
    panel.set(title=f"Shaded: one of three disks syncs {options.delay_ms} ms slower", xlabel="Seconds", xlim=(0, None))
    panel.set(ylabel="acks=all write to six partitions, ms", yscale="log")
    panel.yaxis.set_major_formatter(plain)
    panel.grid(axis="y")
    save(figure, [panel], list(runs), options.out / "slow-disk.svg")


def summary(runs: dict[str, Run], options: argparse.Namespace) -> list[str]:
    slow, recovered = options.before, options.before + options.slow
    phases = [(0, slow), (slow + REACTION_SECONDS, recovered), (recovered, recovered + options.after)]
    rows = [["System", "Healthy, ms", f"Slow disk, after {REACTION_SECONDS} s, ms", "Recovered, ms", "Failed records"]]
    rows += [[name, *(run.median_text(*phase) for phase in phases), str(run.failed)] for name, run in runs.items()]
    return [
        "Three nodes, `min.insync.replicas=2`. In each round, librdkafka writes one `acks=all` record to each of six partitions.",
        f"From second {slow:g} to {recovered:g}, every sync of node {SLOW_NODE} takes {options.delay_ms} ms longer. Only syncs are slow.",
        f"The table shows the median round. The warm-up is {options.warm_up:g} s, so compare the phases, not the systems' healthy values.",
        "",
        "![Produce latency over time](slow-disk.svg)",
        "",
        *table(rows),
    ]


def main() -> None:
    parser = option_parser(__doc__)
    for name, seconds in ("warm-up", 5), ("before", 10), ("slow", 25), ("after", 60):
        parser.add_argument(f"--{name}", type=positive, default=seconds, help=f"the length of this phase in seconds (default: {seconds})")
    parser.add_argument("--delay-ms", type=int, default=500, help="added to each sync (default: 500)")
    options = parser.parse_args()
    root = conditions.data_root(options.directory, needs_disk=True)
    with tempfile.TemporaryDirectory(dir=root) as temporary:
        directory = Path(temporary).resolve()
        disk = SlowDisk(directory)
        wrappers = [[*processes.BOUND, *(disk.wrapper if node == SLOW_NODE else [])] for node in (1, 2, 3)]
        with Cluster(directory / "apus", wrappers=wrappers) as cluster:
            create_topic(cluster.bootstrap)
            cluster.wait_replicated(TOPIC)
            runs = {"Apus": measure(cluster.bootstrap, disk, options)}
            events = event_table(events_since(cluster.bootstrap, runs["Apus"].start), runs["Apus"].start)
        if home := os.environ.get("KAFKA_HOME"):
            runs |= measure_kafka(Path(home), directory, disk, options)
    header = conditions.header("One slow disk", conditions.own_command(), root)
    write_report(options.out / "slow-disk.md", [*header, *summary(runs, options), *events])
    plot(runs, options)


if __name__ == "__main__":
    main()
