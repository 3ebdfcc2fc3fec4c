"""A broker freezes, and the survivors prompt the affected clients. Without a prompt, librdkafka waits for a minute."""

import contextlib
import select
import struct
import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from kafka.record.util import calc_crc32c

from Harness.batches import batch
from Harness.cluster import STEADY, Cluster
from Harness.raw import header, produce_error, produce_v3, string
from Harness.secure_cluster import SecureCluster

SETTINGS = STEADY | {"broker.session.timeout.ms": 2_500, "replica.silence.time.max.ms": 9_000, "group.initial.rebalance.delay.ms": 0}
NOT_LEADER, TOPIC_AUTHORIZATION_FAILED, REBOOTSTRAP_REQUIRED = 6, 29, 129
RECORD = batch([(b"", b"x")])
PROMPTING = "prompting clients to refresh their metadata"


class Scene:
    """The topic `shared` has a leader on each node, with partition 0 on the victim and 1 on the survivor. `apart` is the survivor's."""

    def __init__(self, cluster):
        self.cluster = cluster
        cluster.wait_healthy()
        survivor = cluster.controller()
        victim, third = (node for node in cluster.nodes if node != survivor)
        self.victim, self.survivor = cluster.nodes[victim], cluster.nodes[survivor]
        rows = [f"{victim}:{survivor}:{third}", f"{survivor}:{third}:{victim}", f"{third}:{victim}:{survivor}"]
        cluster.apus("topic", "create", "shared", "--replica-assignment", ",".join(rows))
        cluster.apus("topic", "create", "apart", "--replica-assignment", rows[1])
        cluster.wait_for_metadata()

    def connect(self, software, node=None, **login):
        connection = self.cluster.connect(node or self.survivor, **login)
        names = b"".join(bytes([len(text) + 1]) + text.encode() for text in software)
        connection.send(header(18, 3) + b"\0" + names + b"\0")
        assert connection.receive()[1][:2] == b"\0\0"
        return connection


@contextlib.contextmanager
def scene(path, settings=None, kind=Cluster, **more):
    with kind(path, 3, SETTINGS | (settings or {}), **more) as cluster:
        yield Scene(cluster)


def produce(connection, records=RECORD, topic="shared", partition=1):
    connection.send(produce_v3(topic, records, partition=partition))
    return produce_error(connection.receive()[1])


def end_offset(connection):
    connection.send(header(2, 1) + struct.pack(">ii", -1, 1) + string("shared") + struct.pack(">iiq", 1, 1, -1))
    return struct.unpack(">q", connection.receive()[1][-8:])[0]


class Application:
    """A default librdkafka producer that numbers its records in each partition."""

    def __init__(self, bootstrap, topic, partitions, **config):
        self.topic, self.sent, self.errors = topic, 0, []
        self.offsets = {partition: {} for partition in range(partitions)}
        self.producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0, **config})

    def step(self):
        for partition in self.offsets:
            self.producer.produce(self.topic, str(self.sent), partition=partition, on_delivery=self.delivered)
        self.sent += 1
        self.producer.poll(0)

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.offsets[message.partition()][int(message.value())] = message.offset()

    def has_delivered(self, number):
        return all(number in offsets for offsets in self.offsets.values())

    def is_in_order(self):
        return all(sorted(offsets) == sorted(offsets, key=offsets.get) for offsets in self.offsets.values())


def test_default_librdkafka_clients_resume_in_order(tmp_path):
    with scene(tmp_path) as it:
        bootstrap = it.cluster.bootstrap
        writers = [Application(bootstrap, "shared", 3), Application(bootstrap, "shared", 3, **{"enable.idempotence": True})]
        readers = {}
        for protocol in ("classic", "consumer"):
            config = {"bootstrap.servers": bootstrap, "group.id": protocol, "group.protocol": protocol, "log_level": 0}
            reader = Consumer(config | {"auto.offset.reset": "earliest"})
            reader.subscribe(["shared"])
            readers[reader] = set()

        def has_arrived(number):
            for writer in writers:
                writer.step()
            for reader, seen in readers.items():
                seen |= {(each.partition(), int(each.value())) for each in reader.consume(1000, 0) if not each.error()}
            wanted = {(partition, number) for partition in range(3)}
            return all(writer.has_delivered(number) for writer in writers) and all(wanted <= seen for seen in readers.values())

        it.cluster.wait_until(lambda: has_arrived(20), "the clients work", interval=0.02)
        it.victim.pause()
        after = writers[0].sent + 1
        it.cluster.wait_until(lambda: has_arrived(after), "the clients resume before their own timeouts", timeout=40, interval=0.02)
        for writer in writers:
            assert writer.producer.flush(15) == 0
            assert not writer.errors and writer.is_in_order()
        for reader in readers:
            assert reader.commit(offsets=[TopicPartition("shared", 0, 1)], asynchronous=False)[0].error is None
            reader.close()


@pytest.mark.long_except("plaintext")
@pytest.mark.parametrize("security", ["plaintext", "tls"])
def test_a_closed_producer_has_a_response_for_every_appended_record_and_others_are_left_alone(tmp_path, security):
    secure = {"kind": SecureCluster, "protocol": "SASL_SSL"} if security == "tls" else {}
    with scene(tmp_path, **secure) as it:
        pipelined, bystander, unknown = (it.connect((name, "2.16.0")) for name in ("librdkafka", "librdkafka", "sarama"))
        assert (produce(bystander, topic="apart", partition=0), produce(unknown), produce(pipelined)) == (0, 0, 0)
        it.victim.pause()
        acknowledged, deadline = 2, time.monotonic() + 40
        for _ in range(200):
            pipelined.send(produce_v3("shared", RECORD, acks=1, partition=1))
        # A reset would raise another error.
        with pytest.raises(EOFError):
            while time.monotonic() < deadline:
                assert produce_error(pipelined.receive()[1]) == 0
                acknowledged += 1
                pipelined.send(produce_v3("shared", RECORD, acks=1, partition=1))
                time.sleep(0.001)
        assert (produce(bystander, topic="apart", partition=0), produce(unknown)) == (0, 0)
        assert end_offset(unknown) == acknowledged + 1


