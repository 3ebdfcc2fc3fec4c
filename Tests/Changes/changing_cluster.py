"""Brokers whose metadata can be late, whose wall clocks can jump, and which can lose power. The controller is a separate process."""

import base64
import json
import os
import shutil
import struct
import threading
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import single_requests as requests
from Harness.frame_relay import FrameRelay
from Harness.waiting import wait_until
from single_requests import TOPIC
from zones import Zones

OLD = [f"old-{number}:value" for number in range(100)]
NEW = [f"new-{number}:value" for number in range(5)]
HOUR_MS = 3_600_000
BROKER_HEARTBEAT = 63
# With these topic configs, `close_segment` works and the cleaner compacts every closed segment.
SMALL_SEGMENTS = {"segment.bytes": 4_096, "min.cleanable.dirty.ratio": 0}
# With these, the old records are synced, and later ones stay in the page cache.
WITHOUT_SYNCS = {"flush.policy": "os", "flush.messages": len(OLD), "min.insync.replicas": 2}

SETTINGS = {
    # A paused broker stays unfenced. A killed one is fenced at once, because it refuses connections.
    "broker.session.timeout.ms": 120_000,
    "auto.leader.rebalance.enable": "false",
    "auto.create.topics.enable": "false",
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "log.retention.check.interval.ms": 100,
    "log.cleaner.backoff.ms": 100,
    "replica.fetch.backoff.ms": 100,
    "replica.fetch.wait.max.ms": 100,
    "segment.compression": "none",
    # Every sync of a record is then a sync of its segment, which `lose_power` relies on.
    "log.wal.bytes": 0,
}
COMPACTION_OPTIONS = ["--config=cleanup.policy=compact", "--config=min.compaction.lag.ms=0", "--config=delete.retention.ms=100"]


