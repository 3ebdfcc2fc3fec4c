"""What closed segments become on the disk, and that no client notices."""

import json
import random
import re
import shutil
import subprocess
import time

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType
from kafka import KafkaConsumer
from kafka.structs import TopicPartition as KafkaPythonPartition

from Harness.apus_process import Apus, apus
from damage import damage_the_middle
from test_librdkafka import admin_for, create, producer_for, read, send

# So that a test does not wait for what a broker does at its leisure.
SOON = {"log.cleaner.backoff.ms": 50, "log.flush.offset.checkpoint.interval.ms": 100}


@pytest.fixture
def storage(tmp_path):
    with Apus(tmp_path / "data", settings=SOON) as broker:
        yield broker


def wait_until(what, condition, seconds=30):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"{what}: not after {seconds} s"
        time.sleep(0.05)


def directory(broker, topic):
    return broker.data / f"{topic}-0"


def alter(broker, topic, **configs):
    entries = [ConfigEntry(name.replace("_", "."), value, incremental_operation=AlterConfigOpType.SET) for name, value in configs.items()]
    resource = ConfigResource(ResourceType.TOPIC, topic, incremental_configs=entries)
    admin = admin_for(broker)
    admin.incremental_alter_configs([resource])[resource].result(30)


def orders(count, seed=1):
    """Records as applications write them."""
    generator = random.Random(seed)
    for number in range(count):
        order = {
            "id": number, "customer": generator.randrange(10_000), "status": generator.choice(["new", "paid", "sent"]),
            "items": [{"sku": f"SKU-{generator.randrange(500):05}", "price": generator.randrange(10_000) / 100}] * generator.randint(1, 3),
        }
        yield f"order-{number}".encode(), json.dumps(order).encode()


def consumer_watermarks(broker, topic):
    consumer = Consumer({"bootstrap.servers": broker.address, "group.id": "none"})
    try:
        return consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=20)
    finally:
        consumer.close()


