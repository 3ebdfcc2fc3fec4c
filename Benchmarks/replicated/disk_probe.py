"""Prints the bandwidth or the sync time of a disk as JSON. It is a program so that it can run with delayed syncs, like the brokers."""

import argparse
import json
import os
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median


def append_times(directory: str, block: bytes, seconds: float) -> list[float]:
    """Appends to a new file, with a sync after each block. Returns the seconds that each block took."""
    times: list[float] = []
    with tempfile.NamedTemporaryFile(dir=directory) as file:
        end = time.monotonic() + seconds
        while (start := time.monotonic()) < end or not times:
            file.write(block)
            file.flush()
            os.fdatasync(file.fileno())
            times.append(time.monotonic() - start)
    return times


def bandwidth(directory: str, seconds: float) -> dict[str, float]:
    """The mean rate of three concurrent writers, which is the limit for three replicas on one disk."""
    block, writers = os.urandom(4 << 20), 3
    with ThreadPoolExecutor(writers) as pool:
        results = list(pool.map(lambda _: append_times(directory, block, seconds), range(writers)))
    return {"mb_per_second": sum(len(times) * len(block) / 1e6 / sum(times) for times in results) / writers}


def sync_time(directory: str, seconds: float) -> dict[str, float]:
    times = sorted(append_times(directory, os.urandom(1024), seconds))
    return {"p50_ms": median(times) * 1000, "p99_ms": times[len(times) * 99 // 100] * 1000}


def main() -> None:
    probes = {"bandwidth": bandwidth, "sync": sync_time}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("probe", choices=probes)
    parser.add_argument("directory")
    parser.add_argument("seconds", type=float)
    options = parser.parse_args()
    print(json.dumps(probes[options.probe](options.directory, options.seconds)))


if __name__ == "__main__":
    main()
