"""librdkafka members of a KIP-848 group, behind a relay that drops heartbeat responses."""

import contextlib
import socket
import socketserver
import struct
import threading

import pytest

from Harness.cluster import Cluster
from test_groups import Group

CONSUMER_GROUP_HEARTBEAT = 68
UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH = 25, 110


def frames(connection):
    with contextlib.suppress(OSError), connection.makefile("rb") as stream:
        while len(size := stream.read(4)) == 4:
            yield size + stream.read(int.from_bytes(size))


class Relay(socketserver.ThreadingTCPServer):
    """Drops the first response with each new epoch or assignment of a member, except the one to its join."""

    daemon_threads = True

    def __init__(self, broker):
        super().__init__(("127.0.0.1", 0), None)
        host, port = broker.rsplit(":", 1)
        self.broker = (host, int(port))
        self.latest, self.errors, self.dropped = {}, [], []

    def finish_request(self, client, _):
        heartbeats = set()

        def forward(broker):
            with contextlib.suppress(OSError):
                for frame in frames(client):
                    if int.from_bytes(frame[4:6]) == CONSUMER_GROUP_HEARTBEAT:
                        heartbeats.add(frame[8:12])
                    broker.sendall(frame)
                broker.shutdown(socket.SHUT_RDWR)

        with contextlib.suppress(OSError), socket.create_connection(self.broker) as broker:
            threading.Thread(target=forward, args=(broker,), daemon=True).start()
            for frame in frames(broker):
                if frame[4:8] not in heartbeats or not self.drops(frame[9:]):
                    client.sendall(frame)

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
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        address = f"127.0.0.1:{relay.server_address[1]}"
        cluster.nodes[1].settings["advertised.listeners"] = f"PLAINTEXT://{address}"
        group = Group(address, "orders", 12)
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
            relay.shutdown()
    assert len(set(relay.dropped)) == 3
    assert not {UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH} & set(relay.errors)
