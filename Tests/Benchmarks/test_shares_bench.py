"""`Benchmarks/run shares`."""

import os
import re
import subprocess
import sys

import pytest

from Benchmarks.shares import bench
from Benchmarks.shares.failover import longest_pause


@pytest.mark.parametrize(("deliveries", "shown"), [([1, 13, 14], "3.00"), ([10.5, 14.5], "4.00"), ([11], "over 4.00"), ([], "over 5.00")])
def test_the_pause_is_the_longest_gap_after_the_kill(deliveries, shown):
    assert str(longest_pause(deliveries, killed=10, end=15)) == shown


def test_a_run_replaces_only_its_part_of_the_report(tmp_path):
    for lines in (["# A", "old"], ["# B", "kept"], ["# A", "new"]):
        bench.replace_part(tmp_path / "report.md", lines)
    assert (tmp_path / "report.md").read_text() == "# A\nnew\n\n# B\nkept\n"


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "row"),
    [("--workers 10 --seconds 1 --backlog 2000000", r"\| 10 \| Apus \| [1-9].* \| 0 \|"), ("--failover", r"share coordinator \| \d")],
    ids=["throughput", "failover"],
)
def test_a_short_run(tmp_path, options, row):
    command = [sys.executable, bench.__file__, "--rounds", "1", "--directory", tmp_path, "--output", tmp_path / "report.md"]
    subprocess.run([*command, *options.split()], check=True, env={**os.environ, "KAFKA_HOME": ""})
    assert re.search(row, (tmp_path / "report.md").read_text())
