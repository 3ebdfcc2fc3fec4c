"""The committed counts, and the rules for comparing and changing them."""

import json
import mmap
import platform
import re
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path

from Benchmarks.instructions_guard.measurement import Counts

COMMITTED = Path(__file__).with_name("counts.json")
TOLERANCE = 0.03
ATTEMPTS = 3
# From the symbol of ServerEnvironment.mutant, which only the test build has.
TEST_BUILD_SYMBOL = re.compile(rb"\$s6Server0A11EnvironmentC\w*6mutantSSSgvg")


def is_test_build(binary: Path) -> bool:
    with binary.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return bool(TEST_BUILD_SYMBOL.search(content))


def toolchain() -> str:
    output = subprocess.run(["swift", "--version"], capture_output=True, text=True, check=True).stdout if shutil.which("swift") else ""
    version = re.search(r"Swift version (\S+)", output)
    return f"Swift {version[1] if version else 'unknown'} on {platform.machine()}"


def combine(runs: list[Counts], choose: Callable[[list[float]], float]) -> Counts:
    return {row: {metric: choose([run[row][metric] for run in runs]) for metric in counts} for row, counts in runs[0].items()}


@dataclass(frozen=True)
class Thresholds:
    toolchain: str
    per_request: Counts
    # Each has a reason and the changes that it allowed, oldest first.
    raises: list[dict[str, object]]

    @staticmethod
    def read(path: Path = COMMITTED) -> "Thresholds":
        return Thresholds(**json.loads(path.read_text()))

    def write(self, path: Path = COMMITTED) -> None:
        path.write_text(json.dumps(asdict(self), indent=2) + "\n")

    def why_not_comparable(self, binary: Path) -> str | None:
        if not is_test_build(binary):
            return f"the committed counts are for the test build, which {binary} is not"
        if (current := toolchain()) != self.toolchain:
            return f"the committed counts are for {self.toolchain}, not {current}"
        return None

    def rises(self, counts: Counts, tolerance: float = TOLERANCE) -> list[str]:
        return [
            f"{row}: {metric} per request rose from {old:,.10g} to {counts[row][metric]:,.10g}"
            for row in counts for metric, old in self.per_request.get(row, {}).items() if counts[row][metric] > old * (1 + tolerance)
        ]

    def confirmed(self, measure: Callable[[], Counts]) -> Counts:
        """Measures again while a count is too high, and returns the lowest of each."""
        runs = [measure()]
        while self.rises(combine(runs, min)) and len(runs) < ATTEMPTS:
            runs.append(measure())
        return combine(runs, min)

    def updated(self, counts: Counts, measured_with: str, reason: str) -> "Thresholds":
        """Without a reason no count rises, not even within the tolerance: small rises would add up unnoticed."""
        moved = [f"{measured_with} replaces {self.toolchain}"] if measured_with != self.toolchain else []
        if reason.strip() and (changes := moved + self.rises(counts, tolerance=0)):
            return Thresholds(measured_with, counts, [*self.raises, {"reason": reason.strip(), "changes": changes}])
        if changes := moved + self.rises(counts):
            raise ValueError("\n".join([*changes, "Nothing was written. Give the reason with --reason."]))
        return Thresholds(self.toolchain, combine([counts, counts | self.per_request], min), self.raises)
