"""Rounds of writing at full speed and deleting the topic, and the elections and fencings that they cause."""

import json
import re
import shutil
import tempfile
import time
from dataclasses import dataclass, field

from Harness.cluster import Cluster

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


def quorum_epoch(cluster: Cluster) -> int:
    """Waits for a quorum leader and returns its epoch. Every election raises the epoch by one, whether or not it is won."""
    quorum: dict[str, int] = {}

    def has_leader() -> bool:
        quorum.update(cluster.status().get("quorum") or {})
        return quorum.get("leader") is not None

    cluster.wait_until(has_leader, "a quorum leader", timeout=120)
    return quorum["epoch"]


def fencing_count(cluster: Cluster) -> int:
    return sum(1 for node in cluster.nodes.values() for line in list(node.log) if FENCING.search(line))


def run_round(cluster: Cluster, policy: str, outcome: Outcome) -> None:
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


def measure(seconds: float, policy: str, directory: str = DEFAULT_DIRECTORY) -> tuple[Outcome, str]:
    """Runs rounds for `seconds`, and at least one. Returns the outcome and the nodes' logs."""
    outcome = Outcome()
    with tempfile.TemporaryDirectory(prefix="apus-load-", dir=directory) as data, Cluster(data) as cluster:

        def has_space() -> bool:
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
