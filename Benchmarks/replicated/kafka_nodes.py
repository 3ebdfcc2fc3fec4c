"""Starts Apache Kafka in KRaft mode, with nodes that are both broker and controller."""

import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from Benchmarks.matrix import processes
from Harness.ports import free_ports

STORAGE, START = "bin/kafka-storage.sh", "bin/kafka-server-start.sh"
DAY_MS = 86_400_000


def kafka_environment(logs: Path) -> dict[str, str]:
    # The default JMX options open a port on every interface.
    return {"LOG_DIR": str(logs), "KAFKA_JMX_OPTS": " "}


def node_settings(node: int, endpoints: dict[int, tuple[str, int, int]], directory: Path) -> dict[str, object]:
    """`endpoints` has each node's host, client port and controller port."""
    host, port, controller_port = endpoints[node]
    return {
        "process.roles": "broker,controller",
        "node.id": node,
        "controller.quorum.voters": ",".join(f"{voter}@{name}:{its_port}" for voter, (name, _, its_port) in endpoints.items()),
        "controller.listener.names": "CONTROLLER",
        "listeners": f"PLAINTEXT://{host}:{port},CONTROLLER://{host}:{controller_port}",
        "advertised.listeners": f"PLAINTEXT://{host}:{port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "log.dirs": directory / f"node-{node}",
    }


def write_properties(path: Path, settings: dict[str, object]) -> None:
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))


def storage_tool(home: Path, directory: Path, *arguments: str) -> str:
    environment = {**os.environ, **kafka_environment(directory / "logs")}
    done = subprocess.run([home / STORAGE, *arguments], capture_output=True, text=True, env=environment, timeout=processes.START_SECONDS)
    if done.returncode != 0:
        raise processes.Failed(f"{STORAGE} {arguments[0]}: {(done.stdout + done.stderr).strip()[-600:]}")
    return done.stdout


def wait_for_brokers(bootstrap: str, count: int) -> None:
    admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
    deadline = time.monotonic() + processes.START_SECONDS
    while True:
        try:
            if (found := len(admin.list_topics(timeout=5).brokers)) == count:
                return
            reason = f"{found} of {count} brokers are registered"
        except KafkaException as error:
            reason = str(error)
        if time.monotonic() > deadline:
            raise processes.Failed(f"Kafka is not ready after {processes.START_SECONDS} s: {reason}")
        time.sleep(0.5)


@contextmanager
def kafka_cluster(
    home: Path,
    directory: Path,
    count: int,
    *,
    wrappers: dict[int, list[str]] | None = None,
    may_suspend: bool = True,
    configure: Callable[[dict[str, object]], None] | None = None,
) -> Iterator[tuple[str, list[int]]]:
    """Yields the bootstrap addresses and the process ids. `wrappers` has command prefixes by node. `configure` edits a node's settings."""
    ports = {node: free_ports(2) for node in range(1, count + 1)}
    cluster_id = storage_tool(home, directory, "random-uuid").split()[-1]
    with ExitStack() as stack:
        services = {}
        endpoints = {node: ("127.0.0.1", port, controller_port) for node, (port, controller_port) in ports.items()}
        for node in ports:
            settings = node_settings(node, endpoints, directory) | {
                # Frees the space of deleted topics before the next run. With 0, Kafka busy-waits.
                "log.segment.delete.delay.ms": 200,
                "log.initial.task.delay.ms": 1000,
            }
            if may_suspend:
                # The nodes are suspended between their turns, which must not fence a broker or start an election.
                settings |= {"broker.session.timeout.ms": DAY_MS, "controller.quorum.fetch.timeout.ms": DAY_MS}
            if configure:
                configure(settings)
            config = directory / f"node-{node}.properties"
            write_properties(config, settings)
            storage_tool(home, directory, "format", "--cluster-id", cluster_id, "--config", str(config))
        # A node exits if it finds no quorum for too long, so all are formatted before the first one starts.
        for node, (port, _) in ports.items():
            command = [*(wrappers or {}).get(node, []), home / START, directory / f"node-{node}.properties"]
            services[port] = processes.Service(command, directory / f"node-{node}.out", kafka_environment(directory / f"logs-{node}"))
            stack.callback(services[port].stop)
        for port, service in services.items():
            service.wait_for_port(port)
        bootstrap = ",".join(f"127.0.0.1:{port}" for port in services)
        wait_for_brokers(bootstrap, count)
        yield bootstrap, [service.pid for service in services.values()]
