#!/usr/bin/env python3
"""Measures how long after a fault the last of thousands of partitions has acknowledged a record with acks=all.

A client library needs seconds of CPU time to write to that many partitions, so this script sends raw requests to the live brokers:
Metadata, one Produce for each leader, then retries of what was rejected. The fault `none` times one such pass.

Without options it overwrites Benchmarks/results/failover-all-partitions.md.
"""

import argparse
import contextlib
import struct
import sys
import time
from collections import defaultdict
from pathlib import Path

from kafka.record.default_records import DefaultRecordBatchBuilder

from failover import FAULTS, TOPIC, Cluster, Setting, conditions, data_directory, summary
from raw import Connection, header, string


class Fields:
    """Of an answer, one after the other."""

    def __init__(self, connection):
        self.body, self.place = connection.receive()[1], 0

    def take(self, form):
        values = struct.unpack_from(form, self.body, self.place)
        self.place += struct.calcsize(form)
        return values

    def count(self):
        return range(self.take(">i")[0])

    def text(self):
        return self.take(f"{self.take('>h')[0]}s")[0].decode()


def leaders(connection):
    """(topic, partition, leader) of all, by Metadata v0."""
    connection.send(header(3, 0) + struct.pack(">i", 0))
    answer = Fields(connection)
    for _ in answer.count():
        answer.take(">i"), answer.text(), answer.take(">i")
    for _ in answer.count():
        _, topic = answer.take(">h"), answer.text()
        for _ in answer.count():
            _, partition, leader, replica_count = answer.take(">hiii")
            answer.take(f"{answer.take(f'>{4 * replica_count}xi')[0] * 4}x")
            yield topic, partition, leader


def produce(topics):
    """Produce v3 with a record for each of {topic: partitions}."""
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1024)
    builder.append(0, None, None, b"record", [])
    batch = bytes(builder.build())
    parts = [header(0, 3), struct.pack(">hhii", -1, -1, 10_000, len(topics))]
    for topic, partitions in topics.items():
        parts += [string(topic), struct.pack(">i", len(partitions)), *(struct.pack(">ii", each, len(batch)) + batch for each in partitions)]
    return b"".join(parts)


def write_to_all(connections, offsets):
    """Returns once each partition has taken a record. `offsets` has the last that was acknowledged of each, which must not be used again."""
    left, deadline = set(offsets), time.monotonic() + 60
    while left:
        assert time.monotonic() < deadline, f"{len(left)} partitions accept no records, such as {min(left)}"
        led = defaultdict(lambda: defaultdict(list))
        for topic, partition, leader in leaders(next(iter(connections.values()))):
            if (topic, partition) in left and leader in connections:
                led[leader][topic].append(partition)
        for node, topics in led.items():
            connections[node].send(produce(topics))
        for answer in (Fields(connections[node]) for node in led):
            for _ in answer.count():
                topic = answer.text()
                for partition, error, offset, _ in (answer.take(">ihqq") for _ in answer.count()):
                    if not error:
                        assert offset > offsets[topic, partition], f"{topic}-{partition} has lost offset {offset}"
                        offsets[topic, partition] = offset
                        left.remove((topic, partition))


def run_round(setting, offsets, fault, number):
    """Seconds from the fault to the last acknowledgement."""
    setting.settle()
    nodes, controller = setting.cluster.nodes, setting.cluster.controller()
    victim = controller if fault.hits_controller else sorted(set(nodes) - {controller})[number % 2]
    with contextlib.ExitStack() as stack:
        connections = {node: stack.enter_context(Connection(process)) for node, process in nodes.items()}
        write_to_all(connections, offsets)
        time.sleep(0.5 + setting.generator.random())
        began = time.monotonic()
        if fault.name != "none":
            del connections[victim]
            fault.do(setting, victim)
        write_to_all(connections, offsets)
        took = time.monotonic() - began
    fault.undo(setting, victim)
    return took


def main():
    faults = ["none", "kill-leader", "kill-leader-and-controller", "sigstop"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--faults", nargs="+", choices=faults, default=faults)
    parser.add_argument("--partitions", type=int, default=10_000)
    parser.add_argument("--directory", help="directory for the brokers' data; default: .build in the checkout")
    parser.add_argument("--markdown", type=Path, help="report file to overwrite",
                        default=None if sys.argv[1:] else conditions.RESULTS / "failover-all-partitions.md")
    options = parser.parse_args()
    if options.partitions < 1 or options.rounds < 1:
        parser.error("--partitions and --rounds must be at least 1")
    options.directory = conditions.data_root(options.directory, needs_disk=options.markdown is not None)
    with data_directory(options) as directory, Cluster(directory, 3) as cluster:
        setting = Setting(cluster, 1, options.partitions - 1)
        setting.create_topics()
        offsets = {(topic, number): -1 for topic, count in {TOPIC: 1, **setting.others}.items() for number in range(count)}
        table = ["| fault | rounds | p50 ms | p99 | max |", "|---|---|---|---|---|"]
        print(*table, sep="\n")
        for name in options.faults:
            times = summary([run_round(setting, offsets, FAULTS[name](), number) for number in range(options.rounds)])
            table.append(f"| {name} | " + " | ".join(map(str, times.values())) + " |")
            print(table[-1], flush=True)
    if options.markdown:
        lines = [*conditions.header(f"Failover of {options.partitions:,} partitions", conditions.own_command(), options.directory),
                 "Three brokers. Time from the fault until every partition has acknowledged a record with `acks=all`.", "", *table]
        options.markdown.write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
