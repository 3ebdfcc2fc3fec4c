"""Measures the group coordinator on three brokers: heartbeat cost, 100,000 groups, failover. Overwrites Benchmarks/results/groups.md.

    Benchmarks/run groups [--groups N] [--heartbeats N]
"""

import argparse
import os
import struct
import tempfile
import time
from pathlib import Path

from Benchmarks import conditions
from Harness.cluster import Cluster
from Harness.coordinators import coordinator_partition
from Harness.raw import Connection, header, string

# Requests on the way at one time.
WINDOW = 500


def cpu(pid):
    """Seconds of all threads so far."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def resident(pid):
    """Megabytes."""
    line = next(line for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("VmRSS:"))
    return int(line.split()[1]) / 1024


def ask_all(connection, requests):
    """Sends them in windows, and returns the answers."""
    answers = []
    for first in range(0, len(requests), WINDOW):
        window = requests[first:first + WINDOW]
        connection.send_raw(b"".join(struct.pack(">i", len(each)) + each for each in window))
        answers += [connection.receive()[1] for _ in window]
    return answers


def blob(data):
    return struct.pack(">i", len(data)) + data


def measure_heartbeats(cluster, leader_of, count):
    """Those of one member of a classic group."""
    group = "beating"
    node = leader_of(group)
    with Connection(node) as connection:
        connection.send(
            header(11, 0) + string(group) + struct.pack(">i", 30_000) + string("") + string("mine") + struct.pack(">i", 1) + string("any")
            + blob(b""))
        joined = connection.receive()[1]
        error, generation, length = struct.unpack_from(">hih", joined)
        assert error == 0, error
        # Behind the protocol's name the leader's id, which is the member's own.
        (size,) = struct.unpack_from(">h", joined, 8 + length)
        member = joined[10 + length:10 + length + size].decode()
        connection.send(header(14, 0) + string(group) + struct.pack(">i", generation) + string(member) + struct.pack(">i", 0))
        assert struct.unpack_from(">h", connection.receive()[1])[0] == 0
        heartbeat = header(12, 0) + string(group) + struct.pack(">i", generation) + string(member)
        before, start = cpu(node.pid), time.monotonic()
        answers = ask_all(connection, [heartbeat] * count)
        used, took = cpu(node.pid) - before, time.monotonic() - start
        assert all(answer == b"\0\0" for answer in answers)
    yield f"Heartbeats: {count:,} in {took:.1f} s, {used / count * 1e6:.1f} us of broker CPU time each"


def measure_groups(cluster, topic, leaders, leader_of, count):
    """Each has committed one offset."""
    names = [f"group-{number}" for number in range(count)]
    before = {node.pid: resident(node.pid) for node in cluster.nodes.values()}
    start = time.monotonic()
    by_node = {}
    for name in names:
        by_node.setdefault(leader_of(name).pid, (leader_of(name), []))[1].append(name)
    for node, own in by_node.values():
        with Connection(node) as connection:
            answers = ask_all(connection, [
                header(8, 2) + string(name) + struct.pack(">i", -1) + string("") + struct.pack(">qi", -1, 1) + string(topic)
                + struct.pack(">iiq", 1, 0, 7) + string("") for name in own
            ])
            assert all(answer[-2:] == b"\0\0" for answer in answers)
    took = time.monotonic() - start
    grown = [resident(pid) - megabytes for pid, megabytes in before.items()]
    yield f"Offset commits: {count:,} groups in {took:.1f} s; each broker's RSS grew by {min(grown):.0f} to {max(grown):.0f} MB"

    victim = by_node[max(by_node, key=lambda pid: len(by_node[pid][1]))][0]
    number = next(number for number, node in cluster.nodes.items() if node is victim)
    lost = {partition for partition, leader in enumerate(leaders) if leader == number}
    samples = {}
    for name in names:
        samples.setdefault(coordinator_partition(name, len(leaders)), name)
    waiting = {partition: name for partition, name in samples.items() if partition in lost}
    victim.kill()
    start, times = time.monotonic(), []
    connections = [Connection(node) for node in cluster.nodes.values() if node is not victim]
    while waiting:
        for connection in connections:
            for partition, name in list(waiting.items()):
                connection.send(header(9, 1) + string(name) + struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0))
                if connection.receive()[1].endswith(struct.pack(">qhh", 7, 0, 0)):
                    times.append(time.monotonic() - start)
                    del waiting[partition]
        assert time.monotonic() < start + 60, f"{len(waiting)} of {len(lost)} partitions are not served"
    yield (f"Failover: {len(times)} of {len(leaders)} coordinators killed; offsets were available again after "
           f"{min(times) * 1000:.0f} to {max(times) * 1000:.0f} ms")


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--groups", type=int, default=100_000)
    options.add_argument("--heartbeats", type=int, default=200_000)
    options.add_argument("--directory", help="directory for the brokers' data; default: .build in the checkout")
    options = options.parse_args()
    root = conditions.data_root(options.directory, needs_disk=True)
    with tempfile.TemporaryDirectory(dir=root) as directory, Cluster(Path(directory)) as cluster:
        topic = "read"
        cluster.apus("topic", "create", topic)
        # Makes __consumer_offsets.
        cluster.apus("group", "reset-offsets", "first", "--topic", topic, "--to-earliest")
        leaders = [each["leader"] for _, each in sorted(cluster.partitions("__consumer_offsets").items())]

        def leader_of(group):
            return cluster.nodes[leaders[coordinator_partition(group, len(leaders))]]

        results = [*measure_heartbeats(cluster, leader_of, options.heartbeats),
                   *measure_groups(cluster, topic, leaders, leader_of, options.groups)]
    report = "\n".join([*conditions.header("Group coordinator", conditions.own_command(), root),
                        f"Three brokers, classic protocol, up to {WINDOW} requests in flight.", "", *(f"- {line}" for line in results)])
    (conditions.RESULTS / "groups.md").write_text(report + "\n")
    print(report)


if __name__ == "__main__":
    main()
