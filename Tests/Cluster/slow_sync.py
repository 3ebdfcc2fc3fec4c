"""Measures how long writes pause when the active controller of three nodes is killed while every sync is slow.

BROKER_BINARY selects the binary, and TMPDIR the disk.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "Clients"))

from confluent_kafka import Producer

from cluster import Cluster

TOPIC = "slow"


class SlowDisk:
    """Delays the syncs of the nodes that are started through `wrapper`."""

    def __init__(self, directory):
        library, self.file = directory / "slow_sync.so", directory / "sync-delay"
        compiler = shutil.which("cc") or "clang"
        subprocess.run([compiler, "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c")], check=True)
        self.wrapper = ["env", f"LD_PRELOAD={library}", f"SLOW_SYNC_FILE={self.file}"]

    def set_delay(self, milliseconds):
        self.file.write_text(str(milliseconds))


def connect(cluster):
    backoff = {"retry.backoff.ms": 10, "retry.backoff.max.ms": 50, "topic.metadata.refresh.interval.ms": 100, "metadata.max.age.ms": 900000}
    return Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "linger.ms": 0, "log_level": 0, **backoff})


def write_to_all(producer, partitions, timeout):
    """Whether every partition acknowledged one record in time."""
    errors = []
    for partition in range(partitions):
        producer.produce(TOPIC, b"record", partition=partition, on_delivery=lambda error, _: errors.append(error))
    producer.flush(timeout)
    return errors == [None] * partitions


def recovery_seconds(cluster, disk, delay_ms, timeout, partitions=6):
    """The time from the kill until every partition has acknowledged a new record, or None after `timeout`."""
    cluster.apus("topic", "create", TOPIC, "--partitions", partitions)
    cluster.wait_replicated(TOPIC)
    producer = connect(cluster)
    assert write_to_all(producer, partitions, 60)
    disk.set_delay(delay_ms)
    assert write_to_all(producer, partitions, 120)
    controller = cluster.nodes[cluster.controller()]
    start = time.monotonic()
    controller.kill()
    return time.monotonic() - start if write_to_all(producer, partitions, timeout) else None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--delays", type=int, nargs="+", default=[0, 30, 100, 400, 2000], help="milliseconds added to each sync")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--partitions", type=int, default=6)
    parser.add_argument("--logs", action="store_true", help="print the logs of the nodes")
    options = parser.parse_args()
    for delay in options.delays:
        target = 1 + 20 * delay / 1000
        timeout = max(15, 1.5 * target)
        results = []
        for _ in range(options.rounds):
            with tempfile.TemporaryDirectory() as directory:
                disk = SlowDisk(Path(directory))
                with Cluster(directory, wrappers=[disk.wrapper] * 3) as cluster:
                    seconds = recovery_seconds(cluster, disk, delay, timeout, options.partitions)
                    results.append(f">{timeout:g}" if seconds is None else f"{seconds:.2f}")
                    if options.logs:
                        print(cluster.logs())
        print(f"syncs +{delay} ms, target {target:g} s: {' '.join(results)}", flush=True)


if __name__ == "__main__":
    main()
