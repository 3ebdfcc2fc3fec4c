"""The election laboratory as people use it: its commands, its pages in a browser, and its report."""

import csv
import json
import os
import re
import shutil
import subprocess

import pytest

from Harness.apus_process import BINARY, ROOT

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")


def elections(*arguments, timeout=120):
    return subprocess.run([BINARY, "elections", *map(str, arguments)], capture_output=True, text=True, timeout=timeout)


def test_what_is_promised_is_kept():
    """Exit code 1 says that an algorithm broke a promise. Few seeds here: `make elections` has many."""
    # Message loss lasts to the end of its scenario, so about one run in 50 without pre-vote ends during an election. These seeds have none.
    done = elections("compare", "--algorithms", "paxos,raft,raft-no-pre-vote,zookeeper", "--nodes", "3,5", "--seed", 11, "--seeds", 10,
                     "--json")
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr
    rows = [json.loads(line) for line in done.stdout.splitlines()]
    scenarios = {row["scenario"] for row in rows}
    assert len(rows) == 4 * 2 * len(scenarios) and len(scenarios) > 12
    for row in rows:
        assert row["two_write_ms_per_run"] == 0 and row["broken_promises"] == 0, row
        assert row["recovered_runs"] == 10, row


def test_tables_can_be_read_by_other_programs(tmp_path):
    done = elections(
        "compare", "--algorithms", "bully", "--scenarios", "leader-crash,loss-5", "--seeds", 4, "--output", tmp_path / "new" / "folder")
    assert done.returncode == 0 and "leader-crash, 5 nodes" in done.stdout, done.stderr
    with open(tmp_path / "new/folder/summary.csv", newline="") as file:
        summary = list(csv.DictReader(file))
    with open(tmp_path / "new/folder/takeovers.csv", newline="") as file:
        takeovers = list(csv.DictReader(file))
    assert [row["scenario"] for row in summary] == ["leader-crash", "loss-5"]
    assert [row["seed"] for row in takeovers] == ["1", "2", "3", "4"], "losses alone end nobody's time as leader"
    longest = max(float(row["takeover_ms"]) for row in takeovers)
    assert float(summary[0]["takeover_max_ms"]) == longest


@pytest.mark.serial
def test_real_processes(monkeypatch):
    """Killed, and stopped and let go on, by real signals."""
    # Votes and leases are synced there, and one slow sync of a real disk is longer than these timeouts.
    if os.path.isdir("/dev/shm"):
        monkeypatch.setenv("TMPDIR", "/dev/shm")
    done = elections(
        "compare", "--backend", "process", "--algorithms", "raft,lease", "--scenarios", "leader-crash,leader-paused", "--nodes", 3,
        "--seeds", 1, "--heartbeat", "40ms", "--silence", "200ms", "--answer", "40ms", "--json")
    assert done.returncode == 0, done.stderr
    rows = [json.loads(line) for line in done.stdout.splitlines()]
    assert len(rows) == 4 and not done.stderr
    for row in rows:
        assert row["without_leader"] == 0 and row["recovered_runs"] == 1, row
        assert row["idle_messages_per_s"] > 5 and row["messages_per_election"] > 0, row
    # A paused leader is missed only after a silence.
    assert rows[2]["scenario"] == "leader-paused" and rows[2]["takeover_p50_ms"] > 120


@pytest.mark.long
@pytest.mark.serial
def test_real_processes_with_slow_disks():
    done = elections(
        "compare", "--backend", "process", "--algorithms", "paxos", "--scenarios", "very-slow-disk", "--nodes", 3, "--seeds", 1, "--json")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["takeover_p50_ms"] >= 400, "an election waits for a sync"


@pytest.mark.parametrize("arguments, message", [
    (["compare", "--algorithms", "raft,buly"], "unknown algorithm 'buly'.*did you mean bully?"),
    (["compare", "--scenarios", "leader-crush"], "unknown scenario 'leader-crush'.*did you mean leader-crash?"),
    (["compare", "--nodes", "0"], "at least 2 nodes, not 0"),
    (["compare", "--nodes", "5,1"], "at least 2 nodes, not 1"),
    (["compare", "--nodes", "102"], "at most 101 nodes"),
    (["compare", "--nodes", "many"], "'many' is not a number"),
    (["compare", "--backend", "process", "--nodes", "11"], "at most 9 nodes"),
    (["compare", "--seeds", "0"], "at least 1"),
    (["compare", "--seed", "18446744073709551615"], "too high"),
    (["compare", "--silence", "100ms"], "at least twice --heartbeat"),
    (["replay", "--nodes", "1"], "at least 2 nodes"),
    (["replay", "--seed", "-1"], "seed"),
])
def test_a_wrong_command_line_is_explained(arguments, message):
    done = elections(*arguments)
    assert done.returncode == 64, done.stdout
    assert re.search(message, done.stderr, re.DOTALL), done.stderr


