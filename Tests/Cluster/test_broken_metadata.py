"""A node whose metadata log or snapshot is not what was written: it says so and does not act on it, and the others go on."""

import re
import shutil
import struct

import pytest
from kafka.record.util import calc_crc32c

from Harness.cluster import STEADY, Cluster

VICTIM = 3
HEADER_BYTES = 61


class Damage:
    """Changes to the victim's files while it is stopped; `whole` is put back before each."""

    def __init__(self, cluster, directory):
        self.cluster, self.node = cluster, cluster.nodes[VICTIM]
        self.log = self.node.data / "__cluster_metadata-0"
        self.kept = directory / "kept"
        shutil.copytree(self.node.data, self.kept)

    def restore(self):
        shutil.rmtree(self.node.data)
        shutil.copytree(self.kept, self.node.data)

    def crash(self, checkpointed=False):
        """Nothing says any more that it stopped in good order, nor, unless there was time for that, that anything was synced."""
        (self.node.data / ".kafka_cleanshutdown").unlink()
        if not checkpointed:
            (self.node.data / "recovery-point-offset-checkpoint").unlink()

    def segment(self):
        """The segment that holds the topic's record: the first."""
        return sorted(self.log.glob("*.log"))[0]

    def without_snapshots(self):
        """All that they say is in the log as well."""
        for snapshot in self.log.glob("*.checkpoint"):
            snapshot.unlink()
        return self.segment()

    def snapshot(self):
        """The newest."""
        return sorted(self.log.glob("*.checkpoint"))[-1]

    def last_batch(self, path):
        """(position, length)"""
        return list(self.batches(path.read_bytes()))[-1]

    @staticmethod
    def batches(data):
        """(position, length) of each batch."""
        place = 0
        while place + 12 <= len(data):
            length = 12 + struct.unpack_from(">i", data, place + 8)[0]
            yield place, length
            place += length

    def rewrite(self, path, find, put):
        """Puts other bytes where `find` is, within one batch of which the checksum is made right again."""
        data = bytearray(path.read_bytes())
        for place, length in self.batches(data):
            at = data.find(find, place + HEADER_BYTES, place + length)
            if at >= 0:
                data[at:at + len(put)] = put
                struct.pack_into(">I", data, place + 17, calc_crc32c(bytes(data[place + 21:place + length])))
                path.write_bytes(data)
                return
        raise AssertionError(f"{find} is not in {path}")

    def flip(self, path, find):
        data = bytearray(path.read_bytes())
        at = data.find(find)
        assert at >= 0
        data[at] ^= 0x01
        path.write_bytes(data)

    def flip_at(self, path, place):
        data = bytearray(path.read_bytes())
        data[place] ^= 0x01
        path.write_bytes(data)

    def cut(self, path, count):
        with path.open("r+b") as file:
            file.truncate(path.stat().st_size - count)


@pytest.fixture(scope="module")
def damage(tmp_path_factory):
    directory = tmp_path_factory.mktemp("broken")
    settings = {"metadata.log.max.record.bytes.between.snapshots": 1_000, "metadata.log.max.snapshot.interval.ms": 0}
    with Cluster(directory / "cluster", settings={**STEADY, **settings}) as three:
        for number in range(8):
            three.apus("topic", "create", f"written-{number}", "--partitions", 3, "--replication-factor", 3)
        three.wait_for_metadata()
        three.wait_until(lambda: any((three.nodes[VICTIM].data / "__cluster_metadata-0").glob("*.checkpoint")), "a snapshot")
        assert three.nodes[VICTIM].stop() == 0
        yield Damage(three, directory)


# The record of a topic in the log: frame version 1, type 2, version 0, and its name with its length.
TOPIC = b"\x01\x02\x00" + bytes([len("written-0") + 1]) + b"written-0"

