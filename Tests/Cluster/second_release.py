"""Writes Tests/Golden/second-release.tar.xz, log directories of commit 4534aab (format version 2), and defines what they hold.

BROKER_BINARY=$(.ci/released 4534aab) PYTHONPATH=Tests/Clients:Tests/Migration \\
  .build/venv/bin/python Tests/Cluster/second_release.py

native     A killed node with two log directories. Its last records exist only in the write-ahead logs.
adopted    A killed node on Kafka's directory, not finalized.
swapped    Two log directories after one start in the wrong order, and one in the right order.
unmounted  Two log directories after one start with an empty mount point for the second, and one with the volume back.
"""

import json
import os
import subprocess
import tempfile
from pathlib import Path

from Harness.apus_process import ROOT, Apus, apus
from Harness.batches import batch
from Harness.raw import Connection, produce_error, produce_v3
from kafka_cluster import APUS, KafkaCluster
from test_librdkafka import create
from test_storage import wait_until
from workload import SETTINGS, Workload, add_sasl_listeners

ARCHIVE = ROOT / "Tests/Golden/second-release.tar.xz"
FOREVER = {"log.retention.ms": -1}
SEGMENT = f"{0:020}.log"
# The two partitions of this topic are in different log directories.
TOPIC = "logged"


def extract(name, directory):
    subprocess.run(["tar", "-xf", ARCHIVE, "-C", directory, "--strip-components=1", name], check=True)


def log_dirs(directory, order="ab"):
    return {"log.dirs": ",".join(str(directory / name) for name in order)}


def node_on(directory, settings=None):
    return add_sasl_listeners(KafkaCluster(directory, 1, SETTINGS | (settings or {}), program=APUS))


def write(broker, topic, values, partition=0):
    """Sends one batch for each value."""
    with Connection(broker) as connection:
        for value in values:
            connection.send(produce_v3(topic, batch([(b"key", value.encode())]), partition=partition))
            assert produce_error(connection.receive()[1]) == 0


def numbered(label, count):
    return [f"{label}-{number}" for number in range(count)]


def write_native(directory):
    with node_on(directory, log_dirs(directory) | {"log.wal.bytes": 1 << 20}) as cluster:
        node, workload = cluster.nodes[1], Workload(cluster)
        workload.create_topics()
        workload.write(0)
        workload.write(1)
        create(node, TOPIC, partitions=2)
        for partition in (0, 1):
            write(node, TOPIC, numbered("synced", 3), partition)
        state = workload.state()
        # A restart syncs every segment, so that cutting off the next records gives what a power loss would leave.
        cluster.stop()
        cluster.start()
        segments = [next(directory.glob(f"?/{TOPIC}-{partition}/{SEGMENT}")) for partition in (0, 1)]
        for partition, segment in enumerate(segments):
            write(node, TOPIC, ["first"], partition)
            wait_until("the write-ahead log exists", (segment.parents[1] / "apus-1.wal").exists)
        sizes = [segment.stat().st_size for segment in segments]
        for partition in (0, 1):
            write(node, TOPIC, numbered("logged", 5), partition)
    for segment, size in zip(segments, sizes, strict=True):
        os.truncate(segment, size)
    assert all(only_logged(directory / name) for name in "ab")
    (directory / "state.json").write_text(json.dumps(state))


def only_logged(log_directory):
    """Whether the write-ahead log has records that no segment has."""
    logged = b"".join(path.read_bytes() for path in log_directory.glob("*.wal"))
    stored = b"".join(path.read_bytes() for path in log_directory.glob(f"{TOPIC}-*/*.log"))
    return all(value.encode() in logged and value.encode() not in stored for value in numbered("logged", 5))


def write_adopted(directory):
    subprocess.run(["tar", "-xf", ROOT / "Tests/Migration/fixtures/kafka-4.2.1-crashed.tar.xz", "-C", directory], check=True)
    with node_on(directory) as cluster:
        workload = Workload(cluster)
        workload.write(2)
        cluster.wait_until(lambda: len(workload.committed_payments()) == 3, "the abort of Kafka's open transaction")
        (directory / "state.json").write_text(json.dumps(workload.state()))


def run(directory, order, action=lambda broker: None):
    with Apus(directory, FOREVER | log_dirs(directory, order)) as broker:
        action(broker)
        assert broker.stop() == 0


def write_orders(broker):
    create(broker, "orders", partitions=2)
    for partition in (0, 1):
        write(broker, "orders", numbered("old", 20), partition)


def write_swapped(directory):
    run(directory, "ab", write_orders)
    run(directory, "ba")
    run(directory, "ab")


def write_unmounted(directory):
    run(directory, "ab", write_orders)
    (directory / "b").rename(directory / "volume")
    (directory / "b").mkdir()
    run(directory, "ab", lambda broker: [write(broker, "orders", numbered("new", 5), partition) for partition in (0, 1)])
    (directory / "b").rename(directory / "mount-point")
    (directory / "volume").rename(directory / "b")
    run(directory, "ab")


def pack(root, names, archive):
    assert not [path for path in Path(root).rglob("*") if path.is_file() and root.encode() in path.read_bytes()]
    options = ["--sparse", "--owner=0", "--group=0", "--numeric-owner", "--sort=name"]
    subprocess.run(["tar", *options, "-cJf", archive, *names], cwd=root, check=True)


def main():
    assert "4534aab" in apus("--version").stdout, "set BROKER_BINARY to the binary of commit 4534aab"
    writers = {"native": write_native, "adopted": write_adopted, "swapped": write_swapped, "unmounted": write_unmounted}
    with tempfile.TemporaryDirectory() as root:
        for name, writer in writers.items():
            directory = Path(root, name)
            directory.mkdir()
            writer(directory)
            for path in [*directory.glob("*.log"), *directory.glob("*.properties"), *directory.glob("*/flight-*")]:
                path.unlink()
        pack(root, writers, ARCHIVE)


if __name__ == "__main__":
    main()
