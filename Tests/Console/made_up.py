"""A cluster that does not exist, with as many partitions as one likes, and with names and records that try to be more than text."""

import base64
import threading
import time
from collections import deque
from itertools import count, cycle, islice

from made_up_views import MARKUP, MadeUpViews

BROKERS = range(1, 6)
SUBJECTS = ["orders", "payments", "clicks", "invoices", "shipments", "sessions", "stock", "prices", "mails", "audit"]
# Partitions of one topic after the other.
SIZES = [12, 48, 3, 96, 6, 24, 1, 192, 12, 50]
WAYS_TO_BREAK_OUT = [MARKUP, f'"\'>{MARKUP}', "javascript:window.harmed=true", "{{constructor.constructor('window.harmed=true')()}}"]


class Refused(Exception):
    def __init__(self, message, status=400):
        super().__init__(message)
        self.status = status


def is_election(event):
    """Whether it is one, or why one was held."""
    if event["event"] == "partition":
        return event["before"] is not None and event["before"]["leader"] != event["after"]["leader"]
    return event["event"] == "controller" or event.get("change") == "fenced"


def now():
    return int(time.time() * 1000)


class MadeUp(MadeUpViews):
    def __init__(self, partitions, fails_every=None):
        """fails_every: seconds after which another broker fails, to come back half that time later."""
        self.lock = threading.Lock()
        self.fenced = {}
        self.writes = False
        self.groups = ["billing", "search", *WAYS_TO_BREAK_OUT]
        # A real log forgets, too.
        self.events = deque(maxlen=50_000)
        self.offsets = count()
        self.began = now()
        self.partitions = self.make_partitions(partitions)
        self.ended = threading.Event()
        self.note(event="controller", node=1, text="node 1 became the active controller (quorum epoch 7)")
        if fails_every:
            threading.Thread(target=self.fail, args=[fails_every], daemon=True).start()

    def end(self):
        self.ended.set()

    def fail(self, interval):
        for broker in cycle(BROKERS[1:]):
            if self.ended.wait(interval / 2):
                return
            self.fence(broker)
            if self.ended.wait(interval / 2):
                return
            self.unfence(broker)

    def make_partitions(self, total):
        made = []
        for number, size in enumerate(cycle(SIZES)):
            subject = SUBJECTS[number % len(SUBJECTS)]
            topic = subject if number < len(SUBJECTS) else f"{subject}.v{number // len(SUBJECTS) + 1}"
            for partition in range(min(size, total - len(made))):
                replicas = [BROKERS[(number + partition + step) % len(BROKERS)] for step in range(3)]
                made.append({
                    "topic": topic, "partition": partition, "leader": replicas[0], "leaderEpoch": 0, "replicas": replicas,
                    "isr": list(replicas), "elr": [], "lastKnownElr": [], "offline": [], "changed": self.began, "offlineSince": None,
                    "reason": "created"})
            if len(made) == total:
                return sorted(made, key=lambda each: (each["topic"], each["partition"]))

    # What happens

    def note(self, **event):
        self.events.append({"time": now(), "offset": next(self.offsets), "quorumEpoch": 7, **event})

    def change(self, partition, isr, reason, because, leader=None):
        before = {name: partition[name] for name in ("leader", "leaderEpoch", "replicas", "isr")}
        if leader is None:
            leader = partition["leader"] if partition["leader"] in isr else next((each for each in partition["replicas"] if each in isr), None)
        moves = leader != before["leader"]
        after = {"leader": leader, "leaderEpoch": before["leaderEpoch"] + moves, "replicas": before["replicas"], "isr": isr}
        partition.update(after, changed=now(), reason=reason, offlineSince=None if leader else now())
        what = f"leader {before['leader']} -> {leader}; " if moves else ""
        self.note(event="partition", topic=partition["topic"], partition=partition["partition"], reason=reason, before=before, after=after,
                  leaderlessMs=None, text=f"{what}ISR {before['isr']} -> {isr}, because {because}")

    def fence(self, broker):
        """The broker's process dies."""
        with self.lock:
            self.fenced[broker] = now()
            for each in self.partitions:
                if broker in each["isr"]:
                    isr = [other for other in each["isr"] if other != broker]
                    self.change(each, isr, "brokerFenced", f"broker {broker} was fenced: its process is dead")
            self.note(event="broker", node=broker, change="fenced", cause="processDead",
                      text=f"broker {broker} was fenced: its process is dead")

    def unfence(self, broker):
        """It is back, at once in sync, and leads what it led."""
        with self.lock:
            del self.fenced[broker]
            self.note(event="broker", node=broker, change="unfenced", text=f"broker {broker} was unfenced")
            for each in self.partitions:
                if broker in each["replicas"]:
                    self.change(each, [*each["isr"], broker], "isrExpand", f"broker {broker} caught up with the leader")
            for each in self.partitions:
                if broker == each["replicas"][0] != each["leader"]:
                    self.change(each, each["isr"], "preferredElection", "the preferred leader was elected", leader=broker)

    # What is answered

    def answer(self, name, parameters):
        answer = getattr(self, f"get_{name}", None)
        if not answer:
            raise Refused(f"there is no /api/{name}", 404)
        with self.lock:
            return answer(**parameters)

    def get_console(self):
        return {"version": "0.1.0", "writes": self.writes, "node": 1}

    def get_status(self):
        short = sum(len(each["isr"]) < len(each["replicas"]) for each in self.partitions)
        offline = sum(each["leader"] is None for each in self.partitions)
        reasons = [f"{offline:,} partitions without a leader"] if offline else []
        reasons += [f"fenced: broker {broker}" for broker in self.fenced]
        reasons += [f"{short:,} partitions under-replicated"] if short else []
        voters = [
            {"id": node, "directoryId": None, "endOffset": len(self.events), "lag": 0, "sinceFetchMs": None if node == 1 else 40,
             "sinceCaughtUpMs": 0 if node == 1 else 40, "endpoints": [f"CONTROLLER://10.0.0.{node}:9093"]}
            for node in BROKERS[:3]]
        brokers = [
            {"id": node, "rack": "abc"[node % 3], "address": f"10.0.0.{node}:9092", "fenced": node in self.fenced,
             "inControlledShutdown": False, "leaders": sum(each["leader"] == node for each in self.partitions),
             "replicas": sum(node in each["replicas"] for each in self.partitions)}
            for node in BROKERS]
        return {
            "health": "unavailable" if offline else "degraded" if reasons else "healthy", "reasons": reasons, "cluster": "madeUpMadeUpMadeUpMade",
            "quorum": {"leader": 1, "epoch": 7, "highWatermark": len(self.events), "voters": voters, "observers": []}, "brokers": brokers,
            "partitions": {
                "total": len(self.partitions), "offline": offline, "underReplicated": short, "underMinIsr": 0, "reassigning": 0,
                "notPreferred": sum(each["leader"] not in (None, each["replicas"][0]) for each in self.partitions)}}

    def get_leaders(self):
        return self.partitions

    def get_events(self, limit=200, only=None):
        return list(islice((each for each in reversed(self.events) if only != "elections" or is_election(each)), int(limit)))

    def get_explain(self, topic, partition):
        found = self.find(topic, int(partition))
        events = [each for each in self.events
                  if each["event"] != "partition" or (each["topic"], each["partition"]) == (topic, int(partition))]
        return {"topic": topic, "partition": int(partition), "now": found, "leaderlessSince": found["offlineSince"], "snapshot": None,
                "events": events}

    def find(self, topic, partition=0):
        for each in self.partitions:
            if (each["topic"], each["partition"]) == (topic, partition):
                return each
        raise Refused(f"there is no partition {partition} of a topic {topic}", 404)

    def get_topics(self):
        sizes = {}
        for each in self.partitions:
            sizes[each["topic"]] = sizes.get(each["topic"], 0) + 1
        return [{"topic": name, "id": "madeUp", "internal": False, "partitions": size, "replicationFactor": 3} for name, size in sizes.items()]

    def get_topic(self, name):
        self.find(name)
        partitions = [{**each, "startOffset": 0, "endOffset": 1000 * each["partition"], "size": 123_456 * each["partition"]}
                      for each in self.partitions if each["topic"] == name]
        return {"topic": name, "id": "madeUp", "internal": False, "configs": {"retention.ms": "86400000", "note": MARKUP}, "partitions": partitions}

    def get_groups(self):
        return [{"name": name, "state": "Stable", "type": "consumer"} for name in self.groups]

    def get_group(self, id):
        offsets = [
            {"topic": "orders", "partition": partition, "committed": 100, "end": 100 + 250 * partition, "lag": 250 * partition,
             "lagMs": 90_000 * partition, "member": MARKUP}
            for partition in range(3)]
        member = {"id": MARKUP, "instance": MARKUP, "clientId": MARKUP, "host": f"/{MARKUP}", "partitions": [f"orders-{each}" for each in range(3)]}
        return {"name": id, "state": "Stable", "type": "consumer", "assignor": "uniform", "coordinator": 2, "members": [member], "offsets": offsets}

    def get_records(self, topic, partition, limit=50, offset=None, time=None, last=None, key=None):
        values = [
            MARKUP, f'{{"name": {MARKUP.replace(chr(34), chr(39))!r}, "id": 12345678901234567890}}'.replace("\\'", "'"), None,
            '{"id": 12345678901234567890, "price": 1.10, "items": [], "to": {"street": "Via Roma", "tags": ["a", "b"]}}', "\ufffd"]
        records = [
            {"topic": topic, "partition": int(partition), "offset": number, "tstype": "create", "ts": self.began + number,
             "headers": [MARKUP, MARKUP, "empty", None], "key": MARKUP, "payload": value}
            for number, value in enumerate(values)]
        records[-1]["valueBase64"] = base64.b64encode(b"\x00\xff" + MARKUP.encode()).decode()
        return {"records": records, "next": len(records), "end": len(records)}
