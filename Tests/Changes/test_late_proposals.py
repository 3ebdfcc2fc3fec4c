"""An AlterPartition request that is late or lost neither adds a replica that lacks committed records to the ISR, nor blocks the ISR."""

import shutil
import threading

import pytest

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within

ALTER_PARTITION = 56

pytestmark = pytest.mark.long


class HeldProposals:
    """Holds the first AlterPartition request until `first` is set, and the later ones until `later` is set."""

    def __init__(self, relay):
        self.count, self.first, self.later = 0, threading.Event(), threading.Event()
        relay.pass_on = self.pass_on

    def pass_on(self, request):
        if int.from_bytes(request[4:6]) == ALTER_PARTITION:
            self.count += 1
            (self.first if self.count == 1 else self.later).wait()
        return request


def test_a_rejected_expansion_arrives_again(brokers, request):
    cluster = brokers(4, {"broker.session.timeout.ms": 6_000})
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2})
    cluster.stop(2)
    proposals = HeldProposals(cluster.relay)
    request.addfinalizer(proposals.first.set)
    request.addfinalizer(proposals.later.set)
    cluster.restart(2)
    cluster.wait_for(lambda: proposals.count, "the leader proposes broker 2")
    # Broker 2 keeps its broker epoch. The controller rejects the retry because it is fenced.
    cluster.pause(2)
    cluster.wait_until_fenced(2)
    proposals.later.set()
    cluster.write(NEW)

    # The leader fails here, but the controller does not notice at once.
    cluster.pause(1)
    cluster.resume(2)
    cluster.wait_for_all(lambda node: 2 in requests.unfenced_brokers(node), "broker 2 is unfenced")
    proposals.first.set()
    happens_within(1, lambda: 2 in cluster.partition().isr_nodes)
    cluster.kill(1)
    cluster.restart(1)
    cluster.expect_records(OLD + NEW)


def test_a_proposal_is_lost_while_a_member_of_the_isr_is_fenced(brokers, request):
    cluster = brokers(4, {"replica.lag.time.max.ms": 6_000, "broker.session.timeout.ms": 6_000})
    cluster.create_topic([2, 1, 3], {"min.insync.replicas": 2})
    cluster.stop(3, 1, 2)
    # The eligible replicas become the ISR, although both are fenced.
    cluster.turn_off_elr()
    cluster.wait_for_isr(1, 2)
    proposals = HeldProposals(cluster.relay)
    request.addfinalizer(proposals.first.set)
    proposals.later.set()
    cluster.restart(3)
    cluster.restart(2)

    cluster.wait_for_isr(2, 3)
    cluster.write(NEW)
    cluster.expect_records(OLD + NEW)


def test_a_move_does_not_complete_onto_a_log_that_vanished_after_the_proposal(brokers, request):
    cluster = brokers(3)
    cluster.create_topic([1], {"segment.bytes": 4_096})
    held = HeldProposals(cluster.relay)
    request.addfinalizer(held.first.set)
    held.later.set()
    cluster.reassign(2)
    cluster.wait_for(lambda: held.count, "the proposal")
    shutil.rmtree(cluster.nodes[2].data / f"{requests.TOPIC}-0")
    assert requests.produce(cluster.nodes[1], ["filler:" + "x" * 4_000], acks=1) is None
    cluster.wait_for(lambda: 2 in cluster.partition().offline_replicas, "the controller knows")
    held.first.set()
    assert not happens_within(2, lambda: cluster.leader_id() != 1)
    cluster.expect_records(OLD)


def test_a_leader_whose_log_vanished_hands_over_once_the_isr_has_grown(brokers, request):
    cluster = brokers(3)
    cluster.create_topic([1, 2], {"segment.bytes": 4_096})
    cluster.stop(2)
    held = HeldProposals(cluster.relay)
    request.addfinalizer(held.first.set)
    held.later.set()
    cluster.restart(2)
    cluster.wait_for(lambda: held.count, "the proposal")
    shutil.rmtree(cluster.nodes[1].data / f"{requests.TOPIC}-0")
    assert requests.produce(cluster.nodes[1], ["filler:" + "x" * 4_000], acks=1) == "KAFKA_STORAGE_ERROR"
    cluster.wait_for_heartbeats(1)
    held.first.set()
    cluster.wait_for(lambda: cluster.leader_id() == 2, "broker 2 leads")
    cluster.expect_records(OLD)
