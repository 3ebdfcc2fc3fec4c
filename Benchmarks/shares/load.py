"""Workers that accept every record as fast as they can."""

import os
import selectors
import struct
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial

from confluent_kafka import ShareConsumer

from Benchmarks.matrix import processes
from Benchmarks.shares.brokers import Brokers
from Harness.raw import Connection
from Harness.share_groups import GROUP_COORDINATOR, LEADER, Response, compact, compact_length, flexible_header, id_text
from Harness.waiting import wait_until

SHARE_GROUP_HEARTBEAT, SHARE_FETCH = 76, 78
HEARTBEAT_SECONDS = 5
# Java's defaults: maximum wait, minimum and maximum bytes, maximum records, batch size, acquire mode, and no renewal.
FETCH_LIMITS = struct.pack(">iiiiib?", 500, 1, 50 << 20, 500, 500, 0, False)
ONLY_ACCEPT = compact_length(1) + b"\1"


@dataclass
class Tally:
    delivered: int = 0
    confirmed: int = 0
    errors: int = 0


class Member:
    def __init__(self, coordinator: Connection, group: str, topic: str) -> None:
        self.coordinator, self.topic, self.epoch, self.is_assigned = coordinator, topic, 0, False
        self.identity = compact(group) + compact(id_text(os.urandom(16)))

    def heartbeat(self) -> bool:
        """Returns whether the member has its partition."""
        topics = b"\0" if self.epoch else compact_length(1) + compact(self.topic)
        self.coordinator.send(flexible_header(SHARE_GROUP_HEARTBEAT, 1) + self.identity + struct.pack(">ix", self.epoch) + topics + b"\0")
        response = Response(self.coordinator)
        if not response.error():
            response.skip(response.length())
            self.epoch, _, has_assignment = response.numbers(">iib")
            if has_assignment > 0:
                self.is_assigned = response.length() > 0
        return self.is_assigned

    def leave(self) -> None:
        self.epoch = -1
        self.heartbeat()


class Session:
    """Each fetch accepts the records of the one before."""

    def __init__(self, leader: Connection, member: Member, topic_id: bytes) -> None:
        self.leader, self.epoch = leader, 0
        self.head = flexible_header(SHARE_FETCH, 2) + member.identity
        self.partition = compact_length(1) + topic_id + compact_length(1) + struct.pack(">i", 0)
        self.held: list[tuple[int, ...]] = []

    def fetch(self) -> None:
        ranges = compact_length(len(self.held)) + b"".join(struct.pack(">qq", *each) + ONLY_ACCEPT + b"\0" for each in self.held)
        topics = self.partition + ranges + b"\0\0"
        self.leader.send(self.head + struct.pack(">i", self.epoch) + FETCH_LIMITS + topics + compact_length(0) + b"\0")
        self.epoch += 1

    def held_count(self) -> int:
        return sum(last - first + 1 for first, last in self.held)

    def receive(self, tally: Tally) -> None:
        response = Response(self.leader)
        if code := response.error():
            raise processes.Failed(f"ShareFetch failed with error code {code}")
        accepted, self.held = self.held_count(), []
        response.skip(4)  # The lock duration.
        if not response.length():
            tally.errors += bool(accepted)
            return
        response.skip(16 + 1 + 4)  # The topic ID, the partition count and the partition.
        fetch_error, acknowledge_error = response.error(), response.error()
        response.skip(4 + 4 + 1)  # The current leader.
        response.skip(response.length())
        self.held = [response.numbers(">qq3x") for _ in range(response.length())]
        tally.delivered += self.held_count()
        tally.confirmed += 0 if acknowledge_error else accepted
        tally.errors += bool(fetch_error or acknowledge_error)


@contextmanager
def repeating(steps: list[Callable[[], object]], pause: float = 0) -> Iterator[None]:
    """Repeats each step on a thread of its own. A step's exception is raised at the end."""
    stop = threading.Event()

    def repeat(step: Callable[[], object]) -> None:
        while not stop.wait(pause):
            step()

    with ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            stop.set()
            for each in running:
                each.result()


@contextmanager
def protocol_workers(brokers: Brokers, group: str, topic: str, count: int) -> Iterator[Tally]:
    """Sends the requests of Java's share consumer from one thread, and does not decode the records."""
    admin, tally = brokers.admin, Tally()
    with ExitStack() as stack:
        coordinator = stack.enter_context(admin.connect(admin.node(GROUP_COORDINATOR, group, topic)))
        members = [Member(coordinator, group, topic) for _ in range(count)]
        for member in members:
            wait_until(member.heartbeat, f"a member of {group} has its partition")
            stack.callback(member.leave)
        selector = stack.enter_context(selectors.DefaultSelector())
        leader, topic_id = admin.node(LEADER, group, topic), admin.topic_id(topic)
        for session in [Session(stack.enter_context(admin.connect(leader)), member, topic_id) for member in members]:
            selector.register(session.leader.socket, selectors.EVENT_READ, session)
            session.fetch()

        def serve() -> None:
            for key, _ in selector.select(0.1):
                key.data.receive(tally)
                key.data.fetch()

        def heartbeat() -> None:
            members.append(members.pop(0))
            members[0].heartbeat()

        with repeating([serve]), repeating([heartbeat], HEARTBEAT_SECONDS / count):
            yield tally


def default_consumer(brokers: Brokers, group: str, topic: str) -> ShareConsumer:
    consumer = ShareConsumer({"bootstrap.servers": brokers.bootstrap, "group.id": group, "log_level": 0})
    consumer.subscribe([topic])
    return consumer


@contextmanager
def librdkafka_workers(brokers: Brokers, group: str, topic: str, count: int) -> Iterator[Tally]:
    tally, lock = Tally(), threading.Lock()

    def confirm(offsets: dict[object, set[int]], error: object) -> None:
        with lock:
            tally.errors += bool(error)
            tally.confirmed += 0 if error else sum(map(len, offsets.values()))

    def poll(consumer: ShareConsumer) -> None:
        records = len(consumer.poll(0.5))
        with lock:
            tally.delivered += records

    consumers = [default_consumer(brokers, group, topic) for _ in range(count)]
    try:
        for consumer in consumers:
            consumer.set_acknowledgement_commit_callback(confirm)
        # A member may get its partition only with its second heartbeat.
        time.sleep(HEARTBEAT_SECONDS + 1)
        with repeating([partial(poll, consumer) for consumer in consumers]):
            yield tally
    finally:
        with ThreadPoolExecutor(count) as pool:
            list(pool.map(ShareConsumer.close, consumers))


CLIENTS = {"protocol": protocol_workers, "librdkafka": librdkafka_workers}
