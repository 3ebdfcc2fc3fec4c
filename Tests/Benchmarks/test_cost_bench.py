"""The cost benchmark: its report, its input, and one short run of each case."""

import subprocess

import pytest

from Benchmarks import conditions
from Benchmarks.cost import bench
from Benchmarks.cost.cases import CASES
from Benchmarks.replicated.samples import Sample, Samples
from Harness.apus_process import BINARY, ROOT


@pytest.fixture
def on_disk(monkeypatch):
    monkeypatch.setattr(conditions, "file_system", lambda _: "ext4")


def test_the_report_compares_binaries_and_shows_failures():
    samples = Samples(Sample("apus", "sessions", "fsync", 1, {"ratio": ratio}) for ratio in (1.0, 1.1, 3.0))
    samples += [Sample("baseline", "sessions", "fsync", 1, {"ratio": 12}), Sample("apus", "record", "fsync", 1, error="no\nleader")]
    text = "\n".join(bench.render(samples, with_targets=True))
    assert "against none | 1.10 (1.00-3.00) | 12.0 | at most 1.2: met |" in text
    assert "against the C program | - | - | at most 3: not measured |" in text
    assert "| record | apus | no leader |" in text
    assert "at most" not in "\n".join(bench.render(samples, with_targets=False))


@pytest.mark.parametrize("arguments", ["", "--quick", "--only start", "--rounds 1", "--seconds 1", f"--baseline {BINARY}"])
def test_only_a_full_run_replaces_the_result(on_disk, arguments):
    assert bench.parse(arguments.split()).replaces_result == (not arguments)


@pytest.mark.parametrize(
    ("arguments", "message"), [("--only nothing", "invalid choice"), ("--rounds 0", "at least 1"), ("--baseline /", "not an executable")]
)
def test_bad_input(on_disk, capsys, arguments, message):
    with pytest.raises(SystemExit):
        bench.parse(arguments.split())
    assert message in capsys.readouterr().err


@pytest.mark.long
@pytest.mark.serial
@pytest.mark.parametrize("name", CASES)
def test_each_case_fills_its_rows(name, tmp_path):
    report = tmp_path / "report.md"
    command = [ROOT / "Benchmarks/run", "cost", "--quick", "--seconds=0.3", "--only", name, "--directory", tmp_path, "--output", report]
    subprocess.run(command, check=True)
    rows = [line for line in report.read_text().splitlines() if line.startswith(f"| `{name}` |")]
    assert len(rows) == len(CASES[name].rows)
    # Counting system calls needs perf.
    assert [row for row in rows if row.endswith("| - |") and " calls " not in row] == []