@pytest.mark.long
def test_a_prompt_does_not_reveal_who_led_a_forbidden_topic(tmp_path):
    with scene(tmp_path, kind=SecureCluster, protocol="SASL_PLAINTEXT") as it:
        allowed, forbidden = (it.connect(("librdkafka", "2.16.0"), user=user) for user in ("admin", "alice"))
        assert (produce(allowed), produce(forbidden)) == (0, TOPIC_AUTHORIZATION_FAILED)
        it.victim.pause()
        it.cluster.wait_until(lambda: select.select([allowed.socket], [], [], 0)[0], "the allowed producer is prompted")
        assert produce(forbidden) == TOPIC_AUTHORIZATION_FAILED


@pytest.mark.long
def test_doctor_names_a_broker_that_keeps_falling_silent(tmp_path):
    with scene(tmp_path) as it:
        for count in range(1, 4):
            assert "stability" not in it.cluster.apus("doctor", check=False).stdout
            it.victim.pause()
            it.cluster.wait_until(lambda count=count: it.survivor.log_text().count(") fenced") >= count, "the broker is fenced")
            it.victim.resume()
            it.cluster.wait_healthy()
        assert "was fenced 3 times in the last 15 minutes" in it.cluster.apus("doctor", check=False).stdout


def test_idle_producers_are_disconnected_at_the_configured_rate(tmp_path):
    with scene(tmp_path, {"client.prompt.reconnect.rate": 50}) as it:
        connections = [it.connect(("librdkafka", "2.16.0")) for _ in range(400)]
        for connection in connections:
            connection.send(produce_v3("shared", RECORD, partition=1))
        assert {produce_error(connection.receive()[1]) for connection in connections} == {0}
        closed = select.poll()
        for connection in connections:
            closed.register(connection.socket, select.POLLIN)
        began = time.monotonic()
        it.victim.pause()

        def are_all_closed():
            count = len(closed.poll(0))
            assert count <= 50 * (time.monotonic() - began)
            return count == len(connections)

        it.cluster.wait_until(are_all_closed, "all are prompted")


class JavaProducer:
    """Gets its ID from its bootstrap server, and writes to the survivor."""

    def __init__(self, it, bootstrap):
        with it.connect(("apache-kafka-java", "4.2.1"), bootstrap) as first:
            first.send(header(22, 0) + struct.pack(">hi", -1, 60_000))
            _, error, self.id, _ = struct.unpack(">ihqh", first.receive()[1])
        assert error == 0
        self.connection, self.sequence = it.connect(("apache-kafka-java", "4.2.1")), 0

    def produce(self):
        checked = RECORD[21:43] + struct.pack(">qhi", self.id, 0, self.sequence) + RECORD[57:]
        error = produce(self.connection, RECORD[:17] + struct.pack(">I", calc_crc32c(checked)) + checked)
        self.sequence += error == 0
        return error

    def metadata_error(self):
        self.connection.send(header(3, 13) + b"\0" + b"\1\0\0\0")
        return struct.unpack(">h", self.connection.receive()[1][-3:-1])[0]


def test_only_a_java_producer_with_a_surviving_bootstrap_server_is_sent_back_to_it(tmp_path):
    with scene(tmp_path) as it:
        safe, stranded = JavaProducer(it, it.survivor), JavaProducer(it, it.victim)
        assert (safe.produce(), stranded.produce(), safe.metadata_error()) == (0, 0, 0)
        it.victim.pause()
        it.cluster.wait_until(lambda: safe.produce() == NOT_LEADER, "a batch is rejected", timeout=30, interval=0.01)
        assert (safe.metadata_error(), safe.metadata_error(), safe.produce()) == (REBOOTSTRAP_REQUIRED, 0, 0)
        assert (stranded.produce(), stranded.metadata_error()) == (0, 0)


def broker_count(connection):
    connection.send(header(3, 1) + struct.pack(">i", 0))
    return struct.unpack_from(">i", connection.receive()[1])[0]


def test_librdkafka_sees_a_killed_broker_longer_than_other_clients(tmp_path):
    with scene(tmp_path, {"fenced.broker.linger.ms": 1_500}) as it:
        librdkafka, java = it.connect(("librdkafka", "2.16.0")), it.connect(("apache-kafka-java", "4.2.1"))
        it.victim.process.kill()
        it.cluster.wait_until(lambda: broker_count(java) == 2, "the broker is no longer listed")
        assert broker_count(librdkafka) == 3


@pytest.mark.long
@pytest.mark.parametrize("fault, enabled", [("kill", "true"), ("terminate", "true"), ("freeze", "false")])
def test_nobody_is_prompted_if_the_broker_closed_its_connections_or_prompts_are_off(tmp_path, fault, enabled):
    with scene(tmp_path, {"client.prompt.enable": enabled}) as it:
        connection = it.connect(("librdkafka", "2.16.0"))
        assert produce(connection) == 0
        {"kill": it.victim.process.kill, "terminate": it.victim.terminate, "freeze": it.victim.pause}[fault]()
        it.cluster.wait_until(lambda: produce(connection, partition=0) == 0, "the survivor leads")
        for _ in range(20):
            assert produce(connection) == 0
            time.sleep(0.05)
        assert PROMPTING not in it.cluster.log_text()
