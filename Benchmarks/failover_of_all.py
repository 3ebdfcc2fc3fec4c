#!/usr/bin/env python3
"""Measures how long after a fault the last of thousands of partitions has acknowledged a record with acks=all.

A client library needs seconds of CPU time to write to that many partitions, so this script sends raw requests to the live brokers:
Metadata, one Produce for each leader, then retries of what was rejected. The fault `none` times one such pass.
"""

import argparse
import contextlib
import time
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.producer_failover import FAULTS, TOPIC, Fault, Setting, data_directory, summary
from Harness.cluster import Cluster
from Harness.raw import Connection
from Harness.raw_producer import write_to_all


def run_round(setting: Setting, offsets: dict[tuple[str, int], int], fault: Fault, number: int) -> float:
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


def main() -> None:
    faults = ["none", "kill-leader", "kill-leader-and-controller", "sigstop"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--faults", nargs="+", choices=faults, default=faults)
    parser.add_argument("--partitions", type=int, default=10_000)
    parser.add_argument("--directory", help="directory for the brokers' data; default: .build in the checkout")
    parser.add_argument("--markdown", type=Path, help="report file to overwrite")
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