# (what is done, the words with which the node refuses)
REFUSED = {
    "a flipped byte in the log": (lambda d: d.flip(d.without_snapshots(), b"written-0"), r"metadata log.*CRC"),
    "a flipped byte in what was synced before a crash": (
        lambda d: (d.crash(checkpointed=True), d.flip(d.without_snapshots(), b"written-0")), r"metadata log.*CRC"),
    "a record of no known type in the log": (
        lambda d: d.rewrite(d.without_snapshots(), TOPIC, b"\x01\x63"), r"record at offset \d+ of the metadata log.*type 99"),
    "a record of a version to come in the log": (
        lambda d: d.rewrite(d.without_snapshots(), TOPIC, b"\x01\x02\x55"), r"record at offset \d+ of the metadata log.*version 85"),
    "a record that ends too soon in the log": (
        lambda d: d.rewrite(d.without_snapshots(), TOPIC, b"\x01\x02\x00\x7f"), r"record at offset \d+ of the metadata log.*malformed"),
    "a record that does not fit in the log": (
        lambda d: d.rewrite(d.without_snapshots(), TOPIC.replace(b"-0", b"-1"), TOPIC),
        r"record at offset \d+ of the metadata log.*cannot be replayed"),
    "a flipped byte in the snapshot": (lambda d: d.flip(d.snapshot(), b"written-0"), r"checkpoint.*CRC"),
    "a snapshot that is cut short": (lambda d: d.cut(d.snapshot(), 10), r"checkpoint.*trailing bytes"),
    "a snapshot without its end": (lambda d: d.cut(d.snapshot(), d.last_batch(d.snapshot())[1]), r"checkpoint.*footer"),
    "an empty snapshot": (lambda d: d.snapshot().write_bytes(b""), r"checkpoint.*header"),
    "a record of no known type in the snapshot": (
        lambda d: d.rewrite(d.snapshot(), TOPIC, b"\x01\x63"), r"record \d+ of the metadata snapshot.*type 99"),
    "a vote that cannot be read": (lambda d: (d.log / "quorum-state").write_text('{"leaderId":'), r"quorum-state"),
}


@pytest.mark.parametrize("what", REFUSED)
def test_it_refuses_and_says_why(damage, request, what):
    request.node.clusters = [damage.cluster]
    damage.restore()
    harm, words = REFUSED[what]
    harm(damage)
    node = damage.node.spawn()
    try:
        assert node.process.wait(10) > 0, "a signal is no way to end"
    finally:
        node.kill()
    assert re.search(words, node.log_text()), node.log_text()
    status = damage.cluster.status(bootstrap=damage.cluster.others(VICTIM))
    assert status["health"] == "degraded" and status["quorum"]["leader"] in (1, 2)


# What a crash can leave behind is cut off, and comes again from the quorum; what a snapshot covers is not read.
RECOVERED = {
    "a flipped byte in the last batch after a crash": lambda d, log: (d.crash(), d.flip_at(log, sum(d.last_batch(log)) - 1)),
    "half a batch at the end after a crash": lambda d, log: (d.crash(), d.cut(log, 7)),
    "zeros at the end after a crash": lambda d, log: (d.crash(), log.write_bytes(log.read_bytes() + bytes(4096))),
    "a flipped byte before the snapshot": lambda d, log: d.flip(d.segment(), b"written-0"),
}


@pytest.mark.parametrize("what", RECOVERED)
def test_it_recovers_what_a_crash_left(damage, request, what):
    request.node.clusters = [damage.cluster]
    damage.restore()
    RECOVERED[what](damage, sorted(damage.log.glob("*.log"))[-1])
    damage.node.start()
    damage.cluster.wait_healthy()
    ends = {each["id"]: each["endOffset"] for each in damage.cluster.status()["quorum"]["voters"]}
    damage.cluster.wait_until(
        lambda: len({each["endOffset"] for each in damage.cluster.status()["quorum"]["voters"]}) == 1, f"all at one end: {ends}")
    assert damage.node.stop() == 0
