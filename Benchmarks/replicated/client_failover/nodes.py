"""Three nodes of Apus or Kafka, which the benchmark starts, stops and inspects in the same way."""

import signal
import struct
import subprocess
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import ElectionType, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from Benchmarks.matrix import processes
from Benchmarks.replicated.kafka_nodes import START, kafka_environment, node_settings, storage_tool, write_properties
from Harness.certificates import Authority
from Harness.client_listener import client_listener
from Harness.haproxy import Balancer
from Harness.metadata_view import metadata_view
from Harness.raw import Connection, header, string

from .network import NODES, Hosts, Loopback

OFFSET_COMMIT, FIND_COORDINATOR, DESCRIBE_QUORUM = 8, 10, 55
TIMEOUT_SECONDS = 240


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline, reason = time.monotonic() + TIMEOUT_SECONDS, ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except (OSError, EOFError, KafkaException) as error:
            reason = f": {error}"
        time.sleep(0.2)
    raise processes.Failed(f"waited {TIMEOUT_SECONDS} s until {what}{reason}")


@dataclass
class Node:
    """A broker that is also a controller. Each start writes a new log file."""

    id: int
    network: Hosts | Loopback
    command: list[str | Path]
    environment: dict[str, str]
    logs: Path
    ready_text: str
    starts: int = 0
    service: Any = None

    @property
    def host_port(self) -> tuple[str, int]:
        """The current address, whatever the node's name resolves to."""
        return self.network.address(self.id), self.network.ports[self.id][0]

    def spawn(self) -> None:
        self.starts += 1
        command = [*self.network.wrapper(self.id), *self.command]
        self.service = processes.Service(command, self.logs / f"node-{self.id}.{self.starts}.log", self.environment)

    def is_ready(self) -> bool:
        if self.service.process.poll() is not None:
            raise processes.Failed(f"node {self.id} exited with {self.service.process.returncode}: {self.service.log_end()}")
        return self.ready_text in self.service.log.read_text(errors="replace")

    def start(self) -> None:
        self.spawn()
        wait_until(self.is_ready, f"node {self.id} is ready")

    def send_signal(self, number: signal.Signals) -> None:
        self.service.process.send_signal(number)

    def stop(self, number: signal.Signals) -> None:
        self.send_signal(number)
        wait_until(lambda: self.service.process.poll() is not None, f"node {self.id} exits after {number.name}")

    def request(self, frame: bytes) -> bytes:
        with Connection(self) as connection:
            connection.send(frame)
            return bytes(connection.receive()[1])


class Brokers:
    """What Apus and Kafka have in common. Use a subclass in a `with`."""

    def __init__(self, network: Hosts | Loopback, data: Path, settings: dict[str, str]) -> None:
        self.network = network
        self.nodes: dict[int, Node] = {}
        # Set if the measured clients use TLS.
        self.authority: Authority | None = None
        endpoints = {node: (network.name(node), *network.ports[node]) for node in NODES}
        self.bootstrap = ",".join(f"{host}:{port}" for host, port, _ in endpoints.values())
        self.client_addresses = dict(zip(NODES, self.bootstrap.split(","), strict=True))
        self.configs = {node: data / f"node-{node}.properties" for node in NODES}
        for node, path in self.configs.items():
            write_properties(path, node_settings(node, endpoints, data) | {"min.insync.replicas": 2} | settings)

    def __enter__(self) -> "Brokers":
        try:
            for node in self.nodes.values():
                node.spawn()
            wait_until(lambda: all([node.is_ready() for node in self.nodes.values()]), "all nodes are ready")
            wait_until(lambda: self.coordinator("first") in NODES, "the offsets topic exists")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes.values():
            if node.service:
                node.service.stop()

    def can_stop(self, node: int) -> bool:
        """The check that an operator makes before each step of a rolling restart."""
        return all(len(isr) == len(NODES) for _, _, isr in metadata_view(self.nodes[node])[1].values())

    def controller(self) -> int:
        topic = b"__cluster_metadata"
        body = b"\0\2" + bytes([len(topic) + 1]) + topic + b"\2" + struct.pack(">i", 0) + b"\0\0\0"
        response = self.nodes[1].request(header(DESCRIBE_QUORUM, 0) + body)
        # The leader follows the topic's name, the length of its array, the partition index and an error code.
        return int(struct.unpack_from(">i", response, response.index(topic) + len(topic) + 7)[0])

    def coordinator(self, group: str) -> int | None:
        error, node = struct.unpack_from(">hi", self.nodes[1].request(header(FIND_COORDINATOR, 0) + string(group)))
        return None if error else int(node)

    def transactional_id(self, coordinator: int, prefix: str) -> str:
        def find(name: str) -> int | None:
            response = self.nodes[1].request(header(FIND_COORDINATOR, 1) + string(name) + b"\1")
            _, error, message_length = struct.unpack_from(">ihh", response)
            return None if error else int(struct.unpack_from(">i", response, 8 + max(0, message_length))[0])

        wait_until(lambda: find(prefix), "the transaction state topic exists")
        if not (found := next((name for number in range(1000) if find(name := f"{prefix}-{number}") == coordinator), None)):
            raise processes.Failed(f"node {coordinator} coordinates no transactions")
        return found

    def end_transactions(self, ids: list[str]) -> None:
        """An open transaction would hide later records from the audit."""

        def end(name: str) -> None:
            Producer({"bootstrap.servers": self.bootstrap, "transactional.id": name, "log_level": 0}).init_transactions(TIMEOUT_SECONDS)

        with ThreadPoolExecutor(16) as pool:
            list(pool.map(end, ids))

    def group_id(self, coordinator: int, prefix: str) -> str:
        names = (f"{prefix}-{number}" for number in range(1000))
        if not (group := next((name for name in names if self.coordinator(name) == coordinator), None)):
            raise processes.Failed(f"node {coordinator} coordinates no group")
        return group

    def create_group(self, coordinator: int, prefix: str, topic: str, partitions: list[int]) -> str:
        """Commits offset 0 for a group of this coordinator. Without a commit, a default consumer that rejoins would skip to the end."""
        group = self.group_id(coordinator, prefix)
        request = header(OFFSET_COMMIT, 2) + string(group) + struct.pack(">ihqi", -1, 0, -1, 1) + string(topic)
        request += struct.pack(">i", len(partitions)) + b"".join(struct.pack(">iqh", partition, 0, 0) for partition in partitions)
        # The response ends with the last partition's error code.
        wait_until(lambda: self.nodes[coordinator].request(request).endswith(b"\0\0"), f"node {coordinator} commits for {group}")
        return group

    def admin(self) -> Any:
        return AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})

    def create_topics(self, leaders: dict[str, list[int]]) -> None:
        """`leaders` has the preferred leader of each partition."""
        admin = self.admin()
        replicas = {topic: [[*NODES[node - 1 :], *NODES[: node - 1]] for node in nodes] for topic, nodes in leaders.items()}
        topics = [NewTopic(topic, len(assignment), replica_assignment=assignment) for topic, assignment in replicas.items()]
        for future in admin.create_topics(topics).values():
            future.result()
        self.settle(*leaders)

    def delete_topics(self, topics: list[str]) -> None:
        admin = self.admin()
        for future in admin.delete_topics(topics).values():
            future.result()

    def settle(self, *topics: str) -> None:
        """Waits until every node lists these topics, full ISRs and preferred leaders."""
        wait_until(partial(self.is_settled, topics), "all ISRs are full and the preferred leaders lead")

    def is_settled(self, topics: tuple[str, ...]) -> bool:
        views = [metadata_view(node) for node in self.nodes.values()]
        brokers, partitions = views[0]
        if any(view != views[0] for view in views) or len(brokers) < len(NODES) or not set(topics) <= {topic for topic, _ in partitions}:
            return False
        if any(len(isr) < len(replicas) for _, replicas, isr in partitions.values()):
            return False
        if all(leader == replicas[0] for leader, replicas, _ in partitions.values()):
            return self.controller() in NODES
        admin = self.admin()
        with suppress(KafkaException):
            admin.elect_leaders(ElectionType.PREFERRED).result()
        return False


