"""Three brokers of Apus or Kafka with default settings, and their backlogs."""

import os
import signal
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka import ElectionType, KafkaException, TopicPartition
from confluent_kafka.admin import OffsetSpec

from Benchmarks.matrix import processes
from Benchmarks.replicated.kafka_nodes import START, kafka_cluster, kafka_environment
from Harness.batches import batch
from Harness.cluster import Cluster
from Harness.raw import produce_error, produce_v3
from Harness.share_groups import LEADER, ShareAdmin
from Harness.waiting import wait_until

NODES = (1, 2, 3)


@dataclass(frozen=True)
class Backlog:
    topic: str
    records: int


@dataclass
class Brokers:
    bootstrap: str
    pids: list[int]
    # Starts a node that was killed, and returns its process ID.
    start_node: Callable[[int], int]

    def __post_init__(self) -> None:
        self.admin = ShareAdmin({"bootstrap.servers": self.bootstrap})

    def kill(self, node: int) -> None:
        os.kill(self.pids[node - 1], signal.SIGKILL)

    def restart(self, node: int) -> None:
        self.pids[node - 1] = self.start_node(node)

    def restore_leaders(self) -> None:
        def is_restored() -> bool:
            partitions = [each for topic in self.admin.client.list_topics(timeout=60).topics.values() for each in topic.partitions.values()]
            if all(each.leader == each.replicas[0] and len(each.isrs) == len(NODES) for each in partitions):
                return True
            with suppress(KafkaException):
                self.admin.client.elect_leaders(ElectionType.PREFERRED).result(60)
            time.sleep(0.5)
            return False

        wait_until(is_restored, "all replicas are in sync, and the preferred ones lead")

    def fill(self, topic: str, leader: int, records: int, *, record_bytes: int, batch_records: int) -> Backlog:
        """Creates a topic with one partition and at least that many records."""
        self.admin.create_topic(topic, replica_assignment=[[*NODES[leader - 1 :], *NODES[: leader - 1]]])
        values = [(b"", os.urandom(record_bytes)) for _ in range(batch_records)]
        request = produce_v3(topic, batch(values, int(time.time() * 1000)))
        partition = TopicPartition(topic, 0)

        def is_full() -> bool:
            """Continues at the end offset, because the leader may not be ready yet, or may change."""
            try:
                missing = records - self.admin.client.list_offsets({partition: OffsetSpec.latest()})[partition].result(60).offset
            except KafkaException:
                return False
            node = self.admin.node(LEADER, "", topic)
            with ExitStack() as stack, suppress(EOFError, ConnectionError):
                # Kafka serves one request of a connection at a time.
                connections = [stack.enter_context(self.admin.connect(node)) for _ in range(32)]
                for _ in range(0, missing, len(connections) * batch_records):
                    for connection in connections:
                        connection.send(request)
                    if any(produce_error(connection.receive()[1]) for connection in connections):
                        break
            return bool(missing <= 0)

        wait_until(is_full, f"{topic} has {records} records", seconds=600)
        return Backlog(topic, records)


@contextmanager
def three_brokers(root: Path, kafka_home: Path | None) -> Iterator[Brokers]:
    """Apus, unless `kafka_home` is given."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=root)))
        if kafka_home is None:
            # Kafka also runs under setsid, which can give each broker its own scheduler group.
            cluster = stack.enter_context(Cluster(directory, len(NODES), wrappers=[[*processes.BOUND, "setsid"]] * len(NODES)))
            yield Brokers(cluster.bootstrap, [node.pid for node in cluster.nodes.values()], lambda node: cluster.nodes[node].start().pid)
            return

        def start_kafka(node: int) -> int:
            command = [kafka_home / START, directory / f"node-{node}.properties"]
            service = processes.Service(command, directory / f"node-{node}.out", kafka_environment(directory / f"logs-{node}"))
            stack.callback(service.stop)
            return int(service.pid)

        yield Brokers(*stack.enter_context(kafka_cluster(kafka_home, directory, len(NODES), may_suspend=False)), start_kafka)
