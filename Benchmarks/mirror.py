"""Measures a mirror: catching up against a new follower, with and without a round trip, its memory, and its lag."""

import argparse
import json
import re
import statistics
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from Benchmarks import conditions
from Benchmarks.cost.trial import Trial
from Benchmarks.matrix import processes
from Harness.apus_process import BINARY
from Harness.cluster import STEADY, Cluster, Node
from Harness.mirror import Mirror
from Harness.ports import free_ports
from Harness.waiting import wait_until

ROUND_TRIP_MS = 100
SETTINGS = STEADY | {"log.segment.delete.delay.ms": 0}


def stored(node: Node, topic: str) -> int:
    return sum(path.stat().st_size for path in Path(node.data).glob(f"{topic}-*/*.log"))


def catch_up(node: Node, topic: str, size: int, is_done: Callable[[], bool]) -> tuple[float, float]:
    """Returns MB/s from the first stored byte until all is committed, and the peak of anonymous memory in MB."""
    began, peak, deadline = time.monotonic(), 0, time.monotonic() + 900
    while (count := stored(node, topic)) < size or not is_done():
        assert time.monotonic() < deadline, f"{topic} was not copied"
        began = began if count else time.monotonic()
        peak = max(peak, int(re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{node.pid}/status").read_text())[0]))
        time.sleep(0.01)
    return size / 1e6 / (time.monotonic() - began), peak / 1024


def backlog(source: Cluster, far: str, directory: Path, partitions: int, records: int, rounds: int) -> str:
    topic = f"p{partitions}r{records}"
    # Sealing would begin in the middle of the rounds.
    source.apus("topic", "create", topic, "--replica-assignment", ",".join("1" * partitions), "--config", "segment.zstd.lag.ms=86400000")
    source.apus("bench", "produce", "--topic", topic, "--records", records, "--acks", "all", timeout=900)
    size = stored(source.nodes[1], topic)

    def assign(replicas: list[int]) -> None:
        plan = {"version": 1, "partitions": [{"topic": topic, "partition": index, "replicas": replicas} for index in range(partitions)]}
        (directory / "plan.json").write_text(json.dumps(plan))
        source.apus("cluster", "reassign", "apply", directory / "plan.json")

    def follow() -> tuple[float, float]:
        with ThreadPoolExecutor() as pool:
            pool.submit(assign, [1, 2])
            result = catch_up(source.nodes[2], topic, size, lambda: all(2 in each["isr"] for each in source.partitions(topic).values()))
        assign([1])
        wait_until(lambda: not list(Path(source.nodes[2].data).glob(f"{topic}-*")), "the replica is deleted")
        return result

    def copy(address: str) -> tuple[float, float]:
        with tempfile.TemporaryDirectory(dir=directory) as data, Cluster(data, 1, SETTINGS) as cluster, ThreadPoolExecutor() as pool:
            mirror = Mirror(source, cluster)
            pool.submit(mirror.run, "create", "--source", address, "--topics", topic)
            return catch_up(cluster.nodes[1], topic, size, lambda: bool(mirror.status()["lagRecords"] == 0))

    results = [(follow(), copy(source.nodes[1].address), copy(far)) for _ in range(rounds)]
    source.apus("topic", "delete", topic)
    rates = [[each[index][0] for each in results] for index in range(3)]
    follower, near, distant = map(statistics.median, rates)
    cells = [f"{statistics.median(each):.0f} ({min(each):.0f}-{max(each):.0f})" for each in rates]
    cells += [f"{near / follower:.2f}", f"{distant / follower:.2f}", f"{max(each[2][1] for each in results):.0f}"]
    return f"| {partitions} | {size / 1e9:.1f} | {' | '.join(cells)} |"


def lag(source: Cluster, directory: Path, seconds: int) -> str:
    source.apus("topic", "create", "live", "--partitions", 3)
    with (
        Cluster(directory / "live", 3, SETTINGS) as cluster,
        closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})) as reader,
    ):
        mirror, writer = Mirror(source, cluster), Producer({"bootstrap.servers": source.bootstrap})
        mirror.run("create", "--source", source.bootstrap, "--topics", "live")
        mirror.wait("live", "state", ["copying"] * 3)
        reader.assign([TopicPartition("live", index, 0) for index in range(3)])
        reader.poll(2)
        writer.list_topics("live")
        delays: list[float] = []
        began, sent, total = time.monotonic(), 0, seconds * 1000
        while len(delays) < total:
            while sent < min(total, (time.monotonic() - began) * 1000):
                writer.produce("live", f"{began + sent / 1000:<100}", partition=sent % 3)
                sent += 1
            writer.poll(0)
            if record := reader.poll(0.001):
                delays.append((time.monotonic() - float(record.value() or b"")) * 1000)
    cuts = statistics.quantiles(delays, n=100)
    return f"At 1,000 records a second, to three replicas: p50 {cuts[49]:.0f} ms, p99 {cuts[98]:.0f} ms, maximum {max(delays):.0f} ms."


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="runs of each kind, in turns")
    parser.add_argument("--records", type=int, default=12_000_000, help="of the backlog")
    parser.add_argument("--seconds", type=int, default=20, help="of the lag's measurement")
    parser.add_argument("--directory", help="where the brokers keep their data, instead of .build")
    parser.add_argument("--output", type=Path, default=conditions.RESULTS / "mirror.md", help="the report")
    options = parser.parse_args()
    if min(options.rounds, options.records, options.seconds) <= 0:
        parser.error("--rounds, --records and --seconds must be positive")
    root = conditions.data_root(options.directory, needs_disk=True)
    titles = f"Partitions | GB | Follower, MB/s | Mirror | At {ROUND_TRIP_MS} ms | Ratio | At {ROUND_TRIP_MS} ms | Peak memory, MB"
    lines = [f"| {titles} |", "|---" * 8 + "|"]
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=root)))
        protocols = ",".join(f"{name}:PLAINTEXT" for name in ("PLAINTEXT", "CONTROLLER", "FAR"))
        source = Cluster(directory / "source", 2, SETTINGS | {"listener.security.protocol.map": protocols})
        for node in source.nodes.values():
            port, far = free_ports(2)
            program = Trial(BINARY, directory, 0, False).compile("delay")
            stack.callback(processes.Service([program, far, port, ROUND_TRIP_MS * 500], directory / f"delay-{port}").stop)
            node.settings["listeners"] += f",FAR://127.0.0.1:{port}"
            node.settings["advertised.listeners"] = f"PLAINTEXT://{node.address},FAR://127.0.0.1:{far}"
        stack.enter_context(source)
        # First, because the disk stays busy after a backlog is deleted.
        delays = lag(source, directory, options.seconds)
        for partitions, factor, rounds in (1, 1, options.rounds), (12, 1, options.rounds), (12, 4, 1):
            lines.append(backlog(source, f"127.0.0.1:{far}", directory, partitions, options.records * factor, rounds))
            print(lines[-1], flush=True)
        lines += ["", delays]
    print(lines[-1])
    options.output.write_text("\n".join(conditions.header("Mirroring", conditions.own_command(), root) + lines) + "\n")


if __name__ == "__main__":
    main()
