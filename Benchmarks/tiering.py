"""Measures tiered storage on three brokers and an S3 server whose requests are delayed.

The server keeps its objects in /dev/shm, because a real one has its own disks. It shares the CPUs, at the lowest priority.
"""

import argparse
import json
import os
import re
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from Benchmarks import conditions
from Harness.apus_process import Apus, apus
from Harness.cluster import STEADY, Cluster
from Harness.object_store import S3Server
from Harness.store_proxy import StoreProxy
from Harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST, offset, reassign
from Harness.waiting import wait_until

SEGMENT_BYTES = 32 << 20
SETTINGS = {"remote.log.manager.task.interval.ms": 500, "log.segment.bytes": SEGMENT_BYTES, "log.segment.delete.delay.ms": 0}
TIERED = "remote.storage.enable=true"


def topic(broker: Apus, verb: str, name: str, *configs: str, replicas: str | None = None) -> None:
    options = [word for config in configs for word in ("--config", config)] + (["--replica-assignment", replicas] if replicas else [])
    apus("topic", verb, name, *options, "--bootstrap", broker.address)


def bench(broker: Apus, verb: str, name: str, *options: object) -> Any:
    return json.loads(apus("bench", verb, "--topic", name, *options, "--json", "--bootstrap", broker.address, timeout=900).stdout)


def row(name: str, local: list[float], tiered: list[float]) -> str:
    cells = [f"{statistics.median(values):,.4g} ({min(values):,.4g}-{max(values):,.4g})" for values in (local, tiered)]
    return f"| {name} | {' | '.join(cells)} | {statistics.median(tiered) / statistics.median(local):.3f} |"


def history(cluster: Cluster, options: argparse.Namespace) -> Iterator[str]:
    """Two topics with the same sealed log lines, of which one keeps 5 % on disk."""
    leader, names = cluster.nodes[1], ("local", "tiered")
    for name in names:
        topic(leader, "create", name, "segment.zstd.lag.ms=0", *[TIERED] * (name == "tiered"), replicas="1")
        size = bench(leader, "produce", name, "--contents", "logs", "--records", options.records, "--acks", "all")["bytes"]
    topic(leader, "alter", "tiered", f"local.retention.bytes={max(1, size // 20 - SEGMENT_BYTES // 2)}")
    end = offset(leader, "tiered", LATEST)
    wait_until(lambda: offset(leader, "tiered", EARLIEST_LOCAL) >= end * (0.95 - SEGMENT_BYTES / 2 / size), "uploaded", 900)
    wait_until(lambda: all(len(list(Path(leader.data).glob(f"{name}-0/*.log"))) == 1 for name in names), "sealed", 900)

    def kcat(name: str) -> float:
        # With the default, librdkafka pauses for a second whenever its queue is full.
        began, command = time.monotonic(), ["kcat", "-Cq", "-X", "queued.min.messages=10000000", "-X", "queued.max.messages.kbytes=2000000"]
        subprocess.run([*command, "-b", leader.address, "-t", name, "-c", str(end), "-f", ""], check=True, stdout=subprocess.DEVNULL)
        return float(size / 1e6 / (time.monotonic() - began))

    def fetch(name: str) -> float:
        return float(bench(leader, "consume", name)["mb_per_second"])

    def join(name: str) -> float:
        began, last = time.monotonic(), offset(leader, name, LATEST)
        reassign(leader, name, [1, 2])
        wait_until(lambda: offset(cluster.nodes[2], name, LATEST) == last and 2 in cluster.partitions(name)[0]["isr"], "in sync", 900)
        seconds = time.monotonic() - began
        reassign(leader, name, [1], "--wait")
        wait_until(lambda: not list(Path(cluster.nodes[2].data).glob(f"{name}-0*")), "the replica is deleted")
        return seconds

    joining = f"A new replica joins {size / 1e9:.1f} GB, {offset(leader, 'tiered', EARLIEST_LOCAL) / end:.0%} remote, s"
    for title, measure in (("`apus bench consume`, MB/s", fetch), ("kcat, MB/s", kcat), (joining, join)):
        results = [measure(name) for _ in range(options.rounds) for name in names]
        yield row(title, results[::2], results[1::2])
    for name in names:
        topic(leader, "delete", name)


