"""Writes every kind of state that a migration must keep, and reads it back through librdkafka and `apus`."""

import json
import struct
import time

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaError, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, ConfigSource, NewTopic, ScramCredentialInfo, ScramMechanism
from confluent_kafka.admin import UserScramCredentialUpsertion as Upsertion
from kafka.record.util import calc_crc32c

from Harness.batches import batch
from Harness.ports import free_ports
from Harness.raw import Connection, produce_v3
from Harness.secure_cluster import AUTHORIZER

FOREVER = 2**63 - 1
YEAR_2100 = 4_102_444_800_000
# Nothing expires, so a fixture reads the same in any year.
SETTINGS = {
    "authorizer.class.name": AUTHORIZER,
    "super.users": "User:ANONYMOUS",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    "log.retention.ms": -1,
    "offsets.retention.minutes": 2**31 - 1,
    "log.cleaner.backoff.ms": 500,
    "log.index.size.max.bytes": 4096,
    "metadata.log.max.record.bytes.between.snapshots": 4096,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    "listener.name.sasl_plaintext.sasl.enabled.mechanisms": "SCRAM-SHA-256",
    "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
}
TOPICS = {
    "orders": (3, {"segment.ms": "1", "max.message.bytes": "2000000"}),
    "prices": (1, {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0.01"}),
    "payments": (1, {}),
    "retries": (1, {"message.timestamp.after.max.ms": str(FOREVER)}),
}


def results(futures):
    return {key: future.result(60) for key, future in futures.items()}


def add_sasl_listeners(cluster):
    for node in cluster.brokers.values():
        node.sasl_address = f"127.0.0.1:{free_ports(1)[0]}"
        node.settings["listeners"] += f",SASL_PLAINTEXT://{node.sasl_address}"
    return cluster


class Workload:
    def __init__(self, cluster, protocols=("classic", "consumer")):
        self.cluster, self.protocols = cluster, protocols
        self.config = {"bootstrap.servers": cluster.bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 500}

    def create_topics(self):
        admin = AdminClient(self.config)
        results(admin.create_topics([NewTopic(name, count, config=config) for name, (count, config) in TOPICS.items()]))

    def write(self, phase):
        self.write_metadata(phase)
        for index, codec in enumerate(("none", "gzip", "snappy", "lz4", "zstd")):
            producer = Producer(self.config | {"enable.idempotence": True, "compression.type": codec})
            for number in range(6):
                producer.produce("orders", f"{phase} {codec} " * 10, str(number), partition=number % 3, headers={"phase": str(phase)})
            producer.produce("prices", f"{phase} {codec}", "overwritten")
            producer.produce("prices", codec, f"{phase} {index % 4}")
            assert producer.flush(60) == 0
            time.sleep(0.01)
        self.transaction("payer", f"aborted {phase}").abort_transaction(60)
        self.transaction("payer", f"committed {phase}").commit_transaction(60)
        assert self.send_sequence(phase) == (0, phase)
        for protocol in self.protocols:
            self.consume(protocol, 10)
        self.wait_for_compaction()

    def wait_for_compaction(self):
        """The cleaner has finished when only the last closed segment and the active segment have this key."""
        self.cluster.wait_until(lambda: sum(each[2] == "overwritten" for each in self.read("prices")) <= 2, "compaction", interval=0.5)

    def write_metadata(self, phase):
        admin, user = AdminClient(self.config), f"user{phase}"
        results(admin.create_topics([NewTopic(f"{kind}-{phase}", 1) for kind in ("created", "deleted")]))
        results(admin.delete_topics([f"deleted-{phase}"]))
        results(admin.alter_user_scram_credentials([Upsertion(user, ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), b"secret")]))
        self.cluster.apus("acl", "add", "--allow-principal", f"User:{user}", "--operation", "read", "--topic", f"created-{phase}")
        self.cluster.apus("quota", "set", "--user", user, f"producer_byte_rate={phase + 1}000000")

    def transaction(self, transactional_id, value, timeout_ms=900_000):
        """Returns a producer with an open transaction."""
        producer = Producer(self.config | {"transactional.id": transactional_id, "transaction.timeout.ms": timeout_ms})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("payments", value)
        assert producer.flush(60) == 0
        return producer

    def send_sequence(self, sequence):
        """Sends a batch of a fixed idempotent producer. Returns the error code and the offset."""
        data = bytearray(batch([(b"key", b"value")], timestamp=YEAR_2100))
        struct.pack_into(">qhi", data, 43, 1_000_000, 0, sequence)
        struct.pack_into(">I", data, 17, calc_crc32c(bytes(data[21:])))
        with Connection(self.cluster.nodes[self.cluster.leader("retries", 0)]) as connection:
            connection.send(produce_v3("retries", bytes(data)))
            return struct.unpack_from(">hq", connection.receive()[1], 14 + len("retries"))

    def consume(self, protocol, count):
        """Advances the group that is named after its protocol."""
        group = {"group.id": protocol, "group.protocol": protocol, "auto.offset.reset": "earliest", "enable.auto.commit": False}
        consumer = Consumer(self.config | group)
        try:
            consumer.subscribe(["^ord.*"])
            for _ in range(count):
                message = consumer.poll(60)
                assert message is not None and not message.error(), message and message.error()
                consumer.commit(message, asynchronous=False)
        finally:
            consumer.close()

    def read(self, topic, isolation="read_uncommitted"):
        reader = {"group.id": "reader", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10}
        consumer = Consumer(self.config | reader | {"isolation.level": isolation, "check.crcs": True})
        pending, records = set(range(TOPICS[topic][0])), []
        try:
            consumer.assign([TopicPartition(topic, partition, 0) for partition in pending])
            while pending:
                message = consumer.poll(60)
                if message.error():
                    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                    pending.discard(message.partition())
                    continue
                content = [(message.key() or b"").decode(), message.value().decode(), message.timestamp()[1], repr(message.headers())]
                records.append([message.partition(), message.offset(), *content])
        finally:
            consumer.close()
        return sorted(records)

    def committed_payments(self):
        return [each[3] for each in self.read("payments", "read_committed")]

    def visible_topics(self, user):
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": user, "sasl.password": "secret"}
        admin = AdminClient(self.config | login | {"bootstrap.servers": self.cluster.nodes[1].sasl_address})
        return sorted(admin.list_topics(timeout=60).topics)

    def state(self):
        """Everything that must be the same before and after a switch, as JSON values."""
        admin = AdminClient(self.config)
        metadata = admin.list_topics(timeout=60)
        topics = results(admin.describe_topics(TopicCollection(sorted(metadata.topics))))
        configs = results(admin.describe_configs([ConfigResource("topic", name) for name in TOPICS]))
        # The offsets come first, because that request waits for the coordinators to load.
        positions = {}
        for group in self.protocols:
            committed = results(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))[group]
            positions[group] = sorted([each.topic, each.partition, each.offset] for each in committed.topic_partitions)
        groups = results(admin.describe_consumer_groups(list(self.protocols)))
        return {
            "cluster": metadata.cluster_id,
            "topics": {name: [str(each.topic_id), [[n.id for n in p.replicas] for p in each.partitions]] for name, each in topics.items()},
            "configs": {
                resource.name: {key: each.value for key, each in entries.items() if each.source == ConfigSource.DYNAMIC_TOPIC_CONFIG.value}
                for resource, entries in configs.items()
            },
            "records": {topic: self.read(topic) for topic in TOPICS if topic != "prices"},
            # Replicas compact at different times, so only the last record of each key is certain.
            "prices": {each[2]: each for each in self.read("prices")},
            "committed": self.committed_payments(),
            "positions": positions,
            "group types": {name: each.type.name for name, each in groups.items()},
            "users": {user: self.visible_topics(user) for user in admin.describe_user_scram_credentials().result(60)},
            "acls": self.listing("acl"),
            "quotas": self.listing("quota"),
        }

    def listing(self, command):
        return sorted(json.loads(self.cluster.apus(command, "list", "--json").stdout), key=json.dumps)
