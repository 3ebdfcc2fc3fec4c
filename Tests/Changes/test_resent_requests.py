"""A broker's connection to the controller breaks while it carries an admin request, and the broker sends the request again."""

import contextlib
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from kafka.protocol import admin

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within
from Harness.frame_relay import frames

ENVELOPE = 58


class BrokenConnection:
    """Holds the broker's next forwarded request, or its response, until `release`. The broker sees its connection close."""

    def __init__(self, cluster, number, held):
        self.relay, self.held, self.seen, self.release = cluster.relay, held, threading.Event(), threading.Event()
        self.is_armed = False
        self.relay.finish_request = self.serve
        cluster.stop(number)
        cluster.restart(number)
        self.is_armed = True

    def hold(self):
        self.seen.set()
        assert self.release.wait(120)

    def serve(self, client, _):
        pending, chosen = {}, []

        def forward(controller):
            with contextlib.suppress(OSError):
                for frame in frames(client):
                    pending[frame[8:12]] = frame
                    if self.is_armed and int.from_bytes(frame[4:6]) == ENVELOPE:
                        self.is_armed = False
                        chosen.append(frame[8:12])
                        if self.held == "request":
                            client.shutdown(socket.SHUT_RDWR)
                            self.hold()
                    controller.sendall(frame)
                controller.shutdown(socket.SHUT_WR if chosen else socket.SHUT_RDWR)

        host, port = self.relay.broker.rsplit(":", 1)
        with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as controller:
            threading.Thread(target=forward, args=(controller,), daemon=True).start()
            for frame in frames(controller):
                if frame[4:8] in chosen and self.held == "response":
                    self.hold()
                    client.shutdown(socket.SHUT_RDWR)
                    return
                client.sendall(self.relay.respond(pending.pop(frame[4:8]), frame))


@pytest.fixture
def break_connection(request):
    def make(*arguments):
        fault = BrokenConnection(*arguments)
        request.addfinalizer(fault.release.set)
        return fault

    return make


def elect_uncleanly(node):
    request = admin.ElectLeadersRequest[1](election_type=1, topic_partitions=[(requests.TOPIC, [0])], timeout_ms=55_000)
    return requests.error(requests.call(node, request).replica_election_results[0].partition_result[0].error_code)


def test_a_late_copy_does_not_delete_a_new_topic(brokers, break_connection):
    cluster = brokers(2)
    fault = break_connection(cluster, 1, "request")
    assert requests.delete_topic(cluster.nodes[1]) == "UNKNOWN_TOPIC_OR_PARTITION"
    assert fault.seen.is_set()
    cluster.create_topic([1, 2])
    fault.release.set()
    assert not happens_within(2, lambda: cluster.partition() is None)
    cluster.expect_records(OLD)


def test_a_late_copy_does_not_restore_a_config(brokers, break_connection):
    cluster = brokers(2)
    cluster.create_topic([1, 2], {"retention.ms": 1_000}, records=[])
    fault = break_connection(cluster, 1, "request")
    assert requests.set_config(cluster.nodes[1], "retention.ms", 1_000) is None
    assert fault.seen.is_set()
    cluster.alter("retention.ms", -1)
    fault.release.set()
    assert not happens_within(2, lambda: requests.get_config(cluster.informed, "retention.ms") != "-1")


def test_a_resent_request_runs_no_second_unclean_election(brokers, break_connection):
    cluster = brokers(4)
    cluster.create_topic([1, 2])
    cluster.stop(2)
    cluster.kill(1)
    cluster.restart(2)
    fault = break_connection(cluster, 3, "response")
    with ThreadPoolExecutor(1) as pool:
        outcome = pool.submit(elect_uncleanly, cluster.nodes[3])
        assert fault.seen.wait(45)
        # So that nothing else is asked of it.
        cluster.paused.add(3)
        assert cluster.wait_for_leader() == 2
        cluster.write(NEW)
        cluster.kill(2)
        cluster.restart(1)
        fault.release.set()
        assert outcome.result() == "ELIGIBLE_LEADERS_NOT_AVAILABLE"
    cluster.paused.remove(3)
    cluster.restart(2)
    cluster.expect_records(OLD + NEW)
