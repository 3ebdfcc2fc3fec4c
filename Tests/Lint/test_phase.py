""".ci/phase, which times the steps of CI."""

import os
import re
import subprocess
from pathlib import Path

import pytest

PHASE = Path(__file__).resolve().parents[2] / ".ci/phase"


@pytest.mark.parametrize(("status", "ending"), [(0, ""), (3, ", failed")])
def test_a_phase_keeps_its_exit_status_and_logs_its_time(tmp_path, status, ending):
    log = tmp_path / "phases"
    command = [PHASE, "two words", "sh", "-c", f"echo output; exit {status}"]
    done = subprocess.run(command, env=os.environ | {"PHASE_LOG": str(log)}, capture_output=True, text=True, check=False)
    assert done.returncode == status and done.stdout == "output\n" + log.read_text()
    assert re.fullmatch(rf"phase two words +\d+\.\d min, +\d+\.\d min of CPU time{ending}\n", log.read_text())
