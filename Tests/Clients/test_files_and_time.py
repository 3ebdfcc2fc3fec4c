"""Log directories on a real file system: other people's files, locks, file times, and formats that other software reads."""

import fcntl
import os
import re
import shutil
import struct
import subprocess
import time
from functools import partial
from pathlib import Path

import pytest
import pyzstd
from confluent_kafka import KafkaError

from Harness.apus_process import ROOT, apus
from Harness.batches import batch, linked_blocks, one_frame, produce, two_frames
from Harness.raw import Connection
from inter_node import ask
from test_librdkafka import create, producer_for, read, send
from test_storage import alter, consumer_watermarks, wait_until

MAXIMUM = str(2**63 - 1)
UNIQUE_ID = "0123456789abcdef" * 2
DAY = 86_400


def put(path):
    path.parent.mkdir(exist_ok=True)
    path.write_text("keep")
    return path


def test_only_the_brokers_own_leftovers_are_deleted(start, tmp_path):
    broker = start()
    create(broker, "t")
    assert broker.stop() == 0
    directories = [
        "exports-to-delete", "plans-for-future", "backup-2024", "t-0.old-delete", f"t.{UNIQUE_ID}-delete", f"t-0.{UNIQUE_ID[1:]}-future",
    ]
    files = ["t-0/notes.tmp", "t-0/notes.deleted", "t-0/notes.cleaned"]
    kept = [put(broker.data / name / "file") for name in directories] + [put(broker.data / name) for name in files]
    kept += [put(broker.data / "__cluster_metadata-0/my.checkpoint.part"), put(tmp_path / "outside/file")]
    leftovers = [put(broker.data / f"a.b-c-7.{UNIQUE_ID}-{suffix}/file").parent for suffix in ("delete", "future")]
    leftovers += [put(broker.data / f"t-0/{5:020}.log.{suffix}") for suffix in ("tmp", "deleted", "zst.cleaned")]
    link = broker.data / f"link-0.{UNIQUE_ID}-delete"
    link.symlink_to(tmp_path / "outside")

    broker.start()
    wait_until("leftovers deleted", lambda: not any(path.exists() for path in [*leftovers, link]))
    assert broker.stop() == 0
    assert [path for path in kept if not path.exists()] == []
    assert [name for name in directories + files if f"{name}: ignored" not in broker.log_text()] == []


def test_a_topic_does_not_adopt_an_unrelated_directory(start):
    broker = start()
    put(broker.data / "backup-0/file")
    create(broker, "backup")
    apus("produce", "backup", "--bootstrap", broker.address, input="record\n")
    [kept] = broker.data.glob("*/file")
    assert kept.parent.name.endswith("-stray")


@pytest.mark.parametrize("lock", [fcntl.lockf, fcntl.flock], ids=["kafka", "first-release"])
def test_the_lock_file_excludes_other_brokers(start, lock):
    broker = start()
    with open(broker.data / ".lock", "r+") as file:
        with pytest.raises(BlockingIOError):
            lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        assert broker.stop() == 0
        lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        with pytest.raises(RuntimeError, match="used by another process"):
            broker.start()
    broker.start()


def test_group_commit_does_not_rely_on_syncfs_on_overlayfs(start, tmp_path):
    library = tmp_path / "overlay_disk.so"
    compiler = shutil.which("cc") or "clang"
    subprocess.run([compiler, "-shared", "-fPIC", "-o", library, Path(__file__).with_name("overlay_disk.c")], check=True)
    broker = start(environment={"LD_PRELOAD": str(library)})
    create(broker, "t", partitions=32)
    send(producer_for(broker), "t", [(b"%d" % number, b"value", None) for number in range(500)])
    broker.kill()
    assert broker.log_text().count("syncfs called") == 1, "only the one at startup"


