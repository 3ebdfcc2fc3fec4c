#!/usr/bin/env python3
"""The long run of the simulation, which goes on where it was: see Docs/simulation.md.

  sweep.py run --minutes 60     the next seeds; what came of them is added to tally.tsv
  sweep.py run --again 9100000  goes back to that seed, to show seeds of earlier commits on this one; later runs go on from there
  sweep.py status               the sums of the tally, and what the seeds of its last commit covered
  sweep.py status --since abc   also that of this commit and all behind it
  sweep.py compare              whether the worker and the release build make the same of some seeds

Exit codes: 0 all is well; 1 a promise was broken in this run, or the two builds differ; 130 interrupted, and the tally is right.
"""

import argparse
import csv
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import sweep_coverage

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
FIRST_SEED = 9_000_000
# Seeds of one process.
CHUNK = 50
COLUMNS = ["first_seed", "seeds", "commit", "least_virtual_seconds", "failed"]

Outcome = namedtuple("Outcome", "seed replay digest virtual_seconds violation pairs counters")


def run_seeds(worker, first, count):
    """A seed in which the worker ends has failed; another worker goes on behind it."""
    outcomes = []
    while len(outcomes) < count:
        command = [worker, "sim", "run", "--draw", "--seed", str(first + len(outcomes)), "--seeds", str(count - len(outcomes))]
        done = subprocess.run(command, capture_output=True, text=True, errors="replace")
        if -done.returncode in (signal.SIGINT, signal.SIGTERM):
            raise KeyboardInterrupt
        lines = [json.loads(line) for line in done.stdout.split("\n")[:-1]]
        for report in lines[2::2]:
            violation = report["violations"][0].split("\n")[0] if report["violations"] else ""
            result = int(report["seed"]), report["replay"], report["digest"], report["virtual_seconds"], violation
            outcomes.append(Outcome(*result, *sweep_coverage.of_seed(lines[0], report)))
        if len(outcomes) < count:
            replay = lines[-1]["replay"] if lines[1:] and len(lines) % 2 == 0 else "unknown"
            cause = f"the process ended ({done.returncode}): {done.stderr[:500].strip()}"
            outcomes.append(Outcome(first + len(outcomes), replay, "", 0, cause, {}, {}))
    return outcomes


def read_tally(path):
    return list(csv.DictReader(path.read_text().splitlines(), delimiter="\t")) if path.exists() else []


def next_seed(rows):
    return int(rows[-1]["first_seed"]) + int(rows[-1]["seeds"]) if rows else FIRST_SEED


def end_of_all(rows):
    return max((next_seed([row]) for row in rows), default=FIRST_SEED)


def add_to_tally(path, commit, outcomes, expected):
    """Seeds in a row on one commit share a line. `expected` is where the tally should end so far; returns where it ends now."""
    rows = read_tally(path)
    if expected != next_seed(rows):
        sys.exit(f"sweep.py: {path} was changed meanwhile; is another run under way?")
    if not rows or rows[-1]["commit"] != commit or outcomes[0].seed != expected:
        rows.append(dict(zip(COLUMNS, [outcomes[0].seed, 0, commit, "inf", ""])))
    row = rows[-1]
    row["seeds"] = int(row["seeds"]) + len(outcomes)
    lengths = [each.virtual_seconds for each in outcomes if not each.violation]
    row["least_virtual_seconds"] = min([float(row["least_virtual_seconds"]), *lengths])
    row["failed"] = " ".join([*row["failed"].split(), *(str(each.seed) for each in outcomes if each.violation)])
    new = path.with_suffix(".new")
    new.write_text("".join("\t".join(map(str, line)) + "\n" for line in [COLUMNS, *(each.values() for each in rows)]))
    new.replace(path)
    return next_seed(rows)


