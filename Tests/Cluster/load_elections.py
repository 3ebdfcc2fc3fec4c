#!/usr/bin/env python3
"""Counts the controller elections and broker fencings that load alone causes in a cluster of three nodes.

Each round creates a topic with 12 partitions and 3 replicas, writes to it at full speed for 4 s and deletes it.
Deleted topics stay on disk for a minute, so a round starts only when there is enough free space.

Exits with 1 if there was an election, a fencing or a failed command.
"""

import argparse
import json
import re
import shutil
import sys
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "Clients"))

import apus_process
from cluster import Cluster

TOPIC = "load"
# /tmp is often in memory.
DEFAULT_DIRECTORY = "/var/tmp"
# The controller's log line, in the wording of every release.
FENCING = re.compile(r"broker \d+ (?:of epoch \d+|\(epoch \d+\)) fenced")


@dataclass
class Outcome:
    rounds: int = 0
    produced_bytes: int = 0
    elections: int = 0
    fencings: int = 0
    failures: list[str] = field(default_factory=list)


def quorum_epoch(cluster):
    """Waits for a quorum leader and returns its epoch. Every election raises the epoch by one, whether or not it is won."""
    quorum = {}

    def has_leader():
        quorum.update(cluster.status().get("quorum") or {})
        return quorum.get("leader") is not None

    cluster.wait_until(has_leader, "a quorum leader", timeout=120)
    return quorum["epoch"]


def fencing_count(cluster):
    return sum(1 for node in cluster.nodes.values() for line in list(node.log) if FENCING.search(line))


def run_round(cluster, policy, outcome):
    commands = [
        f"topic create {TOPIC} --partitions 12 --replication-factor 3 --config flush.policy={policy}",
        f"bench produce --topic {TOPIC} --duration 4s --connections 12 --record-size 1000 --acks all --json",
        f"topic delete {TOPIC}",
    ]
    outcome.rounds += 1
    for command in commands:
        done = cluster.apus(*command.split(), check=False)
        if done.returncode != 0:
            outcome.failures.append(f"round {outcome.rounds}: {command}: {done.stderr.strip()}")
        elif command.startswith("bench"):
            outcome.produced_bytes += json.loads(done.stdout)["bytes"]


def measure(seconds, policy, directory=DEFAULT_DIRECTORY):
    """Runs rounds for `seconds`, and at least one. Returns the outcome and the nodes' logs."""
    outcome = Outcome()
    with tempfile.TemporaryDirectory(prefix="apus-load-", dir=directory) as data, Cluster(data) as cluster:

        def has_space():
            # Three replicas of a round twice as large as the average, and a margin for disk.reserve.bytes.
            return shutil.disk_usage(data).free > 6 * outcome.produced_bytes / max(outcome.rounds, 1) + (4 << 30)

        epoch, fencings = quorum_epoch(cluster), fencing_count(cluster)
        deadline = time.monotonic() + seconds
        while outcome.rounds == 0 or time.monotonic() < deadline:
            cluster.wait_until(has_space, f"free space in {directory}", timeout=120)
            run_round(cluster, policy, outcome)
        outcome.elections = quorum_epoch(cluster) - epoch
        outcome.fencings = fencing_count(cluster) - fencings
        outcome.failures += [f"node {number} exited" for number, node in cluster.nodes.items() if not node.is_running]
        return outcome, cluster.log_text()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", type=Path, default=apus_process.BINARY, help="the apus executable")
    parser.add_argument("--seconds", type=float, default=300, help="how long to start new rounds (default: %(default)s)")
    parser.add_argument("--policy", choices=["os", "fsync"], default="os", help="flush.policy of the topic (default: %(default)s)")
    parser.add_argument("--directory", default=DEFAULT_DIRECTORY, help="a directory on the disk to test (default: %(default)s)")
    parser.add_argument("--logs", type=Path, help="write the nodes' logs to this file")
    options = parser.parse_args()
    if not options.binary.is_file():
        parser.error(f"--binary: {options.binary} is not a file")
    apus_process.BINARY = options.binary.resolve()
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
