"""The long run's bookkeeping, with a worker that fails where it is told to: no failure may get lost, and no seed be counted twice."""

import subprocess
import sys

import pytest

from Harness.apus_process import ROOT
from test_conditions import REGRESSIONS
from test_seeds import OPEN, SEEDS

SWEEP = ROOT / "Tests/Sweep"
# The failures up to this commit's line of the tally need no pin, because tests or mutants guard their bugs.
GUARDED_THROUGH = "682de34c"
WORKER = f"""#!{sys.executable}
import sys
first, count = (int(sys.argv[sys.argv.index(name) + 1]) for name in ("--seed", "--seeds"))
for seed in range(first, first + count):
    if seed in (9_000_007, 9_000_049):
        sys.exit("an invariant is broken")
    print(seed, 1, {{9_000_003: 61.5, 9_000_210: 4}}.get(seed, 63), "a record is lost" * (seed == 9_000_210), sep="\\t")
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
    assert "seed 9000007: the process ended (1): an invariant is broken" in first.stdout
    assert "a record is lost\nagain: apus sim run --seeds 1 --seed 9000210 --seconds 75 --load mixed --nodes 5" in first.stdout
    second = sweep("run", "--seeds", "100")
    assert second.returncode == 0 and "100 seeds from 9000250" in second.stdout
    counted = "350 seeds, of which failed: 9000007, 9000049, 9000210"
    assert sweep("status").stdout == f"in all: {counted}\non abc: {counted}\n"
    (tmp_path / "commit").write_text("def")
    assert sweep("run", "--seeds", "50").returncode == 0
    assert sweep("status").stdout.splitlines() == [
        "in all: 400 seeds, of which failed: 9000007, 9000049, 9000210", "on def: 50 seeds, of which failed: none"]
    assert (tmp_path / "tally.tsv").read_text().splitlines()[1].split("\t")[3] == "61.5"


def test_seeds_that_run_again_count_for_the_new_commit_and_once(sweep, tmp_path):
    sweep("run", "--seeds", "200")
    (tmp_path / "commit").write_text("def")
    assert "50 seeds from 9000200" in sweep("run", "--seeds", "50").stdout
    assert "100 seeds from 9000050" in sweep("run", "--again", "9000050", "--seeds", "100").stdout
    assert "150 seeds from 9000150" in sweep("run", "--seeds", "150").stdout
    assert sweep("status").stdout.splitlines() == [
        "in all: 300 seeds, of which failed: 9000007, 9000049, 9000210", "on def: 250 seeds, of which failed: 9000210"]
    assert sweep("run", "--again", "9000051").returncode == sweep("run", "--again", "0").returncode == 2
    assert sweep("run", "--again", "9000350", "--seeds", "50").returncode == 2


def test_a_sum_over_several_commits_names_them(sweep, tmp_path):
    for commit in ("abc", "def", "ghi"):
        (tmp_path / "commit").write_text(commit)
        sweep("run", "--seeds", "100")
    assert sweep("status", "--since", "def").stdout.splitlines()[-1] == "on def or ghi: 200 seeds, of which failed: 9000210"
    assert sweep("status", "--since", "xyz").returncode == 2


def test_later_seeds_have_all_faults(sweep, tmp_path):
    (tmp_path / "worker").write_text(WORKER.replace("9_000_007", "9_025_299, 9_025_300"))
    (tmp_path / "tally.tsv").write_text("first_seed\tseeds\tcommit\tleast_virtual_seconds\tfailed\n9025250\t0\tabc\t63\t\n")
    told = sweep("run", "--seeds", "100").stdout
    assert "--seed 9025299 --seconds 75 --load mixed\n" in told and "--seed 9025300 --seconds 75 --load mixed --faults all\n" in told


def test_later_chunks_have_lasting_conditions(sweep, tmp_path):
    (tmp_path / "worker").write_text(WORKER.replace("9_000_007", "9_296_199, 9_296_250, 9_296_300"))
    (tmp_path / "tally.tsv").write_text("first_seed\tseeds\tcommit\tleast_virtual_seconds\tfailed\n9296150\t0\tabc\t63\t\n")
    output = sweep("run", "--seeds", "200").stdout
    assert "--seed 9296199 --seconds 75 --load mixed --faults all\n" in output
    assert "--seed 9296250 --seconds 75 --load varied --faults all --conditions slow-sync\n" in output
    assert "--seed 9296300 --seconds 75 --load mixed --faults all --conditions log-dirs\n" in output


def test_some_chunks_run_an_adopted_cluster(sweep, tmp_path):
    (tmp_path / "worker").write_text(WORKER.replace("9_000_007", "9_301_349, 9_301_350"))
    (tmp_path / "tally.tsv").write_text("first_seed\tseeds\tcommit\tleast_virtual_seconds\tfailed\n9301300\t0\tabc\t63\t\n")
    commands = [line for line in sweep("run", "--seeds", "100").stdout.splitlines() if "--seed 93013" in line]
    assert {("--seed 9301350" in line, "adopted" in line) for line in commands} == {(False, False), (True, True)}


def test_only_new_seeds_have_tiered_storage(sweep, tmp_path):
    (tmp_path / "worker").write_text(WORKER.replace("9_000_007", "9_304_299, 9_304_300"))
    (tmp_path / "tally.tsv").write_text("first_seed\tseeds\tcommit\tleast_virtual_seconds\tfailed\n9304250\t0\tabc\t63\t\n")
    commands = [line for line in sweep("run", "--seeds", "100").stdout.splitlines() if "--seed 9304" in line]
    assert ["tiered-storage" in line for line in commands] == [False, True]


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
    apus.write_text("""#!/bin/sh\ncase "$*" in *9304550*) echo '{"digest": "2"}';; *) echo '{"digest": "1"}';; esac\n""")
    apus.chmod(0o755)
    done = sweep("compare", "--apus", apus)
    assert (done.returncode, done.stdout) == (1, "the builds differ in seeds [9304550]\n")


def test_every_seed_that_ever_failed_is_pinned_or_guarded():
    rows = [line.split("\t") for line in (SWEEP / "tally.tsv").read_text().splitlines()[1:]]
    unguarded = rows[[row[2] for row in rows].index(GUARDED_THROUGH) + 1 :]
    assert {int(seed) for row in unguarded for seed in row[-1].split()} <= {seed for seed, *_ in SEEDS + OPEN + REGRESSIONS}
