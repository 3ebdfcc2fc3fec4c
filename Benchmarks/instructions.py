"""Counts the instructions that three brokers execute for one replicated record, and for one batch of 64 KiB.

The counts come from Valgrind, and exclude the kernel. Runs differ by up to 10%.
Periodic work adds to some rounds, so compare the lowest. BROKER_BINARY selects the Apus binary.
"""

import argparse
import re
import shutil
import subprocess
import tempfile
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.cost.clients import LIVE_TOPIC
from Benchmarks.cost.records import live_clients
from Benchmarks.cost.trial import Trial, pids_of
from Harness.apus_process import BINARY, apus

RECORDS, BATCHES, RECORDS_PER_BATCH, ROUNDS = 150, 50, 600, 3
QUIET: dict[str, object] = {
    "broker.heartbeat.interval.ms": 5_000, "broker.session.timeout.ms": 60_000, "log.flush.offset.checkpoint.interval.ms": 3_600_000,
    "controller.quorum.fetch.timeout.ms": 8_000, "broker.load.report.enable": "false",
}


def since_last_call(pids: list[int], directory: Path) -> int:
    subprocess.run(["callgrind_control", "--dump", *map(str, pids)], check=True, capture_output=True)
    dumps = list(directory.glob("counts.*.*"))
    assert len(dumps) == len(pids), f"{len(dumps)} of {len(pids)} brokers wrote their counts"
    total = 0
    for dump in dumps:
        total += int(re.findall(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[0])
        dump.unlink()
    return total


def measure(binary: Path, directory: Path) -> None:
    wrapper = ["valgrind", "--quiet", "--tool=callgrind", "--fair-sched=yes", f"--callgrind-out-file={directory}/counts.%p"]
    with Trial(binary, directory, 0, False).cluster(3, QUIET, wrapper) as cluster, ExitStack() as stack:
        clients, read = live_clients(stack, cluster), partial(since_last_call, pids_of(cluster), directory)
        batches = partial(apus, "bench", "produce", "--bootstrap", cluster.nodes[1].address, "--topic", LIVE_TOPIC, "--acks", "all",
                          "--in-flight", 1, "--records", BATCHES * RECORDS_PER_BATCH)
        read()
        for unit, number, work in ("record", RECORDS, partial(clients.exchange, RECORDS)), ("batch", BATCHES, batches):
            rounds = []
            for _ in range(ROUNDS):
                work()
                rounds.append(read() / number)
            print(f"{binary}: {', '.join(f'{each:.0f}' for each in sorted(rounds))} instructions per {unit}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", type=Path, metavar="BINARY", help="a second Apus binary to measure")
    parser.add_argument("--directory", help="where the brokers keep their data, instead of .build")
    options = parser.parse_args()
    binaries = [BINARY, *([options.baseline] if options.baseline else [])]
    for program in "valgrind", *(binary.resolve() for binary in binaries):
        if not shutil.which(program):
            parser.error(f"{program} is missing")
    for binary in binaries:
        with tempfile.TemporaryDirectory(dir=conditions.data_root(options.directory, needs_disk=True)) as directory:
            measure(binary.resolve(), Path(directory).resolve())


if __name__ == "__main__":
    main()
