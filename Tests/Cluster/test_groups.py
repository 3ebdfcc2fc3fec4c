"""Consumer groups as three client libraries use them, with one broker and with three: everything is read, by one member at a time."""

import json
import subprocess
import sys
import threading
import time
from collections import defaultdict
from pathlib import Path

import pytest
from confluent_kafka import Producer

from group_members import LIBRARIES
from Harness.coordinators import coordinator_partition

# Sessions as short as they may be here, and no long wait for the first members: the tests are about what happens, not about how long.
SETTINGS = {
    "group.initial.rebalance.delay.ms": 200, "group.min.session.timeout.ms": 1000,
    "group.consumer.session.timeout.ms": 3000, "group.consumer.heartbeat.interval.ms": 300,
}
SESSION = {
    "librdkafka": {"session.timeout.ms": 3000, "heartbeat.interval.ms": 300},
    "kafka-python": {"session_timeout_ms": 3000, "heartbeat_interval_ms": 300},
    "aiokafka": {"session_timeout_ms": 3000, "heartbeat_interval_ms": 300},
}
EVERY_KIND = pytest.mark.parametrize(
    ("library", "options"), [*((each, {}) for each in LIBRARIES), ("librdkafka", {"group.protocol": "consumer"})],
    ids=[*LIBRARIES, "consumer-protocol"])


class Members:
    """Some members of a group in a process of their own, and what they have told."""

    def __init__(self, library, bootstrap, group, topic, count, options):
        command = [sys.executable, str(Path(__file__).with_name("group_members.py")), library, bootstrap, group, topic, str(count)]
        self.process = subprocess.Popen(
            [*command, json.dumps(options if options.get("group.protocol") == "consumer" else {**SESSION[library], **options})],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.count = count
        # What each member has now, everything that was said to it, and what was read.
        self.owned = defaultdict(set)
        self.history = []
        self.read = defaultdict(set)
        self.errors = []
        threads = [threading.Thread(target=self.listen), threading.Thread(target=lambda: self.errors.extend(self.process.stderr))]
        for thread in threads:
            thread.daemon = True
            thread.start()

    def listen(self):
        for line in self.process.stdout:
            member, event, *what = json.loads(line)
            if event == "read":
                self.read[what[0]].add(what[1])
                continue
            self.history.append((member, event, what[0]))
            if event == "assigned":
                # Eager members get all they have; cooperative ones what is new.
                self.owned[member] |= set(what[0])
            else:
                self.owned[member] -= set(what[0])

    def leave(self):
        self.process.terminate()
        assert self.process.wait(30) == 0, "".join(self.errors)
        self.count = 0
        self.owned.clear()

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.count = 0
        self.owned.clear()


class Group:
    """All members, wherever they run."""

    def __init__(self, bootstrap, topic, partitions):
        self.bootstrap, self.topic = bootstrap, topic
        self.partitions = {f"{topic}-{number}" for number in range(partitions)}
        self.members = []
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5, "log_level": 0})
        self.sent = 0

    def join(self, library, count=1, group="group", topic=None, **options):
        self.members.append(Members(library, self.bootstrap, group, topic or self.topic, count, options))
        return self.members[-1]

    def describe(self):
        return json.loads(self.nodes.apus("group", "describe", "group", "--json").stdout)

    def coordinator(self):
        self.nodes.wait_for_metadata()
        leaders = self.nodes.partitions("__consumer_offsets")
        return self.nodes.nodes[leaders[coordinator_partition("group", len(leaders))]["leader"]]

    def produce(self, count, **more):
        """So many records to each partition."""
        for _ in range(count):
            for partition in self.partitions:
                topic, number = partition.rsplit("-", 1)
                self.producer.produce(topic, b"record", partition=int(number), **more)
        assert self.producer.flush(60) == 0
        self.sent += count

    def wait(self, condition, what, timeout=60):
        deadline = time.monotonic() + timeout
        while not condition():
            owned = [dict(each.owned) for each in self.members]
            assert time.monotonic() < deadline, f"not within {timeout} s: {what}; {owned}; {[each.errors[-3:] for each in self.members]}"
            time.sleep(0.05)

    def settle(self):
        """Each partition has one member, each member a partition, and that is so still a little later."""
        def is_settled():
            parts = [set(partitions) for each in self.members for partitions in list(each.owned.values()) if partitions]
            owned = [partition for partitions in parts for partition in partitions]
            return (len(owned) == len(self.partitions) and set(owned) == self.partitions
                    and len(parts) == sum(each.count for each in self.members))

        def is_stable():
            if not is_settled():
                return False
            time.sleep(0.5)
            return is_settled()

        self.wait(is_stable, "each partition has one member")

    def drain(self):
        """Everything that was sent has been read by somebody."""
        def is_read():
            return all(set().union(*[each.read[name] for each in self.members]) >= set(range(self.sent)) for name in self.partitions)

        self.wait(is_read, f"{self.sent} records of each partition are read")

    def end(self):
        for each in self.members:
            if each.process.poll() is None:
                each.kill()