def produce(cluster: Cluster, options: argparse.Namespace) -> Iterator[str]:
    """One saturating producer of log lines, with three replicas. Runs end before local segments are sealed."""
    leader, rates, shares = cluster.nodes[1], [], []
    for number in range(2 * options.rounds):
        name = f"produce-{number}"
        topic(leader, "create", name, *[TIERED] * (number % 2), replicas="1:2:3")
        rates.append(
            bench(leader, "produce", name, "--contents", "logs", "--acks", "all", "--duration", f"{options.seconds}s")["mb_per_second"]
        )
        shares.append(offset(leader, name, EARLIEST_PENDING_UPLOAD) / offset(leader, name, LATEST))
        topic(leader, "delete", name)
        wait_until(lambda: not any(list(Path(node.data).glob("produce-*")) for node in cluster.nodes.values()), "the topic is deleted")
    yield row(f"Produce, {statistics.median(shares[1::2]):.0%} uploaded by the end, MB/s", rates[::2], rates[1::2])


def memory(directory: Path, segment_count: int) -> str:
    """One broker and a `file:` store. It is restarted, and measured once it has served the oldest record."""
    settings = SETTINGS | {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}/store"}
    sizes = []
    with Apus(directory / "data", settings) as broker:
        topic(broker, "create", "many", TIERED, "segment.bytes=200", "local.retention.bytes=1")
        for count in (segment_count, 10 * segment_count):
            while (end := offset(broker, "many", LATEST)) < count:
                bench(broker, "produce", "many", "--batch-size", 100, "--records", min(1_000, count - end), "--acks", "all")
                wait_until(lambda: offset(broker, "many", EARLIEST_LOCAL) >= offset(broker, "many", LATEST) - 1, "uploaded", 900)
            broker.stop()
            broker.start()
            apus("consume", "many", "--from-beginning", "--count", 1, "--bootstrap", broker.address, text=False)
            time.sleep(3)
            sizes.append(int(re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{broker.process.pid}/status").read_text())[0]))
    each = (sizes[1] - sizes[0]) * 1024 / (9 * segment_count)
    measured = f"{sizes[0]:,} KiB with {segment_count:,} remote segments, {sizes[1]:,} KiB with ten times as many"
    return f"Anonymous memory: {measured}: {each:.0f} bytes each."


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="runs of each kind, in turns")
    parser.add_argument("--records", type=int, default=5_000_000, help="of the history")
    parser.add_argument("--seconds", type=int, default=8, help="of a produce run")
    parser.add_argument("--segments", type=int, default=3_000, help="of the smaller remote log whose memory is measured")
    parser.add_argument("--latency-ms", type=float, default=30, help="added to each request to the store")
    parser.add_argument("--directory", help="where the brokers keep their data, instead of .build")
    parser.add_argument("--output", type=Path, default=conditions.RESULTS / "tiering.md", help="the report")
    options = parser.parse_args()
    if min(options.rounds, options.records, options.seconds, options.segments) <= 0:
        parser.error("--rounds, --records, --seconds and --segments must be positive")
    root = conditions.data_root(options.directory, needs_disk=True)
    lines = ["| Median (range) | Local | Tiered | Ratio |", "|---|---|---|---|"]
    with ExitStack() as stack:
        disk, ram = (Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent))) for parent in (root, Path("/dev/shm")))
        with S3Server(ram / "s3") as server, StoreProxy(server.port, options.latency_ms / 1000) as proxy:
            for thread in Path(f"/proc/{server.process.pid}/task").iterdir():
                os.setpriority(os.PRIO_PROCESS, int(thread.name), 19)
            wrapper = ["env", *(f"{name}={value}" for name, value in server.environment.items())]
            with Cluster(
                disk, settings=STEADY | SETTINGS | server.bucket().settings(endpoint=proxy.endpoint), wrappers=[wrapper] * 3
            ) as cluster:
                for part in (history, produce):
                    for line in part(cluster, options):
                        print(line, flush=True)
                        lines.append(line)
        lines += ["", memory(ram, options.segments)]
    print(lines[-1])
    options.output.write_text("\n".join(conditions.header("Tiered storage", conditions.own_command(), root) + lines) + "\n")


if __name__ == "__main__":
    main()
