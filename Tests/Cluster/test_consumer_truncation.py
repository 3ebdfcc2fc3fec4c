"""KafkaClient detects that an unclean election has replaced records that its group had consumed (KIP-320)."""

import json

import pytest


@pytest.mark.long
def test_group_resumes_where_the_log_diverged(cluster):
    three = cluster(settings={"offsets.topic.num.partitions": 1})
    three.apus("topic", "create", "orders", "--partitions", 1, "--replication-factor", 2)
    three.apus("produce", "orders", input="kept\n")
    three.wait_replicated("orders")
    first, second = three.partitions("orders")[0]["replicas"]

    def consume(count):
        done = three.apus("consume", "orders", "--group", "billing", "--from-beginning", "--count", count, "--json")
        return [json.loads(line)["payload"] for line in done.stdout.splitlines()]

    assert consume(1) == ["kept"]
    three.nodes[second].stop()
    three.apus("produce", "orders", input="lost 1\nlost 2\n")
    assert consume(2) == ["lost 1", "lost 2"]
    three.nodes[first].kill()
    three.nodes[second].start()
    three.wait_until(lambda: three.leader("orders", 0) is None, "the partition has no leader")
    three.apus("cluster", "elect", "--unclean", "--topic", "orders", "--partition", 0)
    three.apus("produce", "orders", input="new 1\nnew 2\nnew 3\n")
    assert consume(1) == ["new 1"]
