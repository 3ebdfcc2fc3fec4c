"""The saved results of each system, and the table and plot that merge them."""

import json
from collections.abc import Iterator
from dataclasses import astuple, dataclass, fields
from itertools import product
from pathlib import Path

from .clients import LIBRARIES, PROFILES
from .faults import FAULTS
from .history import Sample
from .plot import plot
from .summary import TARGET_SECONDS, grouped, shown_medians, shown_pauses, shown_share, totals

ANOMALIES = ("lost", "duplicated", "reordered")
OPERATIONS = ("produce", "consume", "commit")


@dataclass
class Results:
    """The samples of one system."""

    # Markdown list items: command, hardware, versions and what was skipped.
    conditions: list[str]
    samples: list[Sample]

    @staticmethod
    def load(directory: Path, system: str) -> "Results":
        if not (path := directory / f"failover-{system}.json").is_file():
            return Results([], [])
        saved = json.loads(path.read_text())
        return Results(saved["conditions"], [Sample(**dict(zip(saved["columns"], row, strict=True))) for row in saved["samples"]])

    def save(self, directory: Path, system: str) -> None:
        head = json.dumps({"conditions": self.conditions, "columns": [field.name for field in fields(Sample)]})
        rows = ",\n".join(json.dumps(astuple(sample), separators=(",", ":")) for sample in self.samples)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / f"failover-{system}.json").write_text(f'{head[:-1]}, "samples": [\n{rows}\n]}}\n')


def cell(samples: list[Sample]) -> str:
    if not samples:
        return ""
    found = [f"; {total} {name}" for name, total in zip(ANOMALIES, totals(samples, *ANOMALIES), strict=True) if total != "0"]
    return f"{' / '.join(shown_pauses(samples))} ({shown_share(samples)} of {len(samples)}){''.join(found)}"


def columns_of(systems: dict[str, list[Sample]]) -> dict[str, list[Sample]]:
    return {
        f"{system}, {profile} clients": of_profile
        for system, samples in systems.items()
        for profile in PROFILES
        if (of_profile := [sample for sample in samples if sample.profile == profile])
    }


def overview(systems: dict[str, list[Sample]]) -> Iterator[str]:
    columns = columns_of(systems)
    yield f"| Fault | {' | '.join(columns)} |"
    yield "|" + "---|" * (1 + len(columns))
    for fault in FAULTS:
        groups = [[sample for sample in samples if sample.fault == fault and sample.library != "raw"] for samples in columns.values()]
        if any(groups):
            yield f"| {fault} | {' | '.join(shown_medians(group) if group else '' for group in groups)} |"


def table(systems: dict[str, list[Sample]]) -> Iterator[str]:
    columns = columns_of(systems)
    yield f"| Fault | Client | Operation | {' | '.join(columns)} |"
    yield "|" + "---|" * (3 + len(columns))
    by_fault = [grouped((sample for sample in samples if sample.library != "raw"), ("fault",)) for samples in columns.values()]
    by_kind = [grouped(samples, ("fault", "library", "operation")) for samples in columns.values()]
    for fault in FAULTS:
        rows = [[f"**{fault}**", "**all**", "**all**", *(cell(groups[fault,]) for groups in by_fault)]]
        rows += [[*key, *(cell(groups[key]) for groups in by_kind)] for key in product([fault], ("raw", *LIBRARIES), OPERATIONS)]
        yield from (f"| {' | '.join(row)} |" for row in rows if any(row[3:]))


def write_report(directory: Path) -> Path:
    results = {system.title(): found for system in ("apus", "kafka") if (found := Results.load(directory, system)).samples}
    systems = {system: found.samples for system, found in results.items()}
    plot(systems, directory / "failover.svg")
    lines = [
        "# Failover",
        "",
        "The pause of the median client in seconds: the median and the range of the rounds. Each round is one failure.",
        "",
        *overview(systems),
        "",
        "![The pause of each client, by fault](failover.svg)",
        "",
        f"Cells are pauses in seconds, p50 / p90 / maximum, and the share of samples that resumed within {TARGET_SECONDS} s.",
        "A sample is one client's longest gap between two acknowledgements, deliveries or commits in one round.",
        "`>` marks a client that was still waiting when the round ended. `none` is the pause without a fault.",
        "A cell also counts lost, duplicated and reordered records, if there were any. `raw` is the cluster without a client library.",
        "Without idempotence, producers may duplicate and reorder records, and aiokafka defaults to `acks=1`, which may lose them.",
        "`Benchmarks/README.md` explains the faults, the clients and their settings.",
        "",
        *table(systems),
    ]
    for system, found in results.items():
        rounds = [f"{fault} {max(each.round for each in group)}" for (fault,), group in grouped(found.samples, ("fault",)).items()]
        lines += ["", f"## Conditions: {system}", "", *found.conditions, f"- Rounds: {', '.join(rounds)}"]
    path = directory / "failover.md"
    path.write_text("\n".join(lines) + "\n")
    return path
