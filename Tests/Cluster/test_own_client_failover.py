"""The `apus` commands, with default settings, while a broker is frozen. Request timeouts are 30 s, so none may be what ends a wait."""

import json
import subprocess

import pytest

from Harness.apus_process import BINARY

ABANDONED = "is not responding, and the cluster has failed over"


@pytest.fixture
def spawn():
    processes = []

    def start(cluster, *arguments, **more):
        command = [BINARY, *arguments, "--bootstrap", cluster.bootstrap]
        processes.append(subprocess.Popen(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **more))
        return processes[-1]

    yield start
    for process in processes:
        process.kill()
        process.communicate()


def test_a_producer_and_a_consumer_leave_a_frozen_leader(cluster, spawn):
    nodes = cluster()
    nodes.apus("topic", "create", "orders", "--partitions", "1")
    nodes.wait_replicated("orders")
    consumer = spawn(nodes, "consume", "orders", "--from-beginning", "--count", "200")
    producer = spawn(nodes, "produce", "orders", stdin=subprocess.PIPE)
    print(0, file=producer.stdin, flush=True)
    assert consumer.stdout.readline() == "0\n"
    leader = nodes.nodes[nodes.leader("orders", 0)]
    leader.pause()
    _, errors = producer.communicate("".join(f"{number}\n" for number in range(1, 200)), timeout=120)
    assert producer.returncode == 0 and ABANDONED in errors, errors
    output, errors = consumer.communicate(timeout=120)
    assert output.split() == [str(number) for number in range(1, 200)] and ABANDONED in errors, errors
    # The frozen broker still accepts connections, and it comes first.
    listed = nodes.apus("group", "list", "--json", bootstrap=f"{leader.address},{nodes.bootstrap}")
    assert json.loads(listed.stdout) == []