def happens_within(seconds, condition):
    """Gives a fault the time to happen. A correct broker makes the test wait for the whole time; a slow machine cannot fail it."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


class MetadataRelay(FrameRelay):
    """In front of the controller. It holds back the metadata log from the `late` brokers, and heartbeat responses from the `held` ones."""

    def __init__(self, controller):
        self.late, self.held, self.heartbeats, self.changed = set(), set(), Counter(), threading.Condition()
        super().__init__(controller, -1, bytes)

    def respond(self, request, response):
        (length,) = struct.unpack_from(">h", request, 12)
        client_id = request[14:14 + length].decode()
        with self.changed:
            self.changed.wait_for(lambda: client_id not in {f"node-{number}" for number in self.late})
            if int.from_bytes(request[4:6]) == BROKER_HEARTBEAT:
                self.changed.wait_for(lambda: client_id not in {f"broker-{number}" for number in self.held})
                self.heartbeats[client_id] += 1
        return response

    def set_held(self, numbers):
        with self.changed:
            self.held = set(numbers)
            self.changed.notify_all()

    def set_late(self, numbers):
        with self.changed:
            self.late = set(numbers)
            self.changed.notify_all()


class ChangingCluster(Zones):
    """Its methods concern the only partition of one topic. A test that stops all replicas needs one more broker, which it can ask."""

    def __init__(self, directory, count, fault_library, settings=None, metadata_lag_max_ms=600_000, racks=None):
        super().__init__(directory, racks or "a" * count, SETTINGS | (settings or {}))
        voter, address = self.voter.settings["controller.quorum.voters"].split("@")
        self.relay, self.paused = MetadataRelay(address), set()
        for node in (*self.nodes.values(), self.voter):
            node.settings |= {"controller.quorum.voters": f"{voter}@{self.relay.address}", "http.listener": ""}
            node.environment |= {"LD_PRELOAD": str(fault_library), "WALL_CLOCK_FILE": f"{node.data}.clock"}
            node.environment["SYNC_TRACE"] = f"{node.data}.syncs"
        self.voter.settings["advertised.listeners"] = f"CONTROLLER://{self.relay.address}"
        # As a variable, so that releases without the key start too.
        self.voter.environment["KAFKA_BROKER_METADATA_LAG_MAX_MS"] = str(metadata_lag_max_ms)

    def end(self):
        super().end()
        self.relay.set_late([])
        self.relay.set_held([])
        self.relay.server_close()

    def logs(self, lines=60):
        return super().logs(lines) + "\n--- controller\n" + "".join(self.voter.log[-lines:])

    # What the brokers know

    def current(self):
        """The brokers that respond and receive metadata."""
        return [node for number, node in self.nodes.items() if node.is_running and number not in self.paused | self.relay.late]

    @property
    def informed(self):
        return self.current()[-1]

    @property
    def bootstrap(self):
        return ",".join(node.address for node in self.current())

    def wait_for(self, condition, what):
        return wait_until(condition, what, seconds=45)

    def wait_for_all(self, condition, what):
        self.wait_for(lambda: all(map(condition, self.current())), what)

    def partition(self):
        return requests.describe(self.informed)

    def leader_id(self):
        leader = self.partition().leader_id
        return None if leader < 0 else leader

    def wait_for_leader(self):
        return self.wait_for(self.leader_id, "a leader")

    def wait_for_isr(self, *numbers):
        self.wait_for_all(lambda node: (found := requests.describe(node)) and set(found.isr_nodes) == set(numbers), f"the ISR {numbers}")

    def wait_for_heartbeats(self, *numbers):
        """Until these brokers, or all, have processed the response to a heartbeat that they sent after this call."""
        counts = self.relay.heartbeats
        goals = {f"broker-{number}": counts[f"broker-{number}"] + 3 for number in numbers or self.nodes}
        self.wait_for(lambda: all(counts[client_id] >= goal for client_id, goal in goals.items()), "a heartbeat of each broker")

    def elected_leader(self):
        """The leader after the controller had time for an election, or None."""
        happens_within(1.5, self.leader_id)
        return self.leader_id()

    def coordinator(self, key, kind):
        return self.wait_for(lambda: requests.find_coordinator(self.informed, key, kind), f"a coordinator for {key}")

    # Changes

    def create_topic(self, replicas, configs=None, records=OLD):
        assert requests.create_topic(self.informed, replicas, configs)[0] is None
        self.wait_for_isr(*replicas)
        if records:
            self.write(records)

    def alter(self, key, value):
        assert requests.set_config(self.informed, key, value) is None
        self.wait_for_all(lambda node: requests.get_config(node, key) == str(value), f"{key}={value}")

    def reassign(self, *replicas):
        assert requests.reassign(self.informed, list(replicas)) is None

    def turn_off_elr(self, *options, check=True):
        return self.apus("cluster", "features", "--downgrade", "eligible.leader.replicas.version=0", *options, check=check)

    # Records

    def write(self, records, **more):
        def is_acknowledged():
            code = requests.produce(self.nodes[self.wait_for_leader()], records, **more)
            # None of these leaves the batch in the log.
            assert code in {None, "NOT_LEADER_OR_FOLLOWER", "UNKNOWN_TOPIC_OR_PARTITION", "NOT_ENOUGH_REPLICAS"}, code
            return code is None

        self.wait_for(is_acknowledged, "a write with acks=all")

    def offer(self, records):
        """One attempt, which a correct broker may reject or leave unacknowledged. Returns the acknowledged records."""
        return [] if requests.produce(self.nodes[self.leader_id()], records, timeout_ms=1_500) else records

    def close_segment(self):
        self.write(["filler:" + "x" * 4_000])

    def records(self, *options):
        """What a consumer reads, without the records of `close_segment`."""
        lines = self.read(TOPIC, "--format", "%k:%s\n", *options).splitlines()
        return [line for line in lines if not line.startswith("filler:")]

    def expect_records(self, expected, *options, ignored=()):
        """Waits for them, because a new leader's high watermark can be behind at first."""

        def found():
            return [each for each in self.records(*options) if each not in ignored]

        self.wait_for_leader()
        if not happens_within(15, lambda: found() == expected):
            last = found()
            assert last == expected, f"a consumer reads {describe(last, expected)}"

    def segments(self, number, topic=TOPIC):
        return sorted((self.nodes[number].data / f"{topic}-0").glob("*.log"))

    def log_bytes(self, number, topic=TOPIC):
        """The content of all segments. It starts again if the broker removes one meanwhile."""
        while True:
            with suppress(FileNotFoundError):
                return b"".join(segment.read_bytes() for segment in self.segments(number, topic))

    def unsynced_segments(self, number, topic=TOPIC):
        """The segments that have grown since their last sync, with the size that is durable."""
        trace = Path(self.nodes[number].environment["SYNC_TRACE"]).read_text()
        synced = {path: int(size) for size, _, path in (line.partition(" ") for line in trace.splitlines())}
        sizes = {segment: synced.get(str(segment.resolve()), 0) for segment in self.segments(number, topic)}
        return {segment: size for segment, size in sizes.items() if size < segment.stat().st_size}

    def wait_for_syncs(self, *numbers):
        """Later records stay in the page cache."""
        self.wait_for(lambda: not any(map(self.unsynced_segments, numbers)), f"brokers {numbers} have synced their records")
        # A broker that is still syncing its directory counts these records as unsynced, so one more would start another sync.
        self.alter("flush.messages", 1_000_000)

    def wait_for_backup(self, end=None):
        """Until it ends at this offset, or where the log does."""

        def is_complete():
            (row,) = json.loads(self.apus("topic", "describe", TOPIC, "--json").stdout)[0]["partitions"]
            return row.get("tiering", {}).get("uploadedEndOffset", -1) == (end or row["endOffset"])

        self.wait_for(is_complete, "the backup is complete")

    # Faults

    def restart(self, *numbers):
        """Starts brokers that are down. Unlike `start`, it does not wait for a healthy cluster."""
        for number in numbers:
            self.nodes[number].spawn()
        for number in numbers:
            self.nodes[number].wait_until_ready()
        self.wait_for_all(lambda node: requests.unfenced_brokers(node) >= set(numbers), f"brokers {numbers} are unfenced")

    def wait_until_fenced(self, *numbers):
        self.wait_for_all(lambda node: not requests.unfenced_brokers(node) & set(numbers), f"brokers {numbers} are fenced")

    def stop(self, *numbers):
        """One after the other."""
        for number in numbers:
            assert self.nodes[number].stop() == 0
            self.wait_until_fenced(number)

    def kill(self, *numbers):
        """One after the other."""
        for number in numbers:
            self.nodes[number].kill()
            self.paused.discard(number)
            self.wait_until_fenced(number)

    def pause(self, number):
        self.nodes[number].pause()
        self.paused.add(number)

    def resume(self, number):
        self.nodes[number].resume()
        self.paused.remove(number)

    def delay_metadata(self, number):
        self.relay.set_late([number])

    def remove_unnoticed(self, number, rest):
        """Reassigns the partition to `rest`. The broker's metadata stops at the response that commits its removal."""
        respond, seen = self.relay.respond, []
        topic_id = base64.urlsafe_b64decode((self.nodes[number].data / f"{TOPIC}-0/partition.metadata").read_text().split()[-1] + "==")

        def delay_after_removal(request, response):
            if request[14:20] == b"node-%d" % number and (seen or topic_id in response):
                seen.append(response)
                if len(seen) == 2:
                    self.delay_metadata(number)
            return respond(request, response)

        self.relay.respond = delay_after_removal
        self.reassign(*rest)
        self.wait_for(lambda: self.relay.late, "the metadata stops")
        self.wait_for_isr(*rest)

    def hold_heartbeats(self, number):
        """The controller receives them, but the broker gets no response."""
        self.relay.set_held([number])

    def release_heartbeats(self):
        self.relay.set_held([])

    def deliver_metadata(self):
        self.relay.set_late([])
        self.wait_for_metadata()

    def lose_power(self, number):
        """Kills the broker, and cuts each of the partition's segments to the size of its last sync."""
        self.kill(number)
        self.drop_unsynced(number)

    def drop_unsynced(self, number):
        for segment, size in self.unsynced_segments(number).items():
            os.truncate(segment, size)

    def lose_leader_with(self, records, **more):
        """Only broker 1 gets these records, and is killed."""
        followers = [number for number in self.partition().isr_nodes if number != 1]
        for number in followers:
            self.pause(number)
        # Their waiting fetches expire meanwhile.
        self.wait_for_heartbeats(1)
        assert requests.produce(self.nodes[1], records, acks=1, **more) is None
        self.kill(1)
        for number in followers:
            self.resume(number)
        self.wait_for_isr(*followers)

    def replace_disk(self, number):
        """Gives a broker that is down an empty one."""
        shutil.rmtree(self.nodes[number].data)
        self.nodes[number].data.mkdir()

    def set_clock(self, node, hours_ahead):
        with open(node.environment["WALL_CLOCK_FILE"], "a") as file:
            file.truncate(hours_ahead)

    def set_all_clocks(self, hours_ahead):
        for node in (self.voter, *self.nodes.values()):
            self.set_clock(node, hours_ahead)

    def copy_disk(self, number):
        """Returns a function that restores the copy."""
        data = self.nodes[number].data
        self.pause(number)
        copy = shutil.copytree(data, f"{data}.copy")
        self.resume(number)

        def restore():
            shutil.rmtree(data)
            os.rename(copy, data)

        return restore


def describe(found, expected):
    missing, extra = [each[:20] for each in expected if each not in found], [each[:20] for each in found if each not in expected]
    return f"{len(found)} records instead of {len(expected)}; missing: {missing[:6]}, unexpected: {extra[:6]}"
