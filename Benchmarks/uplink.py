"""Drains a backlog of incompressible records in eight partitions to MinIO, through a proxy that limits the rate of all uploads together.

The time runs from the start of the first upload until the last segment is committed. BROKER_BINARY selects the Apus binary.
"""

import argparse
import os
import tempfile
import time
from pathlib import Path

from confluent_kafka import Producer

from Benchmarks import conditions
from Harness.apus_process import Apus, apus
from Harness.object_store import S3Server
from Harness.store_proxy import StoreProxy
from Harness.tiering import LATEST_TIERED, offset
from Harness.waiting import wait_until

TOPICS, RECORD_BYTES = [f"backlog-{number}" for number in range(8)], 10_000


def measure(node: Apus, proxy: StoreProxy, megabits: float, seconds: int) -> None:
    proxy.uplink = rate = megabits * 125_000
    count, client = int(rate * seconds / RECORD_BYTES / len(TOPICS)), ["--bootstrap", node.address]
    producer = Producer({"bootstrap.servers": node.address})
    for topic in TOPICS:
        apus("topic", "create", topic, "--partitions", 1, *client)
        for _ in range(count):
            producer.produce(topic, os.urandom(RECORD_BYTES))
        producer.flush()
    before = peak = node.resident_kib()
    enabled = time.monotonic()
    for topic in TOPICS:
        apus("topic", "alter", topic, "--config", "remote.storage.enable=true", "--config", "remote.log.upload.interval.ms=0", *client)
    wait_until(lambda: proxy.uplink_bytes > 50_000, "the first upload begins", 120)
    began, first, ends = time.monotonic() - proxy.uplink_bytes / rate, 0.0, [-1]
    while min(ends) < count - 1 and time.monotonic() - began < 3 * seconds:
        time.sleep(0.5)
        ends, peak = [offset(node, topic, LATEST_TIERED) for topic in TOPICS], max(peak, node.resident_kib())
        first = first or (max(ends) >= 0) * (time.monotonic() - began)
    took, committed = time.monotonic() - began, sum(end + 1 for end in ends) * RECORD_BYTES
    print(f"{megabits:g} Mbit/s: began after {began - enabled:.0f} s; {committed / 1e6:.0f} MB committed in {took:.0f} s, "
          f"{committed / took / rate:.0%} of the link; the first after {first:.0f} s; memory grew by {(peak - before) / 1024:.0f} MiB",
          flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabits", type=float, nargs="+", default=[2, 10, 100], help="the rates of the link")
    parser.add_argument("--seconds", type=int, default=120, help="the size of the backlog, in time at that rate")
    parser.add_argument("--directory", help="where the broker and MinIO keep their data, instead of .build")
    options = parser.parse_args()
    for megabits in options.megabits:
        with (
            tempfile.TemporaryDirectory(dir=conditions.data_root(options.directory, needs_disk=True)) as directory,
            S3Server(Path(directory, "store")) as server, StoreProxy(server.port, latency=0.05) as proxy,
        ):
            node = Apus(Path(directory, "data"), server.bucket().settings(endpoint=proxy.endpoint), environment=server.environment).start()
            try:
                measure(node, proxy, megabits, options.seconds)
            finally:
                node.kill()


if __name__ == "__main__":
    main()
