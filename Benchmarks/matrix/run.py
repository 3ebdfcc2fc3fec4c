#!/usr/bin/env python3
"""Measures Apus in many workloads, alone or against other brokers. `make bench` runs this script. Use an idle machine.

Workloads alternate over several rounds, each on empty directories. A full run overwrites Benchmarks/results/matrix, or with --compare
Benchmarks/results/compare. Quick, partial and unfinished runs write to .build. Repeat the command to resume an unfinished run.
"""

import argparse
import datetime
import hashlib
import os
import platform
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from Benchmarks.matrix import plan, report
from Benchmarks.matrix.kafka_brokers import Apus, Peer
from Benchmarks.matrix.other_brokers import Nats, RabbitMQ
from Benchmarks.matrix.processes import Failed, cpu_seconds, resident_mib
from Benchmarks.matrix.runs import Runs
from Harness.apus_process import BINARY, ROOT

BUILD = ROOT / ".build"
LOAD = ROOT / "Benchmarks/Load"


def parse():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--quick", action="store_true", help="a few workloads, briefly: under three minutes")
    options.add_argument("--peer", action="append", default=[], metavar="NAME=HOST:PORT",
                         help="a running broker that speaks Kafka's protocol")
    options.add_argument("--beside", action="append", default=[], choices=["nats", "rabbitmq"],
                         help="another kind of broker, started by this run")
    options.add_argument("--compare", action="store_true",
                         help="run only the comparison with NATS JetStream and RabbitMQ streams (12 minutes)")
    options.add_argument("--rounds", type=int, help="how often each workload runs (5; with --compare 3, with --quick 2)")
    options.add_argument("--seconds", type=float, help="how long each run writes (4; with --compare 2, with --quick 1.5)")
    options.add_argument("--minutes", type=float, help="no workload begins later than this after the start (35; with --compare 11)")
    options.add_argument("--only", action="append", metavar="TEXT", help="only workloads with this in their names; may be repeated")
    options.add_argument("--output", type=Path, help="directory of the results")
    options.add_argument("--start-over", "--anew", action="store_true", help="start over instead of resuming an unfinished run")
    options = options.parse_args()
    rounds, seconds, minutes = (2, 1.5, 11) if options.quick else (3, 2, 11) if options.compare else (5, 4, 35)
    options.rounds, options.seconds = options.rounds or rounds, options.seconds or seconds
    is_partial = options.only or options.rounds < rounds or options.seconds < seconds
    options.kind = "quick" if options.quick else "partial" if is_partial else "compare" if options.compare else "matrix"
    options.has_full_time = not options.minutes or options.minutes >= minutes
    options.minutes = options.minutes or minutes
    if options.compare:
        options.beside = ["nats", "rabbitmq"]
    return options


def report_directory(options, is_finished):
    """Only a full, finished run replaces the committed result."""
    if options.output:
        return options.output
    if options.kind in ("matrix", "compare") and is_finished:
        return ROOT / "Benchmarks/results" / options.kind
    return BUILD / f"bench-{options.kind}"


def check_disk(directory):
    kind = subprocess.run(["stat", "--file-system", "--format", "%T", directory], capture_output=True, text=True).stdout.strip()
    if kind in ("tmpfs", "ramfs"):
        sys.exit(f"{directory} is in memory ({kind}), where fsync costs nothing: move the checkout to a disk")


def systems(options, directory):
    """Everybody who takes part."""
    found = [Apus()]
    for peer in options.peer:
        name, _, address = peer.partition("=")
        if not name or ":" not in address or name in [each.name for each in found]:
            sys.exit(f"--peer {peer}: expected NAME=HOST:PORT with a unique name")
        found.append(Peer(name, address, warm=min(5, 5 * options.seconds)))
    if options.beside:
        load = directory / "load"
        compiler = shutil.which("cc") or shutil.which("clang") or sys.exit("a C compiler is needed for the load of other brokers")
        sources = [LOAD / f"{name}.c" for name in ("main", "run", "lane", "nats", "rabbitmq")]
        subprocess.run([compiler, "-O2", "-Wall", "-Wextra", "-Werror", *sources, "-o", load], check=True)
        for kind in [{"nats": Nats, "rabbitmq": RabbitMQ}[name] for name in dict.fromkeys(options.beside)]:
            found += [kind(load), kind(load, is_batched=True)]
    return found


def facts(options, everybody, cells):
    """What has to be the same for a run to go on: the first line of the raw data."""
    processor = next((line.split(": ")[1] for line in Path("/proc/cpuinfo").read_text().splitlines() if line.startswith("model name")), "?")
    commit = subprocess.run(["git", "-C", ROOT, "rev-parse", "--short", "HEAD"], capture_output=True, text=True).stdout.strip()
    return {
        "machine": f"{os.cpu_count()} x {processor}, {os.sysconf('SC_PAGE_SIZE') * os.sysconf('SC_PHYS_PAGES') >> 20} MiB",
        "system": f"Linux {platform.release()}, "
                  + subprocess.run(["df", "--output=fstype", BUILD], capture_output=True, text=True).stdout.split()[-1],
        "commit": commit or "unknown", "binary": hashlib.sha256(BINARY.read_bytes()).hexdigest()[:12],
        "rounds": options.rounds, "seconds": options.seconds, "cells": [cell.name for cell in cells],
        "versions": {system.name: system.version for system in everybody},
    }


