#!/usr/bin/env python3
"""Runs the election harness and writes its report: tables, charts and findings.

`make elections` runs it. Every number in the text names the row of the table that it comes from.
"""

import argparse
import csv
import datetime
import shutil
import subprocess
import sys
import time
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.elections import figures

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
# D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014, section 9.3 and figure 16: five servers, a
# broadcast of about 15 ms, 1,000 trials. Mean and longest time without a leader, in ms, where the text gives them.
PAPER = {"12-24 ms": (35, 152)}
# Followers here wait from the silence timeout to half as long again, so two thirds of the paper's longest make the same mean.
TIMEOUTS = {"12-24 ms": 14.4, "25-50 ms": 30, "50-100 ms": 60, "100-200 ms": 120, "150-300 ms": 180}
SLOW = ["lease-quorum", "lease-quorum-fenced"]


def number(text):
    if text == "":
        return None
    try:
        return float(text) if "." in text else int(text)
    except ValueError:
        return text


def read(path):
    with open(path, newline="") as file:
        return [{name: number(cell) for name, cell in row.items()} for row in csv.DictReader(file)]


class Laboratory:
    """Runs `apus elections compare`, and keeps its tables under a name of their own."""

    def __init__(self, binary, directory):
        self.binary, self.directory = binary, directory
        self.commands = []

    def compare(self, name, **options):
        target = self.directory / name
        arguments = [word for key, value in options.items() for word in (f"--{key}", str(value))]
        command = ["elections", "compare", *arguments]
        self.commands.append((name, "apus " + " ".join(command)))
        begin = time.monotonic()
        done = subprocess.run([self.binary, *command, "--output", target], stdout=subprocess.PIPE, text=True)
        print(f"{name}: {time.monotonic() - begin:.0f} s", file=sys.stderr)
        if done.returncode != 0:
            sys.exit(f"apus elections compare failed for {name}:\n{done.stdout[-3000:]}")
        shutil.move(target / "summary.csv", self.directory / f"{name}.csv")
        samples = read(target / "takeovers.csv")
        shutil.rmtree(target)
        return read(self.directory / f"{name}.csv"), samples


def cell(rows, algorithm, scenario, column, table="faults", nodes=5):
    """A number of a table, with where it stands."""
    for line, row in enumerate(rows, start=2):
        if (row["algorithm"], row["scenario"], row["nodes"]) == (algorithm, scenario, nodes):
            value = row[column]
            shown = "never" if value is None else figures.milliseconds(value)
            return f"{shown} [{table}:{line}]({table}.csv#L{line})"
    raise KeyError((algorithm, scenario, column))


def table(rows):
    """Who won each scenario, and how the others did."""
    best = figures.winners(rows)
    lines = ["| Scenario | Winner | Without a leader, ms | Allowed two writers |", "|---|---|---|---|"]
    for scenario in figures.order(rows, "scenario"):
        unsafe = [r["algorithm"] for r in rows if r["scenario"] == scenario and r["two_write_ms_per_run"] > 0]
        spent = cell(rows, best[scenario][0], scenario, "leaderless_ms_per_run") if best[scenario] else "-"
        lines.append(f"| {scenario} | {', '.join(best[scenario]) or 'none'} | {spent} | {', '.join(unsafe) or 'none'} |")
    return "\n".join(lines)


def clusters(laboratory, seeds, algorithms):
    """What clients lose if another algorithm appoints the controller of whole clusters: a table."""
    target = laboratory.directory / "clusters.csv"
    command = ["elections", "cluster", "--algorithms", algorithms, "--seeds", str(seeds), "--output", str(target)]
    laboratory.commands.append(("clusters", "apus " + " ".join(command[:-2])))
    subprocess.run([laboratory.binary, *command], check=True, stdout=subprocess.DEVNULL)
    names = {
        "algorithm": "Algorithm", "trouble": "Fault", "acknowledged_batches": "Batches acknowledged",
        "silence_p50_ms": "Longest write pause, median ms", "lost_batches": "Lost", "unreadable_batches": "Unreadable",
        "diverged_runs": "Diverged runs", "unhealed_runs": "Unrecovered runs",
    }
    lines = [f"| {' | '.join(names.values())} |", "|" + "---|" * len(names)]
    return "\n".join(lines + [f"| {' | '.join(str(row[name]) for name in names)} |" for row in read(target)])