@pytest.mark.parametrize("event", ["restart", "crash", "sealing", "compaction", "move"])
def test_records_without_timestamps_expire_by_file_time(start, tmp_path, event):
    disks = [tmp_path / "one", tmp_path / "two"]
    broker = start({"log.dirs": f"{disks[0]},{disks[1]}", "log.retention.check.interval.ms": 50, "log.cleaner.backoff.ms": 50})
    create(broker, "t", config={"segment.bytes": "30000", "segment.compression": "none"})
    records = batch([(b"key", b"x" * 10_000)] * 2)
    for _ in range(2):
        assert produce(broker, "t", records) == 0
    assert broker.stop() == 0
    if event == "crash":
        # Only after that checkpoint, because a segment that the recovery has to read counts as new.
        broker.start()
        broker.kill()
    [segment] = tmp_path.glob(f"*/t-0/{0:020}.log")
    os.utime(segment, (time.time() - 2 * DAY,) * 2)

    broker.start()
    if event == "sealing":
        alter(broker, "t", segment_compression="zstd")
        wait_until("sealed", lambda: not segment.exists())
    elif event == "compaction":
        alter(broker, "t", cleanup_policy="compact,delete")
        wait_until("compacted", lambda: segment.stat().st_size < len(records))
    elif event == "move":
        [target] = set(disks) - {segment.parents[1]}
        with Connection(broker) as connection:
            ask(connection, "AlterReplicaLogDirs", {"Dirs": [{"Path": str(target), "Topics": [{"Name": "t", "Partitions": [0]}]}]})
        wait_until("moved", lambda: not segment.exists())
    assert broker.stop() == 0

    broker.start()
    assert consumer_watermarks(broker, "t") == (0, 4)
    alter(broker, "t", retention_ms=str(DAY * 1000))
    wait_until("only the old segment expired", lambda: consumer_watermarks(broker, "t") == (2, 4))


def test_a_broker_works_with_every_long_config_at_its_maximum(start):
    brokers, topics = re.split(r"(?m)^## Topic.*$", (ROOT / "Docs/configuration.md").read_text())
    settings, config = (dict.fromkeys(re.findall(r"(?m)^\| `(\S+)` \| long \|", text), MAXIMUM) for text in (brokers, topics))
    assert len(settings) > 20 and len(config) > 10
    # This one would reject all writes.
    del settings["disk.reserve.bytes"]
    settings |= dict(re.findall(r"(?m)^\| `(\S+)` \| long \|[^|]*\| \d+ to (\d+) \|", brokers))
    broker = start(settings)
    create(broker, "t", config={**config, "cleanup.policy": "compact,delete"})
    timestamps = [1, time.time_ns() // 1000, time.time_ns()]
    assert [produce(broker, "t", batch([(b"k", b"v")], timestamp)) for timestamp in timestamps] == [0, 0, 0]
    assert broker.stop() == 0
    assert [message.timestamp()[1] for message in read(broker.start(), "t", 3)] == timestamps


def skippable_frame_first(data):
    return struct.pack("<II", 0x184D2A53, 0) + one_frame(data)


def dictionary_id(data):
    """A frame header with dictionary ID 1, and one uncompressed block."""
    return bytes.fromhex("04224d18 6140 01000000 d0") + struct.pack("<I", len(data) | 1 << 31) + data + bytes(4)


def empty_block_first(data):
    frame = one_frame(data, store_size=False)
    return frame[:7] + struct.pack("<I", 1 << 31) + frame[7:]


@pytest.mark.parametrize("config", [{}, {"records.validation": "batch"}, {"compression.type": "gzip"}], ids=["full", "batch", "gzip"])
def test_lz4_that_java_cannot_read_is_rejected(broker, topic, config):
    create(broker, topic, config=config)
    for encoder in (linked_blocks, two_frames, skippable_frame_first, dictionary_id, empty_block_first):
        assert produce(broker, topic, batch([(b"k", b"v" * 100)], lz4_encoder=encoder)) == KafkaError.INVALID_RECORD, encoder.__name__
    value = b"several blocks" * 20_000
    for options in ({"store_size": False}, {"store_size": True}, {"content_checksum": True}, {"block_checksum": True}):
        assert produce(broker, topic, batch([(b"k", value)], lz4_encoder=partial(one_frame, **options))) == 0, options
    assert [message.value() for message in read(broker, topic, 4)] == [value] * 4


def test_another_seekable_zstd_reader_reads_a_sealed_segment(broker, topic):
    create(broker, topic, config={"segment.bytes": "50000", "segment.zstd.lag.ms": "0", "segment.zstd.frame.bytes": "4096"})
    for number in range(12):
        assert produce(broker, topic, batch([(b"k", b"%05d" % number * 1000)])) == 0
    path = broker.data / f"{topic}-0/{0:020}.log.zst"
    wait_until("sealed", path.exists)
    plain = pyzstd.decompress(path.read_bytes())
    assert len(plain) > 40_000
    with pyzstd.SeekableZstdFile(path) as file:
        for position in (30_000, 0, len(plain) - 10):
            file.seek(position)
            assert file.read() == plain[position:]
