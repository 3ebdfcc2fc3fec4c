"""`Docker/chaos up --local --secure`."""

import os
import re

import pytest

from beds import Bed
from Harness.apus_process import BINARY
from Harness.lab import unavailable


@pytest.mark.long
def test_the_secured_bed_requires_a_login_and_survives_a_kill(tmp_path):
    if reason := unavailable():
        pytest.skip(reason)
    bed = Bed({"BED_DIRECTORY": str(tmp_path / "bed"), "DOCKER": "no-container-engine", "COMPOSE_PROJECT_NAME": f"apus-none-{os.getpid()}"})
    try:
        output = bed.up("--local", "--secure")
        assert bed.run(BINARY, "topic", "list", "--timeout", "2s").returncode == 1
        bed.environment["APUS_COMMAND_CONFIG"] = re.search(r"APUS_COMMAND_CONFIG=(\S+)", output)[1]
        bed.chaos("kill", "apus-1")
        assert len(bed.apus("consume", "orders", "--count", 5).splitlines()) == 5
        bed.chaos("heal")
        bed.wait_until_healthy()
    finally:
        bed.chaos("down")
