"""Counts a broker's instructions, allocations and system calls for produce, replicate and fetch, with Valgrind.

Exits with 1 if a count of the test build is over 3% above the committed one. CONTRIBUTING.md says what is counted.
BROKER_BINARY selects the Apus binary; the default is .build/test/apus.
"""

import argparse
import os
import shutil
import statistics
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.instructions_guard.callgrind import METRICS
from Benchmarks.instructions_guard.cases import CASES, Case
from Benchmarks.instructions_guard.measurement import REQUESTS_PER_WINDOW, Counts, measure
from Benchmarks.instructions_guard.thresholds import ATTEMPTS, COMMITTED, Thresholds, combine, is_test_build, toolchain


def table(cases: Sequence[Case], counts: Counts, reference: Counts) -> str:
    lines = [f"| Case | Records | Per request: {' | '.join(METRICS)} | Per record: {' | '.join(METRICS)} |", "|---" * 8 + "|"]
    for case in cases:
        for row in case.rows:
            new, old = counts[row], reference.get(row, {})
            cells = [f"{new[name]:,.10g}" + (f" ({new[name] / old[name] - 1:+.1%})" if old.get(name) else "") for name in METRICS]
            cells += [f"{new[name] / case.records:,.6g}" for name in METRICS]
            lines.append(f"| {row} | {case.records} | {' | '.join(cells)} |")
    return "\n".join(lines)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--baseline", type=Path, metavar="BINARY", help="compare with this binary instead of the committed counts")
    mode.add_argument("--update", action="store_true", help=f"lower the committed counts to the median of {ATTEMPTS} runs")
    parser.add_argument("--reason", default="", help="lets --update raise counts, and is stored with them")
    parser.add_argument("--case", action="append", choices=[case.name for case in CASES], help="run only this case; can be repeated")
    parser.add_argument("--profiles", type=Path, metavar="DIRECTORY",
                        help=f"keep a Callgrind profile of {REQUESTS_PER_WINDOW} requests for each row")
    parser.add_argument("--directory", help="where the brokers keep their data, instead of .build")
    options = parser.parse_args()
    options.binary = Path(os.environ.get("BROKER_BINARY", conditions.ROOT / ".build/test/apus"))
    for program in "valgrind", *(binary.resolve() for binary in (options.binary, options.baseline) if binary):
        if not shutil.which(program):
            parser.error(f"{program} is missing")
    if options.reason and not options.update:
        parser.error("--reason needs --update")
    if options.update and (options.case or not is_test_build(options.binary)):
        parser.error("--update needs the test build and all cases")
    return options


def main() -> None:
    options, committed = parse_options(), Thresholds.read()
    cases = [case for case in CASES if not options.case or case.name in options.case]
    root = conditions.data_root(options.directory, needs_disk=False)
    run = partial(measure, options.binary, cases, root, options.profiles)
    if options.baseline:
        print(table(cases, run(), measure(options.baseline, cases, root, options.profiles and options.profiles / "baseline")))
    elif options.update:
        counts = combine([run() for _ in range(ATTEMPTS)], statistics.median)
        print(table(cases, counts, committed.per_request))
        try:
            committed.updated(counts, toolchain(), options.reason).write()
        except ValueError as error:
            sys.exit(str(error))
        print(f"Wrote {COMMITTED}")
    elif reason := committed.why_not_comparable(options.binary):
        print(f"{table(cases, run(), {})}\nNot compared: {reason}.")
    else:
        counts = committed.confirmed(run)
        print(table(cases, counts, committed.per_request))
        if rises := committed.rises(counts):
            sys.exit("\n".join(rises))


if __name__ == "__main__":
    main()
