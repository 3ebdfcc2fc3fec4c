"""librdkafka members of a KIP-848 group, behind a relay that drops heartbeat responses."""

import struct

import pytest

from Harness.cluster import Cluster
from Harness.frame_relay import FrameRelay
from test_groups import Group

CONSUMER_GROUP_HEARTBEAT = 68
UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH = 25, 110


class Relay(FrameRelay):
    """Drops the first response with each new epoch or assignment of a member, except the one to its join."""

    def __init__(self, broker):
        super().__init__(broker, CONSUMER_GROUP_HEARTBEAT, lambda frame: b"" if self.drops(frame[9:]) else frame)
        self.latest, self.errors, self.dropped = {}, [], []

    def drops(self, response):
        _, error, _, length = struct.unpack_from(">ihBB", response)
        if error:
            self.errors.append(error)
            return False
        member, rest = response[8:7 + length], response[7 + length:]
        epoch, _, has_assignment = struct.unpack_from(">iib", rest)
        before = self.latest.get(member)
        self.latest[member] = (epoch, rest[9:] if has_assignment == 1 else before and before[1])
        if before is None or epoch < 0 or before == self.latest[member]:
            return False
        self.dropped.append(member)
        return True


@pytest.mark.long
def test_members_rebalance_although_every_change_is_lost_once(tmp_path):
    cluster = Cluster(tmp_path, 1)
    with Relay(cluster.bootstrap) as relay:
        cluster.nodes[1].settings["advertised.listeners"] = f"PLAINTEXT://{relay.address}"
        group = Group(relay.address, "orders", 12)
        try:
            cluster.start()
            cluster.apus("topic", "create", "orders", "--partitions", 12)
            for count in (1, 2):
                group.join("librdkafka", count, **{"group.protocol": "consumer"})
                group.settle()
            group.members[0].leave()
            group.settle()
            group.produce(5)
            group.drain()
        finally:
            group.end()
            cluster.end()
    assert len(set(relay.dropped)) == 3
    assert not {UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH} & set(relay.errors)
