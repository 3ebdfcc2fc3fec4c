#!/usr/bin/env python3
"""Counts the controller elections and broker fencings that load alone causes in a cluster of three nodes.

Each round creates a topic with 12 partitions and 3 replicas, writes to it at full speed for 4 s and deletes it.
Deleted topics stay on disk for a minute, so a round starts only when there is enough free space.

Exits with 1 if there was an election, a fencing or a failed command.
"""

import argparse
import sys
from pathlib import Path

from Harness import apus_process
from Harness.load_elections import DEFAULT_DIRECTORY, measure


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", type=Path, default=apus_process.BINARY, help="the apus executable")
    parser.add_argument("--seconds", type=float, default=300, help="how long to start new rounds (default: %(default)s)")
    parser.add_argument("--policy", choices=["os", "fsync"], default="os", help="flush.policy of the topic (default: %(default)s)")
    parser.add_argument("--directory", default=DEFAULT_DIRECTORY, help="a directory on the disk to test (default: %(default)s)")
    parser.add_argument("--logs", type=Path, help="write the nodes' logs to this file")
    options = parser.parse_args()
    if not options.binary.is_file():
        parser.error(f"--binary: {options.binary} is not a file")
    apus_process.BINARY = apus_process.Apus.binary = options.binary.resolve()
    outcome, logs = measure(options.seconds, options.policy, options.directory)
    if options.logs:
        options.logs.write_text(logs)
    for failure in outcome.failures:
        print(failure, file=sys.stderr)
    print(
        f"policy={options.policy} rounds={outcome.rounds} produced_mb={outcome.produced_bytes // 10**6} "
        f"elections={outcome.elections} fencings={outcome.fencings} failed_commands={len(outcome.failures)}"
    )
    return 1 if outcome.elections or outcome.fencings or outcome.failures else 0


if __name__ == "__main__":
    sys.exit(main())
