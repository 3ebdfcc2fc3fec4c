"""A report of a replica's directory can be late or lost. The partition still gets a leader with every record, without an operator."""

import base64
import re
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
from single_requests import TOPIC

ASSIGN_REPLICAS_TO_DIRS = 73
LOST_DIRECTORY = bytes(15) + b"\2"
# Tag 1210 and its length.
MOVED_FROM_TAG = b"\xba\x09\x10"
LOG = f"{TOPIC}-0"


def directory_id(disk):
    return base64.urlsafe_b64decode(re.search(r"directory\.id=(.+)", (disk / "meta.properties").read_text())[1] + "==")


def is_report(frame):
    return int.from_bytes(frame[4:6]) == ASSIGN_REPLICAS_TO_DIRS and frame[14:].startswith(b"broker-1")


def test_the_source_loses_power_before_the_controller_learns_of_the_new_directory(brokers, request):
    cluster = brokers(4)
    cluster.create_topic([2, 1, 3], WITHOUT_SYNCS)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.stop(1)
    cluster.replace_disk(1)
    # The refill begins only after the start, which would wait for the report.
    cluster.pause(2)
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    reported, delivered = threading.Event(), threading.Event()
    request.addfinalizer(delivered.set)

    def hold_reports(frame):
        if is_report(frame):
            reported.set()
            delivered.wait()
        return frame

    cluster.relay.pass_on = hold_reports
    cluster.resume(2)
    cluster.wait_for(reported.is_set, "broker 1 reports its new directory")
    cluster.lose_power(2)
    cluster.restart(2, 3)

    delivered.set()
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)


def test_a_late_copy_of_a_lost_report_follows_the_refill(brokers, request):
    cluster = brokers(4)
    cluster.create_topic([2, 1, 3], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(3)
    cluster.stop(1)
    shutil.rmtree(cluster.nodes[1].data / f"{TOPIC}-0")
    held, delivered = threading.Event(), threading.Event()
    request.addfinalizer(delivered.set)

    def hold_first_copy(frame):
        if is_report(frame) and LOST_DIRECTORY in frame and not held.is_set():
            held.set()
            delivered.wait()
        return frame

    cluster.relay.pass_on = hold_first_copy
    cluster.restart(1)
    cluster.wait_for(held.is_set, "broker 1 reports the lost log")
    cluster.wait_for_isr(1, 2)
    cluster.write(NEW)
    cluster.lose_power(2)
    delivered.set()
    cluster.wait_for_heartbeats(1)
    cluster.stop(1)

    cluster.restart(2, 3)
    happens_within(3, cluster.leader_id)
    cluster.restart(1)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)


def add_disk(cluster):
    """Returns both log directories of broker 1."""
    disks = [cluster.nodes[1].data, cluster.nodes[1].data.with_name("second-disk")]
    cluster.stop(1)
    cluster.nodes[1].settings["log.dirs"] = ",".join(map(str, disks))
    cluster.restart(1)
    return disks


def home_first(disks):
    return sorted(disks, key=lambda disk: not (disk / LOG).exists())


def test_a_second_move_waits_for_the_report_of_the_first(brokers):
    """A report names one move. After two, the controller would take the replica for an empty one if its first disk failed."""
    cluster = brokers(1)
    disks = add_disk(cluster)
    cluster.create_topic([1])
    first, second = home_first(disks)
    delivered = threading.Event()

    def drop_reports(frame):
        if is_report(frame) and directory_id(second) in frame and not delivered.is_set():
            raise ConnectionError("the report is lost")
        return frame

    cluster.relay.pass_on = drop_reports
    cluster.apus("broker", "move-replicas", 1, TOPIC, "--to", second)
    cluster.wait_for(lambda: (second / LOG).exists() and not (first / LOG).exists(), "the first move")
    cluster.expect_records(OLD)
    with ThreadPoolExecutor() as pool:
        command = pool.submit(cluster.apus, "broker", "move-replicas", 1, TOPIC, "--to", first)
        is_early = happens_within(3, (first / LOG).exists)
        delivered.set()
        command.result()
    assert not is_early and (first / LOG).exists()
    cluster.expect_records(OLD)


def test_the_report_of_a_log_that_was_moved_by_hand_names_its_source(brokers):
    """Otherwise the controller would take the replica for an empty one if the source failed first."""
    cluster = brokers(1)
    disks = add_disk(cluster)
    cluster.create_topic([1])
    cluster.wait_for_heartbeats(1)
    source, target = home_first(disks)
    cluster.stop(1)
    (source / LOG).rename(target / LOG)
    reports = []

    def note_reports(frame):
        if is_report(frame):
            reports.append(frame)
        return frame

    cluster.relay.pass_on = note_reports
    cluster.restart(1)
    moved_from = MOVED_FROM_TAG + directory_id(source)
    cluster.wait_for(lambda: any(moved_from in each for each in reports), "a report with the source")
    cluster.expect_records(OLD)


@pytest.mark.parametrize(
    ("replicas", "is_unregistered"), [([1], False), ([1, 2], False), ([1], True)], ids=["one replica", "two replicas", "unregistered"]
)
def test_empty_disks_do_not_stand_for_a_replica_that_was_never_reported(brokers, request, replicas, is_unregistered):
    cluster = brokers(3)
    disks = add_disk(cluster)
    killed = threading.Event()
    request.addfinalizer(killed.set)

    def drop_reports(frame):
        if is_report(frame) and not killed.is_set():
            killed.wait()
            raise ConnectionError("the report is lost")
        return frame

    cluster.relay.pass_on = drop_reports
    cluster.create_topic(replicas)
    for follower in replicas[1:]:
        cluster.stop(follower)
    cluster.write(NEW)
    cluster.kill(1)
    killed.set()
    if is_unregistered:
        cluster.apus("cluster", "unregister", 1)

    for disk in disks:
        disk.rename(f"{disk}.original")
        disk.mkdir()
    cluster.restart(*replicas)
    assert not happens_within(3, cluster.leader_id)

    cluster.stop(1)
    for disk in disks:
        shutil.rmtree(disk)
        disk.with_name(f"{disk.name}.original").rename(disk)
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)


def test_a_follower_of_the_first_epoch_is_not_recreated_while_its_disk_is_offline(brokers):
    cluster = brokers(3)
    first, second = add_disk(cluster)
    cluster.create_topic([2, 1], WITHOUT_SYNCS)
    cluster.wait_for_heartbeats(1)
    killed = threading.Event()

    def drop_reports(frame):
        if is_report(frame) and not killed.is_set():
            raise ConnectionError("the report is lost")
        return frame

    cluster.relay.pass_on = drop_reports
    cluster.apus("broker", "move-replicas", 1, TOPIC, "--to", second)
    cluster.wait_for(lambda: not (first / LOG).exists(), "the move")
    cluster.wait_for_isr(1, 2)
    cluster.write(NEW)
    cluster.kill(1)
    killed.set()
    away = second.rename(f"{second}.away")
    second.write_text("")
    cluster.pause(2)
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    cluster.lose_power(2)
    cluster.restart(2)
    assert not happens_within(3, cluster.leader_id)

    cluster.stop(1)
    second.unlink()
    away.rename(second)
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)
