"""Partition directories and segments behind symbolic links and mounts, and errors of syncfs."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from Harness.apus_process import apus
from Harness.batches import batch, produce
from second_release import SEGMENT, log_dirs, numbered, write
from test_librdkafka import create
from test_storage import wait_until
from test_write_ahead_log import values, write_until_logged


class Trace:
    """What the nodes that run with `environment` have synced with fdatasync."""

    def __init__(self, directory):
        library, self.file, self.syncfs_error = directory / "sync_trace.so", directory / "trace", directory / "syncfs-error"
        compiler = shutil.which("cc") or "clang"
        subprocess.run([compiler, "-shared", "-fPIC", "-o", library, Path(__file__).with_name("sync_trace.c")], check=True)
        self.environment = {"LD_PRELOAD": str(library), "SYNC_TRACE": str(self.file), "SYNCFS_ERROR_TRIGGER": str(self.syncfs_error)}

    def is_synced(self, path, seen_as=None):
        return f"{path.stat().st_size} {seen_as or path.resolve()}" in self.file.read_text().splitlines()


@pytest.fixture
def trace(tmp_path):
    return Trace(tmp_path)


@pytest.fixture
def volume(tmp_path):
    """A directory on another file system."""
    if not os.access("/dev/shm", os.W_OK) or os.stat("/dev/shm").st_dev == tmp_path.stat().st_dev:
        pytest.skip("needs a second file system at /dev/shm")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        yield Path(directory)


def link(path, volume):
    target = Path(shutil.move(path, volume))
    path.symlink_to(target)
    return target


def stopped_with_records(broker):
    create(broker, "t")
    write(broker, "t", numbered("old", 3))
    assert broker.stop() == 0
    return broker


@pytest.mark.parametrize("linked", ["t-0", f"t-0/{SEGMENT}"], ids=["directory", "segment"])
@pytest.mark.parametrize("moment", ["acknowledgement", "shutdown", "recovery"])
def test_records_behind_a_link_are_synced(start, trace, volume, linked, moment):
    broker = stopped_with_records(start({"flush.policy": "os" if moment == "recovery" else "fsync"}, environment=trace.environment))
    link(broker.data / linked, volume)
    segment = broker.data / "t-0" / SEGMENT
    broker.start()
    for value in numbered("new", 20):
        write(broker, "t", [value])
        assert moment != "acknowledgement" or trace.is_synced(segment)
    if moment == "shutdown":
        assert broker.stop() == 0
    elif moment == "recovery":
        broker.kill()
        broker.start()
    assert trace.is_synced(segment)


def test_a_linked_metadata_log_is_synced_and_never_recreated(start, trace, volume):
    broker = stopped_with_records(start(environment=trace.environment))
    directory = broker.data / "__cluster_metadata-0"
    target = link(directory, volume)
    broker.start().kill()
    trace.file.unlink()
    assert broker.start().stop() == 0
    assert trace.is_synced(directory / SEGMENT)
    target.rename(volume / "away")
    for _ in ("absent", "empty"):
        with pytest.raises(RuntimeError, match=str(broker.data)):
            broker.start()
        assert not list(target.glob("*.log"))
        target.mkdir(exist_ok=True)
    shutil.rmtree(target)
    (volume / "away").rename(target)
    assert values(broker.start()) == numbered("old", 3)


@pytest.mark.parametrize("case", ["absent", "empty", "segment"])
def test_a_partition_waits_for_the_target_of_its_link(start, volume, case):
    broker = start()
    written, size = write_until_logged(broker)
    broker.kill()
    # The last record is only in the write-ahead log, and has to wait there too.
    os.truncate(broker.data / "t-0" / SEGMENT, size)
    path = broker.data / ("t-0" if case != "segment" else f"t-0/{SEGMENT}")
    target = link(path, volume)
    if case == "empty":
        assert values(broker.start()) == written
        broker.kill()
    target.rename(volume / "away")
    if case == "empty":
        target.mkdir()
    for stop in (broker.stop, broker.kill):
        broker.start()
        assert f"{path} is offline: it is a symbolic link to {target}" in broker.log_text()
        assert produce(broker, "t", batch([(b"k", b"rejected")])) != 0
        stop()
    if case == "empty":
        target.rmdir()
    (volume / "away").rename(target)
    assert values(broker.start()) == written


def test_a_move_and_a_deletion_keep_the_target_and_say_so(start, tmp_path, volume):
    broker = stopped_with_records(start(log_dirs(tmp_path) | {"log.segment.delete.delay.ms": 0}))
    [home] = tmp_path.glob("?/t-0")
    other = tmp_path / ("b" if home.parent.name == "a" else "a")
    target = link(home, volume)
    apus("broker", "move-replicas", broker.start().node, "t", "--to", other, "--bootstrap", broker.address)
    assert values(broker) == numbered("old", 3)
    wait_until("the link is reported", lambda: f"its files remain in {target}" in broker.log_text())
    assert broker.stop() == 0
    (volume / "second").mkdir()
    second = link(other / "t-0", volume / "second")
    apus("topic", "delete", "t", "--bootstrap", broker.start().address)
    wait_until("the links are removed", lambda: not list(tmp_path.glob("?/t-0*")))
    assert f"its files remain in {second}" in broker.log_text() and (target / SEGMENT).exists() and (second / SEGMENT).exists()


def test_a_bind_mount_is_synced_and_waited_for(start, tmp_path, trace, volume):
    if subprocess.run(["unshare", "-m", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs the permission to mount")
    broker = stopped_with_records(start(log_dirs(tmp_path), environment=trace.environment))
    [home] = tmp_path.glob("?/t-0")
    target = Path(shutil.move(home, volume))
    home.mkdir()
    mounted = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"', str(target), str(home)]
    broker.wrapper = mounted
    broker.start()
    for value in numbered("new", 20):
        write(broker, "t", [value])
        assert trace.is_synced(target / SEGMENT, seen_as=home.resolve() / SEGMENT)
    other = tmp_path / ("b" if home.parent.name == "a" else "a")
    apus("broker", "move-replicas", broker.node, "t", "--to", other, "--no-wait", "--bootstrap", broker.address)
    wait_until("the move is explained", lambda: "it is a mount point" in broker.log_text())
    assert not list(other.glob("t-0*"))
    broker.kill()

    broker.wrapper = []
    assert f"{home} is offline: it was a mount point" in broker.start().log_text()
    assert broker.stop() == 0 and not list(home.iterdir())
    broker.wrapper = mounted
    assert values(broker.start()) == numbered("old", 3) + numbered("new", 20)


def test_another_programs_write_error_leaves_the_directory_online(start, trace):
    broker = start({"log.wal.bytes": 1 << 20, "replica.high.watermark.checkpoint.interval.ms": 100}, environment=trace.environment)
    create(broker, "t", partitions=40)
    trace.syncfs_error.touch()
    # These fill the write-ahead log, whose checkpoint has too many segments to sync one by one.
    for _ in range(8):
        for partition in range(40):
            write(broker, "t", ["x" * 4000], partition)
    assert broker.stop() == 0
    assert (broker.data / ".kafka_cleanshutdown").exists()
    assert all(trace.is_synced(segment) for segment in broker.data.glob("t-*/*.log"))
    broker.start().kill()
    assert len(values(broker.start())) == 320
