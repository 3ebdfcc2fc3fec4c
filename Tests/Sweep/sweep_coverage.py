"""What the sweep has covered on one commit: in how many runs each pair of conditions met, and each counter rose."""

import json
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

FILE = "coverage.json"


def of_seed(possible: dict[str, Any], report: dict[str, Any]) -> tuple[dict[str, int], dict[str, int]]:
    """1 or 0 for each possible pair and counter."""
    conditions = set(report["replay"].partition("--conditions ")[2].split(" ")[0].split(","))
    pairs = {",".join(sorted(pair)): int(conditions.issuperset(pair)) for pair in possible["pairs"]}
    return pairs, {name: int(name in report["coverage"]) for name in possible["counters"]}


def read(path: Path, commit: str) -> dict[str, Any]:
    stored: dict[str, Any] = json.loads(path.read_text()) if path.exists() else {}
    return stored if stored.get("commit") == commit else {"commit": commit, "pairs": {}, "counters": {}}


def add(path: Path, commit: str, outcomes: Sequence[Any]) -> None:
    stored = read(path, commit)
    for kind in "pairs", "counters":
        stored[kind] = Counter(stored[kind])
        for each in outcomes:
            stored[kind].update(getattr(each, kind))
    new = path.with_suffix(".new")
    new.write_text(json.dumps(stored, indent=0, sort_keys=True) + "\n")
    new.replace(path)


def describe(path: Path, commit: str) -> list[str]:
    stored = read(path, commit)
    if not stored["pairs"]:
        return ["its coverage is not known"]
    names = sorted({name for pair in stored["pairs"] for name in pair.split(",")})
    lines = ["runs per pair of conditions (- cannot be combined):", " " * 18 + "".join(f"{number:6}" for number in range(1, len(names)))]
    for row, name in enumerate(names):
        counts = [stored["pairs"].get(f"{other},{name}", "-") for other in names[:row]]
        lines.append((f"{row + 1:2} {name:15}" + "".join(f"{count:>6}" for count in counts)).rstrip())
    zero = [name for name, count in stored["counters"].items() if count == 0]
    return [*lines, f"counters that stayed at zero: {', '.join(zero) or 'none'}"]
