"""Steps for tests that back up a compacted topic, whose leader is broker 1."""

import base64
import random
from contextlib import contextmanager

import single_requests as requests
from changing_cluster import SMALL_SEGMENTS, happens_within
from single_requests import TOPIC
from Tests.Recovery.recovery_site import Site

COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": 100, **SMALL_SEGMENTS}
# 30 KB that compaction keeps.
PADDING = [f"padding-{number}:" + "p" * 1_500 for number in range(20)]


def store_settings(directory):
    store = {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}"}
    return store | {"remote.log.manager.task.interval.ms": 200, "remote.log.upload.interval.ms": 0}


def random_padding(count):
    """It hardly compresses, so a rate limit slows down its uploads and downloads."""
    return [f"padding-{number}:" + base64.b64encode(random.Random(number).randbytes(1_100)).decode() for number in range(count)]


def write_padding(cluster, padding=PADDING):
    for each in padding:
        cluster.write([each])


def stored_values(cluster, number, key):
    """In the log of a leader. None is a tombstone."""
    return [record.value for _, record in requests.stored_records(cluster.nodes[number]) if record.key == key]


def objects(cluster):
    """In the order of their offsets."""
    return sorted(cluster.store.rglob("*.log.zst"))


def compact_away(cluster, matches):
    """Until the leader has removed the matching records. The backup is complete before each round, and afterwards."""

    def is_removed():
        cluster.wait_for_backup()
        cluster.close_segment()
        return happens_within(0.5, lambda: not any(matches(*each) for each in requests.stored_records(cluster.nodes[1])))

    cluster.wait_for(is_removed, "the leader compacts")
    cluster.wait_for_backup()


def elect_uncleanly(cluster, number):
    cluster.restart(number)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    assert cluster.wait_for_leader() == number


@contextmanager
def paused(cluster):
    running = [number for number, node in cluster.nodes.items() if node.is_running]
    for number in running:
        cluster.pause(number)
    yield
    for number in running:
        cluster.resume(number)


@contextmanager
def outage(cluster):
    """Replaces the store's directory with a file. The brokers are paused for that, so that none creates the directory again."""
    with paused(cluster):
        away = cluster.store.rename(cluster.store.with_suffix(".away"))
        cluster.store.touch()
    yield
    with paused(cluster):
        cluster.store.unlink()
        away.rename(cluster.store)


def restored_table(cluster, directory):
    """Ends the cluster, and restores its backup to a new one. Returns the last value of each key."""
    cluster.end()
    directory.mkdir()
    with Site(directory, 1, {}) as restored:
        restored.apus("cluster", "restore", "--from", f"file://{cluster.store}")
        return restored.table(TOPIC)
