"""Measures share groups on three brokers. KAFKA_HOME adds Kafka, and Java's share consumer for --failover.

The report has a part for throughput and one for failover. A run replaces only its own part.
"""

import argparse
import os
import re
import sys
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from Benchmarks import conditions
from Benchmarks.matrix import processes
from Benchmarks.shares import failover, throughput
from Benchmarks.shares.brokers import Brokers, three_brokers
from Benchmarks.shares.load import CLIENTS

T = TypeVar("T")


def parse_options() -> argparse.Namespace:
    home = os.environ.get("KAFKA_HOME")
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--failover", action="store_true", help="measure the pause after a broker is killed, instead of throughput")
    parser.add_argument("--systems", nargs="+", choices=["apus", "kafka"], default=["apus", "kafka"] if home else ["apus"], help="brokers")
    parser.add_argument("--rounds", type=int, default=3, help="runs for each number of workers, or kills")
    parser.add_argument("--workers", nargs="+", type=int, default=[1, 10, 100], help="members of the group")
    parser.add_argument("--client", choices=CLIENTS, default="protocol", help="the load; protocol does not decode records")
    parser.add_argument("--seconds", type=float, default=4, help="the maximum length of a run")
    parser.add_argument("--backlog", type=int, default=4_000_000, help="records in the large backlog; the small one has a tenth")
    parser.add_argument("--warm-seconds", type=float, default=120, help="how long Kafka runs the load before it is measured")
    parser.add_argument("--directory", help="where the brokers keep their data, instead of .build")
    parser.add_argument("--output", type=Path, default=conditions.RESULTS / "shares.md", help="the report")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, *options.workers) <= 0:
        parser.error("--rounds, --seconds and --workers must be positive")
    if max(options.workers) > 200:
        parser.error("--workers must be at most 200, the default of group.share.max.size")
    if options.backlog < 1_000_000:
        parser.error("--backlog must be at least 1000000")
    if "kafka" in options.systems and not home:
        parser.error("--systems kafka needs KAFKA_HOME")
    options.kafka_home = Path(home) if home else None
    return options


def replace_part(path: Path, lines: list[str]) -> None:
    """A part begins with a top-level heading."""
    old = re.split(r"^(?=# )", path.read_text(), flags=re.MULTILINE) if path.exists() else []
    parts = {part.partition("\n")[0]: part.strip() for part in old if part} | {lines[0]: "\n".join(lines)}
    path.write_text("\n\n".join(parts.values()) + "\n")


def main() -> None:
    options = parse_options()
    root = conditions.data_root(options.directory, needs_disk=True)

    def on_each_system(measure: Callable[[str, Brokers, argparse.Namespace], T]) -> dict[str, T]:
        results = {}
        for system in options.systems:
            with three_brokers(root, options.kafka_home if system == "kafka" else None) as brokers:
                results[system.title()] = measure(system.title(), brokers, options)
        return results

    if options.failover:
        title, lines = "Share groups: failover", failover.report(on_each_system(failover.measure))
    else:
        title, lines = "Share groups: throughput", throughput.report(on_each_system(throughput.measure), options)
    print("", *lines, sep="\n")
    replace_part(options.output, conditions.header(title, conditions.own_command(), root) + lines)


if __name__ == "__main__":
    try:
        main()
    except processes.Failed as error:
        sys.exit(str(error))