def run(options):
    rows, commit = read_tally(options.tally), options.worker.with_name("commit").read_text()
    end = next_seed(rows)
    first = options.again or end
    began, count, is_good = time.monotonic(), 0, True
    with tempfile.TemporaryDirectory(dir=options.worker.parent) as folder, ThreadPoolExecutor(options.jobs) as pool:
        # So that a build meanwhile does not change what the tally speaks of.
        worker = shutil.copy(options.worker, folder)

        def run_chunk(seed):
            try:
                return run_seeds(worker, seed, CHUNK) if time.monotonic() < began + options.minutes * 60 else []
            except KeyboardInterrupt:
                # This thread would begin its next chunk before the pool hears of the end.
                options.minutes = 0
                raise

        for outcomes in pool.map(run_chunk, range(first, first + options.seeds, CHUNK)):
            if not outcomes:
                break
            if all(each.violation for each in outcomes):
                pool.shutdown(cancel_futures=True)
                sys.exit(f"sweep.py: the worker fails in every seed, which is not counted: {outcomes[0].violation}")
            end = add_to_tally(options.tally, commit, outcomes, end)
            sweep_coverage.add(options.tally.with_name(sweep_coverage.FILE), commit, outcomes)
            count += len(outcomes)
            for each in (each for each in outcomes if each.violation):
                is_good = False
                print(f"seed {each.seed}: {each.violation}\nagain: {each.replay}", flush=True)
    print(f"{count} seeds from {first}: {count / (time.monotonic() - began):.2f} seeds/s")
    return status(options) and is_good


def summary(rows):
    """A seed that ran more than once counts once."""
    seeds = {int(row["first_seed"]) + step for row in rows for step in range(int(row["seeds"]))}
    failed = dict.fromkeys(seed for row in rows for seed in row["failed"].split())
    return f"{len(seeds)} seeds, of which failed: {', '.join(failed) or 'none'}"


def status(options):
    rows = read_tally(options.tally)
    print(f"in all: {summary(rows)}")
    if rows:
        # Lines of other commits say nothing of the code as it is.
        commit = rows[-1]["commit"]
        print(f"on {commit}: {summary([row for row in rows if row['commit'] == commit])}")
        print(*sweep_coverage.describe(options.tally.with_name(sweep_coverage.FILE), commit), sep="\n")
    if options.since:
        later = rows[[row["commit"] for row in rows].index(options.since):]
        print(f"on {' or '.join(dict.fromkeys(row['commit'] for row in later))}: {summary(later)}")
    return True


def compare(options):
    """A digest covers every event of a run and every byte that was sent."""
    with ThreadPoolExecutor(options.jobs) as pool:
        outcomes, others = pool.map(lambda binary: run_seeds(binary, FIRST_SEED, CHUNK), [options.worker, options.apus])
    different = [each.seed for each, other in zip(outcomes, others) if (each.digest, each.violation) != (other.digest, other.violation)]
    print(f"the builds differ in seeds {different}" if different else f"the builds agree in all of {len(outcomes)} seeds")
    return not different


def main():
    commands = {each.__name__: each for each in [run, status, compare]}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", choices=commands)
    parser.add_argument("--minutes", type=float, default=60, help=f"after which no more chunks of {CHUNK} seeds are begun")
    parser.add_argument("--seeds", type=int, default=100_000, help="at most, rounded up to whole chunks")
    parser.add_argument("--again", type=int, metavar="SEED", help="begin with this seed of the tally in place of the next")
    parser.add_argument("--since", metavar="COMMIT", help="sum up the lines from this commit on, too")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--tally", type=Path, default=HERE / "tally.tsv")
    parser.add_argument("--worker", type=Path, default=ROOT / ".build/sweep/worker")
    parser.add_argument("--apus", type=Path, default=ROOT / ".build/test/apus")
    options = parser.parse_args()
    if options.jobs < 1:
        parser.error("--jobs is at least 1")
    if options.again is not None and options.again not in range(FIRST_SEED, end_of_all(read_tally(options.tally)) + 1, CHUNK):
        parser.error(f"--again is a multiple of {CHUNK} between {FIRST_SEED} and the end of the tally")
    if options.since and all(row["commit"] != options.since for row in read_tally(options.tally)):
        parser.error(f"--since: the tally has no line of {options.since}")
    if options.command != "status" and not options.worker.with_name("commit").exists():
        parser.error(f"{options.worker} is not built to its end: `make sweep` builds it")
    if options.command == "compare" and not options.apus.exists():
        parser.error(f"there is no {options.apus}: `make build-tests` builds it")
    try:
        sys.exit(0 if commands[options.command](options) else 1)
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
