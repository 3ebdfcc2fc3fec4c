"""NATS JetStream and RabbitMQ streams: started here, in directories of the run, with load from Benchmarks/Load."""

import os
import re
import shutil
import subprocess
import time
from dataclasses import replace
from pathlib import Path

from Harness.cluster import free_ports
from Benchmarks.matrix.processes import PATIENCE, START_SECONDS, Failed, Service, run

# Of no interest to anybody: the other workloads are about Apus.
ONLY_COMPARED = "only part of the comparison"


class Other:
    """`services`, `addresses` and `pids` are of what runs now."""

    warm = 0.5

    def __init__(self, load, is_batched):
        self.load, self.is_batched = load, is_batched
        self.services = []

    def unsuitable(self, cell):
        if not cell.compared:
            return ONLY_COMPARED
        if self.is_batched and (cell.kind != "produce" or cell.brokers > 1):
            return "batching is measured only for single-broker throughput"
        return None

    def stop(self):
        for service in self.services:
            service.stop()
        self.services = []

    @property
    def pids(self):
        return [service.pid for service in self.services]

    def generate(self, command, stream, cell, *arguments, seconds, patience=PATIENCE):
        return run([self.load, self.protocol, command, "--address", ",".join(self.addresses), "--name", stream, "--partitions",
                    cell.partitions, "--connections", cell.connections, "--record-size", cell.record_size, "--seconds", seconds,
                    *(["--fast"] if self.is_batched else []), *arguments], seconds + patience)

    def new_topic(self, cell):
        self.made = getattr(self, "made", 0) + 1
        return f"bench{self.made}"

    def produce(self, stream, cell, seconds, records_max):
        live = ["--readers", 1] if cell.kind == "live" else []
        if cell.rate:
            live += ["--rate", cell.rate, "--burst", cell.burst]
        return self.generate("produce", stream, cell, "--replicas", cell.brokers, "--records", records_max, *self.window(cell), *live,
                             seconds=seconds)

    def window(self, cell):
        """How many records may be unacknowledged, if not as many as with the system's own clients."""
        return []

    def consume(self, stream, cell, records, seconds):
        return self.generate("consume", stream, cell, "--records", records, seconds=seconds)

    def first_record(self, directory, cell):
        began = time.monotonic()
        self.launch(directory, cell)
        while time.monotonic() - began < START_SECONDS:
            try:
                self.produce("first", cell, 10, 1)
                return time.monotonic() - began
            except Failed as error:
                last = error
                time.sleep(0.001)
        raise Failed(f"no record was acknowledged within {START_SECONDS} s: {last}")

    def start(self, directory, cell):
        self.launch(directory, cell)
        for service, address in zip(self.services, self.addresses):
            service.wait_for_port(int(address.rsplit(":", 1)[1]))
        # A cluster listens before it can do anything: the first stream shows it. NATS without a leader never answers, so it is asked again.
        deadline = time.monotonic() + START_SECONDS
        one = replace(cell, partitions=1, connections=1)
        while True:
            try:
                return self.generate("produce", "ready", one, "--replicas", cell.brokers, "--records", 1, seconds=1, patience=2)
            except Failed:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)


class Nats(Other):
    protocol = "nats"

    def __init__(self, load, is_batched=False):
        super().__init__(load, is_batched)
        self.name = "nats, fast batches" if is_batched else "nats"
        # Debian 12's cannot sync before it acknowledges: for that, name a newer one.
        self.binary = os.environ.get("NATS_SERVER") or shutil.which("nats-server", path="/usr/sbin:/usr/bin:/usr/local/bin")
        if not self.binary:
            raise Failed("nats-server is not installed: run .ci/setup bench")
        self.version = re.search(r"v([\d.]+)", subprocess.run([self.binary, "--version"], capture_output=True, text=True).stdout)[1]
        release = tuple(map(int, self.version.split(".")[:2]))
        self.can_sync, self.can_batch = release >= (2, 10), release >= (2, 14)
        self.settings = {"os": "the default: in the page cache of a majority of the replicas, synced every two minutes"}
        if self.can_sync:
            self.settings["fsync"] = "`sync_interval: always`: on the disk of a majority of the replicas before it is acknowledged"

    def unsuitable(self, cell):
        reason = super().unsuitable(cell)
        if not reason and self.is_batched and not self.can_batch:
            reason = f"version {self.version} has no fast batches"
        if not reason and self.syncs(cell) and not self.can_sync:
            reason = f"version {self.version} cannot sync before it acknowledges"
        return reason

    @staticmethod
    def syncs(cell):
        # Starts are measured as the systems are installed.
        return cell.flush == "fsync" and cell.kind != "start"

    def window(self, cell):
        # Each record is synced by itself. What is under way at the end has to be waited for.
        return ["--window", 500] if self.syncs(cell) and not self.is_batched else []

    def launch(self, directory, cell):
        ports = free_ports(2 * cell.brokers)
        clients, routes = ports[::2], ports[1::2]
        self.addresses = [f"127.0.0.1:{port}" for port in clients]
        for number, (client, route) in enumerate(zip(clients, routes), start=1):
            sync = "sync_interval: always" if self.syncs(cell) else ""
            text = [f"server_name: n{number}", f"listen: 127.0.0.1:{client}",
                    f'jetstream {{ store_dir: "{directory}/n{number}", max_file_store: 1TB, {sync} }}']
            if cell.brokers > 1:
                others = ", ".join(f"nats://127.0.0.1:{each}" for each in routes)
                text.append(f"cluster {{ name: bench, listen: 127.0.0.1:{route}, routes: [{others}] }}")
            configuration = Path(directory, f"n{number}.conf")
            configuration.write_text("\n".join(text) + "\n")
            self.services.append(Service([self.binary, "-c", configuration], f"{directory}/n{number}.log"))


