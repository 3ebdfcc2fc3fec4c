"""Takes one sample of a row, and warms the JVMs."""

import functools
import shutil
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

from Benchmarks.clients.hosts import Host
from Benchmarks.clients.rows import Row
from Benchmarks.clients.systems import System
from Benchmarks.clients.usage import Figures, Usage
from Benchmarks.matrix import processes
from Benchmarks.replicated.history_reader import evict
from Benchmarks.replicated.jvm import compiler_seconds_since, compiler_threads, prioritizing_compilers
from Benchmarks.replicated.kafka_system import WARM_COMPILER_SHARE, is_warm, temporary_topic
from Benchmarks.replicated.metering import wait_until_idle
from Benchmarks.replicated.workloads import BULK

LEAD_IN_SECONDS = 1
FREE_BYTES_MIN = 4 << 30
HISTORY_SEGMENT_BYTES = 16 << 20
WARM_STEP_SECONDS = 8
# Requests warm a JVM, and bytes do not. Short queues keep the other producers from starving the transactional ones.
SMALL_BATCHES = {
    "java": ["batch.size=4096", "buffer.memory=65536", "linger.ms=0"],
    "librdkafka": ["batch.num.messages=4", "queue.buffering.max.messages=16", "linger.ms=0"],
}


def measure_live(system: System, host: Host, row: Row, seconds: float, profiler: AbstractContextManager[None]) -> Figures:
    usage = Usage()
    with temporary_topic(system.client, BULK, "os") as topic, host.running():

        def replica_bytes() -> float:
            return sum(path.stat().st_size for path in system.files(topic, "*.log")) / BULK.brokers

        with prioritizing_compilers(system.pids):
            # A new topic has a few records. A consumer that has read one has joined its group.
            host.start_consumers(system, topic, row)
            wait_until_idle(system.pids)
            host.wait_for(all)
            host.start_producer(system, topic, row)
            host.wait_for(all)
            time.sleep(LEAD_IN_SECONDS)
        with profiler, usage.window(system.pids, host, replica_bytes):
            end = time.monotonic() + seconds
            while (left := end - time.monotonic()) > 0:
                if shutil.disk_usage(system.client.directory).free < FREE_BYTES_MIN:
                    raise processes.Failed("the disk is nearly full: lower --seconds, or choose another --directory")
                time.sleep(min(left, 0.5))
    return usage.figures(row)


@functools.cache
def history(system: System, writer: Host, records_min: int) -> tuple[str, int]:
    """Writes the topic once for each system. Returns its name and its number of records."""
    settings = [f"segment.bytes={HISTORY_SEGMENT_BYTES}", *(["segment.zstd.lag.ms=0"] if system.seals_segments else [])]
    topic = system.client.create_topic(BULK, settings)
    with writer.running():
        # Fills the partitions evenly, so that both systems get the same history.
        writer.start_producer(system, topic, Row("history"), ["sticky.partitioning.linger.ms=0", "batch.size=65536"])
        writer.wait_for(lambda counts: counts[0] >= records_min)
    deadline = time.monotonic() + 2 * processes.PATIENCE
    while system.seals_segments and len(system.files(topic, "*.log")) > BULK.brokers * BULK.partitions:
        if time.monotonic() > deadline:
            raise processes.Failed(f"the history was not sealed within {2 * processes.PATIENCE} s")
        time.sleep(0.1)
    wait_until_idle(system.pids)
    admin = AdminClient({"bootstrap.servers": system.client.bootstrap, "log_level": 0})
    ends = admin.list_offsets({TopicPartition(topic, partition): OffsetSpec.latest() for partition in range(BULK.partitions)})
    return topic, sum(end.result().offset for end in ends.values())


def bytes_read(pids: list[int]) -> int:
    """From the disk, not from the page cache."""
    return sum(int(Path(f"/proc/{pid}/io").read_text().partition("read_bytes:")[2].split()[0]) for pid in pids)


def read_mb_per_second(system: System, topic: str) -> float:
    """How fast the disk delivers the topic's files to one reader for each broker."""

    def read(path: Path) -> int:
        total = 0
        with path.open("rb", buffering=0) as file:
            while time.monotonic() < start + 0.5 and (block := file.read(1 << 20)):
                total += len(block)
        return total

    segments = [path for path in system.files(topic, "*") if "index" not in path.suffix and path.stat().st_size > 1 << 20]
    evict(system.client, topic)
    start = time.monotonic()
    with ThreadPoolExecutor(BULK.brokers) as pool:
        return sum(pool.map(read, segments)) / 1e6 / (time.monotonic() - start)


def measure_catch_up(system: System, host: Host, writer: Host, row: Row, seconds: float, profiler: AbstractContextManager[None]) -> Figures:
    topic, records = history(system, writer, 1_000_000 if seconds >= 5 else 250_000)
    wait_until_idle(system.pids)
    usage, end = Usage(), time.monotonic() + seconds
    with profiler:
        while not usage.seconds or time.monotonic() < end:
            evict(system.client, topic)
            with host.running():
                host.start_consumers(system, topic, row)
                host.wait_for(all)
                with usage.window(system.pids, host, lambda: bytes_read(system.pids)):
                    host.wait_for(lambda counts: counts[0] >= records)
    return usage.figures(row) | {"disk_limit": read_mb_per_second(system, topic)}


@contextmanager
def mixed_load(system: System, hosts: list[Host], rows: list[Row], *, has_small_batches: bool) -> Iterator[None]:
    """All rows at once, because a JVM discards compiled code when a load reaches a branch that the others never took."""
    kinds = dict.fromkeys(Row("", row.compression, row.uses_tls, min(1, row.consumers), min(10, row.transaction_records)) for row in rows)
    with temporary_topic(system.client, replace(BULK, partitions=6), "os") as topic, ExitStack() as stack:
        for host in hosts:
            stack.enter_context(host.running())
            for row in kinds:
                host.start_consumers(system, topic, row)
                host.start_producer(system, topic, row, SMALL_BATCHES[host.name] if has_small_batches else [])
            host.wait_for(all)
        with prioritizing_compilers(system.pids):
            yield


def warm_up(system: System, hosts: list[Host], rows: list[Row], seconds_max: float) -> None:
    """Also creates the internal topics and warms the Java clients, which is all that Apus needs."""

    def records() -> int:
        return sum(sum(host.request("count")) for host in hosts)

    start = time.monotonic()
    rates: list[float] = []
    while not system.is_warm and time.monotonic() - start < seconds_max:
        # New topics and clients limit the disk space, and warm the code that runs between samples.
        with mixed_load(system, hosts, rows, has_small_batches=True):
            for _ in range(12):
                threads, cpu, before = compiler_threads(system.pids), processes.cpu_seconds(*system.pids), records()
                time.sleep(WARM_STEP_SECONDS)
                rates.append((records() - before) / WARM_STEP_SECONDS)
                used = [processes.cpu_seconds(pid) for pid in system.pids]
                share, elapsed = compiler_seconds_since(threads, system.pids) / max(0.01, sum(used) - cpu), time.monotonic() - start
                progress = f"{rates[-1]:,.0f} records/s, {min(used):.0f} CPU s a JVM, {share:.0%} of the CPU time compiling"
                print(f"warming Kafka, {elapsed:.0f} s: {progress}", file=sys.stderr)
                system.is_warm = share <= WARM_COMPILER_SHARE and is_warm(rates, used)
                if system.is_warm or elapsed >= seconds_max:
                    break
    for host in hosts:
        with mixed_load(system, [host], rows, has_small_batches=False):
            time.sleep(WARM_STEP_SECONDS)
