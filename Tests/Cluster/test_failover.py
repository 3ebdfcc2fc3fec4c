"""A few rounds of each fault of `producer_failover.py`: that nothing acknowledged is lost, and that the times are not absurd. The measurement
itself, with many rounds, is `Benchmarks/run producer-failover`."""

import json
import os
import subprocess

import pytest

from Benchmarks.producer_failover import FAULTS
from Harness.apus_process import ROOT
from Harness.lab import unavailable

RUN = ROOT / "Benchmarks/run"
ROUNDS = int(os.environ.get("FAILOVER_ROUNDS", 1))
# Of one partition, in any round. Far above what is measured, for a loaded machine must not fail the test, but below what a client that
# waits for a node that is gone would show: its own wait for an answer is a minute, and Kafka's session of a broker 9 s.
LIMIT_MS = 5_000

pytestmark = pytest.mark.serial


def run(tmp_path, *arguments):
    out = tmp_path / "failover.json"
    done = subprocess.run(
        [RUN, "producer-failover", "--rounds", str(ROUNDS), "--json", str(out), *arguments],
        capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr
    print(done.stdout)
    return json.loads(out.read_text())["results"][0]


@pytest.mark.timeout(900)
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.long_except("kill-leader-and-controller")
def test_nothing_is_lost(fault, tmp_path):
    if FAULTS[fault].needs_lab and (reason := unavailable()):
        pytest.skip(reason)
    result = run(tmp_path, "--faults", fault, "--client", "tuned")
    assert result["rounds"] == ROUNDS and not result["errors"]
    assert result["unavailable_ms"]["max"] < LIMIT_MS
    if fault == "none":
        assert result["resent"] == result["resent_during_return"] == 0


@pytest.mark.timeout(900)
@pytest.mark.long
def test_short_pauses_are_no_failures(tmp_path):
    result = run(tmp_path, "--faults", "pauses", "--pause-seconds", "10", "--client", "tuned")
    assert (result["quorum_elections"], result["partition_elections"]) == (0, 0) and not result["errors"]


@pytest.mark.long
def test_one_broker(tmp_path):
    result = run(tmp_path, "--single")
    assert not result["errors"] and result["records"]["acknowledged"] > 0
    assert result["unavailable_ms"]["p50"] >= result["restart_ms"]["p50"] * 0.5


@pytest.mark.long
def test_every_partition_of_many_takes_a_record_again():
    faults = ["none", "kill-leader-and-controller"]
    done = subprocess.run(
        [RUN, "failover-of-all", "--partitions", "300", "--rounds", "1", "--faults", *faults], capture_output=True, text=True, timeout=240)
    assert done.returncode == 0, done.stdout + done.stderr
    rows = [line.strip("| ").split(" | ") for line in done.stdout.splitlines()[2:]]
    assert [row[:2] for row in rows] == [[fault, "1"] for fault in faults] and all(float(row[-1]) < LIMIT_MS for row in rows)
