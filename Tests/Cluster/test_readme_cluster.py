"""Runs the manual's `sh cluster` blocks, each page against a new `make cluster`, and the tutorial."""

import os
import re
import subprocess

import pytest

from examples import skip_if_in_use
from Harness.apus_process import BINARY, ROOT
from manual import PAGES, blocks, check_output, script
from tutorial import follow_tutorial

SCRIPT = ROOT / "Tests/Cluster/three.sh"

pytestmark = pytest.mark.serial


def run_page(page, directory):
    """Returns the output."""
    skip_if_in_use(*range(9092, 9098), *range(9644, 9647))
    text = script(page, "sh cluster")
    if not text.startswith("make cluster"):
        text = "make cluster\n" + text
    # The same script, but with the binary that is tested.
    text = text.replace("make cluster-down", f"'{SCRIPT}' down").replace("make cluster", f"'{SCRIPT}' up")
    environment = {
        **os.environ,
        "APUS": str(BINARY),
        "APUS_BOOTSTRAP": "127.0.0.1:9092",
        "PATH": f"{BINARY.parent}:{os.environ['PATH']}",
    }
    try:
        done = subprocess.run(["bash", "-euxo", "pipefail", "-c", text], cwd=directory, env=environment, capture_output=True, text=True,
                              timeout=240)
    finally:
        subprocess.run([SCRIPT, "down"], cwd=directory, env=environment, timeout=120)
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
    check_output(page, "sh cluster", done.stdout)
    return done.stdout


def test_the_tutorial(tmp_path):
    follow_tutorial(BINARY, tmp_path)


def test_the_cluster_of_the_readme(tmp_path):
    assert len(blocks("README.md", "sh cluster")) >= 4
    output = run_page("README.md", tmp_path)
    assert ": healthy" in output and re.search(r"^\s*2000$", output, re.MULTILINE), output
    assert "exit 1: 0 is healthy" in output and "its process is dead" in output
    assert re.search(r"leader 1 -> [23]", output), output


@pytest.mark.parametrize("page", [page for page in PAGES if page != "README.md" and blocks(page, "sh cluster")])
def test_cluster_commands_of(page, tmp_path):
    assert ": healthy" in run_page(page, tmp_path)
