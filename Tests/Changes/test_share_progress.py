"""A share group neither repeats nor skips records when a request or a config is late, or a partition uses offsets again."""

import contextlib
import socket
import threading
import time

import pytest
from confluent_kafka import AcknowledgeType, ShareConsumer

import single_requests as requests
from changing_cluster import NEW, OLD, happens_within
from Harness.frame_relay import FrameRelay, frames
from single_requests import TOPIC, Transaction

GROUP = "workers"
INITIALIZE_STATE, WRITE_STATE, DELETE_STATE = 83, 85, 86


@pytest.fixture
def cluster(brokers):
    return brokers(3, {"share.coordinator.state.topic.num.partitions": 1})


def place_coordinators(cluster):
    """Broker 3 coordinates the group, and broker 2 its state."""
    for name, replicas in (("__consumer_offsets", [3, 2, 1]), ("__share_group_state", [2, 3, 1])):
        assert requests.create_topic(cluster.informed, replicas, name=name)[0] is None
    cluster.wait_for_metadata()


def reset(cluster, *to):
    cluster.apus("group", "reset-offsets", GROUP, "--share", "--topic", TOPIC, *(to or ["--to-earliest"]))


def work(cluster, count, kind=AcknowledgeType.ACCEPT, seconds=45):
    """The records that a new worker gets, until it has `count`."""
    received = []
    config = {"bootstrap.servers": cluster.bootstrap, "group.id": GROUP, "share.acknowledgement.mode": "explicit"}
    with ShareConsumer(config) as worker:

        def has_enough():
            for each in worker.poll(0.2):
                received.append(f"{each.key().decode()}:{each.value().decode()}")
                worker.acknowledge(each, kind)
            worker.commit_sync()
            return len(received) >= count

        worker.subscribe([TOPIC])
        happens_within(seconds, has_enough)
    return received


class LateRequest(FrameRelay):
    """In front of the share coordinator. It keeps the first request of one API, and closes that connection."""

    def __init__(self, cluster, api_key):
        super().__init__(cluster.nodes[2].address, -1, bytes)
        self.kept_key, self.kept, self.lock = api_key, None, threading.Lock()
        cluster.stop(2)
        cluster.nodes[2].settings["advertised.listeners"] = f"PLAINTEXT://{self.address}"
        cluster.restart(2)

    def pass_on(self, request):
        with self.lock:
            if self.kept or int.from_bytes(request[4:6]) != self.kept_key:
                return request
            self.kept = request
        # A broker closes a connection on a negative size.
        return b"\xff\xff\xff\xff"

    def deliver(self):
        host, port = self.broker.rsplit(":", 1)
        with socket.create_connection((host, int(port))) as broker:
            broker.sendall(self.kept)
            assert next(frames(broker))


def start_with_late(cluster, request, api_key):
    relay = LateRequest(cluster, api_key)
    request.addfinalizer(relay.server_close)
    place_coordinators(cluster)
    cluster.create_topic([1, 2, 3])
    return relay


def test_a_late_copy_of_a_reset(cluster, request):
    relay = start_with_late(cluster, request, INITIALIZE_STATE)
    reset(cluster, "--to-offset", 10)
    assert work(cluster, 90) == OLD[10:]
    relay.deliver()
    cluster.write(NEW)
    assert work(cluster, len(NEW)) == NEW


def test_a_late_copy_of_a_reset_after_a_deletion(cluster, request):
    relay = start_with_late(cluster, request, INITIALIZE_STATE)
    reset(cluster, "--to-offset", 10)
    cluster.apus("group", "delete", GROUP)
    before = cluster.log_bytes(2, "__share_group_state")
    relay.deliver()
    assert cluster.log_bytes(2, "__share_group_state") == before


def test_a_late_copy_of_a_deletion(cluster, request):
    relay = start_with_late(cluster, request, DELETE_STATE)
    reset(cluster)
    cluster.apus("group", "delete", GROUP)
    reset(cluster)
    assert work(cluster, len(OLD)) == OLD
    relay.deliver()
    cluster.write(NEW)
    assert work(cluster, len(NEW)) == NEW


def configure_beside_a_late_leader(cluster, *settings):
    """The leader's metadata arrives while the test's worker runs."""
    reset(cluster)
    cluster.wait_for_metadata()
    cluster.delay_metadata(1)
    cluster.apus("group", "config", GROUP, *(f"--set={each}" for each in settings))
    cluster.wait_for_heartbeats(1)
    threading.Timer(3, cluster.relay.set_late, [[]]).start()


def test_a_late_isolation_level(cluster):
    place_coordinators(cluster)
    cluster.create_topic([1, 2, 3], records=[])
    transaction = Transaction(cluster)
    transaction.write(["aborted:value"])
    transaction.end(commit=False)
    cluster.write(NEW)
    cluster.expect_records(NEW, "--read-committed")
    configure_beside_a_late_leader(cluster, "share.isolation.level=read_committed")
    assert work(cluster, len(NEW)) == NEW


