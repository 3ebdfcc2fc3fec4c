"""The measurements of the security benchmark. Each starts a new cluster."""

import statistics
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AdminClient

from Benchmarks import producer_failover as failover
from Benchmarks.replicated.load_client import LoadClient
from Benchmarks.replicated.metering import measure_load, wait_until_idle
from Benchmarks.replicated.workloads import Workload
from Harness import probe
from Harness.apus_process import BINARY
from Harness.cluster import Cluster
from Harness.secure_cluster import SecureCluster, password_of

SCRAM = "SCRAM-SHA-256"
QUOTA_BYTES = 2_000_000
# Leaves out the burst that an idle client is allowed.
QUOTA_WARM_UP_SECONDS = 12


@dataclass(frozen=True)
class Setup:
    name: str
    protocol: str = "PLAINTEXT"
    # With 0 there is no authorizer.
    acls: int = 0
    binary: Path = BINARY


@contextmanager
def running(setup: Setup, root: Path, brokers: int) -> Iterator[Any]:
    with tempfile.TemporaryDirectory(dir=root) as directory:
        if setup.protocol == "PLAINTEXT":
            cluster = Cluster(directory, brokers)
        else:
            users = ",".join(f"{SCRAM}=[name={user},password={password_of(user)}]" for user in ("node", "alice"))
            settings = {"sasl.scram.initial.users": users}
            cluster = SecureCluster(directory, brokers, settings, protocol=setup.protocol, mechanism=SCRAM, authorizer=setup.acls > 0)
        for node in cluster.nodes.values():
            node.binary = setup.binary
        with cluster:
            if setup.acls:
                create_acls(cluster, setup.acls)
            yield cluster


def create_acls(cluster: Any, count: int) -> None:
    """One prefixed ACL admits the load. The others are literal and prefixed ACLs on similar names."""
    acls = [AclBinding("TOPIC", "bench-", "PREFIXED", "User:alice", "*", "ALL", "ALLOW")]
    for number in range(1, count):
        pattern = "PREFIXED" if number % 2 else "LITERAL"
        acls.append(AclBinding("TOPIC", f"bench-{number:x}", pattern, f"User:team-{number % 100}", "*", "WRITE", "ALLOW"))
    admin = AdminClient(cluster.librdkafka())
    for first in range(0, count, 1000):
        for future in admin.create_acls(acls[first : first + 1000]).values():
            future.result()
    cluster.wait_for_metadata()


def measure_throughput(setup: Setup, root: Path, workload: Workload, seconds: float) -> dict[str, float]:
    with running(setup, root, workload.brokers) as cluster:
        client = LoadClient(cluster.bootstrap, root, combines_partitions=True)
        if setup.protocol != "PLAINTEXT":
            client = replace(client, arguments=("--command-config", str(cluster.command_config("alice", SCRAM))))
        pids = [node.pid for node in cluster.nodes.values()]
        topic = client.create_topic(workload)
        client.produce(topic, workload, min(0.5, seconds))
        cluster.wait_replicated(topic)
        wait_until_idle(pids)
        return measure_load(client, pids, topic, workload, seconds)


def measure_failover_ms(setup: Setup, root: Path, fault: str, rounds: int) -> float:
    """The median write pause. Fails if an acknowledged record is lost."""
    with running(setup, root, 3) as cluster:
        security = {} if setup.protocol == "PLAINTEXT" else cluster.librdkafka("alice", SCRAM)
        setting = failover.Setting(cluster, 12)
        setting.create_topics()
        setting.settle()
        writer = probe.Probe(cluster.bootstrap, failover.TOPIC, range(12), probe.CLIENTS["tuned"] | security, 1).start()
        try:
            results = [failover.run_round(setting, writer, failover.FAULTS[fault](), number) for number in range(rounds)]
        finally:
            writer.stop()
        probe.check(writer, cluster.bootstrap, failover.TOPIC, once=True, security=security)
        return 1000 * float(statistics.median(pause for result in results for pause in result["unavailable"].values()))


def measure_quota_rates(root: Path, seconds: float) -> dict[str, float]:
    """Bytes per second of a librdkafka producer and consumer that both go as fast as they may."""
    value = bytes(1024)
    with running(Setup("quota", "SASL_PLAINTEXT"), root, 1) as cluster:
        backlog = int(3 * QUOTA_BYTES * (seconds + QUOTA_WARM_UP_SECONDS) / len(value))
        cluster.apus("bench", "produce", "--topic", "quota", "--record-size", len(value), "--records", backlog)
        cluster.apus("quota", "set", "--user", "alice", f"producer_byte_rate={QUOTA_BYTES}", f"consumer_byte_rate={QUOTA_BYTES}")
        login = cluster.librdkafka("alice", SCRAM) | {"log_level": 0}
        producer, consumer = Producer(login), Consumer(login | {"group.id": "quota", "enable.auto.commit": False})
        consumer.assign([TopicPartition("quota", 0, OFFSET_BEGINNING)])
        start = time.monotonic() + QUOTA_WARM_UP_SECONDS
        rates = {"producer": 0.0, "consumer": 0.0}

        def count(client: str, error: object) -> None:
            if error is not None:
                raise RuntimeError(f"the throttled {client} failed: {error}")
            if time.monotonic() >= start:
                rates[client] += len(value) / seconds

        while time.monotonic() < start + seconds:
            for _ in range(5000 - len(producer)):
                producer.produce("quota", value, on_delivery=lambda error, _: count("producer", error))
            producer.poll(0)
            for message in consumer.consume(10_000, 0.02):
                count("consumer", message.error())
        measured = dict(rates)
        producer.flush(60)
        consumer.close()
        return measured
