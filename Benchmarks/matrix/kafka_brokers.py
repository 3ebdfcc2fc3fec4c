"""Brokers that speak Kafka's protocol: Apus, started here, and any that runs already. `apus bench` makes the load for both."""

import os
import socket
import struct
import subprocess
import time
import uuid

from Harness.apus_process import BINARY
from Harness.cluster import Cluster
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from kafka.record.default_records import DefaultRecordBatchBuilder
from Benchmarks.matrix.processes import BOUND, PATIENCE, START_SECONDS, Failed, listener, run
from Harness.raw import Connection, header, produce_error, produce_v3, string

# Metrics and console are on, as they are by default, but each node has a port of its own.
HTTP = {"http.listener": "127.0.0.1:0"}


class KafkaSystem:
    """What both have in common: `bootstrap` and `pids` are theirs."""

    warm = 0.5
    # Settings of the topics, for a cell that wants its records on the disk before they are acknowledged, and for one that does not.
    topic_settings = {"fsync": {}, "os": {}}

    def __init__(self):
        self.has_readers = "--readers" in subprocess.run([BINARY, "bench", "produce", "--help"], capture_output=True, text=True).stdout

    def unsuitable(self, cell):
        if cell.kind == "live" and not self.has_readers:
            return "this `apus bench produce` has no --readers"
        return None

    def new_topic(self, cell):
        topic = f"bench-{uuid.uuid4().hex[:12]}"
        settings = [word for key, value in self.topic_settings[cell.flush].items() for word in ("--config", f"{key}={value}")]
        run([BINARY, "topic", "create", topic, "--partitions", cell.partitions, "--replication-factor", cell.brokers, *settings,
             "--bootstrap", self.bootstrap], PATIENCE)
        return topic

    def bench(self, command, topic, cell, *arguments, seconds):
        result = run([BINARY, "bench", command, "--topic", topic, "--connections", cell.connections, *arguments,
                      "--duration", f"{seconds * 1000:.0f}ms", "--json", "--bootstrap", self.bootstrap], seconds + PATIENCE)
        result["client_cpu_seconds"] = result["client_cpu_seconds_per_gb"] * result["bytes"] / 1e9
        return result

    def produce(self, topic, cell, seconds, records_max):
        live = []
        batch_size = cell.batch_size
        if cell.kind == "live":
            live = ["--readers", 1]
        if cell.rate:
            live += ["--rate", cell.rate]
            # A record takes a few bytes more than its value.
            batch_size = 1 if cell.burst == 1 else cell.burst * (cell.record_size + 16)
        return self.bench(
            "produce", topic, cell, "--record-size", cell.record_size, "--batch-size", batch_size, "--acks", cell.acks, "--compression",
            cell.compression, "--contents", cell.contents, "--in-flight", cell.in_flight, "--records", records_max, *live, seconds=seconds)

    def consume(self, topic, cell, records, seconds):
        return self.bench("consume", topic, cell, seconds=seconds)


class Apus(KafkaSystem):
    """Nodes that are broker and controller at once, on empty directories."""

    name = "apus"

    def __init__(self):
        super().__init__()
        self.version = subprocess.run([BINARY, "--version"], capture_output=True, text=True, check=True).stdout.strip()
        self.settings = {
            "fsync": "`flush.policy=fsync` (the default): on the disk of every in-sync replica before it is acknowledged",
            "os": "`flush.policy=os`: in the page cache of every in-sync replica",
        }

    def start(self, directory, cell):
        # Nothing is deleted meanwhile, as with the others.
        settings = {"flush.policy": cell.flush, "log.retention.check.interval.ms": 3600000, **HTTP}
        self.cluster = Cluster(directory, cell.brokers, settings, wrappers=[BOUND] * cell.brokers)
        self.cluster.start()
        self.bootstrap, self.pids = self.cluster.bootstrap, [node.pid for node in self.cluster.nodes.values()]

    def stop(self):
        self.cluster.end()

    def first_record(self, directory, cell):
        """Seconds from the start of the process to the first record that it acknowledged, in a topic made for it."""
        self.cluster = Cluster(directory, 1, {"flush.policy": cell.flush, **HTTP}, wrappers=[BOUND])
        node = self.cluster.nodes[1]
        builder = DefaultRecordBatchBuilder(
            magic=2, compression_type=0, is_transactional=0, producer_id=-1, producer_epoch=-1, base_sequence=-1, batch_size=1 << 20)
        builder.append(0, int(time.time() * 1000), None, os.urandom(cell.record_size), [])
        batch = bytes(builder.build())
        create = (header(19, 2) + struct.pack(">i", 1) + string("first") + struct.pack(">ihii", 1, 1, 0, 0)
                  + struct.pack(">i?", 10_000, False))
        began = time.monotonic()
        node.spawn()
        while time.monotonic() - began < START_SECONDS:
            try:
                with Connection(node) as connection:
                    connection.send(create)
                    connection.receive()
                    connection.send(produce_v3("first", batch))
                    if produce_error(connection.receive()[1]) == 0:
                        self.pids = [node.pid]
                        return time.monotonic() - began
            except (OSError, EOFError):
                pass
            time.sleep(0.001)
        raise Failed(f"no record was acknowledged within {START_SECONDS} s: {node.log_text()[-600:]}")


class Peer(KafkaSystem):
    """A broker or cluster that runs already, whoever made it."""

    topic_settings = {"fsync": {"flush.messages": 1}, "os": {}}

    def __init__(self, name, bootstrap, warm):
        """`warm`: seconds of load before the first measurement. On a Java virtual machine much is compiled only after some."""
        super().__init__()
        self.name, self.bootstrap, self.warm = name, bootstrap, warm
        host, _, port = bootstrap.rpartition(":")
        try:
            # librdkafka would try again until its time is up.
            socket.create_connection((host.strip("[]"), int(port)), 10).close()
            brokers = AdminClient({"bootstrap.servers": bootstrap}).list_topics(timeout=10).brokers.values()
        except (KafkaException, OSError, ValueError) as error:
            reason = error.args[0].str() if isinstance(error, KafkaException) else error
            raise Failed(f"--peer {name}: no Kafka broker responds at {bootstrap}: {reason}") from None
        self.count = len(brokers)
        # Of a broker on another machine, or of another user, neither processor time nor memory is known.
        found = [listener(broker.port) if broker.host in ("127.0.0.1", "localhost") else None for broker in brokers]
        self.pids = [pid for pid in found if pid] if all(found) else []
        self.version = f"{self.count} broker{'s' * (self.count > 1)} at {bootstrap}"
        self.settings = {
            "fsync": "topics with `flush.messages=1`: each append is synced before it is acknowledged",
            "os": "the broker's own configuration",
        }

    def unsuitable(self, cell):
        if cell.kind == "start":
            return "it is already running"
        # A larger cluster would spread the load over more processes.
        if cell.brokers != self.count:
            return f"it has {self.count} broker{'s' * (self.count > 1)}"
        return super().unsuitable(cell)

    def start(self, directory, cell):
        self.topics = []

    def new_topic(self, cell):
        self.topics.append(super().new_topic(cell))
        return self.topics[-1]

    def stop(self):
        """Leaves it as it was, and warm."""
        self.warm = KafkaSystem.warm
        if self.topics:
            run([BINARY, "topic", "delete", *self.topics, "--if-exists", "--bootstrap", self.bootstrap], PATIENCE)