@contextlib.contextmanager
def record_held_while_the_leader_misses(cluster, setting, deliveries):
    """Yields a function that acknowledges the record. The leader gets its metadata afterwards."""
    place_coordinators(cluster)
    cluster.create_topic([1, 2, 3], records=NEW[:1])
    cluster.apus("topic", "create", "dlq.orders", "--config", "errors.deadletterqueue.group.enable=true")
    reset(cluster)
    cluster.apus("group", "config", GROUP, "--set=share.delivery.count.limit=2")
    cluster.wait_for_metadata()
    with ShareConsumer({"bootstrap.servers": cluster.bootstrap, "group.id": GROUP, "share.acknowledgement.mode": "explicit"}) as worker:

        def acknowledge(kind):
            worker.acknowledge(record, kind)
            worker.commit_sync()

        worker.subscribe([TOPIC])
        for remaining in reversed(range(deliveries)):
            record = cluster.wait_for(lambda: list(worker.poll(0.2)), "a record")[0]
            if remaining:
                acknowledge(AcknowledgeType.RELEASE)
        cluster.delay_metadata(1)
        cluster.apus("group", "config", GROUP, f"--set={setting}")
        cluster.wait_for_heartbeats(1)
        yield acknowledge
    cluster.deliver_metadata()


def test_a_held_record_outlasts_the_old_delivery_limit(cluster):
    with record_held_while_the_leader_misses(cluster, "share.delivery.count.limit=10", deliveries=2) as acknowledge:
        acknowledge(AcknowledgeType.RELEASE)
    assert work(cluster, 1) == NEW[:1]


def test_a_held_record_is_not_rejected_without_the_new_dead_letter_topic(cluster):
    with record_held_while_the_leader_misses(cluster, "errors.deadletterqueue.topic.name=dlq.orders", deliveries=1) as acknowledge:
        acknowledge(AcknowledgeType.REJECT)
    cluster.wait_for(lambda: cluster.read("dlq.orders", "--format", "%o\n").split(), "the dead letter")


def test_a_replaced_leader_discards_no_record_by_the_old_delivery_limit(brokers, request):
    cluster = brokers(3, {"share.coordinator.state.topic.num.partitions": 1, "broker.session.timeout.ms": 3000})
    for name, replicas in (("__consumer_offsets", [3, 2]), ("__share_group_state", [2, 3])):
        assert requests.create_topic(cluster.informed, replicas, name=name)[0] is None
    cluster.create_topic([1, 2, 3], records=NEW[:1])
    reset(cluster)
    cluster.apus("group", "config", GROUP, "--set=share.delivery.count.limit=2", "--set=share.record.lock.duration.ms=15000")
    cluster.wait_for_metadata()
    healed, forward = threading.Event(), cluster.relay.pass_on
    request.addfinalizer(healed.set)

    def cut_off_broker_1(frame):
        if frame[14:22] == b"broker-1":
            healed.wait()
        return forward(frame)

    with ShareConsumer({"bootstrap.servers": cluster.bootstrap, "group.id": GROUP, "share.acknowledgement.mode": "explicit"}) as worker:
        worker.subscribe([TOPIC])
        worker.acknowledge(cluster.wait_for(lambda: list(worker.poll(0.2)), "a record")[0], AcknowledgeType.RELEASE)
        worker.commit_sync()
        cluster.wait_for(lambda: list(worker.poll(0.2)), "the last delivery")
        lock_end = time.monotonic() + 15
        cluster.relay.pass_on = cut_off_broker_1
        cluster.delay_metadata(1)
        cluster.wait_until_fenced(1)
        cluster.apus("group", "config", GROUP, "--set=share.delivery.count.limit=10")
        cluster.wait_for(lambda: time.monotonic() > lock_end + 1, "the lock's end")
    healed.set()
    cluster.deliver_metadata()
    assert work(cluster, 1) == NEW[:1]


def test_a_late_dead_letter_topic(cluster):
    place_coordinators(cluster)
    cluster.create_topic([1, 2, 3], records=NEW)
    cluster.apus("topic", "create", "dlq.orders", "--config", "errors.deadletterqueue.group.enable=true")
    configure_beside_a_late_leader(cluster, "errors.deadletterqueue.topic.name=dlq.orders")
    assert work(cluster, len(NEW), AcknowledgeType.REJECT) == NEW
    cluster.wait_for(lambda: len(cluster.read("dlq.orders", "--format", "%o\n").split()) >= len(NEW), "the dead letters")


@pytest.mark.parametrize("is_reset", [False, True], ids=["continued", "reset afterwards"])
def test_offsets_that_a_power_loss_frees(cluster, is_reset):
    place_coordinators(cluster)
    later = [f"later-{number}:value" for number in range(8)]
    cluster.create_topic([1], {"flush.policy": "os", "flush.messages": len(OLD)})
    cluster.wait_for_syncs(1)
    cluster.write(NEW)
    reset(cluster)
    assert work(cluster, len(OLD + NEW)) == OLD + NEW
    cluster.lose_power(1)
    cluster.restart(1)
    cluster.write(later)
    if is_reset:
        cluster.wait_for_metadata()
        reset(cluster, "--to-offset", len(OLD) + 6)
    expected = later[6:] if is_reset else later
    assert work(cluster, len(expected), seconds=20) == expected


