"""What the leader management benchmarks share: options, a topic with six partitions, and its history."""

import argparse
import json
import math
import subprocess
from pathlib import Path
from typing import Any

from Benchmarks import conditions
from Benchmarks.matrix import processes
from Harness.apus_process import BINARY

TOPIC, PARTITIONS = "leaders", 6


def positive(text: str) -> float:
    if not 0 < (value := float(text)) < math.inf:
        raise argparse.ArgumentTypeError("must be greater than 0")
    return value


def option_parser(description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--directory", help="where the brokers keep their data (default: .build)")
    parser.add_argument("--out", type=Path, default=conditions.RESULTS, help="the directory for the report (default: Benchmarks/results)")
    return parser


def apus(bootstrap: str, *arguments: object) -> str:
    done = subprocess.run([BINARY, *map(str, arguments), "--bootstrap", bootstrap], capture_output=True, text=True, timeout=120)
    if done.returncode != 0:
        raise processes.Failed(f"apus {arguments[0]} {arguments[1]}: {done.stderr.strip()}")
    return done.stdout


def create_topic(bootstrap: str, *settings: str) -> None:
    configs = [f"--config={setting}" for setting in ("min.insync.replicas=2", *settings)]
    apus(bootstrap, "topic", "create", TOPIC, "--partitions", PARTITIONS, "--replication-factor", 3, *configs)


def events_since(bootstrap: str, start: float) -> list[dict[str, Any]]:
    """What `apus cluster explain` reports for the topic since a Unix time, in the order of the log."""
    reports = [json.loads(apus(bootstrap, "cluster", "explain", TOPIC, partition, "--json")) for partition in range(PARTITIONS)]
    events = {event["offset"]: event for report in reports for event in report["events"] if event["time"] >= start * 1000}
    return [events[offset] for offset in sorted(events)]


def moves_leader(event: dict[str, Any]) -> bool:
    return bool(event.get("before")) and event["before"]["leader"] != event["after"]["leader"]


def table(rows: list[list[str]]) -> list[str]:
    return [f"| {' | '.join(row)} |" for row in (rows[0], ["---"] * len(rows[0]), *rows[1:])] + [""]


def event_table(events: list[dict[str, Any]], start: float) -> list[str]:
    shown = [event for event in events if event["event"] != "partition" or moves_leader(event)]
    rows = [[f"{event['time'] / 1000 - start:.1f}", str(event.get("partition", "")), event["text"]] for event in shown]
    return table([["Second", "Partition", "`apus cluster explain`"], *rows]) if rows else []


def write_report(path: Path, lines: list[str]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join(lines))
    print("\n".join(lines))
