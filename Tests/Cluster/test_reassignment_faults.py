"""A reassignment whose target dies at every step, under load: once the target is back, the replicas are where they were wanted."""

import json
import subprocess
import threading
import time

import pytest
from confluent_kafka import Producer

from Harness.apus_process import BINARY
from Harness.cluster import Cluster
from Harness.probe import CLIENTS, Probe, check

PARTITIONS = 4
# Records of 1 kB in each of them at the beginning: more than one fetch takes, because a throttle holds back only the next.
BALLAST = 1_500
# Less than is written: with it a target never catches up.
THROTTLE = "10KB"


class Moves:
    """One topic on three of four nodes; each move sends all of its partitions from one of these nodes to the fourth, the target."""

    def __init__(self, cluster, topic, directory):
        self.cluster, self.topic, self.plan = cluster, topic, directory / "plan.json"
        cluster.apus("topic", "create", topic, "--partitions", PARTITIONS, "--replication-factor", 3, "--config", "min.insync.replicas=2",
                     "--config", "flush.policy=os")
        # The replicas begin where every move can begin from.
        self.write_plan(lambda number, _: [(number + step) % 3 + 1 for step in range(3)])
        cluster.apus("cluster", "reassign", "apply", self.plan, "--wait")
        self.next_loser = 0
        # So that a move takes its time, from the first on. Numbers below those that the load writes, so that the audit finds them in order.
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all"})
        for partition in range(PARTITIONS):
            for number in range(-BALLAST, 0):
                producer.produce(topic, b"%01000d" % number, partition=partition)
        assert producer.flush(60) == 0

    def replicas(self):
        self.cluster.wait_for_metadata()
        return {number: each["replicas"] for number, each in self.cluster.partitions(self.topic).items()}

    def write_plan(self, choose):
        self.wanted = {number: choose(number, replicas) for number, replicas in self.replicas().items()}
        self.plan.write_text(json.dumps({"version": 1, "partitions": [
            {"topic": self.topic, "partition": number, "replicas": replicas} for number, replicas in self.wanted.items()]}))

    def prepare(self):
        """Plans the next move: (the target, the node that gives its replicas up)."""
        held = self.replicas()
        (target,) = set(self.cluster.nodes) - set(held[0])
        loser = sorted(held[0])[self.next_loser % 3]
        self.next_loser += 1
        self.before = held
        self.write_plan(lambda _, replicas: [target if each == loser else each for each in replicas])
        return target, loser

    def apply(self, *arguments):
        self.cluster.apus("cluster", "reassign", "apply", self.plan, *arguments)

    def cancel(self):
        return self.cluster.apus("cluster", "reassign", "cancel", self.plan)

    def unthrottle(self):
        self.cluster.apus("cluster", "reassign", "unthrottle")

    def status(self):
        self.cluster.wait_for_metadata()
        done = self.cluster.apus("cluster", "reassign", "status", self.plan, "--preserve-throttles", "--json", check=False)
        try:
            return json.loads(done.stdout)
        except json.JSONDecodeError:
            return None

    def copied(self):
        status = self.status()
        return sum(each["copiedBytes"] for each in status["underWay"]) if status else 0

    def finish(self, wanted=None):
        """Waits until the replicas are where they were wanted, in sync, nowhere else, and the command says so."""
        wanted = wanted or self.wanted
        self.cluster.wait_healthy()
        self.cluster.wait_until(
            lambda: all(each["replicas"] == wanted[number] and set(each["isr"]) == set(wanted[number])
                        for number, each in self.cluster.partitions(self.topic).items()),
            f"replicas {wanted}", interval=0.2)
        self.cluster.wait_for_metadata()
        if wanted is self.wanted:
            assert "all partitions match the plan" in self.cluster.apus("cluster", "reassign", "status", self.plan).stdout
        assert "no reassignment" in self.cluster.apus("cluster", "reassign", "status").stdout
        self.cluster.wait_until(lambda: self.holders() == {number: set(each) for number, each in wanted.items()},
                                "nobody keeps a replica that it was relieved of")

    def holders(self):
        """{partition: nodes that have its directory on their disks}"""
        return {number: {node for node, process in self.cluster.nodes.items() if (process.data / f"{self.topic}-{number}").is_dir()}
                for number in range(PARTITIONS)}


