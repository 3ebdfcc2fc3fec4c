"""Measures three brokers with default clients: compression, TLS, consumers and transactions. Use an idle machine.

BROKER_BINARY selects the Apus binary. KAFKA_HOME adds Apache Kafka and its perf tools. The same command resumes an unfinished run.
"""

import hashlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, nullcontext
from itertools import product
from pathlib import Path

from confluent_kafka import KafkaException, libversion

from Benchmarks import conditions
from Benchmarks.clients.hosts import Host, build_java, build_librdkafka
from Benchmarks.clients.loads import measure_catch_up, measure_live, warm_up
from Benchmarks.clients.options import parse
from Benchmarks.clients.report import COLUMNS, Run, render
from Benchmarks.clients.rows import payloads
from Benchmarks.clients.systems import Apus, Kafka, System
from Benchmarks.clients.usage import Figures
from Benchmarks.matrix import processes
from Benchmarks.matrix.report import shown
from Benchmarks.matrix.runs import Runs
from Benchmarks.replicated.disk_probe import bandwidth

FAILURES = (processes.Failed, KafkaException, RuntimeError, AssertionError, OSError, subprocess.TimeoutExpired)


def pending(options: Namespace, saved: list[Run]) -> list[Run]:
    """Samples that are compared follow each other, in reverse order in every other round."""
    runs = [
        {"round": number, "client": client, "row": row.name, "system": system}
        for number, client, row in product(range(1, options.rounds + 1), options.clients, options.rows)
        for system in options.systems[:: 1 if number % 2 else -1]
    ]
    return [run for run in runs if not any(run.items() <= each.items() for each in saved)]


