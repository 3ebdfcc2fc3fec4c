"""All nodes die at once, by a loss of power, and one of them does not come back."""

import pytest

RECORDS = [str(number) for number in range(1_000)]


@pytest.mark.parametrize("least", [1, 2], ids=["min.insync.replicas=1", "min.insync.replicas=2"])
@pytest.mark.parametrize("lost", [1, 2, 3])
def test_the_others_serve_without_the_one_that_stays_away(cluster, topic, lost, least):
    three = cluster()
    three.apus("topic", "create", topic, "--partitions", 6, "--replication-factor", 3, "--config", f"min.insync.replicas={least}")
    three.apus("produce", topic, input="".join(f"{record}\n" for record in RECORDS))
    three.wait_replicated(topic)
    for node in three.nodes.values():
        node.process.kill()
    for node in three.nodes.values():
        node.process.wait()
    others = [number for number in three.nodes if number != lost]
    for number in others:
        three.nodes[number].spawn()
    for number in others:
        three.nodes[number].wait_until_ready(60)
    three.wait_until(lambda: all(each["leader"] for each in three.partitions(topic).values()), "a leader for each partition", timeout=30)
    three.wait_for_metadata()
    done = three.apus("consume", topic, "--from-beginning", "--exit-at-end")
    assert sorted(done.stdout.splitlines(), key=int) == RECORDS
