"""An application with every kind of state, and the ledger of what its clusters have acknowledged."""

import itertools
import threading
from contextlib import contextmanager

from confluent_kafka import Producer

from Harness.ports import free_ports
from Harness.share_groups import EARLIEST
from Harness.waiting import wait_until
from recovery_site import COMPACTED, ONLY_REMOTE, TIERED
from Tests.Mirrors import sites
from Tests.Schemas.serializers import serde

TOPICS = {
    "events": [TIERED],
    "payments": ONLY_REMOTE,
    "jobs": [TIERED],
    "orders": [TIERED],
    "table": [COMPACTED, "segment.ms=100", "min.cleanable.dirty.ratio=0"],
}
# Each revision is larger than the one before, and the registry keeps all in memory. A soak needs a steady load.
LAST_REVISION = 30
# The listener APPLICATION has the same addresses on whichever cluster is live.
LISTENERS = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,APPLICATION:PLAINTEXT"}


class Application:
    """One idempotent producer writes `events` from start to end. The other clients start anew in each `work`."""

    def __init__(self, site):
        self.ledger = {topic: {} for topic in TOPICS}
        self.failures, self.billed, self.finished, self.revisions = [], [], set(), {}
        self.numbers, self.rounds, self.site = itertools.count(), itertools.count(), None
        self.addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
        self.move_to(site)
        for topic, configs in TOPICS.items():
            sites.create(site, topic, *configs)
        site.configure_group("workers", EARLIEST | {"share.record.lock.duration.ms": 45_000})
        site.apus("quota", "set", "--user", "shop", "producer_byte_rate=5000000")
        self.producer = Producer({"bootstrap.servers": ",".join(self.addresses), "enable.idempotence": True, "log_level": 0})

    def move_to(self, site):
        """Kills the new cluster too, because a listener needs a restart."""
        if self.site:
            self.site.end()
            for node in self.site.nodes.values():
                node.settings["listeners"] = node.settings["listeners"].rpartition(",")[0]
        for node, address in zip(site.nodes.values(), self.addresses, strict=False):
            node.settings["listeners"] += f",APPLICATION://{address}"
        self.site = site
        site.restart()

    def note(self, error, record):
        if error or record.offset() in self.ledger[record.topic()]:
            self.failures.append((error, record.topic(), record.offset()))
        self.ledger[record.topic()][record.offset()] = (record.key(), record.value())

    def send(self, producer, topic, count=1, **fields):
        for _ in range(count):
            producer.produce(topic, **{"value": str(next(self.numbers)), "on_delivery": self.note} | fields)

    @contextmanager
    def running(self):
        """Ends when all events are acknowledged."""

        def load():
            while not stop.wait(0.02):
                self.send(self.producer, "events")
                self.producer.poll(0)

        stop, thread = threading.Event(), threading.Thread(target=load)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()
        assert self.producer.flush(90) == 0

    def write(self):
        """Adds records to each topic, and a schema."""
        revision, events = next(self.rounds), len(self.ledger["events"])
        producer = sites.transactional(self.site, "shop")
        for is_committed in True, False, True:
            producer.begin_transaction()
            self.send(producer, "payments", 4, on_delivery=self.note if is_committed else None)
            assert producer.flush(60) == 0
            (producer.commit_transaction if is_committed else producer.abort_transaction)(60)
        producer = Producer(sites.client(self.site) | {"enable.idempotence": True})
        self.send(producer, "events", 5)
        self.send(producer, "jobs", 10)
        for key in range(revision, revision + 4):
            self.send(producer, "table", key=str(key))
        self.send(producer, "table", key=str(revision), value=None)
        revision = min(revision, LAST_REVISION)
        order, _ = serde("AVRO", self.site.registry, revision=revision).write("orders", revision)
        assert order[:5] not in {other[:5] for other, its in self.revisions.items() if its != revision}, "a schema ID was given out twice"
        self.revisions[order] = revision
        self.send(producer, "orders", value=order)
        assert producer.flush(60) == 0
        wait_until(lambda: len(self.ledger["events"]) > events + 10, "the running producer writes")

    def work(self):
        """Writes, leaves two payments and one job for the next time, and replaces the right to write."""
        self.write()
        with sites.consumer(self.site, "facturación") as reader:
            reader.subscribe(["payments"])
            while len(self.billed) < len(self.ledger["payments"]) - 2:
                record = reader.poll(60)
                self.billed.append(record.offset())
            reader.commit(record, asynchronous=False)
        assert self.billed == sorted(self.ledger["payments"])[:-2]
        waiting = {offset: value.decode() for offset, (_, value) in self.ledger["jobs"].items() if offset not in self.finished}
        left = sorted(waiting)[-5]
        self.site.work(waiting.values(), leaving=[waiting[left]])
        self.finished |= waiting.keys() - {left}
        self.positions = {"facturación": self.billed[-1] + 1, "workers": left}
        self.site.apus("acl", "remove", "--topic", "payments", "--yes", check=False)
        self.site.acl("add", f"writer-{left}", "write", "--topic", "payments")
        self.settings = self.read_settings()

    def open_transaction(self):
        self.interrupted = sites.transactional(self.site, "interrupted")
        self.interrupted.begin_transaction()
        self.send(self.interrupted, "payments", on_delivery=None)
        assert self.interrupted.flush(60) == 0

    def lose(self, ends):
        """Strikes what a preview has named. Each topic must lose something, or the drill would show little."""
        for topic, records in self.ledger.items():
            assert min(records) < ends[topic] <= max(records), topic
            self.ledger[topic] = {offset: records[offset] for offset in records if offset < ends[topic]}

    def read_settings(self):
        return [self.site.apus(*command.split()).stdout for command in ("acl list", "quota list", "group config workers")]

    def audit(self):
        assert self.failures == []
        for topic in TOPICS.keys() - {"table"}:
            assert {offset: (key, value) for _, offset, _, key, _, value in sites.read(self.site, topic)} == self.ledger[topic], topic
        table = dict(record for _, record in sorted(self.ledger["table"].items()))
        assert self.site.table("table") == {key.decode(): value.decode() for key, value in table.items() if value is not None}
        reader = serde("AVRO", self.site.registry)
        for _, order in self.ledger["orders"].values():
            revision = self.revisions[order]
            assert reader.read("orders", order) == serde("AVRO", self.site.registry, revision=revision).order(revision)
        assert self.read_settings() == self.settings