@contextmanager
def profiling(pids: list[int], path: Path) -> Iterator[None]:
    # perf records for as long as its command runs.
    command = ["perf", "record", "-g", "-F", "499", "-o", str(path), "-p", ",".join(map(str, pids)), "--", "sh", "-c", "echo; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        if not (perf.stdout and perf.stdout.readline()):
            raise processes.Failed("perf record did not start")
        yield


class Bench:
    """The processes of a run. `stack` stops them and deletes their data."""

    def __init__(self, options: Namespace, stack: ExitStack) -> None:
        self.options, self.stack = options, stack
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench.", suffix=".clients", dir=options.directory)))
        payload_file = self.directory / "payloads.jsonl"
        payload_file.write_text(payloads())
        # librdkafka also writes the history that Java reads.
        commands = {"librdkafka": build_librdkafka(self.directory)}
        if "java" in options.clients:
            commands["java"] = build_java(self.directory, options.kafka_home)
        self.hosts = {
            name: stack.enter_context(closing(Host(name, [*command, str(payload_file)], options.output / f"{name}.log")))
            for name, command in commands.items()
        }
        self.systems: dict[str, System] = {}
        self.write_limits: dict[int, float] = {}

    def start(self, name: str) -> None:
        options, directory = self.options, self.directory / name
        system = self.systems[name] = (
            Kafka(options.kafka_home, directory, self.stack)
            if name == "kafka"
            else Apus(options.binaries[name], directory, options.output / f"{name}.log", self.stack)
        )
        deadline = time.monotonic() + 60 * options.warm_minutes
        with system.turn():
            print(f"{name}: broker PIDs {','.join(map(str, system.pids))}", file=sys.stderr)
            has_jvm = name == "kafka" or "java" in options.clients
            # Requests to a cold JVM can time out.
            for _ in range(3 if has_jvm and options.warm_minutes else 0):
                try:
                    return warm_up(system, [self.hosts[client] for client in options.clients], options.rows, deadline - time.monotonic())
                except FAILURES as error:
                    print(f"warming {name} failed: {error}", file=sys.stderr)

    def measure(self, run: Run) -> Figures:
        options, system, host = self.options, self.systems[run["system"]], self.hosts[run["client"]]
        row = next(row for row in options.rows if row.name == run["row"])
        if run["round"] not in self.write_limits:
            os.sync()
            self.write_limits[run["round"]] = bandwidth(str(self.directory), min(5, options.seconds / 4))["mb_per_second"]
        with system.turn():
            profile = options.output / "{system}-{client}-{row}-{round}.perf".format(**run)
            profiler = profiling(system.pids, profile) if options.profile and isinstance(system, Apus) else nullcontext()
            if row.catches_up:
                figures = measure_catch_up(system, host, self.hosts["librdkafka"], row, options.seconds, profiler)
            else:
                figures = measure_live(system, host, row, options.seconds, profiler) | {"disk_limit": self.write_limits[run["round"]]}
        return figures | {"is_warm": system.is_warm}


def describe(options: Namespace) -> list[str]:
    lines: list[str] = conditions.header("Default clients", conditions.own_command(), options.directory)[:-1]
    for name, binary in options.binaries.items():
        lines.append(f"- {name}: {subprocess.run([binary, '--version'], capture_output=True, text=True).stdout.strip()}")
    if options.kafka_home:
        lines += [f"- kafka and java: {jar.stem.partition('-')[2]}" for jar in options.kafka_home.glob("libs/kafka_*.jar")]
    return [
        *lines,
        f"- librdkafka: {libversion()[0]}",
        f"- Samples: {options.rounds} x {options.seconds:g} s. Cells are the median (minimum-maximum). Overlapping ranges are a tie",
        "- Method: `Benchmarks/clients/README.md`. Apus syncs before it acknowledges, and Kafka does not",
        "",
    ]


def open_samples(options: Namespace) -> Runs:
    """Keeps the successful samples of an unfinished run with the same settings and binaries."""
    settings = {key: str(getattr(options, key)) for key in ("only", "clients", "systems", "seconds", "profile", "directory", "kafka_home")}
    settings |= {name: hashlib.sha256(binary.read_bytes()).hexdigest() for name, binary in options.binaries.items()}
    return Runs(options.output / "unfinished.jsonl", settings | {"rounds": options.rounds}, options.start_over)


def run_all(options: Namespace, samples: Runs) -> None:
    runs = pending(options, samples.runs)
    print(f"{len(samples.runs)} samples saved, {len(runs)} to take", file=sys.stderr)
    if options.is_full:
        subprocess.run([conditions.ROOT / "Benchmarks/Memory/touch.sh"], stdout=subprocess.DEVNULL, check=True)
    with ExitStack() as stack:
        bench = Bench(options, stack)
        # Kafka is first, so that it has the machine to itself while it warms up.
        for name in sorted({run["system"] for run in runs}, reverse=True):
            bench.start(name)
        for run in runs:
            start = time.monotonic()
            try:
                run["figures"] = bench.measure(run)
            except FAILURES as error:
                run["error"] = f"{type(error).__name__}: {error}"[:1000]
            samples.add(run)
            summary = run.get("error") or ", ".join(f"{title} {shown(run['figures'][key])}" for key, title in COLUMNS.items())
            label = "round {round}, {client}, {row}, {system}".format(**run)
            print(f"{label}: {summary} (took {time.monotonic() - start:.0f} s)", file=sys.stderr)


def main() -> int:
    options = parse(__doc__, sys.argv[1:])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    header, samples, path = describe(options), open_samples(options), options.output / "clients.md"
    try:
        run_all(options, samples)
    except processes.Failed as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        return 130
    finally:
        report = "\n".join([*header, *render(samples.runs)])
        path.write_text(report)
        print(report)
    if not samples.failures:
        samples.path.replace(options.output / "samples.jsonl")
    if options.is_full and all(run["figures"]["is_warm"] for run in samples.runs if "error" not in run):
        path = conditions.RESULTS / "clients.md"
        path.write_text(report)
    print(f"written to {os.path.relpath(path)}", file=sys.stderr)
    return int(bool(samples.failures))


if __name__ == "__main__":
    sys.exit(main())
