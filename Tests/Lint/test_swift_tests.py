""".ci/swift-tests, which runs each module's Swift tests in its own process."""

import subprocess

import pytest

from Harness.apus_process import ROOT

BUNDLE = """#!/bin/sh
case "$*" in
  *--list-tests) printf 'A.Suite/one()\\nB.Suite/one()\\nB.two()\\nLive.one()\\n' ;;
  *^A*) {a} ;;
  *) echo Test run with 2 tests ;;
esac
"""


@pytest.mark.parametrize(("a", "passes"), [
    ("echo Test run with 1 test", True), ("echo Test run with 1 test; exit 1", False), ("echo Test run with 0 tests", False),
    ("kill -9 $$", False),
])
def test_every_module_runs_once_and_must_pass(tmp_path, a, passes):
    bundle = tmp_path / "bundle"
    bundle.write_text(BUNDLE.format(a=a))
    bundle.chmod(0o755)
    done = subprocess.run([ROOT / ".ci/swift-tests", bundle, "^Live"], capture_output=True, text=True)
    assert (done.returncode == 0, "A failed" not in done.stderr) == (passes, passes)
    assert done.stdout.count("B: Test run") == 1 and "Live" not in done.stdout