class ApusBrokers(Brokers):
    def __init__(self, binary: Path, network: Hosts | Loopback, data: Path, logs: Path, settings: dict[str, str], debug: bool) -> None:
        super().__init__(network, data, {"http.listener": ""})
        self.binary = binary
        # Unlike the file, `--set` rejects a misspelled key.
        overrides = [f"--set={key}={value}" for key, value in settings.items()]
        environment = {"APUS_LOG_LEVEL": "debug"} if debug else {}
        for node, config in self.configs.items():
            self.nodes[node] = Node(node, network, [binary, "start", "--config", config, *overrides], environment, logs, "apus ready")

    def can_stop(self, node: int) -> bool:
        command = [str(self.binary), "cluster", "can-stop", str(node), "--bootstrap", self.bootstrap, "--wait", "30s"]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0


    def add_client_listener(self, node: int, bound: str, advertised: str, more: dict[str, str]) -> None:
        settings = dict(line.split("=", 1) for line in self.configs[node].read_text().splitlines())
        settings |= client_listener(settings["listeners"], bound, advertised, "SSL" if self.authority else "PLAINTEXT")
        if self.authority:
            identity = self.authority.issue(f"node-{node}", hosts=advertised.split(":")[:1])
            settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": str(identity.keystore)}
        write_properties(self.configs[node], {**settings, **more})
        self.client_addresses[node] = advertised


class FloatingBrokers(ApusBrokers):
    """The measured clients connect to floating addresses."""

    def __enter__(self) -> Brokers:
        assert isinstance(self.network, Hosts)
        for node in NODES:
            # No node moves to one of these.
            ip = self.network.lab.address(104 + node)
            self.add_client_listener(node, f"{ip}:9094", f"{ip}:9094", {"floating.address": f"{ip}/24"})
        return super().__enter__()


class BalancedBrokers(ApusBrokers):
    """The measured clients connect through HAProxy."""

    def __enter__(self) -> Brokers:
        balancer, logs = Balancer({node: self.network.address(node) for node in NODES}), self.nodes[1].logs
        for node in NODES:
            self.add_client_listener(node, balancer.back[node], balancer.front[node], {"http.listener": balancer.http[node]})
        self.haproxy = processes.Service(balancer.command(logs), logs / "haproxy.log")
        return super().__enter__()

    def __exit__(self, *_: object) -> None:
        self.haproxy.stop()
        super().__exit__()


class KafkaBrokers(Brokers):
    def __init__(self, home: Path, network: Hosts | Loopback, data: Path, logs: Path, settings: dict[str, str]) -> None:
        super().__init__(network, data, settings)
        cluster_id = uuid.uuid4().hex[:21] + "A"
        for node, config in self.configs.items():
            storage_tool(home, data, "format", "--cluster-id", cluster_id, "--config", str(config))
            environment = kafka_environment(data / f"logs-{node}")
            self.nodes[node] = Node(node, network, [home / START, config], environment, logs, "Kafka Server started")
