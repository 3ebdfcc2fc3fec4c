"""A fetch response is still being sent while its former leader truncates the segment, and copies other records."""

import time

import pytest
from kafka.protocol import admin

import single_requests as requests
from single_requests import TOPIC


def elect(cluster, *replicas):
    cluster.reassign(*replicas)
    request = admin.ElectLeadersRequest[1](election_type=0, topic_partitions=[(TOPIC, [0])], timeout_ms=5_000)
    cluster.wait_for(lambda: requests.call(cluster.informed, request) and cluster.leader_id() == replicas[0], "the election")


@pytest.mark.long
def test_a_follower_gets_no_mix_of_two_histories(brokers):
    cluster = brokers(4, {"socket.send.buffer.bytes": 102_400})
    cluster.create_topic([1, 2, 3], {"min.insync.replicas": 2}, records=["first:1"])
    cluster.pause(3)
    cluster.wait_for_heartbeats(1)
    cluster.write(["second:2"])
    cluster.wait_for_isr(1, 2)
    cluster.pause(2)
    cluster.wait_for_heartbeats(1)
    # The batches of both histories have one size, so that they line up in the file.
    stale, acknowledged = ([f"{name}-{number:03}:" + "x" * 9_000 for number in range(100)] for name in ("stale", "acked"))
    for record in stale:
        assert requests.produce(cluster.nodes[1], [record], acks=1) is None

    # Broker 3 sends a fetch, and reads the response only after the truncation.
    cluster.pause(1)
    cluster.resume(3)
    time.sleep(0.3)
    cluster.pause(3)
    cluster.resume(1)
    time.sleep(0.3)
    cluster.delay_metadata(3)
    elect(cluster, 2, 1, 3)
    cluster.resume(2)
    for record in acknowledged:
        cluster.write([record])
    cluster.resume(3)
    time.sleep(1)
    cluster.deliver_metadata()

    cluster.wait_for_isr(1, 2, 3)
    elect(cluster, 3, 1, 2)
    cluster.expect_records(["first:1", "second:2", *acknowledged], ignored=stale)
