"""Measures how long writes pause when the active controller of three nodes is killed while every sync is slow.

BROKER_BINARY selects the binary, and TMPDIR the disk.
"""

import argparse
import tempfile
from pathlib import Path

from Harness.cluster import Cluster
from Harness.slow_sync import SlowDisk, recovery_seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--delays", type=int, nargs="+", default=[0, 30, 100, 400, 2000], help="milliseconds added to each sync")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--partitions", type=int, default=6)
    parser.add_argument("--logs", action="store_true", help="print the logs of the nodes")
    options = parser.parse_args()
    for delay in options.delays:
        target = 1 + 20 * delay / 1000
        timeout = max(15, 1.5 * target)
        results = []
        for _ in range(options.rounds):
            with tempfile.TemporaryDirectory() as directory:
                disk = SlowDisk(Path(directory))
                with Cluster(directory, wrappers=[disk.wrapper] * 3) as cluster:
                    seconds = recovery_seconds(cluster, disk, delay, timeout, options.partitions)
                    results.append(f">{timeout:g}" if seconds is None else f"{seconds:.2f}")
                    if options.logs:
                        print(cluster.logs())
        print(f"syncs +{delay} ms, target {target:g} s: {' '.join(results)}", flush=True)


if __name__ == "__main__":
    main()
