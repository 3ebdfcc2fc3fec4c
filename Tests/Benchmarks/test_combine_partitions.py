"""`apus bench produce --combine-partitions`: what the broker receives and stores."""

import json
import re
from collections import Counter
from urllib.request import urlopen

import pytest

from Harness.apus_process import apus
from Harness.cluster import Cluster
from Harness.ports import free_ports

COMBINE = "--combine-partitions"


def produce(bootstrap, topic, records, *arguments, partitions=4):
    """Sends batches of one record."""
    sizes = ["--partitions", partitions, "--records", records, "--batch-size", 1]
    done = apus("bench", "produce", "--topic", topic, *sizes, "--acks", "all", "--json", "--bootstrap", bootstrap, *arguments)
    return json.loads(done.stdout)


def stored(bootstrap, topic):
    """The record count of each partition."""
    lines = apus("consume", topic, "--from-beginning", "--exit-at-end", "--json", "--bootstrap", bootstrap, text=False).stdout.splitlines()
    return Counter(json.loads(line)["partition"] for line in lines)


@pytest.mark.parametrize(("flags", "requests"), [([], 42), ([COMBINE], 11), ([COMBINE, "--record-size", "20KiB"], 11)])
def test_the_broker_counts_fewer_requests_for_the_same_records(start, topic, flags, requests):
    http = f"127.0.0.1:{free_ports(1)[0]}"
    node = start({"http.listener": http})
    result = produce(node.address, topic, 42, *flags)
    assert (result["records"], result["requests"], result["combine_partitions"]) == (42, requests, bool(flags))
    assert result["bytes"] == 42 * result["batch_bytes"]
    assert stored(node.address, topic) == {0: 11, 1: 11, 2: 10, 3: 10}
    with urlopen(f"http://{http}/metrics", timeout=60) as response:
        counted = re.search(r'apus_request_duration_seconds_count\{api="Produce"\} (\d+)', response.read().decode())
    assert int(counted[1]) == requests


def test_every_connection_writes_all_partitions(broker, topic):
    assert produce(broker.address, topic, 200, COMBINE, "--connections", 3)["requests"] == 50
    assert stored(broker.address, topic) == dict.fromkeys(range(4), 50)


def test_at_a_fixed_rate_partitions_take_turns_and_readers_get_everything(broker, topic):
    result = produce(broker.address, topic, 40, COMBINE, "--rate", 500, "--readers", 2)
    assert (result["records"], result["read"]["records"]) == (40, 80)
    assert result["read"]["max_ms"] > 0
    # The first batch is due alone, however slow the machine is.
    assert result["requests"] > 10
    assert stored(broker.address, topic) == dict.fromkeys(range(4), 10)


def test_a_request_holds_only_the_partitions_of_its_broker(tmp_path, topic):
    # A starved broker must keep its partitions, because the benchmark does not retry.
    with Cluster(tmp_path, 2, {"broker.session.timeout.ms": 120_000, "http.listener": ""}) as cluster:
        result = produce(cluster.bootstrap, topic, 60, COMBINE, "--replication-factor", 1, partitions=6)
        assert result["requests"] == 20
        assert stored(cluster.bootstrap, topic).total() == 60
