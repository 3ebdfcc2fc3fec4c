"""Measures whether cost follows the work: idle partitions, many groups, single records, many event loops and a slow network.

BROKER_BINARY selects the Apus binary. System calls are counted if perf is installed and may trace, as it may for root.
"""

import argparse
import math
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

from Benchmarks import conditions
from Benchmarks.cost.cases import CASES
from Benchmarks.cost.trial import Trial
from Benchmarks.matrix import processes
from Benchmarks.replicated.samples import Sample, Samples
from Benchmarks.replicated.tables import spread, table
from Benchmarks.replicated.targets import Ratio, verdict
from Harness.apus_process import BINARY

ROUNDS, SECONDS = 3, 20


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--quick", action="store_true", help="one round with loads of 1 s, fewer scrapes, and 2,000 instead of 10,000 of each thing; "
        "a case then takes under a minute")
    add("--only", nargs="+", action="extend", choices=CASES, metavar="NAME", help=f"cases to run: {', '.join(CASES)}")
    add("--rounds", type=int, help=f"how often each case runs (default: {ROUNDS})")
    add("--seconds", type=float, help=f"how long each load lasts (default: {SECONDS})")
    add("--baseline", type=Path, metavar="BINARY", help="a second Apus binary to measure in turns")
    add("--directory", help="where brokers keep their data; must be on a disk (default: .build)")
    add("--output", type=Path, help="the report (default: Benchmarks/results/cost.md without other options, else .build/bench-cost.md)")
    options = parser.parse_args(arguments)
    is_full = not (options.quick or options.only or options.baseline) and options.rounds is None and options.seconds is None
    if options.rounds is None:
        options.rounds = 1 if options.quick else ROUNDS
    if options.seconds is None:
        options.seconds = 1 if options.quick else SECONDS
    if options.rounds < 1 or not 0.1 <= options.seconds < math.inf:
        parser.error("--rounds must be at least 1, and --seconds at least 0.1")
    options.binaries = {"apus": BINARY.resolve()} | ({"baseline": options.baseline.resolve()} if options.baseline else {})
    for path in options.binaries.values():
        if not (path.is_file() and os.access(path, os.X_OK)):
            parser.error(f"{path} is not an executable file")
    options.directory = conditions.data_root(options.directory, needs_disk=True).resolve()
    options.cases = [name for name in CASES if name in (options.only or CASES)]
    options.replaces_result = is_full and not options.output
    options.output = options.output or conditions.ROOT / ".build/bench-cost.md"
    return options


def run_all(options: argparse.Namespace) -> Samples:
    """The binaries take turns, in reverse order in every other round."""
    samples = Samples()
    for number in range(1, options.rounds + 1):
        for name in options.cases:
            for system, binary in list(options.binaries.items())[:: 1 if number % 2 else -1]:
                sample = Sample(system, name, "fsync", number)
                try:
                    with tempfile.TemporaryDirectory(prefix="bench.", suffix=".cost", dir=options.directory) as directory:
                        sample.figures = CASES[name].measure(Trial(binary, Path(directory), options.seconds, options.quick))
                except (processes.Failed, RuntimeError, AssertionError, OSError, EOFError, subprocess.TimeoutExpired) as error:
                    sample.error = f"{type(error).__name__}: {error}"[:1000]
                samples.append(sample)
                summary = sample.error or " ".join(f"{key}={value:.4g}" for key, value in sample.figures.items())
                print(f"round {number}, {name}, {system}: {summary}", file=sys.stderr)
    return samples


def render(samples: Samples, with_targets: bool) -> list[str]:
    systems, rows = sorted({each.system for each in samples}), []
    for name in dict.fromkeys(each.workload for each in samples):
        for key, title in CASES[name].rows.items():
            values = [samples.values(system, name, key) for system in systems]
            row = [f"`{name}`", title, *map(spread, values)]
            if with_targets:
                limit = CASES[name].targets.get(key)
                row.append(f"at most {limit:g}: {verdict([Ratio(median(values[0] or [math.nan]), at_most=limit)])}" if limit else "")
            rows.append(row)
    failures = [[each.workload, each.system, " ".join(each.error.replace("|", "/").split())] for each in samples if each.error]
    head = ["Case", "Measure", *systems, *(["Target"] if with_targets else [])]
    return [*table("Results", head, rows), *table("Failed runs", ["Case", "Broker", "Error"], failures)]


def main() -> int:
    options = parse(sys.argv[1:])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    header = conditions.header("Cost of idle partitions, groups and single records", conditions.own_command(), options.directory)
    header[-1:] = [f"- Rounds: {options.rounds}, with loads of {options.seconds:g} s. Cells are the median (minimum-maximum)", ""]
    if not options.quick:
        subprocess.run([conditions.ROOT / "Benchmarks/Memory/touch.sh"], stdout=subprocess.DEVNULL, check=True)
    samples = run_all(options)
    print("\n".join([*header, *render(samples, with_targets=True)]))
    has_failed = any(each.error for each in samples)
    output = conditions.RESULTS / "cost.md" if options.replaces_result and not has_failed else options.output
    output.parent.mkdir(parents=True, exist_ok=True)
    output.write_text("\n".join([*header, *render(samples, with_targets=False)]))
    print(f"written to {os.path.relpath(output)}", file=sys.stderr)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
