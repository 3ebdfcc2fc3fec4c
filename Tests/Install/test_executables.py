"""What `apus` reports about its build, and how it runs `apus-lab`."""

import os
import re
import shutil
import signal
import subprocess

import pytest

from Harness.apus_process import BINARY, ROOT


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, **options)


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="not a git checkout")
def test_the_version_names_a_commit():
    found = re.fullmatch(r"\d+\.\d+\.\d+ \(commit ([0-9a-f]{12,})\)\n", run(BINARY, "--version").stdout)
    assert found
    assert run("git", "cat-file", "-t", found[1], cwd=ROOT).stdout == "commit\n"


@pytest.mark.parametrize(("given", "expected"), [("", "unknown"), ("abc123", "abc123")])
def test_the_commit_of_sources_without_git(given, expected, tmp_path):
    run("sh", ROOT / "Sources/Tools/BuildInfo/write-commit.sh", tmp_path, tmp_path, env={**os.environ, "SOURCE_COMMIT": given})
    assert f'"{expected}"' in (tmp_path / "SourceCommit.swift").read_text()


@pytest.mark.parametrize("words", ["help sim run", "sim run --help"])
def test_help_reaches_the_lab(words):
    done = run(BINARY, *words.split())
    assert done.returncode == 0 and "USAGE: apus sim run" in done.stdout


def test_a_missing_lab_is_named(tmp_path):
    done = run(shutil.copy(BINARY, tmp_path), "elections", "list")
    assert done.returncode == 1 and f"{tmp_path}/apus-lab" in done.stderr and "make build" in done.stderr


def test_the_sweep_worker_agrees_with_sim_run_and_stops_on_a_signal():
    command = [BINARY, "sim", "run", "--seed", "1", "--nodes", "1", "--seconds", "20", "--faults", "none"]
    with subprocess.Popen([*command, "--sweep", "--seeds", "100000"], stdout=subprocess.PIPE, text=True) as worker:
        try:
            seed, digest, _, violation = worker.stdout.readline().split("\t")
            worker.terminate()
            assert worker.wait(20) == -signal.SIGTERM
        finally:
            worker.kill()
    assert (seed, violation) == ("1", "\n")
    assert f'"digest":"{digest}"' in run(*command, "--seeds", "1", "--json").stdout
