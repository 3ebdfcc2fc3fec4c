"""A transaction marker that arrives after its retry does not end the producer's next transaction."""

import threading
import time

import pytest

from changing_cluster import NEW
from Harness.frame_relay import FrameRelay
from single_requests import Transaction

WRITE_TXN_MARKERS = 27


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


@pytest.mark.long
def test_a_late_abort_marker_leaves_the_next_transaction_alone(brokers, request):
    cluster = brokers(3)
    transaction = Transaction(cluster)
    leader = min(set(cluster.nodes) - {transaction.coordinator()})
    relay = LateMarker(cluster.nodes[leader].address)
    request.addfinalizer(relay.server_close)
    request.addfinalizer(relay.release.set)
    cluster.stop(leader)
    cluster.nodes[leader].settings["advertised.listeners"] = f"PLAINTEXT://{relay.address}"
    cluster.restart(leader)
    cluster.create_topic([leader, *(set(cluster.nodes) - {leader})], records=[])

    transaction.write(["aborted:value"])
    transaction.end(commit=False)
    transaction.write(NEW)
    assert not relay.is_armed
    relay.release.set()
    time.sleep(1)
    transaction.end(commit=True)
    cluster.expect_records(NEW, "--read-committed")
