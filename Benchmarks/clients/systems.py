"""The clusters. Each has a plaintext and a TLS listener, and stays up for the whole run."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path

from Benchmarks.matrix import processes
from Benchmarks.replicated.jvm import resumed
from Benchmarks.replicated.kafka_nodes import kafka_cluster
from Benchmarks.replicated.load_client import LoadClient
from Benchmarks.replicated.workloads import BULK
from Harness.certificates import Authority
from Harness.cluster import Cluster
from Harness.ports import free_ports


class System:
    client: LoadClient
    pids: list[int]
    is_warm = True
    seals_segments = False

    def __init__(self, directory: Path) -> None:
        self.authority = Authority(directory / "certificates")
        self.keystore = self.authority.issue("node").keystore
        self.tls_addresses: list[str] = []

    def configure(self, settings: dict[str, object]) -> None:
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.tls_addresses.append(address)
        for key in settings.keys() & {"listeners", "advertised.listeners"}:
            settings[key] = f"{settings[key]},SSL://{address}"
        settings |= {
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.keystore,
            # These two only shorten the time between samples.
            "group.initial.rebalance.delay.ms": 0,
            "log.segment.delete.delay.ms": 200,
        }

    def files(self, topic: str, pattern: str) -> list[Path]:
        return list(self.client.directory.glob(f"*/{topic}-*/{pattern}"))

    def turn(self) -> AbstractContextManager[None]:
        """The brokers serve requests within this block."""
        raise NotImplementedError


class Apus(System):
    seals_segments = True

    def __init__(self, binary: Path, directory: Path, log: Path, stack: ExitStack) -> None:
        super().__init__(directory)
        # Kafka and the clients also run under setsid, which can give each its own scheduler group.
        self.cluster = Cluster(directory, BULK.brokers, wrappers=[[*processes.BOUND, "setsid"]] * BULK.brokers)
        for node in self.cluster.nodes.values():
            node.binary = binary
            self.configure(node.settings)
        stack.enter_context(self.cluster)
        stack.callback(lambda: log.write_text(self.cluster.log_text()))
        self.client = LoadClient(self.cluster.bootstrap, directory, combines_partitions=True)

    @contextmanager
    def turn(self) -> Iterator[None]:
        if exited := self.exited():
            self.cluster.start(*exited)
        self.pids = [node.pid for node in self.cluster.nodes.values()]
        try:
            yield
        finally:
            if exited := self.exited():
                raise processes.Failed(f"broker {exited[0]} has exited: {''.join(self.cluster.nodes[exited[0]].log[-5:])}")

    def exited(self) -> list[int]:
        return [number for number, node in self.cluster.nodes.items() if not node.is_running]


class Kafka(System):
    is_warm = False

    def __init__(self, home: Path, directory: Path, stack: ExitStack) -> None:
        super().__init__(directory)
        bootstrap, self.pids = stack.enter_context(kafka_cluster(home, directory, BULK.brokers, configure=self.configure))
        self.client = LoadClient(bootstrap, directory, combines_partitions=True)

    def turn(self) -> AbstractContextManager[None]:
        return resumed(self.pids)
