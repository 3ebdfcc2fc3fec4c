"""`apus migrate export`, and the way back to a real Kafka."""

import json
import os
import pty
import subprocess
import time

import pytest
from confluent_kafka import Consumer, TopicPartition

from Harness.apus_process import BINARY, apus
from kafka_cluster import APUS, KAFKA, KafkaCluster, needs_kafka
from log_files import EXPORT_REQUIRED, SEALING, contents, read, stopped_kafka, write
from workload import SETTINGS, Workload, add_sasl_listeners


def three_directories(directory):
    paths = [directory / name for name in ("metadata", "one", "two")]
    return paths, {"metadata.log.dir": paths[0], "log.dirs": f"{paths[1]},{paths[2]}"}


def sealed(cluster):
    return list(cluster.directory.glob("*/*/*.log.zst"))


def fill(cluster, count):
    """Leaves sealed segments, and a last record in the write-ahead log."""
    cluster.apus("topic", "create", "big", "--partitions", 1)
    # A record that starts a segment bypasses the write-ahead log. Of two single records, only one can.
    values = write(cluster, "big", count) + write(cluster, "big", 1) + write(cluster, "big", 1)
    cluster.wait_until(lambda: len(sealed(cluster)) >= count // 110 and list(cluster.directory.glob("*/apus-1.wal")), "sealing")
    return values + write(cluster, "big", 1, "last")


def kill_export(paths, condition):
    """Kills an export once the condition holds, unless it has completed by then."""
    with subprocess.Popen([BINARY, "migrate", "export", *paths], stdout=subprocess.DEVNULL) as process:
        while process.poll() is None and not condition():
            pass
        process.kill()
    assert process.returncode in (0, -9)
    return process.returncode != 0


def assert_kafka_is_blocked(cluster):
    node, before = cluster.nodes[1], contents(*cluster.directory.glob("*/big-0"))
    node.program = KAFKA
    assert node.spawn().process.wait(120) != 0
    assert "run-apus-migrate-export-first" in node.log_text()
    assert contents(*cluster.directory.glob("*/big-0")) == before


def test_export_checks_first_and_survives_kills(tmp_path):
    paths, settings = three_directories(tmp_path)
    with KafkaCluster(tmp_path, 1, SEALING | settings, program=APUS) as cluster:
        values = fill(cluster, 500)
        assert "stop the node first" in apus("migrate", "export", *paths, check=False).stderr
        cluster.end()
        before = contents(*paths)
        for arguments, reason in [
            (paths[:2], "specify all of log.dirs"),
            (paths[1:], "no directory has __cluster_metadata-0"),
            ([*paths, paths[1]], "specified twice"),
            ([*paths, "--reserve", "1000000GiB"], "not enough free space"),
        ]:
            done = apus("migrate", "export", *arguments, check=False)
            assert done.returncode == 1 and reason in done.stderr, done.stderr
        assert contents(*paths) == before

        for count in range(len(sealed(cluster)), 0, -1):
            kill_export(paths, lambda count=count: len(sealed(cluster)) < count)
            assert (paths[0] / EXPORT_REQUIRED).exists() or not [*sealed(cluster), *tmp_path.glob("*/*.wal")]
        apus("migrate", "export", *paths)
        assert not [*sealed(cluster), *tmp_path.glob("*/*.wal"), *paths[0].glob(EXPORT_REQUIRED)]
        assert "nothing was changed" in apus("migrate", "export", *paths).stdout
        assert read(cluster.start(), "big") == values


def test_export_shows_progress_on_a_terminal(tmp_path):
    with stopped_kafka(tmp_path) as cluster:
        cluster.stop()
    reader, terminal = pty.openpty()
    subprocess.run([BINARY, "migrate", "export", cluster.nodes[1].data], stderr=terminal, check=True, timeout=60)
    os.close(terminal)
    assert b"] 1 of 2 partitions" in os.read(reader, 4096)
    os.close(reader)


@needs_kafka
@pytest.mark.long
@pytest.mark.parametrize("origin", [APUS, KAFKA])
def test_kafka_serves_an_exported_node(tmp_path, origin):
    paths, settings = three_directories(tmp_path)
    with add_sasl_listeners(KafkaCluster(tmp_path, 1, SETTINGS | SEALING | settings, program=origin)) as cluster:
        workload = Workload(cluster)
        workload.create_topics()
        workload.write(0)
        cluster.replace(1, APUS).apus("migrate", "finalize")
        workload.write(1)
        values, state = fill(cluster, 2000), workload.state()
        cluster.end()
        count = len(sealed(cluster))
        assert kill_export(paths, lambda: len(sealed(cluster)) < count)
        assert_kafka_is_blocked(cluster)
        # Each attempt gets further, so the kills reach every phase.
        for attempt in range(1000):
            deadline = time.monotonic() + attempt * 0.01
            if not kill_export(paths, lambda deadline=deadline: time.monotonic() > deadline):
                break
        for phase, program in enumerate((KAFKA, APUS), 2):
            cluster.start(program=program)
            assert workload.state() == state
            assert read(cluster, "big") == values
            assert workload.send_sequence(phase - 1) == (0, phase - 1), "a retried batch is a duplicate"
            workload.write(phase)
            state = workload.state()
            cluster.end()


@needs_kafka
@pytest.mark.long
def test_either_program_follows_a_crash_of_the_other(tmp_path):
    paths, settings = three_directories(tmp_path)
    settings |= {"log.preallocate": "true", "log.flush.offset.checkpoint.interval.ms": 100}
    with add_sasl_listeners(KafkaCluster(tmp_path, 1, SETTINGS | SEALING | settings)) as cluster:
        workload, values = Workload(cluster), []
        workload.create_topics()
        cluster.apus("topic", "create", "big", "--partitions", 1)
        for phase, program in enumerate((APUS, KAFKA, APUS)):
            values += write(cluster, "big", 250)
            workload.write(phase)
            state = workload.state()
            assert json.loads(apus("migrate", "check", "--json", *paths).stdout)["ready"]
            cluster.end()
            cluster.start(program=program)
            assert workload.state() == state
            assert read(cluster, "big") == values
            assert "Could not find offset index" not in cluster.nodes[1].log_text()
            assert cluster.nodes[1].log_text().count("adopted Kafka's") == (3 if program == APUS else 0)

        # After a clean shutdown Kafka trusts the time index, even for a record that Apus had checkpointed without an index entry.
        cluster.apus("produce", "big", input="indexed\n")
        since = time.time_ns() // 10**6 + 1
        cluster.apus("produce", "big", input="last\n")
        entry = f"big 0 {len(values) + 2}"
        cluster.wait_until(lambda: any(entry in each.read_text() for each in tmp_path.glob("*/recovery-*point")), "a checkpoint")
        cluster.replace(1, KAFKA)
        consumer = Consumer(workload.config | {"group.id": "times"})
        assert consumer.offsets_for_times([TopicPartition("big", 0, since)], 60)[0].offset == len(values) + 1
        consumer.close()
