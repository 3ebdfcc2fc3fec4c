"""Measures an Apus binary, with a new cluster for every run."""

import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from Benchmarks.matrix import processes
from Benchmarks.replicated.commit_stages import scrape, stage_medians
from Benchmarks.replicated.failover_run import measure_failover
from Benchmarks.replicated.history_reader import reading_history, write_history
from Benchmarks.replicated.load_client import LoadClient
from Benchmarks.replicated.metering import measure_load, wait_until_idle
from Benchmarks.replicated.workloads import SYNC_DELAY_MS, Workload
from Harness.cluster import Cluster
from Harness.ports import free_ports
from Harness.slow_sync import SlowDisk


@dataclass(frozen=True)
class ApusSystem:
    binary: Path
    directory: Path
    combines_partitions: bool

    def measure(self, workload: Workload, policy: str, seconds: float) -> dict[str, float]:
        if workload.fault:
            return measure_failover(self.binary, self.directory, workload.fault)
        with ExitStack() as stack:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=self.directory)))
            slow_disk = SlowDisk(directory) if workload.has_slow_syncs else None
            # Kafka also runs under setsid, which can give each broker its own scheduler group.
            wrapper = [*processes.BOUND, "setsid", *(slow_disk.wrapper if slow_disk else [])]
            cluster = Cluster(directory, workload.brokers, {"flush.policy": policy}, wrappers=[wrapper] * workload.brokers)
            http_addresses = [f"127.0.0.1:{port}" for port in free_ports(workload.brokers)]
            for node, address in zip(cluster.nodes.values(), http_addresses, strict=True):
                node.settings["http.listener"] = address
                node.binary = self.binary
            stack.enter_context(cluster)
            pids = [node.pid for node in cluster.nodes.values()]
            client = LoadClient(cluster.bootstrap, directory, self.combines_partitions)
            topic = client.create_topic(workload)
            history = write_history(client, workload) if workload.history else None
            if workload.client:
                client.produce(topic, workload, min(1, seconds))
            cluster.wait_replicated(topic)
            before = scrape(http_addresses)
            wait_until_idle(pids)
            if slow_disk:
                slow_disk.set_delay(SYNC_DELAY_MS)
            if history:
                stack.enter_context(reading_history(client, history))
            return measure_load(client, pids, topic, workload, seconds) | stage_medians(before, scrape(http_addresses))