class RabbitMQ(Other):
    protocol = "rabbitmq"
    home = Path("/usr/lib/rabbitmq")

    def __init__(self, load, is_batched=False):
        super().__init__(load, is_batched)
        self.name = "rabbitmq, sub-entries" if is_batched else "rabbitmq"
        plugins = list(self.home.glob("lib/*/plugins/rabbitmq_stream-*"))
        if not plugins or not shutil.which("epmd"):
            raise Failed("rabbitmq-server is not installed: run .ci/setup bench")
        self.version = plugins[0].name.split("-")[1]
        self.settings = {"os": "the only mode: in the page cache of a majority of the replicas"}

    def unsuitable(self, cell):
        reason = super().unsuitable(cell)
        if not reason and cell.flush == "fsync" and cell.kind != "start":
            reason = "streams are never synced"
        return reason

    def launch(self, directory, cell):
        ports = free_ports(1 + 2 * cell.brokers)
        names, streams, links = ports[0], ports[1::2], ports[2::2]
        self.addresses = [f"127.0.0.1:{port}" for port in streams]
        # Erlang's nodes find each other by it. It is said not to be one of the machine's own.
        epmd = {"ERL_EPMD_PORT": names, "ERL_EPMD_ADDRESS": "127.0.0.1", "HOME": directory}
        registry = Service(["epmd", "-port", names], f"{directory}/epmd.log", {key: str(value) for key, value in epmd.items()})
        registry.wait_for_port(names)
        nodes = [f"n{number}@localhost" for number in range(1, cell.brokers + 1)]
        Path(directory, ".erlang.cookie").write_text("bench")
        Path(directory, ".erlang.cookie").chmod(0o400)
        Path(directory, "plugins").write_text("[rabbitmq_stream].\n")
        for node, stream, link in zip(nodes, streams, links):
            own = Path(directory, node.split("@")[0])
            own.mkdir()
            text = ["listeners.tcp = none", f"stream.listeners.tcp.1 = 127.0.0.1:{stream}", "stream.advertised_host = 127.0.0.1",
                    f"stream.advertised_port = {stream}", "log.console = false", "log.file.level = warning",
                    "cluster_formation.peer_discovery_backend = classic_config"]
            text += [f"cluster_formation.classic_config.nodes.{place} = {each}" for place, each in enumerate(nodes, start=1)]
            Path(own, "rabbitmq.conf").write_text("\n".join(text) + "\n")
            environment = {
                **epmd, "RABBITMQ_NODENAME": node, "RABBITMQ_DIST_PORT": link, "RABBITMQ_MNESIA_BASE": own / "data",
                "RABBITMQ_LOG_BASE": own / "log", "RABBITMQ_CONFIG_FILE": own / "rabbitmq.conf", "RABBITMQ_CONF_ENV_FILE": "/dev/null",
                "RABBITMQ_ADVANCED_CONFIG_FILE": own / "none", "RABBITMQ_ENABLED_PLUGINS_FILE": f"{directory}/plugins",
                "RABBITMQ_PID_FILE": own / "pid", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1}",
                # The script becomes the server instead of waiting for it.
                "detached": "yes",
            }
            self.services.append(Service([self.home / "bin/rabbitmq-server"], f"{own}/out.log",
                                         {key: str(value) for key, value in environment.items()}))
        self.services.append(registry)
