"""The benchmark's command line."""

import argparse
import math
import os
import shutil
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.clients.rows import CLIENTS, ROWS
from Benchmarks.replicated.bench_options import ROUNDS, SECONDS
from Benchmarks.replicated.kafka_nodes import START
from Harness.apus_process import BINARY


def parse(description: str | None, arguments: list[str]) -> argparse.Namespace:
    names = [row.name for row in ROWS]
    parser = argparse.ArgumentParser(description=description)
    add = parser.add_argument
    add("--only", nargs="+", choices=names, default=names, metavar="ROW", help=f"rows to run: {', '.join(names)}")
    add("--clients", nargs="+", choices=CLIENTS, help="default: librdkafka, and java with KAFKA_HOME")
    add("--systems", nargs="+", choices=("apus", "kafka"), help="default: apus, and kafka with KAFKA_HOME")
    add("--rounds", type=int, default=ROUNDS, help=f"samples of each row (default: {ROUNDS})")
    add("--seconds", type=float, default=SECONDS, help=f"length of a sample (default: {SECONDS})")
    add("--baseline", type=Path, metavar="BINARY", help="a second Apus binary to measure in turns")
    add("--warm-minutes", type=float, default=15, help="time limit for warming Kafka; 0 also leaves Java clients cold (default: 15)")
    add("--profile", action="store_true", help="run `perf record -g` on the Apus brokers during each sample")
    add("--start-over", "--anew", action="store_true", help="discard the samples of an unfinished run instead of resuming it")
    add("--directory", help="where brokers keep their data; must be on a disk (default: .build)")
    add("--output", type=Path, help="directory for the report, samples, logs and profiles (default: .build/bench-clients[-partial])")
    options = parser.parse_args(arguments)
    if options.rounds < 1 or not 1 <= options.seconds < math.inf or not options.warm_minutes >= 0:
        parser.error("--rounds and --seconds must be at least 1, and --warm-minutes at least 0")
    options.kafka_home = Path(home).resolve() if (home := os.environ.get("KAFKA_HOME")) else None
    options.clients = sorted(set(options.clients or (CLIENTS if home else ["librdkafka"])))
    systems = set(options.systems or (["apus", "kafka"] if home else ["apus"]))
    if not home and ("java" in options.clients or "kafka" in systems):
        parser.error("java and kafka need KAFKA_HOME")
    options.systems = sorted(systems | ({"baseline"} if options.baseline else set()))
    options.binaries = {"apus": BINARY.resolve()} | ({"baseline": options.baseline.resolve()} if options.baseline else {})
    for program in *options.binaries.values(), *([options.kafka_home / START] if home else []), *(["perf"] if options.profile else []):
        if not shutil.which(program):
            parser.error(f"{program} is not an executable file")
    options.directory = conditions.data_root(options.directory, needs_disk=True).resolve()
    if conditions.is_in_memory(options.directory):
        parser.error(f"{options.directory} is in memory, where fsync costs nothing: choose a disk with --directory")
    options.rows = [row for row in ROWS if row.name in options.only]
    has_all = (options.rows, options.clients, options.systems) == (ROWS, list(CLIENTS), ["apus", "kafka"])
    options.is_full = has_all and options.rounds >= ROUNDS and options.seconds >= SECONDS and not options.profile
    options.output = options.output or conditions.ROOT / ".build" / ("bench-clients" if options.is_full else "bench-clients-partial")
    return options
