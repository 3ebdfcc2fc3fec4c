"""A transaction marker that arrives after its retry does not end the producer's next transaction."""

import threading
import time

import pytest
from kafka.protocol import admin

import single_requests as requests
from changing_cluster import NEW, happens_within
from Harness.frame_relay import FrameRelay
from single_requests import TOPIC, Transaction

WRITE_TXN_MARKERS = 27

pytestmark = pytest.mark.long


class LateMarker(FrameRelay):
    """Holds the first WriteTxnMarkers request until `release` is set."""

    def __init__(self, broker):
        self.is_armed, self.release = True, threading.Event()
        super().__init__(broker, -1, bytes)

    def pass_on(self, request):
        if int.from_bytes(request[4:6]) == WRITE_TXN_MARKERS and self.is_armed:
            self.is_armed = False
            self.release.wait(90)
        return request


def delay_first_marker(cluster, number, request):
    relay = LateMarker(cluster.nodes[number].address)
    request.addfinalizer(relay.server_close)
    request.addfinalizer(relay.release.set)
    cluster.stop(number)
    cluster.nodes[number].settings["advertised.listeners"] = f"PLAINTEXT://{relay.address}"
    cluster.restart(number)
    return relay


def deliver_marker_during_next_transaction(relay, transaction, commit):
    transaction.write(NEW)
    assert not relay.is_armed
    relay.release.set()
    time.sleep(1)
    transaction.end(commit=commit)


def has_marker(node):
    return any(batch.is_control_batch for batch, _ in requests.stored_records(node))


@pytest.mark.parametrize("marker", ["abort", "commit"])
def test_a_late_marker_leaves_the_next_transaction_alone(brokers, request, marker):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    leader = min(set(cluster.nodes) - {transaction.coordinator()})
    relay = delay_first_marker(cluster, leader, request)
    cluster.create_topic([leader, *(set(cluster.nodes) - {leader})], records=[])

    transaction.write(["first:value"])
    transaction.end(commit=marker == "commit")
    deliver_marker_during_next_transaction(relay, transaction, commit=marker == "abort")
    # A consumer reads this record only after both transactions have ended.
    cluster.write(["last:value"])
    cluster.expect_records([*(NEW if marker == "abort" else ["first:value"]), "last:value"], "--read-committed")


def test_a_move_between_log_directories_keeps_the_order_of_markers(brokers, request, tmp_path):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    leader = min(set(cluster.nodes) - {transaction.coordinator()})
    node = cluster.nodes[leader]
    disks = [node.data, tmp_path / "second"]
    node.settings["log.dirs"] = ",".join(map(str, disks))
    relay = delay_first_marker(cluster, leader, request)
    cluster.create_topic([leader], records=[])
    transaction.write(["aborted:value"])
    transaction.end(commit=False)
    cluster.wait_for(lambda: has_marker(node), "the retry of the marker")

    source, target = sorted(disks, key=lambda disk: not (disk / f"{TOPIC}-0").exists())
    requests.call(node, admin.AlterReplicaLogDirsRequest[1](dirs=[(str(target), [(TOPIC, [0])])]))
    cluster.wait_for(lambda: not (source / f"{TOPIC}-0").exists(), "the move")
    deliver_marker_during_next_transaction(relay, transaction, commit=True)
    cluster.expect_records(NEW, "--read-committed")


def test_a_replaced_coordinators_marker_arrives_after_the_producer_has_expired(brokers, request):
    cluster = brokers(3, {"producer.id.expiration.check.interval.ms": 100, "producer.id.expiration.ms": 500})
    transaction = Transaction(cluster)
    old = transaction.coordinator()
    leader = min(set(cluster.nodes) - {old})
    relay = delay_first_marker(cluster, leader, request)
    cluster.create_topic([leader], records=[])
    transaction.write(["aborted:value"])
    transaction.end(commit=False)
    cluster.wait_for(lambda: not relay.is_armed, "the marker is on its way")
    cluster.kill(old)
    cluster.wait_for(lambda: has_marker(cluster.nodes[leader]), "the next coordinator's marker")
    time.sleep(2)
    deliver_marker_during_next_transaction(relay, transaction, commit=True)
    cluster.expect_records(NEW, "--read-committed")


def test_a_late_marker_reaches_a_recreated_topic(brokers, request):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    leader = min(set(cluster.nodes) - {transaction.coordinator()})
    relay = delay_first_marker(cluster, leader, request)
    cluster.create_topic([leader], records=[])
    transaction.write(["aborted:value"])
    transaction.end(commit=False)
    cluster.wait_for(lambda: has_marker(cluster.nodes[leader]), "the retry of the marker")

    assert requests.delete_topic(cluster.informed) is None
    cluster.wait_for_metadata()
    cluster.create_topic([leader], records=[])
    transaction.sequence = 0
    deliver_marker_during_next_transaction(relay, transaction, commit=True)
    cluster.expect_records(NEW, "--read-committed")


def test_a_marker_names_an_epoch_that_the_leader_has_not_read_yet(brokers, request):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    leader, follower = sorted(set(cluster.nodes) - {transaction.coordinator()})
    relay = delay_first_marker(cluster, leader, request)
    cluster.create_topic([leader, follower], records=[])
    transaction.write(["aborted:value"])
    cluster.stop(follower)
    cluster.wait_for_isr(leader)

    # The removal of a replica starts a new leader epoch.
    cluster.delay_metadata(leader)
    cluster.reassign(leader)
    cluster.wait_for_all(lambda node: requests.describe(node).replica_nodes == [leader], "the coordinator reads the new epoch")
    transaction.end(commit=False)
    # The coordinator retries after 10 s.
    happens_within(13, lambda: has_marker(cluster.nodes[leader]))
    cluster.deliver_metadata()
    deliver_marker_during_next_transaction(relay, transaction, commit=True)
    cluster.expect_records(NEW, "--read-committed")
