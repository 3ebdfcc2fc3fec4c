"""Measures the memory and decision times of the controller core with 100 brokers, in one process per run."""

import argparse
import json
import subprocess
import sys
from pathlib import Path
from statistics import median
from typing import Any

from Benchmarks import conditions
from Benchmarks.replicated.leader_runs import table, write_report
from Harness.apus_process import BINARY

PHASES = {
    "replay": "Replay all partitions",
    "fence": "Fence a broker",
    "rack": "Fence 30 brokers together",
    "failover": "Controller failover during a fencing",
    "unfence": "Unfence a broker",
    "shutdown": "Controlled shutdown",
    "restart": "Register after a crash",
    "directory": "Failed log directory",
    "unregister": "Unregister a broker",
    "create": "Create 9,000 partitions",
    "reassign": "Reassign up to 9,000 partitions",
    "delete": "Delete a tenth of the topics",
    "elect": "Elect all preferred leaders",
    "minimum": "Lower min.insync.replicas",
    "upkeep": "Periodic checks, for 70 s",
    "balance": "Plan by load, for 60 s",
    "demote": "Demote a slow broker",
    "maintenance": "Begin maintenance",
    "preferred": "Restore preferred leaders",
    "zones": "Set min.insync.racks and leader.racks",
    "pin": "Move all leaders to their racks",
    "repair": "Begin 1,000 repairs",
    "zone": "Lose the preferred rack",
    "heartbeats": "Heartbeats and load reports, for 100 s",
}


def measure(partitions: int) -> dict[str, Any]:
    command = [str(BINARY.with_name("apus-lab")), "controller-bench", f"--partitions={partitions}"]
    done = subprocess.run(command, stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(f"apus-lab controller-bench failed with {partitions} partitions")
    phases: dict[str, Any] = json.loads(done.stdout)
    if idle := [name for name in PHASES if name not in ("heartbeats", "upkeep") and not phases[name]["records"]]:
        sys.exit(f"these phases changed nothing, so their times mean nothing: {', '.join(idle)}")
    return phases


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--partitions", type=int, nargs="+", default=[100_000, 1_000_000])
    parser.add_argument("--rounds", type=int, choices=range(1, 10), default=3)
    parser.add_argument("--out", type=Path, default=conditions.RESULTS, help="the directory for the report (default: Benchmarks/results)")
    parser.add_argument("--quick", action="store_true", help="one run of the largest size; prints the longest steps and writes no report")
    options = parser.parse_args()
    if options.quick:
        run = measure(max(options.partitions))
        rows = [[name, *(f"{run[phase][key]:,.1f}" for key in ("longest_ms", "total_ms"))] for phase, name in PHASES.items()]
        print("\n".join(table([[f"{max(options.partitions):,} partitions", "Longest step, ms", "Total, ms"], *rows])))
        return
    runs = {size: [measure(size) for _ in range(options.rounds)] for size in options.partitions}

    def section(title: str, key: str, phases: dict[str, str], decimals: int) -> list[str]:
        rows = [[title, *(f"{size:,} partitions" for size in runs), "Growth"]]
        for phase, name in phases.items():
            values = [median(run[phase][key] for run in each) for each in runs.values()]
            if values[0]:
                rows.append([name, *(f"{value:,.{decimals}f}" for value in values), f"{values[-1] / values[0]:.1f}x"])
        return table(rows)

    header = conditions.header("The controller core at scale", conditions.own_command(), conditions.ROOT)
    write_report(options.out / "controller.md", [
        *(line for line in header if not line.startswith("- Data")),
        "100 brokers, three replicas, 100 partitions per topic. Each broker reports up to 128 busy partitions per second.",
        "Times cover deciding, encoding and replaying the records once, without disk or network. A step is the work of the control",
        "thread between two chances to serve a heartbeat; the total also includes the worker thread. Memory is that of one core;",
        f"a running controller needs more. Values are medians; rounds: {options.rounds}.",
        "",
        *section("Memory, MiB", "mib", {"memory": "Peak resident size"}, 0),
        *section("Total time, ms", "total_ms", PHASES, 1),
        *section("Longest step, ms", "longest_ms", PHASES, 2),
        *section("Metadata records", "records", PHASES, 0),
    ])


if __name__ == "__main__":
    main()
