"""The security benchmark runs and reports every figure. Its values are not checked."""

import re
import subprocess

import pytest

from Harness.apus_process import ROOT


@pytest.mark.long
@pytest.mark.serial
def test_the_report_has_every_ratio(tmp_path):
    command = [ROOT / "Benchmarks/run", "security", "--rounds=1", "--seconds=0.3", "--quota-seconds=2", "--directory", tmp_path]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    rows = re.findall(r"^\| ([\w-]+) \|.* \d+\.\d\d \|$", done.stdout, re.MULTILINE)
    assert rows == ["bulk"] * 3 + ["small"] * 3 + ["kill-leader", "kill-leader-and-controller", "producer", "consumer"]
