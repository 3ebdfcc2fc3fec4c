"""A cluster whose nodes run as Apache Kafka or as Apus, on the same configuration file and directories."""

import os
import subprocess
import time
from pathlib import Path

import pytest

from Harness.cluster import Cluster, Node

KAFKA_HOME = os.environ.get("KAFKA_HOME")
KAFKA, APUS = "kafka", "apus"
CLUSTER_ID = "TWlncmF0aW9uVGVzdHMwMQ"
# These JVMs are short-lived, so the optimizing compiler would only take CPU time from the test.
JVM_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]
LOGGING = f"-Dlog4j2.configurationFile={Path(__file__).with_name('log4j2.properties')}"

needs_kafka = pytest.mark.skipif(not KAFKA_HOME, reason="KAFKA_HOME is not set")


def java_command(main, *arguments):
    """`main` is a class of Kafka or a Java source file."""
    return ["java", *JVM_OPTIONS, LOGGING, "-cp", f"{KAFKA_HOME}/libs/*", str(main), *map(str, arguments)]


def kafka_script(name, *arguments, check=True, timeout=120, **more):
    """Runs a script from Kafka's bin directory, such as `kafka-topics`."""
    environment = {**os.environ, "KAFKA_JVM_PERFORMANCE_OPTS": " ".join(JVM_OPTIONS), "KAFKA_JMX_OPTS": " "}
    command = [f"{KAFKA_HOME}/bin/{name}.sh", *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=timeout, env=environment, check=False, **more)
    assert not check or done.returncode == 0, f"{command}: exit {done.returncode}\n{done.stdout}\n{done.stderr}"
    return done


def write_properties(path, settings):
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items() if value is not None))
    return path


class SwitchableNode(Node):
    """Starts as `program`. A setting of None leaves that key out of the file."""

    program = KAFKA

    def write_config(self):
        return write_properties(self.data.with_suffix(".properties"), {"log.dirs": self.data, **self.settings})

    def spawn(self):
        self.began = time.monotonic()
        config = self.write_config()
        path = self.data.with_suffix(f".{self.program}.{time.time_ns()}.log")
        self.log_file = path.open("a+b")
        if self.program == KAFKA:
            command, output = java_command("kafka.Kafka", config), self.log_file
        else:
            command, output = [self.binary, "start", "--config", config, *self.arguments], subprocess.PIPE
        self.process = subprocess.Popen([*self.wrapper, *command], stdout=output, stderr=self.log_file, text=True, env=self.environment)
        return self

    def wait_until_ready(self, timeout=60):
        if self.program == APUS:
            return super().wait_until_ready(timeout)
        deadline = time.monotonic() + timeout
        while "Kafka Server started" not in self.log_text():
            assert self.is_running and time.monotonic() < deadline, f"Kafka did not start:\n{self.log_text()[-8000:]}"
            time.sleep(0.2)
        return self


class KafkaCluster(Cluster):
    """Combined nodes, unless `controllers` names the ids of dedicated controllers.

    `with` starts all nodes as `program`, after formatting them if that is Kafka. Logs are files beside the data directories.
    """

    def __init__(self, directory, count=3, settings=None, per_node=None, controllers=(), program=KAFKA, format_arguments=()):
        replicas = min(3, count - len(controllers))
        defaults = {
            "default.replication.factor": replicas,
            "offsets.topic.num.partitions": 3,
            "offsets.topic.replication.factor": replicas,
            "transaction.state.log.num.partitions": 3,
            "transaction.state.log.replication.factor": replicas,
            "transaction.state.log.min.isr": min(2, replicas),
            "group.initial.rebalance.delay.ms": 0,
            "log.cleaner.dedupe.buffer.size": 8 << 20,
        }
        super().__init__(directory, count, defaults | (settings or {}), per_node)
        self.directory, self.format_arguments = Path(directory), format_arguments
        if controllers:
            self.voters = ",".join(voter for voter in self.voters.split(",") if int(voter.partition("@")[0]) in controllers)
        for number, plain in self.nodes.items():
            node = self.nodes[number] = SwitchableNode(plain.data, plain.settings, plain.address)
            node.program = program
            if controllers:
                client, controller = node.settings["listeners"].split(",")
                role, listener = ("controller", controller) if number in controllers else ("broker", client)
                node.settings |= {"process.roles": role, "listeners": listener, "controller.quorum.voters": self.voters}

    def __enter__(self):
        if self.nodes[1].program == KAFKA:
            self.format()
        return self.start()

    @property
    def brokers(self):
        return {number: node for number, node in self.nodes.items() if "broker" in node.settings["process.roles"]}

    @property
    def bootstrap(self):
        return ",".join(node.address for node in self.brokers.values())

    def format(self):
        for node in self.nodes.values():
            kafka_script("kafka-storage", "format", "--cluster-id", CLUSTER_ID, "--config", node.write_config(), *self.format_arguments)

    def start(self, *nodes, program=None, timeout=120):
        for number in nodes or self.nodes:
            self.nodes[number].program = program or self.nodes[number].program
        return super().start(*nodes, timeout=timeout)

    def stop(self):
        """Stops brokers, then controllers. Kafka's last combined node can wait minutes for the lost quorum, so it may be killed."""
        for group in (self.brokers, self.nodes):
            running = [node for node in group.values() if node.is_running]
            for node in running:
                node.terminate()
            for node in running:
                try:
                    node.process.wait(20 if node.program == KAFKA else 90)
                except subprocess.TimeoutExpired:
                    node.kill()
                    assert node.program == KAFKA, node.log_text()

    def replace(self, number, program):
        self.nodes[number].stop()
        return self.start(number, program=program)

    def wait_healthy(self, timeout=60):
        """Waits until the running brokers are unfenced and, if those are all, until all replicas are in sync."""
        running = {number for number, node in self.brokers.items() if node.is_running}

        def is_healthy():
            state = self.status()
            unfenced = {each["id"] for each in state.get("brokers", []) if not each["fenced"]}
            is_complete = all(node.is_running for node in self.nodes.values())
            return running <= unfenced and (state["health"] == "healthy" or not is_complete)

        if running:
            self.wait_until(is_healthy, "a healthy cluster", timeout, interval=0.5)

    def librdkafka(self):
        return {"bootstrap.servers": self.bootstrap}

    def command_config(self):
        return write_properties(self.directory / "client.properties", {"security.protocol": "PLAINTEXT"})

    def script(self, name, *arguments, **more):
        return kafka_script(name, "--bootstrap-server", self.bootstrap, *arguments, **more)
