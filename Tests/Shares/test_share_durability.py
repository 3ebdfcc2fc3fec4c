"""A crash loses no record and undoes no confirmed acknowledgement."""

import time
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import OffsetSpec

from Harness.cluster import Cluster
from Harness.share_groups import EARLIEST, LEADER, ROLES, STATE_TOPIC
from Harness.waiting import wait_until
from share_queue import EXPLICIT, FEW_PARTITIONS, Queue, deliveries, finish_all_but, take
from Tests.Differential import codec


def test_a_restart_keeps_states_and_delivery_counts(start):
    node = start()
    with Queue(node, "jobs") as queue:
        queue.write(range(100))
        finish_all_but(queue, 100, lambda offset: offset % 10 == 3)
        node.kill()
        node.start()
        queue.wait_for_lag(10)
        assert deliveries(take(queue.worker(), 10)) == [(offset, 2) for offset in range(3, 100, 10)]
        queue.wait_for_lag(0)


def test_the_state_topic_is_pruned_past_an_idle_group(start):
    node = start({"share.coordinator.state.topic.num.partitions": 1, "share.coordinator.state.topic.prune.interval.ms": 200})
    with Queue(node, "idle") as idle, Queue(node, "busy") as busy:
        def offset(spec):
            partition = TopicPartition(STATE_TOPIC, 0)
            return busy.admin.client.list_offsets({partition: spec})[partition].result(60).offset

        idle.write(range(10))
        finish_all_but(idle, 10, {4}.__contains__)
        busy.write(range(100), batch_records=1)
        with busy.worker({"max.poll.records": 1}) as worker:
            take(worker, 100)
        assert offset(OffsetSpec.latest()) > 100
        wait_until(lambda: offset(OffsetSpec.latest()) - offset(OffsetSpec.earliest()) <= 10, "at most 10 state records", 30)
        node.kill()
        node.start()
        busy.wait_for_lag(0)
        assert deliveries(take(idle.worker(), 1)) == [(4, 2)]


def work_through(queue, fault):
    """Two workers empty the queue. `fault()` runs while they acknowledge."""
    count, received, confirmed, stop = 600, set(), set(), Event()
    queue.write(range(count))

    def work(worker):
        while not stop.is_set():
            messages = list(worker.poll(0.1))
            assert not [each.error() for each in messages if each.error()]
            offsets = {each.offset() for each in messages}
            received.update(offsets)
            if offsets and list(worker.commit_sync().values()) == [None]:
                assert not offsets & confirmed, "accepted twice"
                confirmed.update(offsets)
            time.sleep(0.02)

    with ThreadPoolExecutor() as pool:
        running = [pool.submit(work, queue.worker({"max.poll.records": 10})) for _ in range(2)]
        try:
            wait_until(lambda: len(confirmed) >= 100, "the first acknowledgements", 60)
            fault()
            queue.write(range(count, count + 100))
            queue.wait_for_lag(0)
        finally:
            stop.set()
            for each in running:
                each.result()
    assert received == set(range(count + 100))


def test_a_single_node_is_killed_under_load(start):
    node = start(FEW_PARTITIONS)
    with Queue(node, "jobs") as queue:
        work_through(queue, lambda: (node.kill(), node.start()))


@pytest.mark.long_except("all")
@pytest.mark.parametrize("roles", [ROLES, *([role] for role in ROLES)], ids=["all", *ROLES])
def test_one_of_three_nodes_is_killed_under_load(tmp_path, roles):
    with Cluster(tmp_path, 3, FEW_PARTITIONS) as cluster, Queue(cluster, "jobs") as queue:
        leader = cluster.leader("jobs", 0)
        victim, survivor = (leader, leader % 3 + 1) if LEADER in roles else (leader % 3 + 1, leader)
        queue.group = queue.admin.place_group("workers", "jobs", {role: victim if role in roles else survivor for role in ROLES})
        queue.admin.configure(queue.group, EARLIEST)
        cluster.wait_healthy()
        work_through(queue, cluster.nodes[victim].kill)


def test_a_move_between_log_directories_keeps_the_locks(start, tmp_path):
    disks = {tmp_path / "one", tmp_path / "two"}
    node = start({"log.dirs": ",".join(map(str, disks))})
    with Queue(node, "jobs", {"share.record.lock.duration.ms": "60000"}) as queue:
        queue.write(["held"])
        holder = queue.worker(EXPLICIT)
        wait_until(lambda: list(holder.poll(0.1)), "the first worker holds the record", 60)
        (log,) = tmp_path.glob("*/jobs-0")
        move = {"Dirs": [{"Path": str(*disks - {log.parent}), "Topics": [{"Name": "jobs", "Partitions": [0]}]}]}
        with queue.connect(node) as connection:
            connection.send(codec.encode_request("AlterReplicaLogDirs", 1, move, "test"))
            connection.receive()
        wait_until(lambda: not log.exists(), "the move", 30)
        queue.write(["new"])
        assert deliveries(take(queue.worker(), 1)) == [(1, 1)]