def test_a_deletion_that_the_next_leader_has_missed_erases_no_progress(cluster):
    for name in ("__consumer_offsets", "__share_group_state"):
        assert requests.create_topic(cluster.informed, [3], name=name)[0] is None
    cluster.create_topic([1, 2], {"min.insync.replicas": 2})
    reset(cluster)
    assert work(cluster, len(OLD)) == OLD
    cluster.stop(2)
    cluster.stop(1)
    cluster.restart(1)
    assert cluster.wait_for_leader() == 1
    requests.delete_records(cluster.nodes[1], len(OLD), timeout_ms=1_000)
    assert work(cluster, 1, seconds=4) == []
    cluster.stop(1)
    cluster.restart(2)
    assert cluster.wait_for_leader() == 2
    cluster.restart(1)
    cluster.wait_for_isr(1, 2)
    cluster.write(["new:value"])
    assert work(cluster, 1) == ["new:value"]


def test_an_unclean_election_brings_back_an_older_tail(cluster):
    place_coordinators(cluster)
    later = [f"later-{number}:value" for number in range(8)]
    cluster.create_topic([1, 2])
    cluster.lose_leader_with(NEW)
    cluster.write(later)
    reset(cluster)
    assert work(cluster, len(OLD + later)) == OLD + later
    cluster.stop(2)
    cluster.restart(1)
    cluster.apus("cluster", "elect", "--unclean", "--topic", TOPIC)
    assert work(cluster, len(NEW)) == NEW


def test_a_recovery_cuts_the_corrupt_tail_of_an_only_replica(cluster):
    place_coordinators(cluster)
    later = [f"later-{number}:value" for number in range(8)]
    cluster.create_topic([1])
    cluster.write(NEW)
    reset(cluster)
    assert work(cluster, len(OLD + NEW)) == OLD + NEW
    cluster.kill(1)
    (segment,) = cluster.segments(1)
    segment.write_bytes(segment.read_bytes().replace(b"new-4", b"new-x"))
    cluster.restart(1)
    cluster.write(later)
    assert work(cluster, len(later)) == later


def start_with_forgetful_coordinator(cluster, request, api_key):
    relay = LateRequest(cluster, api_key)
    request.addfinalizer(relay.server_close)
    compacted = {"cleanup.policy": "compact", "segment.bytes": 4_096}
    assert requests.create_topic(cluster.informed, [3, 1], compacted, name="__consumer_offsets")[0] is None
    assert requests.create_topic(cluster.informed, [2], name="__share_group_state")[0] is None
    cluster.wait_for_metadata()
    cluster.create_topic([1])
    return relay


def forget_deleted_group(cluster):
    for offset in range(300):
        assert requests.commit_offset(cluster.nodes[3], "filler", offset) is None
    cluster.wait_for(lambda: 0 < cluster.log_bytes(1, "__consumer_offsets").count(b"filler") < 150, "compaction")
    cluster.stop(3)


@pytest.mark.parametrize("api_key", [DELETE_STATE, WRITE_STATE], ids=["deletion", "write"])
def test_a_late_request_outlasts_the_group_coordinator_and_its_records(cluster, request, api_key):
    relay = start_with_forgetful_coordinator(cluster, request, None)
    reset(cluster)
    assert work(cluster, len(OLD)) == OLD
    relay.kept_key = api_key
    cluster.write(NEW)
    assert work(cluster, len(NEW)) == NEW
    cluster.apus("group", "delete", GROUP)
    forget_deleted_group(cluster)
    reset(cluster)
    relay.deliver()
    assert work(cluster, len(OLD + NEW)) == OLD + NEW


@pytest.mark.parametrize("is_reset", [True, False], ids=["reset", "subscription"])
def test_a_new_group_does_not_take_the_state_that_a_late_reset_has_left(cluster, request, is_reset):
    relay = start_with_forgetful_coordinator(cluster, request, INITIALIZE_STATE)
    reset(cluster, "--to-offset", 90)
    cluster.apus("group", "delete", GROUP)
    # The share coordinator forgets which requests it has applied.
    cluster.stop(2)
    cluster.restart(2)
    before = cluster.log_bytes(2, "__share_group_state")
    cluster.wait_for(lambda: relay.deliver() or cluster.log_bytes(2, "__share_group_state") != before, "the late copy is applied")
    forget_deleted_group(cluster)
    if is_reset:
        reset(cluster)
    else:
        cluster.apus("group", "config", GROUP, "--set", "share.auto.offset.reset=earliest")
    assert work(cluster, len(OLD)) == OLD