def records_max(cell):
    """So little that it fits into the page cache with room to spare: nobody is to be measured while the kernel holds writers back."""
    available = next(int(line.split()[1]) for line in Path("/proc/meminfo").read_text().splitlines() if line.startswith("MemAvailable"))
    size = cell.record_size if cell.contents == "random" else 300
    return max(1000, int(available * 1024 * 0.1 / cell.brokers / (size + 10)))


def metered(system, work):
    before = cpu_seconds(*system.pids)
    result = work()
    result["broker_cpu_seconds"] = round(cpu_seconds(*system.pids) - before, 2) if system.pids else None
    return result


def read_back(system, topic, cell, records, seconds):
    """Reads all of it, again and again if that takes less than `seconds`."""
    parts = []
    while len(parts) < 5 and sum(part["seconds"] for part in parts) < seconds:
        parts.append(system.consume(topic, cell, records, 10))
    whole = {key: sum(part[key] for part in parts) for key in ("records", "bytes", "seconds", "client_cpu_seconds")}
    return {**whole, "records_per_second": whole["records"] / whole["seconds"], "passes": len(parts)}


def measure(system, cell, seconds, directory):
    """One run of one workload; what it gave."""
    try:
        if cell.kind == "start":
            took = system.first_record(directory, cell)
            time.sleep(1)
            return {"first_record_ms": round(took * 1000, 1), "idle_mib": round(resident_mib(*system.pids), 1)}
        system.start(directory, cell)
        system.produce(system.new_topic(cell), cell, system.warm, records_max(cell))
        topic, most = system.new_topic(cell), records_max(cell)
        result = {"produce": metered(system, lambda: system.produce(topic, cell, seconds, most))}
        if cell.kind == "produce":
            result["read"] = metered(system, lambda: read_back(system, topic, cell, result["produce"]["records"], min(1, seconds)))
        if system.pids:
            result["peak_mib"] = round(resident_mib(*system.pids, peak=True), 1)
        return result
    finally:
        system.stop()


def run_one(system, cell, number, seconds, work):
    """What a run gave, or why it gave nothing."""
    directory = Path(tempfile.mkdtemp(prefix="run.", dir=work))
    run = {"system": system.name, "cell": cell.name, "round": number, "at": datetime.datetime.now().isoformat(timespec="seconds"),
           "workload": cell.workload()}
    try:
        return run | measure(system, cell, seconds, directory)
    except (Failed, RuntimeError, AssertionError, OSError, ValueError) as error:
        # One that fails is reported, and costs the others nothing.
        return run | {"error": f"{type(error).__name__}: {error}"[:2000]}
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def run_all(options, cells, everybody, runs, work, end):
    """Round by round, so that whatever else the machine does falls on all; as many as there is time for until `end`. True if all ran."""
    for number in range(1, options.rounds + 1):
        for cell in cells:
            if time.monotonic() > end:
                print(f"time limit of {options.minutes:g} minutes reached in round {number} of {options.rounds}", file=sys.stderr)
                return False
            for system in everybody:
                # Some cells have the same workload under two names.
                if system.unsuitable(cell) or runs.has(system.name, cell, number):
                    continue
                run = run_one(system, cell, number, options.seconds, work)
                runs.add(run)
                print(f"round {number} of {options.rounds}, {cell.name}, {system.name}: {report.in_short(run)}", file=sys.stderr, flush=True)
    return True


def clean_up_after_others():
    """Directories of runs that were killed: their brokers have ended with them."""
    for directory in BUILD.glob("bench.*.matrix"):
        if not Path("/proc", directory.name.split(".")[1]).exists():
            shutil.rmtree(directory, ignore_errors=True)


def main():
    options = parse()
    end = time.monotonic() + options.minutes * 60
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    check_disk(BUILD)
    clean_up_after_others()
    work = BUILD / f"bench.{os.getpid()}.matrix"
    work.mkdir()
    try:
        everybody = systems(options, work)
        cells = [cell for cell in plan.cells(options.quick, bool(options.beside))
                 if (cell.compared or not options.compare) and (not options.only or any(text in cell.name for text in options.only))]
        if not cells:
            sys.exit(f"no workload has {' or '.join(options.only)} in its name")
        settings = facts(options, everybody, cells)
        raw = report_directory(options, is_finished=False) / "unfinished.jsonl"
        runs = Runs(raw, settings, options.start_over)
        if runs.runs:
            print(f"resuming after {len(runs.runs)} runs; --start-over discards them", file=sys.stderr)
        if not options.quick:
            print("touching memory", file=sys.stderr)
            subprocess.run([ROOT / "Benchmarks/Memory/touch.sh"], stdout=subprocess.DEVNULL, check=True)
        ran_all = run_all(options, cells, everybody, runs, work, end)
    except Failed as error:
        sys.exit(str(error))
    finally:
        shutil.rmtree(work, ignore_errors=True)
    is_finished = (ran_all or options.has_full_time) and not report.missing(runs, cells, everybody)
    output = report_directory(options, is_finished)
    output.mkdir(parents=True, exist_ok=True)
    command = "make bench" + (f" BENCH={shlex.quote(shlex.join(sys.argv[1:]))}" if sys.argv[1:] else "")
    report.write(output, runs, cells, everybody, command)
    shutil.copyfile(raw, output / "runs.jsonl")
    if is_finished:
        raw.unlink()
    print((output / "README.md").read_text())
    print(f"written to {os.path.relpath(output)}", file=sys.stderr)
    sys.exit(1 if report.missing(runs, cells, everybody) else 0)


if __name__ == "__main__":
    main()