@pytest.fixture
def group(cluster, topic):
    """A cluster of so many brokers, with a topic and nobody in the group."""
    groups = []

    def start(brokers, partitions=12, settings=SETTINGS, **more):
        nodes = cluster(brokers, settings, **more)
        nodes.apus("topic", "create", topic, "--partitions", partitions, "--replication-factor", min(3, brokers))
        nodes.wait_for_metadata()
        groups.append(Group(nodes.bootstrap, topic, partitions))
        groups[-1].nodes = nodes
        return groups[-1]

    yield start
    for each in groups:
        each.end()


@pytest.mark.parametrize("brokers", [1, 3])
def test_members_of_all_libraries_come_and_go(group, brokers):
    """Three libraries in one group, which agree on `roundrobin`. One leaves, two are killed, another one comes."""
    everybody = group(brokers)
    everybody.produce(20)
    for library in LIBRARIES:
        everybody.join(library)
    everybody.settle()
    everybody.drain()
    assert all(len(next(iter(each.owned.values()))) == 4 for each in everybody.members)
    everybody.members[0].leave()
    everybody.settle()
    everybody.produce(20)
    for each in everybody.members[1:]:
        each.kill()
    everybody.join("librdkafka")
    everybody.settle()
    everybody.drain()


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.long
def test_fifty_members(group, brokers):
    everybody = group(brokers, partitions=60)
    everybody.produce(3)
    first = everybody.join("librdkafka", 20)
    everybody.settle()
    for library in LIBRARIES:
        everybody.join(library, 10)
    everybody.settle()
    assert all(each in (1, 2) for members in everybody.members for each in [len(owned) for owned in members.owned.values()])
    first.kill()
    everybody.settle()
    everybody.produce(3)
    everybody.drain()


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("library", LIBRARIES)
def test_a_static_member_starts_again_unnoticed(group, library, brokers):
    everybody = group(brokers)
    others = everybody.join("librdkafka", 2, **{"group.instance.id": "other-%d", "session.timeout.ms": 30_000})
    if library == "kafka-python":
        # It repeats a join that succeeds between two polls. From a group's leader, that asks for a rebalance, so another member leads.
        everybody.settle()
    static = {"group.instance.id": "static", "session.timeout.ms": 30_000}
    if library != "librdkafka":
        static = {key.replace(".", "_"): value for key, value in static.items()}
    one = everybody.join(library, **static)
    everybody.settle()
    before, owned = list(others.history), set(one.owned[0])
    one.kill()
    everybody.members.remove(one)
    again = everybody.join(library, **static)
    everybody.settle()
    assert set(again.owned[0]) == owned and others.history == before
    everybody.produce(5)
    everybody.drain()


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("library", ["librdkafka", "kafka-python"])
def test_cooperative_members_keep_what_they_have(group, library, brokers):
    """aiokafka has no such assignor."""
    everybody = group(brokers)
    cooperative = {"partition.assignment.strategy": "cooperative-sticky"}
    one = everybody.join(library, **cooperative)
    everybody.settle()
    two = everybody.join(library, **cooperative)
    everybody.settle()
    revoked = {partition for _, event, partitions in one.history if event == "revoked" for partition in partitions}
    assert len(revoked) == 6 and revoked == set(two.owned[0])
    three = everybody.join(library, **cooperative)
    everybody.settle()
    for each in (one, two):
        lost = [partition for _, event, partitions in each.history if event == "revoked" for partition in partitions]
        assert len(lost) == len(set(lost)) and not set(lost) & each.owned[0], "what stays is never taken away"
    assert len(three.owned[0]) == 4


