"""Measures how long unmodified clients pause when a broker fails, and audits their records. Benchmarks/README.md has the method.

Exits with 1 if an acknowledged record is lost, a consumer skips a record, or an idempotent producer's records are duplicated or reordered.
"""

import argparse
import shutil
import sys
import tempfile
from importlib.metadata import version
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.matrix import processes
from Benchmarks.replicated.client_failover.faults import FAULTS
from Benchmarks.replicated.client_failover.history import Sample
from Benchmarks.replicated.client_failover.idle import allow_many_files
from Benchmarks.replicated.client_failover.network import Hosts, Loopback
from Benchmarks.replicated.client_failover.nodes import ApusBrokers, BalancedBrokers, Brokers, FloatingBrokers, KafkaBrokers
from Benchmarks.replicated.client_failover.options import parse
from Benchmarks.replicated.client_failover.report import Results, write_report
from Benchmarks.replicated.client_failover.rounds import Round
from Benchmarks.replicated.client_failover.summary import DETAIL, KIND, client_lines, shown_pauses, shown_share, summary_lines
from Benchmarks.replicated.client_failover.workers import compile_java
from Harness.certificates import Authority
from Harness.lab import unavailable

INCOMPLETE = "- **Incomplete run.**"
PACKAGES = {"librdkafka": "confluent-kafka", "kafka-python": "kafka-python", "aiokafka": "aiokafka"}


def describe(options: argparse.Namespace, system: str) -> list[str]:
    versions = [f"{PACKAGES[library]} {version(PACKAGES[library])}" for library in options.clients if library in PACKAGES]
    if options.kafka_home and (system == "kafka" or "java" in options.clients):
        versions += [jar.stem.replace("kafka-clients-", "Apache Kafka ") for jar in options.kafka_home.glob("libs/kafka-clients-*.jar")]
    return [
        *(line for line in conditions.header("", conditions.own_command(), options.directory) if line.startswith("- ")),
        f"- Versions: {', '.join(versions)}",
        f"- Load: {len(options.client_list)} clients at once; one record per partition and producer every {options.interval:g} ms",
        *(f"- Skipped {name}: {reason}" for name, reason in options.skipped.items()),
    ]


def make_brokers(options: argparse.Namespace, system: str, network: Hosts | Loopback, data: Path, logs: Path) -> Brokers:
    data.mkdir(exist_ok=True)
    logs.mkdir(parents=True, exist_ok=True)
    if system == "kafka":
        return KafkaBrokers(options.kafka_home, network, data, logs, dict(options.kafka_set))
    kind = BalancedBrokers if options.haproxy else FloatingBrokers if options.floating else ApusBrokers
    brokers = kind(options.binary, network, data, logs, dict(options.set), "nodes" in options.debug)
    brokers.authority = Authority(data / "ca") if options.tls else None
    return brokers


def measure(options: argparse.Namespace, system: str, network: Hosts | Loopback, scratch: Path) -> list[Sample]:
    """Saves the results after each round, so that an interrupted run can be reported."""
    saved = Results.load(options.output, system) if options.append else Results([], [])
    kept = [sample for sample in saved.samples if sample.fault not in options.faults]
    described = [line for line in dict.fromkeys([*(saved.conditions if kept else []), *describe(options, system)]) if line != INCOMPLETE]
    samples: list[Sample] = []
    logs = (options.logs or scratch / "logs").resolve() / system
    with make_brokers(options, system, network, scratch / system, logs) as brokers:
        if system == "kafka":
            print("A round that warms up the JVMs and does not count:")
            Round(brokers, options, "none", 0, logs).run()
        for name in options.faults:
            for number in range(1, 1 + (options.rounds or (FAULTS[name].quick_rounds if options.quick else FAULTS[name].rounds))):
                found = Round(brokers, options, name, number, logs).run()
                clients = [sample for sample in found if sample.library != "raw"]
                print(f"  {system}: p50 / p90 / max {' / '.join(shown_pauses(clients))} s; {shown_share(clients)} in time", flush=True)
                if options.each:
                    print(*client_lines(found), "", sep="\n", flush=True)
                samples += found
                Results([*described, INCOMPLETE], kept + samples).save(options.output, system)
    Results(described, kept + samples).save(options.output, system)
    print("", *summary_lines(samples, DETAIL if options.detail else KIND), "", sep="\n", flush=True)
    return samples


def measure_all(options: argparse.Namespace) -> list[Sample]:
    if reason := unavailable():
        options.skipped |= {name: reason for name in options.faults if FAULTS[name].needs_hosts}
    options.faults = [name for name in dict.fromkeys(options.faults) if name not in options.skipped]
    for name, why in options.skipped.items():
        print(f"Skipped {name}: {why}")
    if not options.faults:
        sys.exit("none of these faults can run here")
    if options.idle_connections:
        allow_many_files()
    scratch = Path(tempfile.mkdtemp(prefix="failover-", dir=options.directory))
    try:
        options.class_path = compile_java(options.kafka_home, scratch) if "java" in options.clients else ""
        network = Loopback() if reason else Hosts(scratch)
        samples = [sample for system in options.systems for sample in measure(options, system, network, scratch)]
    except processes.Failed as error:
        sys.exit(f"{error}\nData and logs are in {scratch}")
    except KeyboardInterrupt:
        shutil.rmtree(scratch)
        sys.exit("interrupted; --report-only renders the finished rounds")
    if any(sample.breaks_guarantee for sample in samples):
        print(f"Data and logs are in {scratch}", file=sys.stderr)
    else:
        shutil.rmtree(scratch)
    return samples


def main() -> None:
    options = parse(__doc__, sys.argv[1:])
    samples = [] if options.report_only else measure_all(options)
    print(f"Report: {write_report(options.output)}")
    if broken := [sample for sample in samples if sample.breaks_guarantee]:
        sys.exit("\n".join(["Delivery guarantees were broken:", *summary_lines(broken, DETAIL)]))


if __name__ == "__main__":
    main()
