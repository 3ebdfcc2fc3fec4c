"""A consumer that reads old records from the disk while a workload runs."""

import os
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace

from Benchmarks.matrix import processes
from Benchmarks.replicated.load_client import LoadClient
from Benchmarks.replicated.workloads import Workload
from Harness.apus_process import BINARY

# About 140 MB of log lines.
RECORDS = 500_000


def write_history(client: LoadClient, workload: Workload) -> str:
    """Returns the topic. Sealed history is ready once only the active segments are uncompressed."""
    is_sealed = workload.history == "sealed"
    settings = [f"segment.bytes={8 << 20}", "segment.zstd.lag.ms=0" if is_sealed else "segment.compression=none"]
    topic = client.create_topic(replace(workload, partitions=workload.brokers), settings)
    client.run(BINARY, "bench", "produce", "--topic", topic, "--contents", "logs", "--acks", "all", "--records", RECORDS, "--json")
    deadline = time.monotonic() + processes.PATIENCE
    while is_sealed and any(len(list(replica.glob("*.log"))) > 1 for replica in client.directory.glob(f"*/{topic}-*")):
        if time.monotonic() > deadline:
            raise processes.Failed(f"the history was not sealed within {processes.PATIENCE} s")
        time.sleep(0.1)
    return topic


def evict(client: LoadClient, topic: str) -> None:
    """Drops the topic's files from the page cache."""
    paths = list(client.directory.glob(f"*/{topic}-*/*"))
    if not paths:
        raise processes.Failed(f"{client.directory} has no files of topic {topic}")
    for path in paths:
        with suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextmanager
def reading_history(client: LoadClient, topic: str) -> Iterator[None]:
    done = threading.Event()

    def read() -> None:
        while not done.is_set():
            evict(client, topic)
            client.run(BINARY, "bench", "consume", "--topic", topic, "--json")

    with ThreadPoolExecutor(1) as pool:
        reader = pool.submit(read)
        try:
            yield
        finally:
            done.set()
        reader.result()
