"""The saved results of each system, and the table and plot that merge them."""

import json
from collections.abc import Iterator
from dataclasses import asdict, astuple, dataclass, fields
from pathlib import Path

from .clients import LIBRARIES, PROFILES
from .faults import FAULTS
from .history import Sample
from .plot import plot
from .summary import TARGET_SECONDS, grouped, shown_pauses, shown_share, totals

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


def row_filters() -> Iterator[tuple[list[str], dict[str, object]]]:
    """The labels of each row, and the fields that select its samples."""
    for fault in FAULTS:
        yield [f"**{fault}**", "**all**", "**all**"], {"fault": fault}
        if fault != "none":
            yield [fault, "raw requests", "produce"], {"fault": fault, "library": "raw"}
            for library in LIBRARIES:
                for operation in OPERATIONS:
                    yield [fault, library, operation], {"fault": fault, "library": library, "operation": operation}


def table(systems: dict[str, list[Sample]]) -> Iterator[str]:
    profiles = [profile for profile in PROFILES if any(sample.profile == profile for samples in systems.values() for sample in samples)]
    titles = ["Fault", "Client", "Operation"]
    for system in systems:
        titles += [*(f"{system}, {profile} clients" for profile in profiles), f"{system}: lost / duplicated / reordered"]
    yield f"| {' | '.join(titles)} |"
    yield "|" + "---|" * len(titles)
    records = {system: [(asdict(sample), sample) for sample in samples] for system, samples in systems.items()}
    for labels, wanted in row_filters():
        cells = []
        for pairs in records.values():
            samples = [sample for record, sample in pairs if wanted.items() <= record.items()]
            clients = [sample for sample in samples if sample.library != "raw"]
            by_profile = grouped(samples if "library" in wanted else clients, ("profile",))
            for group in (by_profile.get((profile,)) for profile in profiles):
                cells.append(f"{' / '.join(shown_pauses(group))} ({shown_share(group)} of {len(group)})" if group else "")
            has_records = any(sample.operation != "commit" for sample in clients)
            cells.append(" / ".join(totals(clients, "lost", "duplicated", "reordered")) if has_records else "")
        if any(cells):
            yield f"| {' | '.join([*labels, *cells])} |"


def write_report(directory: Path) -> Path:
    results = {system.title(): found for system in ("apus", "kafka") if (found := Results.load(directory, system)).samples}
    systems = {system: found.samples for system, found in results.items()}
    plot(systems, directory / "failover.svg")
    lines = [
        "# Failover",
        "",
        "![The pause of each client, by fault](failover.svg)",
        "",
        f"Cells are pauses in seconds, p50 / p90 / maximum, and the share of samples that resumed within {TARGET_SECONDS} s.",
        "A sample is one client's longest gap between two acknowledgements, deliveries or commits in one round.",
        "`>` marks a client that was still waiting when the round ended. `none` is the pause without a fault.",
        "Without idempotence, producers may duplicate and reorder records, and aiokafka defaults to `acks=1`, which may lose them.",
        "`Docs/benchmarks.md` explains the faults, the clients and their settings.",
        "",
        *table(systems),
    ]
    for system, found in results.items():
        lines += ["", f"## Conditions: {system}", "", *found.conditions]
    path = directory / "failover.md"
    path.write_text("\n".join(lines) + "\n")
    return path
