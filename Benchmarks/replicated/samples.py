"""The result of each run, and the medians over rounds."""

import math
from dataclasses import dataclass, field
from statistics import median


@dataclass
class Sample:
    # apus, baseline, kafka or disk.
    system: str
    workload: str
    policy: str
    round: int
    figures: dict[str, float] = field(default_factory=dict)
    error: str | None = None


class Samples(list[Sample]):
    def values(self, system: str, workload: str, key: str, policy: str = "fsync") -> list[float]:
        runs = [each for each in self if (each.system, each.workload, each.policy) == (system, workload, policy)]
        return [run.figures[key] for run in runs if key in run.figures]

    def is_cold(self, system: str, workload: str, policy: str) -> bool:
        """Whether any run was on a JVM that was not warm."""
        return not all(self.values(system, workload, "is_warm", policy))

    def median(self, system: str, workload: str, key: str, policy: str = "fsync") -> float:
        """NaN if it was not measured, so that whatever is computed from it is NaN too."""
        return median(self.values(system, workload, key, policy) or [math.nan])
