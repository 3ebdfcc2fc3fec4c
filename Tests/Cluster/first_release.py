"""Writes Tests/Golden/first-release.tar.gz, a data directory of commit 309f17b, and defines what it holds.

    BROKER_BINARY=$(.ci/released 309f17b) PYTHONPATH=Tests/Clients .build/venv/bin/python Tests/Cluster/first_release.py
"""

import tarfile
import tempfile
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

from Harness.apus_process import ROOT, Apus, apus
from Harness.batches import batch, linked_blocks, produce, two_frames
from test_librdkafka import admin_for, create, producer_for, send
from test_storage import SOON, wait_until

ARCHIVE = ROOT / "Tests/Golden/first-release.tar.gz"
# Nothing may expire, however old the archive gets.
SETTINGS = {
    "log.retention.ms": -1, "offsets.retention.minutes": 2**31 - 1, "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1, "http.listener": "", **SOON,
}
TOPICS = {
    "sealed": {"segment.bytes": "30000", "segment.zstd.lag.ms": "0", "segment.zstd.frame.bytes": "4096"},
    "compacted": {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"},
    "transactions": {"max.message.bytes": "54321"},
    "lz4": {"segment.ms": "1000"},
}
BROKER_CONFIG = ("message.max.bytes", "2000000")
FIRST_TIMESTAMP = 1_700_000_000_000
SEALED = [(b"key-%d" % number, b"value %03d " % number * 100) for number in range(70)]
# Offset, key and value of what compaction leaves.
COMPACTED = [(27, b"0", b"27"), (28, b"1", b"28"), (29, b"2", b"29"), (30, b"last", b"30")]
LZ4 = [(b"a", b"old"), (b"b", b"linked"), (b"a", b"older"), (b"a", b"concatenated")]
TRANSACTIONS = [b"committed", b"aborted", b"committed again"]
GROUP_OFFSETS = {"plain": 42, "transactional": 7}


def consumer_for(broker, group):
    return Consumer({"bootstrap.servers": broker.address, "group.id": group})


def write_lz4(broker):
    """Batches that the first release accepted, and later ones reject."""
    assert produce(broker, "lz4", batch(LZ4[:2], FIRST_TIMESTAMP, linked_blocks)) == 0
    assert produce(broker, "lz4", batch(LZ4[2:], FIRST_TIMESTAMP, two_frames)) == 0


def write_sealed(broker):
    for number, record in enumerate(SEALED):
        assert produce(broker, "sealed", batch([record], FIRST_TIMESTAMP + number)) == 0
    wait_until("sealed", lambda: len(list(broker.data.glob("sealed-0/*.log"))) == 1)


def write_compacted(broker):
    updates = batch([(b"%d" % (number % 3), b"%d" % number) for number in range(30)], FIRST_TIMESTAMP)
    assert produce(broker, "compacted", updates) == 0
    assert produce(broker, "compacted", batch([(b"last", b"30")], FIRST_TIMESTAMP + 2000)) == 0
    checkpoint = broker.data / "cleaner-offset-checkpoint"
    wait_until("compacted", lambda: checkpoint.exists() and "compacted 0 30" in checkpoint.read_text())


def write_transactions_and_offsets(broker):
    plain, transactional = consumer_for(broker, "plain"), consumer_for(broker, "transactional")
    plain.commit(offsets=[TopicPartition("sealed", 0, GROUP_OFFSETS["plain"])], asynchronous=False)
    producer = producer_for(broker, **{"transactional.id": "writer"})
    producer.init_transactions(60)
    for value in TRANSACTIONS:
        aborts = value == b"aborted"
        producer.begin_transaction()
        send(producer, "transactions", [(None, value, None)])
        if value != TRANSACTIONS[-1]:
            offset = TopicPartition("sealed", 0, 60 if aborts else GROUP_OFFSETS["transactional"])
            producer.send_offsets_to_transaction([offset], transactional.consumer_group_metadata(), 60)
        (producer.abort_transaction if aborts else producer.commit_transaction)(60)
    plain.close()
    transactional.close()


def without_owner(member):
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def main():
    assert apus("--version").stdout.strip() == "0.1.0", "set BROKER_BINARY to the binary of commit 309f17b"
    settings = {**SETTINGS, "metadata.log.max.record.bytes.between.snapshots": 1000}
    with tempfile.TemporaryDirectory() as directory, Apus(Path(directory, "data"), settings) as broker:
        admin = admin_for(broker)
        entry = ConfigEntry(*BROKER_CONFIG, incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource("broker", str(broker.node), incremental_configs=[entry])
        admin.incremental_alter_configs([resource])[resource].result(30)
        for topic, config in TOPICS.items():
            create(broker, topic, config=config)
        for write in (write_sealed, write_compacted, write_lz4, write_transactions_and_offsets):
            write(broker)
        wait_until("a metadata snapshot", lambda: list(broker.data.glob("__cluster_metadata-0/*.checkpoint")))
        assert broker.stop() == 0
        assert not [path for path in broker.data.rglob("*") if path.is_file() and directory.encode() in path.read_bytes()]
        with tarfile.open(ARCHIVE, "w:gz", format=tarfile.USTAR_FORMAT) as archive:
            archive.add(broker.data, "data", filter=without_owner)


if __name__ == "__main__":
    main()