def text(rows, timeouts, processes, whole, laboratory, seeds, seconds):
    def at(algorithm, scenario, column, source=rows, name="faults"):
        return cell(source, algorithm, scenario, column, name)

    promising = ["paxos", "raft", "raft-no-pre-vote", "zookeeper"]
    broken = sum(row["broken_promises"] for row in rows)
    two = sum(row["two_write_ms_per_run"] for row in rows if row["algorithm"] in promising)
    means = []
    for name, samples in timeouts.items():
        done = sorted(sample for sample in samples if sample is not None)
        paper = PAPER.get(name)
        theirs = f"{paper[0]} | {paper[1]}" if paper else "- | -"
        mean, middle, never = sum(done) / len(done), done[len(done) // 2], len(samples) - len(done)
        means.append(f"| {name} | {mean:.0f} | {middle:.0f} | {done[-1]:.0f} | {never} | {theirs} |")
    real = []
    for row in processes:
        name, scenario = row["algorithm"], row["scenario"]
        measured = cell(processes, name, scenario, "takeover_p50_ms", "processes")
        real.append(f"| {name} | {scenario} | {measured} | {at(name, scenario, 'takeover_p50_ms')} |")
    newline = "\n"
    return f"""# Elections under the same faults

- Command: `make elections`
- Hardware: {conditions.hardware()}
- Measured: {datetime.date.today().isoformat()}, in {seconds:.0f} s

Each algorithm runs each scenario on five nodes with {seeds} seeds, in virtual time, unless stated otherwise. All use a heartbeat interval
of 100 ms, a failure timeout of 500 ms and a request timeout of 100 ms. As in production, Raft's followers wait up to 1.5 times the failure
timeout, and its request timeout is doubled. Each linked figure leads to its CSV row.

![Time without a leader by algorithm and scenario](overview.png)

{table(rows)}

## Findings

**Safety.** With Raft, Paxos and ZooKeeper's election, two leaders could both write for a total of {two:.0f} ms over all scenarios and
seeds. There were {broken} invariant violations. With an isolated leader, Bully allowed two writers for
{at("bully", "leader-isolated", "two_write_ms_per_run")} ms per run and Ring for {at("ring", "leader-isolated", "two_write_ms_per_run")} ms.
A cluster's metadata would diverge during that time.

**Election time.** After a crash, Raft elects a leader in a median of {at("raft", "leader-crash", "takeover_p50_ms")} ms, because the
operating system closes the dead process's connections. Bully needs no votes and takes {at("bully", "leader-crash", "takeover_p50_ms")} ms.
ZooKeeper's election waits for better votes and takes {at("zookeeper", "leader-crash", "takeover_p50_ms")} ms. After a power loss, every
algorithm waits for the failure timeout: Raft takes {at("raft", "leader-power-loss", "takeover_p50_ms")} ms and Bully
{at("bully", "leader-power-loss", "takeover_p50_ms")} ms.

**Pre-vote.** When a node disconnects and reconnects ten times, Raft has no leader for
{at("raft-no-pre-vote", "flapping-link", "leaderless_ms_per_run")} ms without pre-vote and for
{at("raft", "flapping-link", "leaderless_ms_per_run")} ms with it. Multi-Paxos has no pre-vote and is without a leader for
{at("paxos", "flapping-link", "leaderless_ms_per_run")} ms.

**Leases.** A lease must expire even if its holder is known to be dead, so failover after a crash takes
{at("lease", "leader-crash", "takeover_p50_ms")} ms. A holder whose clock runs at half speed outlives its lease, and two leaders can write
for {at("lease", "slow-clock", "two_write_ms_per_run")} ms. Fencing tokens reduce that to
{at("lease-fenced", "slow-clock", "two_write_ms_per_run")} ms, although two nodes still claim leadership for
{at("lease-fenced", "slow-clock", "two_believe_ms_per_run")} ms. That zero holds by definition: the model assumes that the storage knows the
newest token.

**Slow disks.** When a sync takes 400 ms, the median election takes {at("raft", "very-slow-disk", "takeover_p50_ms")} ms with Raft,
{at("paxos", "very-slow-disk", "takeover_p50_ms")} ms with Multi-Paxos and {at("zookeeper", "very-slow-disk", "takeover_p50_ms")} ms with
ZooKeeper's election. Bully and Ring write nothing. A lease cannot be renewed once a sync exceeds the request timeout: with 100 ms syncs
there is no leader for {at("lease", "slow-disk", "leaderless_ms_per_run")} ms per run. That is a limit of these
short timeouts, not of leases.

**Bully as a fallback.** Raft has no leader while a majority is down: {at("raft", "majority-lost", "leaderless_ms_per_run")} ms per run.
With Bully as a fallback, a node takes over after {at("raft-bully", "majority-lost", "takeover_p50_ms")} ms. But an isolated leader then also
keeps writing alongside the majority's leader, for {at("raft-bully", "leader-isolated", "two_write_ms_per_run")} ms, against
{at("raft", "leader-isolated", "two_write_ms_per_run")} ms with Raft alone. Apus has no such fallback.

**Whole clusters.** Here each algorithm elects the controller of a simulated three-node Apus cluster, which otherwise runs production code.
If the algorithm needs no majority, the two sides of a network partition commit different metadata. A node whose log has diverged does not
recover by itself. See the last four columns of the `controller-isolated` rows.

{whole}

## Election time

![Takeovers](takeovers.png)

## Messages

![Messages](messages.png)

## Two leaders

![Two leaders](two-leaders.png)

## Raft's timeouts compared with the Raft paper

The leader loses power, and a message takes up to 7.5 ms. In the paper the leader pushes heartbeats. KRaft's followers fetch instead and
hear from the leader once per round trip, so the shortest timeouts leave little margin. "Never" counts elections that did not finish
within ten timeouts.

![Raft's timeouts](raft-timeouts.png)

| Timeouts | Mean, ms | Median | Longest | Never | Paper: mean | Paper: longest |
|---|---|---|---|---|---|---|
{newline.join(means)}

## Real processes

Median election time in ms of local processes that use TCP and are killed or paused by signals, compared with virtual time.

| Algorithm | Scenario | Processes | Virtual time |
|---|---|---|---|
{newline.join(real)}

## Commands

{newline.join(f"- {name}: `{command}`" for name, command in laboratory.commands)}

`apus elections replay --algorithm raft --scenario leader-crash --seed 1` shows one election, message by message.
"""


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="a few seeds, to see that it works")
    parser.add_argument("--binary", default=ROOT / ".build/release/apus")
    parser.add_argument("--output", type=Path, help="default: Benchmarks/elections/report; with --quick, .build/elections-quick")
    options = parser.parse_args()
    options.output = options.output or (ROOT / ".build/elections-quick" if options.quick else HERE / "report")
    options.output.mkdir(parents=True, exist_ok=True)
    begin = time.monotonic()
    laboratory = Laboratory(options.binary, options.output)
    quick = options.quick
    seeds = 2 if quick else 100

    rows, samples = laboratory.compare("faults", seeds=seeds)
    cheap = ",".join(name for name in figures.order(rows, "algorithm") if name not in SLOW)
    sizes, _ = laboratory.compare(
        "sizes", algorithms=cheap, scenarios="leader-crash", nodes="3,5,9" if quick else "3,5,7,9,25,101", seeds=1 if quick else 10)
    timeouts = {}
    for name, shortest in TIMEOUTS.items():
        _, runs = laboratory.compare(
            "raft-" + name.replace(" ", ""), algorithms="raft", scenarios="leader-power-loss",
            seeds=10 if quick else 1000, latency="7500us",
            heartbeat=f"{shortest / 2}ms", silence=f"{shortest}ms", answer="30ms")
        timeouts[name] = [run["takeover_ms"] for run in runs]
    processes, _ = laboratory.compare(
        "processes", backend="process", algorithms="bully,raft" if quick else "bully,paxos,raft,lease",
        scenarios="leader-crash" if quick else "leader-crash,leader-paused", seeds=1 if quick else 2,
        **({"heartbeat": "40ms", "silence": "200ms", "answer": "40ms"} if quick else {}))

    whole = (1, "apus,bully") if quick else (20, "apus,raft,paxos,zookeeper,bully,ring,raft-bully")
    figures.overview(rows, options.output / "overview.png")
    shown = [name for name in ("leader-crash", "leader-power-loss", "leader-isolated") if name in figures.order(rows, "scenario")]
    figures.distributions(samples, shown, options.output / "takeovers.png")
    figures.messages(sizes, options.output / "messages.png")
    figures.two_leaders(rows, options.output / "two-leaders.png")
    figures.timeouts(timeouts, PAPER, options.output / "raft-timeouts.png")
    page = text(rows, timeouts, processes, clusters(laboratory, *whole), laboratory, seeds, time.monotonic() - begin)
    (options.output / "README.md").write_text(page)
    print(options.output / "README.md")


if __name__ == "__main__":
    main()
