"""A node's metrics, and a checked write load, for the tests of secured listeners."""

import time
import urllib.request
from contextlib import contextmanager

from Harness.ports import free_ports
from Harness.probe import CLIENTS, Probe, check


def http_listeners(count):
    """`per_node` settings."""
    return {number: {"http.listener": f"127.0.0.1:{port}"} for number, port in enumerate(free_ports(count), 1)}


def metric(node, name, **labels):
    """The sum of the series that have these labels."""
    with urllib.request.urlopen(f"http://{node.settings['http.listener']}/metrics", timeout=30) as response:
        lines = [line for line in response.read().decode().splitlines() if line.startswith((f"{name}{{", f"{name} "))]
    values = [float(line.split()[-1]) for line in lines if all(f'{key}="{value}"' in line for key, value in labels.items())]
    assert values, f"no {name} with {labels}"
    return sum(values)


@contextmanager
def writing(cluster, topic, security):
    """Writes to a new topic during the block. Every record must then be acknowledged, and stored once and in order."""
    cluster.apus("topic", "create", topic, "--partitions", 3)
    cluster.wait_replicated(topic)
    settings = CLIENTS["idempotent"] | {"reconnect.backoff.max.ms": 200} | security
    probe = Probe(cluster.bootstrap, topic, range(3), settings, interval=0.05)
    try:
        yield probe.start()
        probe.wait_recovered(time.monotonic())
    finally:
        probe.stopping.set()
    probe.stop()
    assert probe.errors() == []
    totals = check(probe, cluster.bootstrap, topic, once=True, security=security)
    assert totals["stored"] == totals["sent"] > 0
