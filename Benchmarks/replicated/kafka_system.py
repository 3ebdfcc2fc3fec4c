"""Measures Apache Kafka. Its clusters stay up between runs, because a JVM takes minutes to warm up."""

import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from statistics import median

from harness import BINARY, processes
from kafka_cluster import kafka_cluster
from load_client import LoadClient
from metering import measure_load, wait_until_idle
from workloads import Workload

WARM_CPU_SECONDS = 100
WARM_STEP_SECONDS = 10


def is_warm(rates: list[float], cpu_seconds: list[float]) -> bool:
    """Whether the rate has stopped rising. A JVM that has had little CPU time can also show a flat rate, while it is still compiling."""
    return min(cpu_seconds) >= WARM_CPU_SECONDS and len(rates) >= 6 and median(rates[-3:]) <= 1.02 * median(rates[-6:-3])


@contextmanager
def temporary_topic(client: LoadClient, pids: list[int], workload: Workload, policy: str) -> Iterator[str]:
    """Leaves Kafka idle and the topic's files deleted, so that neither disturbs the next run."""
    topic = client.create_topic(workload, ["flush.messages=1"] if policy == "fsync" else [])
    try:
        wait_until_idle(pids)
        yield topic
    finally:
        client.run(BINARY, "topic", "delete", topic, "--if-exists")
        deadline = time.monotonic() + 2 * processes.PATIENCE
        while any(client.directory.glob(f"*/{topic}-*")):
            if time.monotonic() > deadline:
                raise processes.Failed(f"Kafka has not deleted the files of topic {topic}")
            time.sleep(0.2)
        wait_until_idle(pids)


@dataclass
class KafkaSystem:
    home: Path
    directory: Path
    combines_partitions: bool
    warm_seconds_max: float
    # Stops the clusters.
    stack: ExitStack
    clusters: dict[int, tuple[LoadClient, list[int]]] = field(default_factory=dict)
    warmed: set[tuple[Workload, str]] = field(default_factory=set)

    def measure(self, workload: Workload, policy: str, seconds: float) -> dict[str, float]:
        if workload.brokers not in self.clusters:
            directory = Path(tempfile.mkdtemp(dir=self.directory))
            bootstrap, pids = self.stack.enter_context(kafka_cluster(self.home, directory, workload.brokers))
            self.clusters[workload.brokers] = LoadClient(bootstrap, directory, self.combines_partitions), pids
        client, pids = self.clusters[workload.brokers]
        if (workload, policy) not in self.warmed:
            self.warm_up(replace(workload, rate=0), policy)
            self.warmed.add((workload, policy))
        with temporary_topic(client, pids, workload, policy) as topic:
            client.produce(topic, workload, min(1, seconds))
            wait_until_idle(pids)
            return measure_load(client, pids, topic, workload, seconds)

    def warm_up(self, workload: Workload, policy: str) -> None:
        client, pids = self.clusters[workload.brokers]
        rates: list[float] = []
        deadline = time.monotonic() + self.warm_seconds_max
        while not is_warm(rates, [processes.cpu_seconds(pid) for pid in pids]):
            if time.monotonic() > deadline:
                raise processes.Failed(f"Kafka is not warm after {self.warm_seconds_max:.0f} s; raise --warm-minutes")
            with temporary_topic(client, pids, workload, policy) as topic:
                result = client.produce(topic, workload, WARM_STEP_SECONDS)
            rates.append(result["records"] / result["seconds"])
            print(f"warming Kafka, {workload.name}, {policy}: {rates[-1]:,.0f} records/s", file=sys.stderr)
