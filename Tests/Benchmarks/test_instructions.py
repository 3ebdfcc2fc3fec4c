"""The cost guard: instructions, allocations and system calls against their committed counts."""

import subprocess

import pytest

from Benchmarks.instructions_guard.callgrind import METRICS
from Benchmarks.instructions_guard.cases import CASES, Case
from Benchmarks.instructions_guard.measurement import measure
from Benchmarks.instructions_guard.thresholds import Thresholds, is_test_build
from Harness.apus_process import BINARY, ROOT

pytestmark = pytest.mark.timeout(1800)


def counts(instructions, allocations=100):
    return {"row": {"instructions": instructions, "allocations": allocations}}


EXAMPLE = Thresholds("Swift 1", counts(1000), [])


@pytest.fixture
def committed():
    assert BINARY != ROOT / ".build/test/apus" or is_test_build(BINARY), "TEST_BUILD_SYMBOL no longer identifies the test build"
    thresholds = Thresholds.read()
    if reason := thresholds.why_not_comparable(BINARY):
        pytest.skip(reason)
    return thresholds


def test_no_count_has_risen(committed, tmp_path):
    measured = committed.confirmed(lambda: measure(BINARY, CASES, tmp_path))
    assert all(any(row[metric] for row in measured.values()) for metric in METRICS), "the profiles were misread"
    if rises := committed.rises(measured):
        pytest.fail("\n".join([*rises, "If that is intended: Benchmarks/run instructions --update --reason TEXT"]), pytrace=False)


def test_more_work_raises_every_count(committed, tmp_path):
    """Each produce request also completes a fetch."""
    measured = measure(BINARY, [Case("produce-record", "tail", 1)], tmp_path, keep=tmp_path / "profiles")
    assert [rise.partition(" per ")[0] for rise in committed.rises(measured)] == [f"produce-record: {metric}" for metric in METRICS]
    assert "ProduceApi" in (tmp_path / "profiles/produce-record.callgrind").read_text()


def test_every_row_has_committed_counts():
    found = {row: tuple(metrics) for row, metrics in Thresholds.read().per_request.items()}
    assert found == {row: METRICS for case in CASES for row in case.rows}


@pytest.mark.parametrize(("runs", "fails"), [([500], False), ([1030], False), ([1031, 2000, 1000], False), ([1031] * 3, True)])
def test_only_a_repeated_rise_of_over_3_percent_fails(runs, fails):
    remaining = map(counts, runs)
    assert bool(EXAMPLE.rises(EXAMPLE.confirmed(lambda: next(remaining)))) == fails
    assert list(remaining) == []


def test_an_update_without_a_reason_only_lowers():
    assert EXAMPLE.updated(counts(1020, 90), "Swift 1", "") == Thresholds("Swift 1", counts(1000, 90), [])


@pytest.mark.parametrize(("instructions", "toolchain", "change"), [
    (1031, "Swift 1", "row: instructions per request rose from 1,000 to 1,031"), (1000, "Swift 2", "Swift 2 replaces Swift 1"),
])
def test_a_rise_or_another_toolchain_needs_a_reason(instructions, toolchain, change, tmp_path):
    with pytest.raises(ValueError, match=change):
        EXAMPLE.updated(counts(instructions), toolchain, " ")
    EXAMPLE.updated(counts(instructions), toolchain, "why").write(tmp_path / "counts")
    assert Thresholds.read(tmp_path / "counts") == Thresholds(toolchain, counts(instructions), [{"reason": "why", "changes": [change]}])


def test_other_builds_are_not_compared():
    assert "for the test build" in Thresholds.read().why_not_comparable(ROOT / "Benchmarks/run")
    assert EXAMPLE.why_not_comparable(BINARY)


@pytest.mark.parametrize(("arguments", "message"), [
    (["--reason", "why"], "needs --update"), (["--update", "--case", "fetch-record"], "all cases"), (["--baseline", "none"], "is missing"),
])
def test_bad_options(arguments, message):
    done = subprocess.run([ROOT / "Benchmarks/run", "instructions", *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and message in done.stderr
