"""A disk with slow syncs, and the time that three nodes on such disks need to replace a killed controller."""

import shutil
import subprocess
import time
from pathlib import Path

from confluent_kafka import Producer

from Harness.cluster import Cluster

TOPIC = "slow"


class SlowDisk:
    """Delays the syncs of the nodes that are started through `wrapper`."""

    def __init__(self, directory: Path) -> None:
        library, self.file = directory / "slow_sync.so", directory / "sync-delay"
        compiler = shutil.which("cc") or "clang"
        subprocess.run([compiler, "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c")], check=True)
        self.wrapper = ["env", f"LD_PRELOAD={library}", f"SLOW_SYNC_FILE={self.file}"]

    def set_delay(self, milliseconds: int) -> None:
        self.file.write_text(str(milliseconds))


def connect(cluster: Cluster) -> Producer:
    backoff = {"retry.backoff.ms": 10, "retry.backoff.max.ms": 50, "topic.metadata.refresh.interval.ms": 100, "metadata.max.age.ms": 900000}
    return Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "linger.ms": 0, "log_level": 0, **backoff})


def write_to_all(producer: Producer, partitions: int, timeout: float) -> bool:
    """Whether every partition acknowledged one record in time."""
    errors: list[object] = []
    for partition in range(partitions):
        producer.produce(TOPIC, b"record", partition=partition, on_delivery=lambda error, _: errors.append(error))
    producer.flush(timeout)
    return errors == [None] * partitions


def recovery_seconds(cluster: Cluster, disk: SlowDisk, delay_ms: int, timeout: float, partitions: int = 6) -> float | None:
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