class Steps:
    """Where the target, or the controller, is killed. Each returns what has to be started again."""

    @staticmethod
    def before_it_knew(moves, target):
        moves.cluster.nodes[target].pause()
        moves.apply()
        # It never hears of it: a paused process dies without waking up.
        moves.cluster.nodes[target].kill()
        return target

    @staticmethod
    def dead_already(moves, target):
        moves.cluster.nodes[target].kill()
        # The rate is set for the dead one as well. It is one that holds nothing back, nor what moves next.
        moves.apply("--throttle", "50MB")
        return target

    @staticmethod
    def while_it_catches_up(moves, target):
        moves.apply("--throttle", THROTTLE)
        moves.cluster.wait_until(lambda: moves.copied() > 0, "the target copies")
        moves.cluster.nodes[target].kill()
        status = moves.status()
        assert status and status["underWay"] and not status["elsewhere"]
        return target

    @staticmethod
    def as_it_enters_the_isr(moves, target):
        with PartitionEvents(moves.cluster, moves.topic, lambda after: target in after["isr"]) as entered:
            moves.apply()
            assert entered.wait(60), moves.cluster.logs()
            moves.cluster.nodes[target].kill()
        return target

    @staticmethod
    def as_it_is_complete(moves, target):
        moves.apply("--wait")
        moves.cluster.nodes[target].kill()
        return target

    @staticmethod
    def the_controller(moves, target):
        moves.apply("--throttle", THROTTLE)
        moves.cluster.wait_until(lambda: moves.copied() > 0, "the target copies")
        controller = moves.cluster.controller()
        moves.cluster.nodes[controller].kill()
        moves.cluster.wait_until(lambda: moves.cluster.controller() not in (None, controller), "another controller")
        return controller


