#!/usr/bin/env python3
"""Measures replicated writes with acks=all, with and without fsync, against the disk's own speed. Use an idle machine.

BROKER_BINARY selects the Apus binary, which also generates the load. KAFKA_HOME adds Apache Kafka.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from pathlib import Path

from apus_system import ApusSystem
from bench_options import parse
from harness import SlowDisk, conditions, processes, shown
from kafka_system import KafkaSystem
from samples import Sample, Samples
from tables import render
from workloads import SYNC_DELAY_MS

Run = tuple[Sample, Callable[[], dict[str, float]]]


def disk_runs(directory: Path, seconds: float, number: int) -> Iterator[Run]:
    slow_disk = SlowDisk(directory)
    slow_disk.set_delay(SYNC_DELAY_MS)
    probe = [sys.executable, Path(__file__).with_name("disk_probe.py")]
    sync = [*probe, "sync", directory, min(1, seconds)]
    commands = {"sync": sync, "slow-sync": [*slow_disk.wrapper, *sync], "bandwidth": [*probe, "bandwidth", directory, min(5, seconds)]}
    os.sync()
    for name, command in commands.items():
        yield Sample("disk", name, "fsync", number), partial(processes.run, command, 2 * processes.PATIENCE)


def schedule(options: Namespace, stack: ExitStack) -> Iterator[Run]:
    """Runs that are compared follow each other, in reverse order in every other round."""
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench.", suffix=".replicated", dir=options.directory)))
    combines = not options.separate_partitions
    systems = {name: ApusSystem(binary, directory, combines).measure for name, binary in options.binaries.items()}
    if options.kafka_home:
        systems["kafka"] = KafkaSystem(options.kafka_home, directory, combines, options.warm_minutes * 60, stack).measure
    for number in range(1, options.rounds + 1):
        yield from disk_runs(directory, options.seconds, number)
        for workload in options.workloads:
            turns = [(name, policy) for policy in workload.policies for name in systems if name != "kafka" or workload.includes_kafka]
            for name, policy in turns if number % 2 else turns[::-1]:
                yield Sample(name, workload.name, policy, number), partial(systems[name], workload, policy, options.seconds)


def run_all(options: Namespace, raw_path: Path) -> Samples:
    samples = Samples()
    with ExitStack() as stack, raw_path.open("w") as raw:
        for sample, measure in schedule(options, stack):
            try:
                sample.figures = measure()
            except (processes.Failed, RuntimeError, AssertionError, OSError, subprocess.TimeoutExpired) as error:
                sample.error = f"{type(error).__name__}: {error}"[:1000]
            samples.append(sample)
            print(json.dumps(asdict(sample)), file=raw, flush=True)
            keys = [key for key in ("mb_per_second", "p50_ms", "p99_ms", "cores") if key in sample.figures]
            summary = sample.error or " ".join(f"{key}={shown(sample.figures[key])}" for key in keys)
            print(f"round {sample.round}, {sample.workload}, {sample.policy}, {sample.system}: {summary}", file=sys.stderr)
    return samples


def describe(options: Namespace) -> list[str]:
    lines: list[str] = conditions.header("Replicated writes", conditions.own_command(), options.directory)[:-1]
    for name, binary in options.binaries.items():
        lines.append(f"- {name}: {subprocess.run([binary, '--version'], capture_output=True, text=True).stdout.strip()}")
    if options.kafka_home:
        lines.append(f"- kafka: {options.kafka_home.name}; `os` is as shipped, and `fsync` is `flush.messages=1`")
    else:
        lines.append("- kafka: skipped, because KAFKA_HOME is not set")
    return [*lines, f"- Runs: {options.rounds} x {options.seconds:g} s. Cells are the median (minimum-maximum)", ""]


def main() -> int:
    options = parse(__doc__, sys.argv[1:])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    output = options.output or conditions.ROOT / ".build/bench-replicated"
    output.mkdir(parents=True, exist_ok=True)
    (output / "README.md").unlink(missing_ok=True)
    header = describe(options)
    print("\n".join(header), flush=True)
    if not options.quick:
        print("touching memory", file=sys.stderr)
        subprocess.run([conditions.ROOT / "Benchmarks/Memory/touch.sh"], stdout=subprocess.DEVNULL, check=True)
    samples = run_all(options, output / "runs.jsonl")
    tables = render(samples)
    (output / "README.md").write_text("\n".join(header + tables))
    print("\n".join(tables))
    has_failed = any(sample.error for sample in samples)
    if options.is_full and not has_failed and not options.output:
        output = shutil.copytree(output, conditions.RESULTS / "replicated", dirs_exist_ok=True)
    print(f"written to {os.path.relpath(output)}", file=sys.stderr)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
