"""Real clients against three nodes with an authorizer. Between brokers the nodes are `bob`, who has CLUSTER_ACTION and nothing else."""

import json
import struct
import subprocess
import time

import kafka
import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AdminClient, NewTopic
from kafka.record.default_records import DefaultRecordBatchBuilder

from Harness.raw import Connection, header, string
from Harness.secure_cluster import USERS, SecureCluster, jaas

TOPIC_DENIED = KafkaError.TOPIC_AUTHORIZATION_FAILED


def call(cluster, node, user, request):
    with cluster.connect(node, user) as connection:
        connection.send(request)
        return connection.receive()[1]


def allow(cluster, operation, kind, name, user="alice"):
    """Creates an ACL and waits until every broker has it."""
    admin = AdminClient(cluster.librdkafka())
    acl = AclBinding(kind, name, "LITERAL", f"User:{user}", "*", operation, "ALLOW")
    admin.create_acls([acl])[acl].result(60)
    describe = header(29, 1) + bytes([acl.restype.value]) + string(name) + struct.pack(">bhhbb", 3, -1, -1, acl.operation.value, 3)
    nodes = cluster.nodes.values()
    cluster.wait_until(lambda: all(user.encode() in call(cluster, node, "admin", describe) for node in nodes), "the ACL", interval=0.02)


def create(cluster, *topics, **config):
    admin = AdminClient(cluster.librdkafka())
    for future in admin.create_topics([NewTopic(topic, 1, 3, config=config) for topic in topics]).values():
        future.result(60)
    cluster.wait_for_metadata()


def produce(cluster, topic, user="alice"):
    """Returns the error code, or None."""
    errors = []
    producer = Producer(cluster.librdkafka(user))
    producer.produce(topic, topic, on_delivery=lambda error, _: errors.append(error and error.code()))
    assert producer.flush(60) == 0
    return errors[0]


def secured(directory, **more):
    settings = {
        "listener.name.client.plain.sasl.jaas.config": jaas("PLAIN", "bob", users=USERS),
        "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "group.initial.rebalance.delay.ms": 0, **more,
    }
    with SecureCluster(directory, 3, settings, protocol="SASL_PLAINTEXT") as cluster:
        # confluent-kafka calls the cluster resource BROKER.
        allow(cluster, "CLUSTER_ACTION", "BROKER", "kafka-cluster", "bob")
        yield cluster


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    yield from secured(tmp_path_factory.mktemp("acls"), **{"log.scrub.interval.ms": 2_000})


@pytest.fixture
def disposable(tmp_path):
    yield from secured(tmp_path)


def test_restoring_a_topic_needs_alter_on_the_cluster(disposable, tmp_path):
    admin = AdminClient(disposable.librdkafka("alice"))
    source = {"remote.storage.enable": "true", "remote.restore.source": f"file://{tmp_path}/topics/AAAAAAAAAAcAAAAAAAAD6Q"}

    def error():
        results = admin.create_topics([NewTopic("restored", 1, config=source), NewTopic("plain", 1)], validate_only=True)
        assert results["plain"].exception(60) is None
        return results["restored"].exception(60).args[0]

    allow(disposable, "CREATE", "BROKER", "kafka-cluster")
    assert error().code() == KafkaError.CLUSTER_AUTHORIZATION_FAILED
    allow(disposable, "ALTER", "BROKER", "kafka-cluster")
    assert "remote.log.storage.system.enable" in error().str()


