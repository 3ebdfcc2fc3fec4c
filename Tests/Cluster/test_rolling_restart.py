"""Every node stopped in good order and started again, one after the other, under load: nothing lost, out of order or refused."""

import os
import time

import pytest

from Harness.probe import CLIENTS, INTERVAL, PYTHON_CLIENTS, Probe, check

# Five nodes take more time than every run of all tests should: ROLLING_NODES=3,5.
COUNTS = [int(count) for count in os.environ.get("ROLLING_NODES", "3").split(",")]
PARTITIONS = 4

pytestmark = pytest.mark.serial


@pytest.mark.parametrize("count", COUNTS)
def test_a_rolling_restart_costs_nothing(cluster, topic, count):
    nodes = cluster(count)
    loads = {}
    for client in ("idempotent", "default", "python"):
        name = f"{topic}-{client}"
        nodes.apus("topic", "create", name, "--partitions", PARTITIONS, "--replication-factor", 3, "--config", "min.insync.replicas=2")
        nodes.wait_replicated(name)
        # kafka-python takes several times as long for a record.
        loads[name] = Probe(nodes.bootstrap, name, range(PARTITIONS), {**CLIENTS, **PYTHON_CLIENTS}[client],
                            interval=0.02 if client == "python" else INTERVAL)
    for load in loads.values():
        load.start()
    former = {}
    for number, node in nodes.nodes.items():
        former[number] = node.pid
        assert node.stop() == 0, node.log_text()
        node.start()
        nodes.wait_healthy()
        for name in loads:
            nodes.wait_replicated(name)
        # What a client asks the node that is back for the first time belongs to its restart as well.
        time.sleep(0.5)
    for load in loads.values():
        load.stop()
    totals = {}
    for name, load in loads.items():
        totals[name] = check(load, nodes.bootstrap, name, once=False)
        print(name, totals[name], "sent again:", load.resent())
    for name, load in loads.items():
        found = totals[name]
        assert not load.errors() and found["acknowledged"] == found["sent"], name
        # What a client without idempotence sends again may be there twice, and behind what it sent later: counted above, and no violation.
        assert name.endswith("-default") or found["duplicates"] == found["reordered"] == 0, name
    assert all(nodes.nodes[number].pid != pid for number, pid in former.items())
