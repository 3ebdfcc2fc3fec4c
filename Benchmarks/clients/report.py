"""The report's Markdown tables. A run has a system, a client, a row, a round, and either figures or an error."""

import math
from dataclasses import dataclass
from statistics import median
from typing import Any

from Benchmarks.clients.rows import CLIENTS, ROWS
from Benchmarks.matrix.runs import Figure
from Benchmarks.replicated.kafka_system import WARM_COMPILER_SHARE
from Benchmarks.replicated.tables import SYSTEMS, spread, table
from Benchmarks.replicated.targets import divide
from Benchmarks.replicated.workloads import SUSTAINED_SHARE

Run = dict[str, Any]
RATE, CPU = "mb_per_second", "cpu_seconds_per_gb"
RATE_TARGET, CPU_TARGET, LIMIT_SHARE = 1.3, 0.5, 0.85
COLUMNS = {RATE: "MB/s", CPU: "Broker CPU s/GB", "cores": "Broker cores", "client_cores": "Client cores"}


@dataclass
class Cell:
    """The rounds of one system, client and row."""

    runs: list[Run]

    @property
    def has_failed(self) -> bool:
        return any("error" in run for run in self.runs)

    def values(self, key: str) -> list[float]:
        return [run["figures"][key] for run in self.runs if "error" not in run]

    def median(self, key: str) -> float:
        return median(self.values(key) or [math.nan])

    def shares(self) -> dict[str, float]:
        disk = divide(self.median("disk_mb_per_second"), self.median("disk_limit"))
        return {"disk": disk, "client": self.median("client_share"), "CPU": self.median("cpu_share")}

    def limits(self) -> list[str]:
        return [name for name, share in self.shares().items() if share >= LIMIT_SHARE]

    def notes(self) -> str:
        notes = [f"{name} limit" for name in self.limits()]
        if (share := self.median("consumed_share")) < SUSTAINED_SHARE:
            notes.append(f"consumers read {share:.0%}")
        if (share := self.median("compiler_share")) > WARM_COMPILER_SHARE:
            notes.append(f"{share:.0%} compiling")
        return ", ".join(notes + ["failed"] * self.has_failed)


def is_tie(ours: Cell, theirs: Cell, key: str) -> bool:
    return not Figure(ours.values(key)).is_apart_from(Figure(theirs.values(key)))


def ratio(ours: Cell, theirs: Cell, key: str) -> str:
    if ours.has_failed or theirs.has_failed:
        return "failed"
    return f"{ours.median(key) / theirs.median(key):.2f}" + (", tie" if is_tie(ours, theirs, key) else "")


def verdict(apus: Cell, kafka: Cell, key: str) -> str:
    if apus.has_failed or kafka.has_failed:
        return "-"
    if not all(kafka.values("is_warm")):
        return "Kafka was not warm"
    value = apus.median(key) / kafka.median(key)
    if (value >= RATE_TARGET if key == RATE else value <= CPU_TARGET) and not is_tie(apus, kafka, key):
        return "met"
    # Busy CPUs do not count, because the brokers use them too.
    limits = [name for name in apus.limits() if name != "CPU"]
    return f"met: {limits[0]} limit" if key == RATE and limits else "missed"


def render(runs: list[Run]) -> list[str]:
    against_kafka, against_baseline, figures = [], [], []
    for name in ([client, row.name] for client in CLIENTS for row in ROWS):
        cells = [Cell([run for run in runs if [run["client"], run["row"]] == name and run["system"] == system]) for system in SYSTEMS]
        apus, baseline, kafka = cells
        if apus.runs and kafka.runs:
            against_kafka.append([*name, *(column(apus, kafka, key) for key in (RATE, CPU) for column in (ratio, verdict))])
        if apus.runs and baseline.runs:
            against_baseline.append([*name, ratio(apus, baseline, RATE), ratio(apus, baseline, CPU)])
        for system, cell in zip(SYSTEMS, cells, strict=True):
            if cell.runs:
                shares = ["-" if math.isnan(share) else f"{share:.0%}" for share in cell.shares().values()]
                figures.append([*name, system, *(spread(cell.values(key)) for key in COLUMNS), *shares, cell.notes()])
    failures = [
        [run["client"], run["row"], run["system"], str(run["round"]), " ".join(run["error"].replace("|", "/").split())]
        for run in runs
        if "error" in run
    ]
    targets = ["Rate", f"At least {RATE_TARGET}, or {LIMIT_SHARE:.0%} of a limit", "CPU per GB", f"At most {CPU_TARGET}"]
    return [
        *table("Apus against Kafka", ["Client", "Row", *targets], against_kafka),
        *table("Apus against the baseline", ["Client", "Row", "Rate", "CPU per GB"], against_baseline),
        *table("Figures", ["Client", "Row", "Broker", *COLUMNS.values(), "Disk use", "Client use", "CPU use", "Notes"], figures),
        *table("Failed samples", ["Client", "Row", "Broker", "Round", "Error"], failures),
    ]
