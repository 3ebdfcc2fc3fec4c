"""Measures what TLS, SASL and ACLs cost, and how closely quotas hold. Prints a Markdown report."""

import argparse
import statistics
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.replicated.security_runs import QUOTA_BYTES, Setup, measure_failover_ms, measure_quota_rates, measure_throughput
from Benchmarks.replicated.workloads import BULK, WORKLOADS

PLAINTEXT = Setup("plaintext")
SASL = Setup("SCRAM", "SASL_PLAINTEXT")
ACLS = Setup("SCRAM, 10,000 ACLs", "SASL_PLAINTEXT", acls=10_000)
TLS = Setup("SCRAM, TLS", "SASL_SSL")
LOADS = [replace(BULK, readers=1), *(each for each in WORKLOADS if each.name == "small")]


def throughput(options: argparse.Namespace, root: Path) -> Iterator[str]:
    references: dict[Setup, Setup] = {PLAINTEXT: PLAINTEXT, SASL: PLAINTEXT, ACLS: SASL, TLS: PLAINTEXT}
    if options.baseline:
        baseline = Setup("baseline", binary=options.baseline.resolve())
        references = {baseline: baseline} | references | {PLAINTEXT: baseline}
    setups = list(references)
    yield f"Median (minimum to maximum) of {options.rounds} rounds of {options.seconds:g} s. A ratio is the median of the rounds' ratios.\n"
    yield "| Workload | Setup | Compared with | MB/s | Ratio | CPU s per GB | Ratio |\n|---|---|---|---|---|---|---|"
    for workload in LOADS:
        rounds: list[dict[Setup, dict[str, float]]] = []
        for number in range(options.rounds):
            print(f"{workload.name}: round {number + 1} of {options.rounds}", file=sys.stderr)
            order = setups[::-1] if number % 2 else setups
            rounds.append({setup: measure_throughput(setup, root, workload, options.seconds) for setup in order})
        for setup, reference in references.items():
            cells = [workload.name, setup.name, "" if setup == reference else reference.name]
            for key in "mb_per_second", "cpu_seconds_per_gb":
                values = [each[setup][key] for each in rounds]
                ratio = statistics.median(each[setup][key] / each[reference][key] for each in rounds)
                cells.append(f"{statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f})")
                cells.append("" if setup == reference else f"{ratio:.2f}")
            yield f"| {' | '.join(cells)} |"


def failover(options: argparse.Namespace, root: Path) -> Iterator[str]:
    yield "| Fault | Plaintext pause, ms | With TLS and SCRAM, ms | Ratio |\n|---|---|---|---|"
    for fault in "kill-leader", "kill-leader-and-controller":
        plain, secure = (measure_failover_ms(setup, root, fault, options.rounds) for setup in (PLAINTEXT, TLS))
        yield f"| {fault} | {plain:.1f} | {secure:.1f} | {secure / plain:.2f} |"


def quotas(options: argparse.Namespace, root: Path) -> Iterator[str]:
    yield "| Throttled client | Quota, MB/s | Measured, MB/s | Ratio |\n|---|---|---|---|"
    for client, rate in measure_quota_rates(root, options.quota_seconds).items():
        yield f"| {client} | {QUOTA_BYTES / 1e6:.2f} | {rate / 1e6:.2f} | {rate / QUOTA_BYTES:.2f} |"


def main() -> None:
    parts = {part.__name__: part for part in (throughput, failover, quotas)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", type=Path, help="an earlier apus binary to compare the plaintext path with")
    parser.add_argument("--only", choices=parts, help="run one part")
    parser.add_argument("--rounds", type=int, default=8, help="runs of each setup, and crashes of each kind (default: 8)")
    parser.add_argument("--seconds", type=float, default=2, help="length of a throughput run (default: 2)")
    parser.add_argument("--quota-seconds", type=float, default=30, help="length of the quota run (default: 30)")
    parser.add_argument("--directory", help="where the brokers keep their data (default: .build)")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.quota_seconds) <= 0:
        parser.error("--rounds, --seconds and --quota-seconds must be positive")
    if options.baseline and not options.baseline.is_file():
        parser.error(f"--baseline {options.baseline}: no such file")
    root = conditions.data_root(options.directory, needs_disk=True)
    print("\n".join(conditions.header("Security and quotas", conditions.own_command(), root)), end="")
    for name in [options.only] if options.only else parts:
        print(f"\n## {name.capitalize()}\n")
        for line in parts[name](options, root):
            print(line, flush=True)


if __name__ == "__main__":
    main()
