"""Creates topics and runs the load generators against one cluster."""

import shutil
import sys
import uuid
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from Benchmarks.matrix import processes
from Benchmarks.replicated.workloads import IN_FLIGHT, Workload
from Harness.apus_process import BINARY


@dataclass(frozen=True)
class LoadClient:
    bootstrap: str
    # Holds the brokers' data.
    directory: Path
    combines_partitions: bool
    # Added to every command.
    arguments: tuple[str, ...] = ()

    def run(self, *command: object, seconds: float = 0) -> dict[str, Any]:
        whole = [*command, *self.arguments, "--bootstrap", self.bootstrap]
        result: dict[str, Any] = processes.run(whole, seconds + 2 * processes.PATIENCE)
        return result

    def create_topic(self, workload: Workload, settings: Iterable[str] = ()) -> str:
        topic = f"bench-{uuid.uuid4().hex[:12]}"
        configs = [f"--config={setting}" for setting in settings]
        self.run(BINARY, "topic", "create", topic, "--partitions", workload.partitions, "--replication-factor", workload.brokers, *configs)
        return topic

    def produce(self, topic: str, workload: Workload, seconds: float) -> dict[str, Any]:
        # A run ends early rather than fill the disk.
        records_max = shutil.disk_usage(self.directory).free // 2 // workload.brokers // workload.record_bytes
        options: dict[str, object] = {"topic": topic, "records": records_max, "in-flight": IN_FLIGHT, "partitions": workload.partitions}
        if workload.client == "librdkafka":
            command = [sys.executable, str(Path(__file__).with_name("librdkafka_load.py"))]
            options |= {"record-bytes": workload.record_bytes, "batch-bytes": workload.batch_bytes, "seconds": seconds}
            options["producers"] = workload.connections // workload.brokers
        else:
            command = [str(BINARY), "bench", "produce", "--json", *(["--combine-partitions"] if self.combines_partitions else [])]
            options |= {"record-size": workload.record_bytes, "batch-size": workload.batch_bytes, "duration": f"{seconds * 1000:.0f}ms"}
            options |= {"acks": "all", "connections": workload.connections, "readers": workload.readers}
            if workload.rate:
                options["rate"] = workload.rate
        return self.run(*command, *(f"--{name}={value}" for name, value in options.items()), seconds=seconds)