class PartitionEvents:
    """Sets itself as soon as `apus cluster leaders --watch` tells of a partition as `wanted`."""

    def __init__(self, cluster, topic, wanted):
        self.process = subprocess.Popen([str(BINARY), "cluster", "leaders", "--watch", "--json", "--topic", topic, "--bootstrap",
                                         cluster.bootstrap], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.wanted, self.seen = wanted, threading.Event()
        assert "watching" in self.process.stderr.readline()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            event = json.loads(line)
            if event["event"] == "partition" and self.wanted(event["after"]):
                self.seen.set()

    def wait(self, timeout):
        return self.seen.wait(timeout)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()


STEPS = [Steps.before_it_knew, Steps.dead_already, Steps.while_it_catches_up, Steps.as_it_enters_the_isr, Steps.as_it_is_complete,
         Steps.the_controller]


@pytest.fixture(scope="module")
def moves(tmp_path_factory):
    """Four nodes, and a topic that is written to from the first test to the last."""
    directory = tmp_path_factory.mktemp("moves")
    with Cluster(directory / "cluster", 4) as four:
        moves = Moves(four, "moved", directory)
        moves.load = Probe(four.bootstrap, moves.topic, range(PARTITIONS), CLIENTS["idempotent"]).start()
        yield moves


@pytest.fixture
def undisturbed(moves, request):
    """Each move begins where all is well, and fails with the logs."""
    request.node.clusters = [moves.cluster]
    # Those that an earlier test has left dead.
    for node in moves.cluster.nodes.values():
        if not node.is_running:
            node.start()
    moves.cluster.wait_healthy()
    moves.cluster.wait_replicated(moves.topic)
    return moves


@pytest.mark.parametrize("step", STEPS, ids=lambda step: step.__name__)
def test_a_move_converges(undisturbed, step):
    moves = undisturbed
    target, _ = moves.prepare()
    dead = step(moves, target)
    # Clients go on without it.
    moves.load.wait_recovered(time.monotonic())
    if step is not Steps.as_it_is_complete:
        status = moves.status()
        assert status and not status["elsewhere"], status
    moves.cluster.nodes[dead].start()
    moves.unthrottle()
    moves.finish()
    moves.load.wait_recovered(time.monotonic())


@pytest.mark.parametrize("step", [Steps.dead_already, Steps.while_it_catches_up], ids=lambda step: step.__name__)
def test_a_cancelled_move_to_a_dead_target_goes_back(undisturbed, step):
    moves = undisturbed
    target, _ = moves.prepare()
    step(moves, target)
    # A partition that the target had copied before it died has moved. From then on nothing can.
    under_way = {each["partition"] for each in moves.status()["underWay"]}
    assert step is Steps.while_it_catches_up or len(under_way) == PARTITIONS
    assert f"{len(under_way)} cancelled" in moves.cancel().stdout
    # In another order than before, as in Kafka: during a move the replicas that stay come first.
    back = moves.replicas()
    assert under_way and {number for number, each in back.items() if set(each) == set(moves.before[number])} == under_way
    moves.load.wait_recovered(time.monotonic())
    moves.cluster.nodes[target].start()
    # What the target had copied is not wanted by anybody any more, and goes.
    moves.finish(back)


def test_nothing_was_lost(undisturbed):
    moves = undisturbed
    moves.load.stop()
    totals = check(moves.load, moves.cluster.bootstrap, moves.topic, once=True)
    print(totals)
    assert not moves.load.errors() and totals["acknowledged"] == totals["sent"]


def test_a_drain_names_the_target_that_it_waits_for(cluster, topic):
    three = cluster(3)
    three.apus("topic", "create", topic, "--replica-assignment", "1:2")
    three.wait_for_metadata()
    producer = Producer({"bootstrap.servers": three.bootstrap, "acks": "all", "batch.size": 10_000})
    for value in range(BALLAST * 2):
        producer.produce(topic, b"%01000d" % value)
    assert producer.flush(60) == 0

    command = [BINARY, "cluster", "drain", "1", "--throttle", THROTTLE, "--bootstrap", three.bootstrap]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as drain:
        try:
            three.wait_until(lambda: 3 in three.partitions(topic)[0]["replicas"], "the move begins")
            three.nodes[3].kill()
            assert any("Waiting for broker 3" in line for line in drain.stderr)
        finally:
            drain.kill()


def test_a_drain_goes_elsewhere_when_its_target_stays_dead(cluster, topic):
    three = cluster(3, {"reassignment.target.timeout.ms": 1000})
    # A partition on each, so that none is taken for drained.
    three.apus("topic", "create", topic, "--partitions", 3, "--replication-factor", 1)
    three.wait_for_metadata()
    (number,) = [number for number, each in three.partitions(topic).items() if each["replicas"] == [1]]
    producer = Producer({"bootstrap.servers": three.bootstrap, "acks": "all", "batch.size": 10_000})
    for value in range(BALLAST * 2):
        producer.produce(topic, b"%01000d" % value, partition=number)
    assert producer.flush(60) == 0

    def targets():
        return set(three.partitions(topic)[number]["replicas"]) - {1}

    command = [BINARY, "cluster", "drain", "1", "--throttle", THROTTLE, "--bootstrap", three.bootstrap]
    drain = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    try:
        three.wait_until(targets, "the move begins")
        (dead,) = targets()
        three.nodes[dead].kill()
        three.wait_until(lambda: targets() == {2, 3} - {dead}, "the move goes to the other")
        three.apus("cluster", "reassign", "unthrottle")
        _, errors = drain.communicate(timeout=60)
        assert drain.returncode == 0, errors
    finally:
        drain.kill()
    three.wait_for_metadata()
    assert "target was replaced by another broker" in three.apus("cluster", "explain", topic, number).stdout
    read = three.apus("consume", topic, "--partition", number, "--from-beginning", "--exit-at-end").stdout
    assert list(map(int, read.split())) == list(range(BALLAST * 2))