@pytest.mark.parametrize("brokers", [1, 3])
@EVERY_KIND
def test_topics_by_regular_expression(group, library, options, brokers):
    everybody = group(brokers, partitions=2)
    everybody.join(library, topic=f"^{everybody.topic}.*", **options)
    everybody.settle()
    more = f"{everybody.topic}-more"
    everybody.nodes.apus("topic", "create", more, "--partitions", 2)
    everybody.nodes.wait_for_metadata()
    everybody.partitions |= {f"{more}-0", f"{more}-1"}
    everybody.settle()
    everybody.produce(3)
    everybody.drain()


@pytest.mark.parametrize("brokers", [1, 3])
def test_the_coordinator_assigns(group, brokers):
    """KIP-848: members come, leave and die, and what stays with a member is never taken from it."""
    everybody = group(brokers)
    everybody.produce(10)
    consumer = {"group.protocol": "consumer"}
    one = everybody.join("librdkafka", **consumer)
    everybody.settle()
    two = everybody.join("librdkafka", 2, **consumer)
    everybody.settle()
    assert [len(each.owned[0]) for each in (one, two)] == [4, 4]
    taken = [partition for _, event, partitions in one.history if event == "revoked" for partition in partitions]
    assert len(taken) == len(set(taken)) == 8 and not set(taken) & one.owned[0]
    everybody.drain()
    two.kill()
    everybody.settle()
    everybody.join("librdkafka", **consumer)
    everybody.settle()
    one.leave()
    everybody.settle()
    everybody.produce(10)
    everybody.drain()


def test_a_group_changes_its_protocol_member_by_member(group):
    """KIP-848: a service is rolled over to the new protocol, and back, and reads on."""
    everybody = group(3)

    def kind():
        return everybody.nodes.apus("group", "list").stdout.splitlines()[1].split()[2]

    old = [everybody.join(library) for library in ("librdkafka", "kafka-python")]
    everybody.settle()
    assert kind() == "classic"
    for protocol in ("consumer", "classic"):
        new = []
        for each in old:
            everybody.produce(5)
            new.append(everybody.join("librdkafka", **{"group.protocol": protocol}))
            everybody.settle()
            assert kind() == "consumer"
            each.leave()
            everybody.settle()
            everybody.drain()
        assert kind() == protocol
        old = new


@EVERY_KIND
def test_a_group_goes_on_when_its_coordinator_dies(group, library, options):
    """Twice, with `kill -9`: its members read on, and commit to the next."""
    everybody = group(3)
    everybody.join(library, 3, **options)
    everybody.settle()
    for _ in range(2):
        everybody.produce(10)
        everybody.drain()
        victim = everybody.coordinator()
        victim.kill()
        everybody.produce(10)
        everybody.drain()
        victim.start()
        everybody.nodes.wait_healthy()
        everybody.settle()
    # Whoever comes next begins where they were.
    everybody.members[0].leave()
    late = everybody.join(library, 1, **options)
    everybody.settle()
    everybody.produce(1)
    everybody.drain()
    assert all(offsets == {everybody.sent - 1} for offsets in late.read.values()), dict(late.read)


