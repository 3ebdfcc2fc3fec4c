"""`make cluster`. Its ports are fixed, so that no other cluster may run beside it: this file has none."""

import os
import subprocess

import pytest

from Harness.apus_process import BINARY

pytestmark = pytest.mark.serial


def test_make_cluster(tmp_path):
    script = os.path.join(os.path.dirname(__file__), "three.sh")
    environment = {**os.environ, "APUS": str(BINARY), "CLUSTER_DATA": str(tmp_path / "data")}
    up = subprocess.run([script, "up"], capture_output=True, text=True, timeout=120, env=environment)
    try:
        if "in use" in up.stderr:
            pytest.skip(up.stderr.strip())
        assert up.returncode == 0, up.stdout + up.stderr
        assert ": healthy" in up.stdout and "APUS_BOOTSTRAP=" in up.stdout
        again = subprocess.run([script, "up"], capture_output=True, text=True, timeout=60, env=environment)
        assert again.returncode == 0, again.stderr
    finally:
        down = subprocess.run([script, "down"], capture_output=True, text=True, timeout=120, env=environment)
    assert down.returncode == 0, down.stderr
    assert not list((tmp_path / "data").glob("*.pid"))