def test_replays_that_cannot_be_read(tmp_path):
    missing = elections("replay", tmp_path / "none.json")
    assert missing.returncode == 1 and "cannot read" in missing.stderr
    for text, why in [("{", "not a replay"), ("[1]", "needs algorithm"), ('{"algorithm": 1}', "needs algorithm"), ("\xff", "not a replay")]:
        (tmp_path / "broken.json").write_text(text)
        broken = elections("replay", tmp_path / "broken.json")
        assert broken.returncode == 1 and why in broken.stderr, broken.stderr


def test_an_election_is_shown_again(tmp_path):
    first = elections(
        "replay", "--algorithm", "ring", "--scenario", "leader-crash", "--nodes", 4, "--seed", 9, "--save", tmp_path / "r.json")
    again = elections("replay", tmp_path / "r.json")
    assert first.returncode == 0 and "leads" in first.stdout, first.stderr
    assert again.stdout == first.stdout
    assert elections("replay", "--seed", 10, "--nodes", 4, "--algorithm", "ring").stdout != first.stdout


@pytest.mark.skipif(not CHROMIUM, reason="there is no Chromium to open the page in")
def test_the_page_in_a_browser(tmp_path):
    page = tmp_path / "page.html"
    done = elections("replay", "--algorithm", "raft", "--scenario", "leader-crash", "--html", page)
    assert done.returncode == 0, done.stderr
    # Steps on, as a person does; an error of the script would leave the line empty.
    page.write_text(page.read_text().replace("show(0);", 'show(0); document.getElementById("on").click();'))
    shown = subprocess.run(
        [CHROMIUM, "--headless", "--no-sandbox", "--disable-gpu", "--dump-dom", page.as_uri()], capture_output=True, text=True, timeout=60)
    assert re.search(r'role="status">2 of \d+ ', shown.stdout), shown.stderr[-2000:]
    assert shown.stdout.count('class="m"') > 10 and 'class="leads"' in shown.stdout and 'class="gone"' in shown.stdout


@pytest.mark.long
def test_the_quick_report(tmp_path):
    done = subprocess.run(
        [ROOT / "Benchmarks/run", "elections", "--quick", "--binary", BINARY, "--output", tmp_path],
        capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    report = (tmp_path / "README.md").read_text()
    pictures = re.findall(r"!\[[^]]*\]\(([^)]+)\)", report)
    assert len(pictures) == 5
    for picture in pictures:
        assert (tmp_path / picture).read_bytes().startswith(b"\x89PNG")
    # Each number leads to the row that has it.
    links = re.findall(r"(never|[\d.,]+) \[(\w+):(\d+)\]\(\2\.csv#L\3\)", report)
    assert len(links) > 30
    for shown, table, line in links:
        row = (tmp_path / f"{table}.csv").read_text().splitlines()[int(line) - 1].split(",")
        values = [float(cell) for cell in row[6:] if cell]
        assert shown == "never" or any(abs(value - float(shown.replace(",", ""))) <= 0.51 for value in values), (shown, row)


def test_whole_clusters(tmp_path):
    """A controller by Raft loses nothing; one that needs no majority is told apart by what it does behind a cut."""
    done = elections("cluster", "--algorithms", "apus,paxos,bully", "--seeds", 3, "--output", tmp_path / "clusters.csv", timeout=280)
    assert done.returncode == 0, done.stderr
    with open(tmp_path / "clusters.csv", newline="") as file:
        rows = {(row["algorithm"], row["trouble"]): row for row in csv.DictReader(file)}
    assert len(rows) == 9
    for algorithm in ["apus", "paxos"]:
        for trouble in ["controller-crash", "controller-isolated", "majority-lost"]:
            row = rows[algorithm, trouble]
            assert int(row["acknowledged_batches"]) > 100, row
            assert row["lost_batches"] == "0" and row["diverged_runs"] == "0", row
            assert algorithm != "apus" or row["unreadable_batches"] == "0" and row["unhealed_runs"] == "0", row
    assert int(rows["bully", "controller-isolated"]["diverged_runs"]) > 0
    wrong = elections("cluster", "--algorithms", "lease")
    assert wrong.returncode == 64 and "needs a separate store node" in wrong.stderr