@pytest.mark.parametrize("brokers", [1, 3])
@EVERY_KIND
def test_offsets_outlive_their_coordinator(group, library, options, brokers):
    """Nobody is in the group when it dies, who could commit them again."""
    # Longer than anything is waited for: a member that is gone has left.
    session = 100_000
    everybody = group(brokers, partitions=3, settings={
        **SETTINGS, "group.consumer.session.timeout.ms": session, "group.consumer.max.session.timeout.ms": session})
    options = options or {"session.timeout.ms" if library == "librdkafka" else "session_timeout_ms": session}
    everybody.produce(10)
    first = everybody.join(library, **options)
    everybody.drain()
    everybody.wait(lambda: [each["committed"] for each in everybody.describe()["offsets"]] == [10] * 3, "all is committed")
    first.leave()
    everybody.wait(lambda: everybody.describe()["state"] == "Empty", "the member has left")
    victim = everybody.coordinator()
    victim.kill()
    if brokers == 1:
        victim.start()
    late = everybody.join(library, **options)
    everybody.produce(1)
    everybody.drain()
    assert late.read == {partition: {10} for partition in everybody.partitions}


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_commands(group, protocol):
    """`apus group`: who reads what and how far, and where a group without members goes on."""
    everybody = group(3, partitions=2)
    nodes, topic, describe = everybody.nodes, everybody.topic, everybody.describe
    everybody.produce(10)
    members = everybody.join("librdkafka", 2, **{"group.protocol": protocol})
    everybody.wait(lambda: all(len(members.owned[member]) == 1 for member in (0, 1)), "each member has a partition")
    everybody.drain()
    everybody.wait(lambda: [each["lag"] for each in describe()["offsets"]] == [0, 0], "all is committed")
    found = describe()
    assert (found["state"], found["type"], len(found["members"])) == ("Stable", protocol, 2)
    assert [(each["topic"], each["partition"], each["committed"], each["lagMs"]) for each in found["offsets"]] == [
        (topic, 0, 10, 0), (topic, 1, 10, 0)]
    assert f"{topic}  " in nodes.apus("group", "describe", "group").stdout
    assert nodes.apus("group", "list", "--no-lag").stdout.splitlines()[1].split() == ["group", "Stable", protocol]
    assert nodes.apus("group", "list").stdout.splitlines()[1].split()[:4] == ["group", "Stable", protocol, "2"]
    refused = nodes.apus("group", "reset-offsets", "group", "--to-earliest", check=False)
    assert refused.returncode == 1 and "group group has 2 members: stop all consumers" in refused.stderr
    assert "group group has 2 members" in nodes.apus("group", "reset-offsets", "group", "--to-earliest", "--dry-run").stderr
    refused = nodes.apus("group", "delete", "group", check=False)
    assert refused.returncode == 1 and "NON_EMPTY_GROUP" in refused.stderr
    members.leave()
    # The first that is unread counts.
    everybody.produce(1, timestamp=int((time.time() - 1_800) * 1_000))
    everybody.produce(4)
    nodes.apus("group", "reset-offsets", "group", "--to-earliest", "--dry-run")
    assert [(each["lag"], each["lagMs"] // 600_000) for each in describe()["offsets"]] == [(5, 3), (5, 3)]
    nodes.apus("group", "reset-offsets", "group", "--by", "-3")
    assert [each["committed"] for each in describe()["offsets"]] == [7, 7]
    nodes.apus("group", "reset-offsets", "group", "--to-latest", "--topic", topic)
    assert [each["lag"] for each in describe()["offsets"]] == [0, 0]
    nodes.apus("group", "delete", "group")
    assert nodes.apus("group", "describe", "group", check=False).returncode == 1 and nodes.apus("group", "list").stdout == ""
