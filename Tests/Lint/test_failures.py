"""Tests/Plugins/failures.py: only a timeout or a changed network gets a second run, and every failure is named."""

import os
import subprocess
import sys

import pytest

from Harness.apus_process import ROOT

SLOW, WRONG = "assert False, 'not within 60 s: healthy'", "assert [1] == [1, 2]"
INTERRUPTED = "assert not ['net::ERR_NETWORK_CHANGED']"
CASES = [([SLOW], True), ([SLOW, WRONG], False), ([SLOW] * 3, False), ([INTERRUPTED], True), ([INTERRUPTED, WRONG], False)]


@pytest.mark.parametrize(("bodies", "is_repeated"), CASES)
def test_which_files_run_again(tmp_path, bodies, is_repeated):
    for number, body in enumerate(bodies):
        (tmp_path / f"test_{number}.py").write_text(f"def test_it():\n    {body}\n")
    environment = os.environ | {"PYTHONPATH": str(ROOT / "Tests/Plugins"), "PHASE_LOG": "log"}
    command = [sys.executable, "-m", "pytest", "-p", "failures", "--slow-files=slow", "--rootdir=."]
    assert subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, check=False).returncode == 1
    assert (tmp_path / "slow").read_text() == (str(tmp_path / "test_0.py") if is_repeated else "")
    assert (tmp_path / "log").read_text().count("FAILED test_") == len(bodies)
