"""The long run's bookkeeping, with a worker that fails where it is told to: no failure may get lost, and no seed be counted twice."""

import json
import subprocess
import sys

import pytest

from Harness.apus_process import ROOT
from test_conditions import REGRESSIONS, UNFIXED, passing, sim
from test_seeds import OPEN, SEEDS

SWEEP = ROOT / "Tests/Sweep"
# The failures up to this commit's line of the tally need no pin, because tests or mutants guard their bugs.
GUARDED_THROUGH = "682de34c"
WORKER = f"""#!{sys.executable}
import json, sys
first, count = (int(sys.argv[sys.argv.index(name) + 1]) for name in ("--seed", "--seeds"))
print(json.dumps(dict(pairs=[["rain", "fog"], ["fog", "wind"]], counters=["kill", "rot"])))
for seed in range(first, first + count):
    replay = f"apus sim run --seed {{seed}}" + " --conditions fog,rain" * (seed % 10 == 0)
    print(json.dumps(dict(replay=replay)))
    if seed in (9_000_007, 9_000_049):
        sys.exit("an invariant is broken")
    seconds, violations = {{9_000_003: 61.5, 9_000_210: 4}}.get(seed, 63), ["a record is lost"] * (seed == 9_000_210)
    print(json.dumps(dict(seed=seed, replay=replay, digest=1, virtual_seconds=seconds, violations=violations, coverage=dict(kill=2))))
"""


@pytest.fixture
def sweep(tmp_path):
    worker = tmp_path / "worker"
    worker.write_text(WORKER)
    worker.chmod(0o755)
    (tmp_path / "commit").write_text("abc")
    command = [sys.executable, SWEEP / "sweep.py", "--worker", worker, "--tally", tmp_path / "tally.tsv"]
    return lambda *arguments: subprocess.run([*command, *arguments], capture_output=True, text=True)


def test_failures_are_told_and_kept_and_the_next_run_goes_on(sweep, tmp_path):
    first = sweep("run", "--seeds", "250")
    assert first.returncode == 1
    assert "seed 9000007: the process ended (1): an invariant is broken\nagain: apus sim run --seed 9000007\n" in first.stdout
    assert "a record is lost\nagain: apus sim run --seed 9000210 --conditions fog,rain" in first.stdout
    second = sweep("run", "--seeds", "100")
    assert second.returncode == 0 and "100 seeds from 9000250" in second.stdout
    counted = "350 seeds, of which failed: 9000007, 9000049, 9000210"
    assert sweep("status").stdout.splitlines()[:2] == [f"in all: {counted}", f"on abc: {counted}"]
    (tmp_path / "commit").write_text("def")
    assert sweep("run", "--seeds", "50").returncode == 0
    assert sweep("status").stdout.splitlines()[:2] == [
        "in all: 400 seeds, of which failed: 9000007, 9000049, 9000210", "on def: 50 seeds, of which failed: none"]
    assert (tmp_path / "tally.tsv").read_text().splitlines()[1].split("\t")[3] == "61.5"


def test_seeds_that_run_again_count_for_the_new_commit_and_once(sweep, tmp_path):
    sweep("run", "--seeds", "200")
    (tmp_path / "commit").write_text("def")
    assert "50 seeds from 9000200" in sweep("run", "--seeds", "50").stdout
    assert "100 seeds from 9000050" in sweep("run", "--again", "9000050", "--seeds", "100").stdout
    assert "150 seeds from 9000150" in sweep("run", "--seeds", "150").stdout
    assert sweep("status").stdout.splitlines()[:2] == [
        "in all: 300 seeds, of which failed: 9000007, 9000049, 9000210", "on def: 250 seeds, of which failed: 9000210"]
    assert sweep("run", "--again", "9000051").returncode == sweep("run", "--again", "0").returncode == 2
    assert sweep("run", "--again", "9000350", "--seeds", "50").returncode == 2


def test_a_sum_over_several_commits_names_them(sweep, tmp_path):
    for commit in ("abc", "def", "ghi"):
        (tmp_path / "commit").write_text(commit)
        sweep("run", "--seeds", "100")
    assert sweep("status", "--since", "def").stdout.splitlines()[-1] == "on def or ghi: 200 seeds, of which failed: 9000210"
    assert sweep("status", "--since", "xyz").returncode == 2


def test_coverage_adds_up_until_the_commit_changes(sweep, tmp_path):
    for commit, count in ("abc", "5"), ("abc", "10"), ("def", "5"):
        (tmp_path / "commit").write_text(commit)
        sweep("run", "--seeds", "50")
        *table, counters = sweep("status").stdout.splitlines()[4:]
        assert [row.split() for row in table] == [["1", "fog"], ["2", "rain", count], ["3", "wind", "0", "-"]]
        assert counters == "counters that stayed at zero: rot"
    (tmp_path / "coverage.json").unlink()
    assert sweep("status").stdout.endswith("its coverage is not known\n")


def test_the_printed_command_repeats_a_drawn_run():
    possible, *lines = [json.loads(line) for line in sim("--draw --seed 1 --seeds 2").stdout.splitlines()]
    assert ["tiered-storage", "mirror"] in possible["pairs"] and ["adopted", "mirror"] not in possible["pairs"]
    assert len(lines) == 4 and lines[0]["replay"].split()[7:] != lines[2]["replay"].split()[7:]
    assert passing(lines[2]["replay"].removeprefix("apus sim run"))[0]["digest"] == lines[3]["digest"]


def test_a_worker_that_never_works_counts_for_nothing(sweep, tmp_path):
    (tmp_path / "worker").write_text("#!/bin/sh\nexit 3\n")
    done = sweep("run")
    assert done.returncode == 1 and "fails in every seed" in done.stderr and not (tmp_path / "tally.tsv").exists()


def test_nothing_is_begun_or_counted_after_an_interruption(sweep, tmp_path):
    (tmp_path / "worker").write_text(f"#!/bin/sh\necho begun >> {tmp_path}/starts\nkill -TERM $$\n")
    assert sweep("run", "--jobs", "1").returncode == 130
    assert (tmp_path / "starts").read_text() == "begun\n" and not (tmp_path / "tally.tsv").exists()


def test_nothing_is_begun_when_the_time_is_over(sweep):
    assert sweep("run", "--minutes", "0").stdout.startswith("0 seeds")


def test_builds_that_differ_are_found_out(sweep, tmp_path):
    apus = tmp_path / "apus"
    apus.write_text(WORKER.replace("digest=1", "digest=1 + (seed == 9_000_020)"))
    apus.chmod(0o755)
    done = sweep("compare", "--apus", apus)
    assert (done.returncode, done.stdout) == (1, "the builds differ in seeds [9000020]\n")


def test_every_seed_that_ever_failed_is_pinned_or_guarded():
    rows = [line.split("\t") for line in (SWEEP / "tally.tsv").read_text().splitlines()[1:]]
    unguarded = rows[[row[2] for row in rows].index(GUARDED_THROUGH) + 1 :]
    assert {int(seed) for row in unguarded for seed in row[-1].split()} <= {seed for seed, *_ in SEEDS + OPEN + REGRESSIONS + UNFIXED}
