"""Short runs of the leader management benchmarks."""

import os
import subprocess

import pytest

from Harness.apus_process import ROOT


def report(name, directory, *arguments):
    subprocess.run([ROOT / "Benchmarks/run", name, "--out", directory, *arguments], check=True, env={**os.environ, "KAFKA_HOME": ""})
    return (directory / f"{name}.md").read_text()


def test_controller(tmp_path):
    # The broker has 30 replicas on average, and at least the 10 that it leads.
    rows = [line for line in report("controller", tmp_path, "--partitions=1000", "--rounds=1").splitlines() if "Fence a broker" in line]
    assert int(rows[-1].split("|")[2]) > 10


@pytest.mark.long
@pytest.mark.serial
def test_slow_disk(tmp_path):
    assert "because broker 3 was slow" in report("slow-disk", tmp_path, "--directory", tmp_path, "--warm-up=1", "--before=2", "--after=1")
    assert "<svg" in (tmp_path / "slow-disk.svg").read_text()


@pytest.mark.long
@pytest.mark.serial
def test_even_load(tmp_path):
    assert "| Demotions |" in report("even-load", tmp_path, "--directory", tmp_path, "--seconds=12")


@pytest.mark.long
@pytest.mark.serial
def test_busy_failover(tmp_path):
    assert report("busy-failover", tmp_path, "--directory", tmp_path, "--quick", "--size=30").count(" of 3 |") == 7
