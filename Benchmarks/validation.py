"""Measures what value.schema.validation costs, and produce latency while a schema worker crashes or loops.

Two brokers with default settings take turns. The client sends one prepared batch of 100-byte records again and again, so it costs
almost nothing. The faults exist only in the test build, so the latency is measured on .build/test/apus.
"""

import argparse
import http.client
import itertools
import json
import random
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

from kafka.record.default_records import DefaultRecordBatchBuilder

from Benchmarks import conditions
from Harness.cluster import Cluster
from Harness.raw import Connection, produce_error, produce_v3
from Harness.registry import with_registry

IN_FLIGHT, LZ4 = 5, 3
LOADS = {"600 records": (600, 0), "600 records, lz4": (600, LZ4), "1 record": (1, 0)}


def request(count: int, codec: int) -> bytes:
    builder = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, 1 << 20)
    for number in range(count):
        builder.append(number, None, None, b"\0\0\0\0\1" + random.randbytes(19) * 5, [])
    return bytes(produce_v3("t", bytes(builder.build()), acks=-1))


def register(cluster: Any, subject: str, text: str) -> int:
    body = {"schema": json.dumps({"type": "string", "doc": text})}
    with closing(http.client.HTTPConnection(cluster.registry.removeprefix("http://"))) as connection:
        connection.request("POST", f"/subjects/{subject}/versions", json.dumps(body))
        return connection.getresponse().status


def create_topic(cluster: Any, validates: bool) -> None:
    register(cluster, "t-value", "")
    cluster.apus("topic", "create", "t", "--partitions", 1, "--config", f"value.schema.validation={validates}")


def exchange(cluster: Any, frame: bytes, seconds: float, in_flight: int, pause: float = 0) -> list[float]:
    """Returns the wait for each response."""
    waits, end = [], time.monotonic() + seconds
    connection: Any = Connection(cluster.nodes[1])
    with connection:
        for _ in range(in_flight - 1):
            connection.send(frame)
        while (began := time.monotonic()) < end:
            connection.send(frame)
            assert produce_error(connection.receive()[1]) == 0
            waits.append(time.monotonic() - began)
            if pause:
                time.sleep(pause)
    return waits


def throughput(off: Any, on: Any, rounds: int) -> list[str]:
    lines = ["| Batch | Records/s, off | On | On against off: median of the turns | Middle half |", "|---|---|---|---|---|"]
    for name, (count, codec) in LOADS.items():
        frame = request(count, codec)
        rates: dict[Any, list[int]] = {off: [], on: []}
        for turn in range(rounds):
            for cluster in (off, on) if turn % 2 else (on, off):
                rates[cluster].append(len(exchange(cluster, frame, 0.1, IN_FLIGHT)) * count * 10)
        low, median, high = statistics.quantiles([b / a for a, b in zip(rates[off], rates[on], strict=True)])
        medians = " | ".join(f"{statistics.median(each):,.0f}" for each in rates.values())
        lines.append(f"| {name} | {medians} | {median:.3f} | {low:.2f}-{high:.2f} |")
    return lines


def latency(cluster: Any) -> list[str]:
    lines = ["| Schema worker | Failed requests | Produce p50, ms | p99 |", "|---|---|---|---|"]
    numbers = itertools.count()
    for name, fault in [("idle", ""), ("crashes", "trap"), ("loops", "loop"), ("idle again", "")]:
        with ThreadPoolExecutor() as pool:
            waits, failed = pool.submit(exchange, cluster, request(1, 0), 15, 1, 0.002), 0
            while fault and not waits.done():
                failed += register(cluster, fault, f"deliberate_{fault} {next(numbers)}") == 500
                time.sleep(0.2)
            cuts = statistics.quantiles(waits.result(), n=100)
        if fault and not failed:
            raise RuntimeError(f"no schema worker {name} in this build")
        lines.append(f"| {name} | {failed} | {cuts[49] * 1e3:.2f} | {cuts[98] * 1e3:.2f} |")
    return lines


def parse_options(description: str | None, report: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--rounds", type=int, default=100, help="turns of 0.1 s for each broker and load")
    parser.add_argument("--directory", help="where the brokers keep their data, instead of .build")
    parser.add_argument("--output", type=Path, default=conditions.RESULTS / report, help="the report")
    return parser.parse_args()


def main() -> None:
    options = parse_options(__doc__, "validation.md")
    root = conditions.data_root(options.directory, needs_disk=True)
    with tempfile.TemporaryDirectory(dir=root) as directory:
        faulty: Any = with_registry(Cluster(directory, 1))
        faulty.nodes[1].binary = conditions.ROOT / ".build/test/apus"
        with faulty:
            create_topic(faulty, validates=True)
            lines = ["The first table is from the test build, which has the faults.", "", *latency(faulty), ""]
    with (
        tempfile.TemporaryDirectory(dir=root) as directory,
        with_registry(Cluster(f"{directory}/off", 1)) as off,
        with_registry(Cluster(f"{directory}/on", 1)) as on,
    ):
        for cluster in off, on:
            create_topic(cluster, validates=cluster is on)
        lines += throughput(off, on, options.rounds)
    print("\n".join(lines))
    options.output.write_text("\n".join(conditions.header("Schema validation", conditions.own_command(), root) + lines) + "\n")


if __name__ == "__main__":
    main()