def test_producing_needs_write(three):
    create(three, "orders", "payroll")
    allow(three, "DESCRIBE", "TOPIC", "orders")
    assert produce(three, "orders") == TOPIC_DENIED
    wanted = ("access denied", "User:alice", "127.0.0.1", "WRITE", "orders")
    three.wait_until(lambda: any(all(word in line for word in wanted) for line in three.log_text().splitlines()), "the denial's log line")
    allow(three, "WRITE", "TOPIC", "orders")
    producer = kafka.KafkaProducer(**three.kafka_python("alice"), enable_idempotence=True)
    assert producer.send("orders", b"first").get(60).offset == 0
    producer.close()
    listing = subprocess.run([*three.kcat("alice"), "-L", "-m", "60"], capture_output=True, text=True, check=True).stdout
    assert "orders" in listing and "payroll" not in listing


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_reads_only_the_allowed_topics_of_its_pattern(three, protocol):
    visible, hidden = f"{protocol}-visible", f"{protocol}-hidden"
    create(three, visible, hidden)
    assert produce(three, visible, "admin") is None
    allow(three, "READ", "TOPIC", visible)
    config = three.librdkafka("alice") | {"group.id": protocol, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    with Consumer(config) as consumer:
        consumer.subscribe([visible])
        assert consumer.poll(60).error().code() == KafkaError.GROUP_AUTHORIZATION_FAILED
    allow(three, "READ", "GROUP", protocol)
    with Consumer(config) as consumer:
        consumer.subscribe([f"^{protocol}-.*"])
        assert consumer.poll(60).value() == visible.encode()
        assert [each.topic for each in consumer.assignment()] == [visible]


def test_a_transaction_needs_its_id_its_topics_and_its_group(three):
    create(three, "input", "output")
    config = three.librdkafka("alice") | {"transactional.id": "copier"}
    with pytest.raises(KafkaException, match="TRANSACTIONAL_ID_AUTHORIZATION_FAILED"):
        Producer(config).init_transactions(60)
    allow(three, "WRITE", "TRANSACTIONAL_ID", "copier")
    allow(three, "WRITE", "TOPIC", "output")
    allow(three, "READ", "TOPIC", "input")
    producer = Producer(config)
    producer.init_transactions(60)
    with Consumer(three.librdkafka() | {"group.id": "copiers"}) as consumer:
        def copy(value):
            producer.begin_transaction()
            producer.produce("output", value)
            producer.flush(60)
            producer.send_offsets_to_transaction([TopicPartition("input", 0, 5)], consumer.consumer_group_metadata(), 60)
            producer.commit_transaction(60)

        with pytest.raises(KafkaException, match="GROUP_AUTHORIZATION_FAILED"):
            copy("aborted")
        producer.abort_transaction(60)
        allow(three, "READ", "GROUP", "copiers")
        copy("committed")
        consumer.assign([TopicPartition("output", 0, 0)])
        assert consumer.poll(60).value() == b"committed"
        assert consumer.committed([TopicPartition("input", 0)], 60)[0].offset == 5


def test_every_broker_forwards_a_request_as_its_client(three):
    for number, node in three.nodes.items():
        name = f"through-{number}"
        request = header(19, 2) + struct.pack(">i", 1) + string(name) + struct.pack(">ihiii?", 1, 1, 0, 0, 15_000, False)
        assert struct.unpack_from(">h", call(three, node, "alice", request), 10 + len(name)) == (TOPIC_DENIED,)
        allow(three, "CREATE", "TOPIC", name)
        assert struct.unpack_from(">h", call(three, node, "alice", request), 10 + len(name)) == (0,)


def test_automatic_creation_needs_create(three):
    allow(three, "WRITE", "TOPIC", "automatic")
    assert produce(three, "automatic") == TOPIC_DENIED
    allow(three, "CREATE", "TOPIC", "automatic")
    assert produce(three, "automatic") is None


def test_cluster_explain_needs_the_monitoring_role(disposable):
    create(disposable, "orders")
    explain = ("cluster", "explain", "orders", 0)
    allow(disposable, "DESCRIBE", "TOPIC", "orders")
    for operation in ("DESCRIBE", "DESCRIBE_CONFIGS"):
        allow(disposable, operation, "BROKER", "kafka-cluster")
    denied = disposable.apus(*explain, user="alice", check=False)
    assert denied.returncode != 0 and "authoriz" in denied.stderr.lower()
    for operation in ("DESCRIBE", "DESCRIBE_CONFIGS"):
        allow(disposable, operation, "TOPIC", "*")
    assert "created" in disposable.apus(*explain, user="alice").stdout


def test_doctor_says_that_it_may_not_read_the_metadata_log(disposable):
    def doctor():
        done = disposable.apus("doctor", "--json", "--probe-timeout", "1m", user="alice", check=False)
        findings = json.loads(done.stdout)
        assert [each["verdict"] for each in findings if each["subject"] == "cluster"] == ["good"]
        return done.returncode, [each for each in findings if each["subject"] == "stability"]

    for operation in ("DESCRIBE", "DESCRIBE_CONFIGS"):
        allow(disposable, operation, "BROKER", "kafka-cluster")
    code, denied = doctor()
    for operation in ("DESCRIBE", "DESCRIBE_CONFIGS"):
        allow(disposable, operation, "TOPIC", "*")
    assert doctor() == (code, [])
    assert [each["verdict"] for each in denied] == ["doubtful"]
    assert "could not check" in denied[0]["text"] and "DESCRIBE_CONFIGS" in denied[0]["text"]


def test_a_broker_joins_once_it_has_cluster_action(tmp_path):
    login = {f"listener.name.{name}.plain.sasl.jaas.config": jaas("PLAIN", "bob", users=USERS) for name in ("client", "controller")}
    cluster = SecureCluster(tmp_path, 2, {"offsets.topic.num.partitions": 1}, {2: login}, protocol="SASL_PLAINTEXT")
    for node in cluster.nodes.values():
        node.settings["controller.quorum.voters"] = cluster.voters.split(",")[0]
    broker = cluster.nodes.pop(2)
    broker.settings |= {"process.roles": "broker", "listeners": broker.settings["listeners"].split(",")[0]}
    with cluster:
        admin = cluster.bootstrap
        cluster.nodes[2] = broker
        broker.spawn()
        cluster.wait_until(lambda: "CLUSTER_ACTION" in cluster.nodes[1].log_text(), "the denial's log line")
        cluster.apus("acl", "add", "--allow-principal", "User:bob", "--operation", "cluster-action", "--cluster", bootstrap=admin)
        broker.wait_until_ready()
        find_coordinator = header(10, 0) + string("group")
        cluster.wait_until(lambda: call(cluster, broker, "admin", find_coordinator)[:2] == b"\0\0", "the broker creates the offsets topic")


def test_clients_read_no_credential_from_the_metadata_log_of_an_open_cluster(tmp_path):
    users = {"sasl.scram.initial.users": "SCRAM-SHA-256=[name=marker,password=secret]"}
    with SecureCluster(tmp_path, settings=users, protocol="PLAINTEXT", authorizer=False) as cluster:
        node = cluster.nodes[1]
        cluster.apus("topic", "create", "later")
        assert any(b"marker" in path.read_bytes() for path in node.data.glob("__cluster_metadata-0/*.log"))
        partition = string("__cluster_metadata") + struct.pack(">iiqi", 1, 0, 0, 1 << 20)
        with Connection(node) as connection:
            connection.send(header(1, 4) + struct.pack(">iiiibi", -1, 0, 0, 1 << 20, 0, 1) + partition)
            view = connection.receive()[1]
        assert b"later" in view and b"marker" not in view


@pytest.mark.parametrize(("protocol", "mode"), [("SASL_PLAINTEXT", 0o770), ("PLAINTEXT", 0o775)])
def test_only_a_secured_node_restricts_the_metadata_directory(tmp_path, protocol, mode):
    with SecureCluster(tmp_path, protocol=protocol, authorizer=False) as cluster:
        directory = cluster.nodes[1].data / "__cluster_metadata-0"
        assert directory.stat().st_mode & 0o7 == 0 or protocol == "PLAINTEXT"
        assert cluster.nodes[1].stop() == 0
        directory.chmod(0o775)
        cluster.start(1)
        assert directory.stat().st_mode & 0o777 == mode


def test_a_broker_repairs_records_without_read(three):
    create(three, "damaged", **{"segment.bytes": "20000", "segment.compression": "none"})
    three.apus("produce", "damaged", "--batch-size", 4_000, input=("x" * 100 + "\n") * 2_000)
    three.wait_replicated("damaged")
    node = three.nodes[three.leader("damaged", 0)]
    path = sorted(node.data.glob("damaged-0/*.log"))[1]
    intact = path.read_bytes()
    with path.open("r+b") as file:
        file.seek(len(intact) // 2)
        file.write(b"damage")
    three.wait_until(lambda: "corrupt records repaired" in node.log_text(), "the repair")
    assert path.read_bytes() == intact


def test_a_handover_relays_no_denied_record(disposable):
    create(disposable, "moving")

    def send(connection, value):
        """Returns the error code of a Produce v10, and whether the response names another leader."""
        builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
        builder.append(0, int(time.time() * 1000), None, value, [])
        records = bytes(builder.build())
        topics = b"\2\7moving\2" + struct.pack(">iB", 0, len(records) + 1) + records + bytes(3)
        connection.send(header(0, 10) + bytes(2) + struct.pack(">hi", -1, 10_000) + topics)
        body = connection.receive()[1]
        return struct.unpack_from(">h", body, 14)[0], b"127.0.0.1" in body

    def shutdown_relays():
        disposable.wait_replicated("moving")
        number = disposable.leader("moving", 0)
        leader, results = disposable.nodes[number], set()
        with disposable.connect(leader, "alice") as alice, disposable.connect(leader) as admin:
            leader.terminate()
            with pytest.raises((OSError, EOFError)):
                while True:
                    assert send(alice, b"denied")[0] == TOPIC_DENIED
                    results.add(send(admin, b"allowed"))
        assert TOPIC_DENIED not in dict(results)
        disposable.wait_until(lambda: not leader.is_running, "the shutdown")
        if (0, True) in results:
            return True
        disposable.start(number)
        return False

    # A client that stalls for 30 ms misses the relay.
    assert any(shutdown_relays() for _ in range(5))
    assert set(disposable.apus("consume", "moving", "--from-beginning", "--exit-at-end").stdout.split()) == {"allowed"}
    assert not any("User:bob" in line and "WRITE" in line for line in disposable.log_text().splitlines())
