"""Compares searches with a plain consumer, on one broker with default settings and uncompressed JSON records in the page cache."""

import argparse
import json
import random
import statistics
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request
from pathlib import Path

from confluent_kafka import Producer

from Benchmarks import conditions
from Harness.apus_process import BINARY, ROOT, Apus, apus
from Harness.ports import free_ports

PLAIN = "--from-beginning --exit-at-end"
SEARCHES = [
    "--key order-4711",
    "--grep order-4711",
    "--grep ORDER-4711 --ignore-case",
    "--header trace=t-4711",
    "--field customer.id=4711",
    "--field status=failed",
    "--field quantity=7",
]


def fill(broker: Apus, count: int) -> None:
    apus("topic", "create", "orders", "--partitions", 6, "--bootstrap", broker.address)
    producer, generator = Producer({"bootstrap.servers": broker.address}), random.Random(1)
    values = [
        json.dumps(
            {
                "customer": {"id": number, "name": f"customer {number}", "country": generator.choice(["DE", "FR", "US"])},
                "note": generator.randbytes(60).hex(),
                "status": "failed" if number % 1_000 == 0 else "paid",
                "quantity": generator.randrange(1, 100),
            }
        )
        for number in range(100_000)
    ]
    for number in range(count):
        producer.produce("orders", values[number % len(values)], f"order-{number}", headers={"trace": f"t-{number}"})
        if number % 50_000 == 0:
            producer.flush()
    producer.flush()


def consume(broker: Apus, flags: str) -> tuple[float, int]:
    """Seconds, and the peak memory in MiB."""
    began, peak = time.monotonic(), 0
    with subprocess.Popen(
        [str(BINARY), "consume", "orders", "--bootstrap", broker.address, *flags.split()], stdout=subprocess.DEVNULL
    ) as process:
        # The peak in rusage would include this script's memory from before the exec.
        while process.poll() is None:
            status = Path(f"/proc/{process.pid}/status").read_text().partition("VmHWM:")[2]
            peak = int(status.split()[0]) if status else peak
            time.sleep(0.005)
    if process.returncode:
        raise SystemExit(f"apus consume {flags} failed")
    return time.monotonic() - began, peak >> 10


def console(broker: Apus) -> tuple[float, int]:
    began, cursor, peak = time.monotonic(), "0", 0
    while cursor:
        query = urllib.parse.urlencode({"topic": "orders", "key": "order-4711", "cursor": cursor})
        with urllib.request.urlopen(f"http://{broker.settings['http.listener']}/api/search?{query}") as response:
            cursor, peak = json.load(response)["cursor"], max(peak, broker.resident_kib())
    return time.monotonic() - began, peak >> 10


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=4_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    settings = {"http.listener": f"127.0.0.1:{free_ports(1)[0]}"}
    with tempfile.TemporaryDirectory(dir=ROOT / ".build") as directory, Apus(Path(directory) / "data", settings) as broker:
        fill(broker, options.records)
        rounds = [[*(consume(broker, flags) for flags in [PLAIN, *SEARCHES]), console(broker)] for _ in range(options.rounds)]
    print(*conditions.header("Search", conditions.own_command(), ROOT / ".build"), sep="\n")
    print(f"{options.records:,} records of about 270 bytes in 6 partitions, written by librdkafka.")
    print(f"Output is discarded. Medians of {options.rounds} rounds.\n")
    print("| Reader | Million records/s | Against plain | Memory, MiB |\n|---|---|---|---|")
    plain = statistics.median(runs[0][0] for runs in rounds)
    names = ["Plain consumer", *(f"`{flags}`" for flags in SEARCHES), "Console, by key (the whole node)"]
    for name, runs in zip(names, zip(*rounds, strict=True), strict=True):
        seconds = statistics.median(run[0] for run in runs)
        print(f"| {name} | {options.records / seconds / 1e6:.1f} | {plain / seconds:.2f} | {max(run[1] for run in runs)} |")


if __name__ == "__main__":
    main()