def read_all(broker, topic, end):
    """All messages below `end`, however many there are."""
    consumer = Consumer({"bootstrap.servers": broker.address, "group.id": "none", "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    messages = []
    try:
        while True:
            message = consumer.poll(20)
            assert message is not None, f"no end after {len(messages)} messages"
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                return messages
            messages.append(message)
            if message.offset() >= end - 1:
                return messages
    finally:
        consumer.close()


def test_closed_segments_are_zstd_that_any_tool_reads_and_no_client_notices(storage, tmp_path):
    create(storage, "orders", config={"segment.bytes": "200000", "segment.compression": "none", "segment.zstd.lag.ms": "0"})
    records = list(orders(20_000))
    offsets = send(producer_for(storage, **{"linger.ms": 5, "batch.size": 16_000}), "orders", [(key, value, None) for key, value in records], partition=0)
    assert len(offsets) == len(records)
    logs = sorted(directory(storage, "orders").glob("*.log"))
    assert len(logs) > 5
    kept = tmp_path / "kept"
    kept.mkdir()
    for log in logs[:-1]:
        shutil.copy(log, kept)

    alter(storage, "orders", segment_compression="zstd")
    wait_until("sealed", lambda: len(list(directory(storage, "orders").glob("*.log"))) == 1)

    sealed = sorted(directory(storage, "orders").glob("*.log.zst"))
    assert [file.name for file in sealed] == [log.name + ".zst" for log in logs[:-1]]
    for file in sealed:
        original = (kept / file.stem).read_bytes()
        assert subprocess.run(["zstd", "-dc", file], capture_output=True, check=True).stdout == original
        assert file.stat().st_size < len(original) / 2
    dump = apus("log", "dump", sealed[0]).stdout
    assert dump.count("\n  record offset ") + dump.startswith("  record") == dump.count("record offset ") > 100
    assert "WRONG" not in dump

    def check():
        messages = read(storage, "orders", len(records))
        assert [(message.key(), message.value()) for message in messages] == records
        # In the middle of a frame, and by time.
        for offset in (1, 7_777, 12_345):
            (message,) = read(storage, "orders", 1, offset=offset)
            assert (message.offset(), message.key()) == (offset, records[offset][0])
        partition = KafkaPythonPartition("orders", 0)
        consumer = KafkaConsumer(bootstrap_servers=storage.address, consumer_timeout_ms=10_000)
        consumer.assign([partition])
        middle = messages[9_000].timestamp()[1]
        found = consumer.offsets_for_times({partition: middle})[partition]
        assert found.offset == next(message.offset() for message in messages if message.timestamp()[1] >= middle)
        consumer.seek(partition, 9_999)
        assert next(consumer).key == records[9_999][0]
        consumer.close()

    check()
    assert storage.stop() == 0
    storage.start()
    check()
    storage.kill()
    storage.start()
    check()


def test_what_producers_have_compressed_stays_as_it_is_unless_it_is_to_be_compressed_again(storage):
    items = [(key, value, None) for key, value in orders(6_000)]
    codecs = ["gzip", "snappy", "lz4"]
    for topic, recompress in ("left", "false"), ("again", "true"):
        create(
            storage, topic,
            config={"segment.bytes": "30000", "segment.zstd.lag.ms": "0", "segment.zstd.recompress": recompress})
        for codec in codecs:
            send(producer_for(storage, **{"linger.ms": 5, "batch.size": 16_000, "compression.type": codec}), topic, items, partition=0)
    wait_until("sealed", lambda: len(list(directory(storage, "again").glob("*.log"))) == 1)

    def size(topic):
        # Some of those that are left may yet turn out to shrink: they are replaced while they are looked at.
        while True:
            try:
                return sum(file.stat().st_size for file in directory(storage, topic).iterdir() if file.name.endswith((".log", ".log.zst")))
            except FileNotFoundError:
                continue

    assert size("again") < 0.9 * size("left")
    for topic in "left", "again":
        messages = read(storage, topic, len(items) * len(codecs))
        assert [(message.key(), message.value(), None) for message in messages] == items * len(codecs)


def test_compaction_keeps_the_last_record_of_each_key(storage):
    create(
        storage, "accounts",
        config={
            "cleanup.policy": "compact", "segment.bytes": "20000", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "0",
            "segment.zstd.lag.ms": "0",
        })
    producer = producer_for(storage, **{"linger.ms": 1, "batch.size": 4_000})
    latest, generator = {}, random.Random(2)
    for balance in range(20_000):
        key = f"account-{generator.randrange(200)}".encode()
        # Some are closed, and opened again.
        value = None if generator.random() < 0.1 else f"balance {balance}".encode()
        latest[key] = (balance, value)
        producer.produce("accounts", value, key, partition=0)
        if balance % 500 == 0:
            producer.flush()
    producer.flush()
    alter(storage, "accounts", segment_ms="100")
    closed = {f"account-{number}".encode() for number in range(5)}
    for key in closed:
        latest[key] = (None, None)
        producer.produce("accounts", None, key, partition=0)
    producer.flush()

    def compacted():
        # Each round closes a segment and lets the next find the tombstones of the last old enough.
        producer.produce("accounts", b"now", b"clock", partition=0)
        producer.flush()
        _, high = consumer_watermarks(storage, "accounts")
        messages = read_all(storage, "accounts", high)
        keys = [message.key() for message in messages if message.key() != b"clock"]
        return len(keys) == len(set(keys)) and all(message.value() is not None for message in messages)

    wait_until("compacted", compacted, seconds=60)
    _, high = consumer_watermarks(storage, "accounts")
    found = {message.key(): (message.offset(), message.value()) for message in read_all(storage, "accounts", high)}
    del found[b"clock"]
    assert found == {key: entry for key, entry in latest.items() if entry[1] is not None}


def test_a_record_without_a_key_is_refused_where_logs_are_compacted(storage):
    create(storage, "keyed", config={"cleanup.policy": "compact"})
    failures = []
    producer = Producer({"bootstrap.servers": storage.address})
    producer.produce("keyed", b"no key", on_delivery=lambda error, _: failures.append(error))
    producer.flush(20)
    assert [error.name() for error in failures] == ["INVALID_RECORD"]
    send(producer, "keyed", [(b"key", b"value", None)])


def test_configs_of_segments_are_checked(storage):
    for name, value in ("segment.compression", "lz4"), ("segment.zstd.frame.bytes", "100"), ("segment.zstd.level", "23"):
        with pytest.raises(KafkaException, match=name.replace(".", r"\.")) as refused:
            create(storage, "wrong", config={name: value})
        assert refused.value.args[0].name() == "INVALID_CONFIG"


def values(broker, topic):
    _, high = consumer_watermarks(broker, topic)
    return [(message.offset(), message.key(), message.value()) for message in read_all(broker, topic, high)]


def test_offline_compaction_obeys_the_clusters_default_lag(tmp_path):
    data = tmp_path / "data"
    with Apus(data, settings={"log.cleaner.enable": "false"}) as broker:
        apus("broker", "config", "--default", "--set", "log.cleaner.min.compaction.lag.ms=3600000", "-b", broker.address)
        create(broker, "accounts", config={"segment.bytes": "20000", "cleanup.policy": "compact"})
        send(producer_for(broker, **{"batch.size": 8_000}), "accounts", [(b"account", b"%d" % n, None) for n in range(5_000)])
        assert broker.stop() == 0
    assert "0 of 0 records kept" in apus("log", "compact", data / "accounts-0").stdout
    assert "0 of 0" not in apus("log", "compact", data / "accounts-0", "--config", "min.compaction.lag.ms=0").stdout


def test_logs_are_sealed_compacted_and_verified_while_no_broker_runs(tmp_path):
    data = tmp_path / "data"
    with Apus(data, settings={"segment.compression": "none", "log.cleaner.enable": "false"}) as broker:
        create(broker, "orders", config={"segment.bytes": "100000"})
        create(broker, "accounts", config={"segment.bytes": "20000", "cleanup.policy": "compact"})
        producer = producer_for(broker, **{"linger.ms": 5, "batch.size": 8_000})
        send(producer, "orders", [(key, value, None) for key, value in orders(5_000)])
        send(producer, "accounts", [(f"account-{n % 10}".encode(), b"%d" % n, None) for n in range(10_000)])
        before = values(broker, "orders")

        running = apus("log", "seal", data / "orders-0", check=False)
        assert running.returncode == 1 and "is in use by a running broker" in running.stderr
        assert "all valid" in apus("log", "verify", data).stdout
        assert broker.stop() == 0

    assert re.search(r"\d+ segments sealed, \d+ bytes compressed to \d+", apus("log", "seal", data / "orders-0").stdout)
    assert len(list((data / "orders-0").glob("*.log"))) == 1
    assert re.search(r"\d+ of \d+ records kept", apus("log", "compact", data / "accounts-0").stdout)
    refused = apus("log", "compact", data / "orders-0", check=False)
    assert refused.returncode == 1 and "cleanup.policy is not compact" in refused.stderr
    nothing = apus("log", "seal", data, check=False)
    assert nothing.returncode == 1 and "not a partition directory" in nothing.stderr
    assert "all valid" in apus("log", "verify", data).stdout

    with Apus(data) as broker:
        assert "recovered" not in broker.log_text(), "the start is a clean one"
        assert values(broker, "orders") == before
        accounts = values(broker, "accounts")
        assert len(accounts) < 2_000
        assert {key: value for _, key, value in accounts} == {f"account-{n}".encode(): b"%d" % (9_990 + n) for n in range(10)}
        assert broker.stop() == 0

    damaged = sorted((data / "orders-0").glob("*.log.zst"))[1]
    damage_the_middle(damaged)
    found = apus("log", "verify", "--json", data, check=False)
    assert found.returncode == 1
    (place, summary) = map(json.loads, found.stdout.splitlines())
    assert place["path"] == str(damaged) and place["type"] == "corrupt" and place["position"] >= 0
    assert summary["sound"] is False


@pytest.mark.parametrize("name", ["ordrs-0", "00000000000000000000.log"])
def test_a_missing_path_does_not_verify(tmp_path, name):
    done = apus("log", "verify", tmp_path / name, check=False)
    assert done.returncode == 1 and "no such file or directory" in done.stderr and "verification FAILED" in done.stdout
