"""Faults and a workload for the tests of the leader policy. As a script, it runs the lossy link scenario inside a `Lab`."""

import statistics
import sys
import threading
import time
from contextlib import contextmanager

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from Harness.cluster import Cluster
from Harness.lab import Lab, run

TOPIC = "orders"
EVEN = [[1, 2, 3], [2, 3, 1], [3, 1, 2]] * 2
# A stall of the test machine must not fence a broker or elect a controller.
TIMEOUTS = {"broker.session.timeout.ms": 9_000, "controller.quorum.fetch.timeout.ms": 4_000}


def create_topic(cluster, assignment):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    topic = NewTopic(TOPIC, len(assignment), replica_assignment=assignment, config={"min.insync.replicas": "2"})
    admin.create_topics([topic])[TOPIC].result(60)
    cluster.wait_replicated(TOPIC)


def led_counts(cluster):
    leaders = [each["leader"] for each in cluster.partitions(TOPIC).values()]
    return [leaders.count(node) for node in cluster.nodes]


def is_relieved(cluster, node):
    return all(node not in each["isr"] for each in cluster.partitions(TOPIC).values())


class Writer(threading.Thread):
    """Writes one record to each of six partitions, again and again. On exit, checks that each record is stored exactly once."""

    def __init__(self, cluster, padding=0):
        super().__init__(daemon=True)
        self.key = bytes(padding)
        self.cluster, self.seconds, self.errors, self.stopping = cluster, [], [], threading.Event()

    def run(self):
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap, "enable.idempotence": True, "linger.ms": 0, "log_level": 0})
        while not self.stopping.wait(0.05):
            start = time.monotonic()
            for partition in range(6):
                value = f"{len(self.seconds)}-{partition}"
                producer.produce(TOPIC, value, self.key, partition=partition, on_delivery=lambda error, _: self.errors.append(error))
            producer.flush(120)
            self.seconds.append(time.monotonic() - start)

    def median_ms(self, rounds=10):
        first = len(self.seconds) + 1
        self.cluster.wait_until(lambda: len(self.seconds) >= first + rounds, "more writes")
        return round(statistics.median(self.seconds[first:]) * 1000, 1)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, kind, *_):
        self.stopping.set()
        if kind is None:
            self.join()
            sent = [f"{number}-{partition}" for number in range(len(self.seconds)) for partition in range(6)]
            assert self.errors == [None] * len(sent)
            assert sorted(self.cluster.apus("consume", TOPIC, "--from-beginning", "--exit-at-end").stdout.split()) == sorted(sent)


@contextmanager
def slow_syncs(disk, milliseconds):
    disk.set_delay(milliseconds)
    try:
        yield
    finally:
        disk.set_delay(0)


@contextmanager
def starved(node):
    """Lets the node run for a tenth of the time, as a CPU quota does."""
    done = threading.Event()

    def throttle():
        while not done.wait(0.03):
            node.pause()
            time.sleep(0.27)
            node.resume()

    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@contextmanager
def lossy(lab, host):
    sometimes = ["-m", "statistic", "--mode", "random", "--probability", 0.2]
    run(*lab.inside(host), "iptables", "-w", "-I", "INPUT", "-i", "eth0", *sometimes, "-j", "DROP")
    try:
        yield
    finally:
        lab.heal(host)


def route_around(cluster, node, fault, signal):
    """The node is demoted while `fault` lasts, and recovers without any traffic. Prints the measured times."""
    create_topic(cluster, EVEN)
    with Writer(cluster) as writer:
        healthy = writer.median_ms()
        with fault:
            start = time.monotonic()
            cluster.wait_until(lambda: f"broker {node} demoted" in cluster.log_text(), "the demotion", timeout=120)
            detection = time.monotonic() - start
            cluster.wait_until(lambda: is_relieved(cluster, node), "the node leaves all ISRs")
            cluster.wait_until(lambda: cluster.controller() not in (None, node), "another active controller")
            demoted = writer.median_ms()
            cluster.wait_until(lambda: is_relieved(cluster, node), "the demotion outlasts the controller")
        start = time.monotonic()
    cluster.wait_until(lambda: led_counts(cluster) == [2, 2, 2], "the node leads again", timeout=120, interval=0.5)
    print(f"{signal}: demoted after {detection:.1f} s, {demoted} ms (healthy {healthy} ms), back after {time.monotonic() - start:.1f} s")
    explanation = cluster.apus("cluster", "explain", TOPIC, node - 1).stdout
    assert f"{signal} latency" in explanation, explanation


if __name__ == "__main__":
    network = Lab(4, prefix=sys.argv[1])
    hosts, wrappers = [network.address(host) for host in (1, 2, 3)], [network.inside(host) for host in (1, 2, 3)]
    with Cluster(sys.argv[2], 3, TIMEOUTS, hosts=hosts, wrappers=wrappers) as three:
        victim = three.controller() % 3 + 1
        route_around(three, victim, lossy(network, victim), "replication")
