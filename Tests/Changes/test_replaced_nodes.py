"""A process outlives the one that replaced it."""

from changing_cluster import OLD
from Harness.cluster import Node
from Harness.ports import free_ports


def test_a_replaced_broker_ends_when_it_wakes_up(brokers, request):
    cluster = brokers(2, {"broker.session.timeout.ms": 4_000})
    old = cluster.nodes[1]
    cluster.pause(1)
    cluster.wait_until_fenced(1)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    new = Node(f"{old.data}-new", old.settings | {"listeners": f"PLAINTEXT://{address}"}, address)
    request.addfinalizer(lambda: old.is_running and old.kill())
    cluster.nodes[1] = new
    cluster.paused.discard(1)
    cluster.restart(1)
    cluster.create_topic([1])
    cluster.stop(1)
    old.resume()
    cluster.wait_for(lambda: not old.is_running, "the old process ends")
    assert "another process has registered with its node.id" in old.log_text()
    cluster.restart(1)
    cluster.expect_records(OLD)
