"""Simulated clusters on the release build: every fault, load and cluster shape, and the seeds that are pinned for a bug.

A seed that fails prints its trace, and the command that repeats it.
"""

import json
import re
import subprocess
from collections import Counter

import pytest

from Harness.apus_process import BINARY

# Each case is (seed, nodes, seconds, load, faults). These seeds reach no particular bug.
SAMPLES = [
    (1, 1, 40, "busy", ["all"]),
    (2, 3, 60, "busy", ["all"]),
    (3, 5, 60, "busy", ["all"]),
    (4, 3, 75, "varied", ["all"]),
    (5, 5, 75, "varied", ["all"]),
    (6, 3, 75, "groups", ["all"]),
    (7, 3, 75, "migration", ["all"]),
    (8, 3, 75, "mixed", ["all"]),
    (9, 3, 75, "mixed", ["all"]),
    (10, 5, 75, "mixed", ["all"]),
    (11, "separate", 75, "mixed", ["all"]),
    # Faults that seldom take effect. If the coverage test below misses one after a change, try other seeds.
    (12, 3, 30, "varied", ["upgrade"]),
    (13, 3, 40, "busy", ["rot"]),
    (15, 3, 50, "varied", ["new-disk"]),
    (20, 5, 50, "varied", ["kill", "reassign", "upkeep"]),
]
# Seeds whose bug is fixed, and has no unit test or mutant yet.
SEEDS = []
# These fail still. Whoever mends one moves it up.
OPEN = []


# By what a run's coverage shows that there was such trouble.
SIGNS = {
    "kill": "kill", "power": "power-loss", "crash-at-write": "crash-at-write", "power-at-write": "power-at-write", "restart": "restart",
    "rolling": "rolling-restart", "pause": "pause", "full-disk": "full-disk", "slow-disk": "slow-disk", "disk-error": "disk-error",
    "isolate": "isolation", "cut": "cut-wire", "slow-wire": "slow-wire", "reset": "reset", "reassign": "reassignment",
    "elect": "election-asked", "topics": "topic-deleted", "clock": "clock-error", "blackout": "blackout", "bit-flip": "bit-flip",
    "reassign-kill": "reassign-kill", "voters": "voter-change", "unclean": "unclean-topic", "upgrade": "quorum-raised", "rot": "rot",
    "new-disk": "new-disk", "upkeep": "replanned",
}
# What all seeds of this file went through, by seed.
coverage = {}


def sim(*arguments):
    return subprocess.run([BINARY, "sim", "run", *map(str, arguments)], capture_output=True, text=True)


@pytest.mark.parametrize(("seed", "nodes", "seconds", "load", "faults"), SAMPLES + SEEDS, ids=[str(seed) for seed, *_ in SAMPLES + SEEDS])
def test_all_invariants_hold(seed, nodes, seconds, load, faults):
    cluster = ["--roles" if nodes == "separate" else "--nodes", nodes]
    done = sim("--seeds", 1, "--seed", seed, *cluster, "--seconds", seconds, "--load", load, "--faults", ",".join(faults), "--json")
    assert done.stdout, done.stderr
    report = json.loads(done.stdout.splitlines()[0])
    story = "\n".join([*report["trace"][-150:], report["world"], *report["violations"], "again: " + report["replay"]])
    assert done.returncode == 0 and report["good"], story
    coverage[seed] = report["coverage"]


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="found, and not mended yet")
@pytest.mark.parametrize("case", OPEN, ids=[str(seed) for seed, *_ in OPEN])
def test_what_is_open(case):
    test_all_invariants_hold(*case)


@pytest.mark.long
def test_there_was_every_kind_of_trouble():
    """A simulation in which nothing happens proves nothing."""
    if len(coverage) < len(SAMPLES + SEEDS):
        pytest.skip("not all seeds were run, or not all are good")
    total = sum((Counter(each) for each in coverage.values()), Counter())
    assert [kind for kind, sign in SIGNS.items() if not total[sign]] == []
    # Whoever adds a kind gives it a sign. One is there only where it is asked for.
    kinds = re.search("valid values: (.*), none", sim("--faults", "hail").stderr, re.DOTALL)[1]
    assert set(re.split(r",\s+", kinds)) == {*SIGNS, "slow-opening"}


@pytest.mark.long
def test_with_upkeep_leaders_are_balanced_unasked():
    def elections(faults):
        lines = sim("--seeds", 12, "--seed", 1, "--load", "varied", "--faults", faults, "--json").stdout.splitlines()[:12]
        return sum(json.loads(line)["coverage"].get("preferred-election", 0) for line in lines)

    assert elections("kill") == 0 < elections("kill,upkeep")


def test_a_run_without_trouble_can_be_shown_again():
    report = json.loads(sim("--seeds", 1, "--seed", 1, "--nodes", 1, "--seconds", 20, "--faults", "none", "--json").stdout.splitlines()[0])
    assert report["replay"].endswith("--faults none")
    again = subprocess.run([BINARY, *report["replay"].split()[1:], "--json"], capture_output=True, text=True)
    assert json.loads(again.stdout.splitlines()[0])["digest"] == report["digest"]


def test_every_seed_tells_its_story_where_it_is_asked_to():
    """Also where other processes run them."""
    done = sim("--seeds", 2, "--seed", 1, "--jobs", 2, "--nodes", 1, "--seconds", 20, "--faults", "none", "--verbose")
    assert done.returncode == 0, done.stderr
    assert done.stdout.index("life 1 begins") < done.stdout.index("seed 1: all invariants held") < done.stdout.index("seed 2: all")
    assert done.stdout.count("life 1 begins") == 2
