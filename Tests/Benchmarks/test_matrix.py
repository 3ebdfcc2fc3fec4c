"""The matrix of `make bench`, with a workload or two for an instant: it measures, goes on, and says what failed."""

import json
import os
import re
import signal
import subprocess
import sys
import time

from Benchmarks.matrix import plan
import pytest
from Benchmarks.matrix import run as matrix
from Harness.apus_process import BINARY, ROOT, Apus
from Benchmarks.matrix.runs import Figure


def start(output, *arguments, binary=BINARY):
    command = [ROOT / "Benchmarks/run", "matrix", "--quick", "--seconds", "0.2", "--output", output, *arguments]
    return subprocess.Popen([*map(str, command)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                            env={**os.environ, "BROKER_BINARY": str(binary)})


def finish(process):
    output, errors = process.communicate(timeout=240)
    return process.returncode, output, errors


@pytest.fixture
def output(tmp_path):
    """Brokers' directories are under .build whatever this is: only a disk can be measured."""
    if subprocess.run(["stat", "-f", "-c", "%T", ROOT / ".build"], capture_output=True, text=True).stdout.strip() in ("tmpfs", "ramfs"):
        pytest.skip("the repository is in memory")
    return tmp_path / "results"


def test_a_workload_beside_a_running_broker(output, tmp_path):
    with Apus(tmp_path / "peer") as peer:
        code, text, errors = finish(start(output, "--only", "flush os", "--rounds", "2", "--peer", f"other={peer.address}"))
    assert code == 0, errors
    lines = (output / "runs.jsonl").read_text().splitlines()
    runs = [json.loads(line) for line in lines[1:]]
    assert [(run["system"], run["round"]) for run in runs] == [("apus", 1), ("other", 1), ("apus", 2), ("other", 2)]
    for run in runs:
        # As much is read as was written, as often as it takes.
        assert run["read"]["records"] == run["read"]["passes"] * run["produce"]["records"] > 0
        assert run["produce"]["broker_cpu_seconds"] > 0 and run["peak_mib"] > 10
    # Medians, spread and the ratio to Apus.
    assert re.search(r"\| flush os \| other \| [\d.,]+ \([\d.,]+-[\d.,]+\) \*\*x[\d.,]+\*\* \|", text)
    picture = (output / "throughput.svg").read_text()
    assert "prefers-color-scheme: dark" in picture and "flush os" in picture


@pytest.mark.long
def test_a_run_that_was_killed_goes_on(output):
    first = start(output, "--only", "flush os", "--rounds", "2")
    assert "round 1 of 2, flush os, apus" in first.stderr.readline()
    first.send_signal(signal.SIGKILL)
    first.wait()
    # Its broker has ended with it.
    time.sleep(0.5)
    left = subprocess.run(["pgrep", "--full", f"bench.{first.pid}.matrix"], capture_output=True, text=True).stdout
    assert left == ""
    code, _, errors = finish(start(output, "--only", "flush os", "--rounds", "2"))
    assert code == 0 and "resuming after 1 runs" in errors
    assert len((output / "runs.jsonl").read_text().splitlines()) == 3
    assert not (ROOT / f".build/bench.{first.pid}.matrix").exists()


@pytest.mark.long
def test_a_finished_run_is_not_resumed(output):
    for _ in range(2):
        code, _, errors = finish(start(output, "--only", "flush os", "--rounds", "1"))
        assert code == 0 and "round 1 of 1, flush os, apus" in errors and "resuming" not in errors


@pytest.mark.parametrize("arguments, is_finished, directory", [
    ([], True, "Benchmarks/results/matrix"),
    (["--compare"], True, "Benchmarks/results/compare"),
    ([], False, ".build/bench-matrix"),
    (["--quick", "--compare"], True, ".build/bench-quick"),
    (["--only", "base"], True, ".build/bench-partial"),
    (["--rounds", "1"], True, ".build/bench-partial"),
    (["--seconds", "1"], True, ".build/bench-partial"),
])
def test_only_a_full_run_replaces_the_result(monkeypatch, arguments, is_finished, directory):
    monkeypatch.setattr(sys, "argv", ["run.py", *arguments])
    assert matrix.report_directory(matrix.parse(), is_finished) == ROOT / directory


def test_a_workload_that_fails_is_reported(output, tmp_path):
    """Three brokers cannot start here; what needs one is measured all the same."""
    broken = tmp_path / "apus"
    broken.write_text(f'#!/bin/sh\ncase "$*" in *node.id=3*) echo "no third today" >&2; exit 1 ;; esac\nexec {BINARY} "$@"\n')
    broken.chmod(0o755)
    code, text, errors = finish(start(output, "--only", "3 brokers", "--only", "flush os", "--rounds", "1", binary=broken))
    assert code == 1
    assert "- 3 brokers, apus, round 1: `" in text and "no third today" in text
    assert re.search(r"^\| flush os \| [\d.,]+ \|", text, re.MULTILINE)


@pytest.mark.parametrize("arguments, says", [
    (["--peer", "localhost:9092"], "expected NAME=HOST:PORT"),
    (["--peer", "kafka=127.0.0.1:1"], "no Kafka broker responds at 127.0.0.1:1"),
    (["--only", "nothing of the kind"], "no workload has nothing of the kind in its name"),
])
def test_bad_input(output, arguments, says):
    code, _, errors = finish(start(output, *arguments))
    assert code != 0 and says in errors and "Traceback" not in errors


def test_figures_are_only_different_if_no_run_lies_among_the_others():
    low, high, between = Figure([3, 1, 2]), Figure([4, 5, 6]), Figure([2, 5])
    assert (low.median, low.least, low.most) == (2, 1, 3)
    assert low.is_apart_from(high) and high.is_apart_from(low)
    assert not between.is_apart_from(low) and not high.is_apart_from(between)


def test_every_workload_has_a_name_of_its_own():
    names = [cell.name for cell in plan.cells(is_quick=False, others=True)]
    assert len(names) == len(set(names))
    assert {cell.name for cell in plan.cells(True, True)} <= set(names)
