"""Tiered topics on one broker and a real S3 server, with librdkafka."""

import json
import subprocess
import time
from pathlib import Path

import pytest

from Harness.apus_process import Apus, apus
from Harness.object_store import MINIO, S3Server
from Harness.store_proxy import Response, StoreProxy
from Harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST_TIERED, MAX_TIMESTAMP, list_offset, offset
from Harness.waiting import wait_until
from tiered_topic import SETTINGS, TieredTopic, take

REQUEST_TIMED_OUT = 7
pytestmark = pytest.mark.skipif(not MINIO, reason="minio is not installed")


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    with S3Server(tmp_path_factory.mktemp("s3")) as server:
        yield server.bucket()


@pytest.fixture(scope="module")
def proxy(bucket):
    with StoreProxy(bucket.server.port) as proxy:
        yield proxy


@pytest.fixture(scope="module")
def broker(bucket, proxy, tmp_path_factory):
    settings = SETTINGS | bucket.settings(endpoint=proxy.endpoint)
    with Apus(tmp_path_factory.mktemp("data"), settings, environment=bucket.server.environment) as broker:
        yield broker


@pytest.fixture(autouse=True)
def _healed(proxy):
    proxy.heal()


def remote_topic(broker, count=1_000, config=None):
    topic = TieredTopic(broker.address, config)
    topic.write(count)
    topic.wait_until_remote(broker)
    return topic


def test_consumers_read_across_the_boundary(broker):
    topic = remote_topic(broker)
    wait_until(lambda: len(list(Path(broker.data).glob(f"{topic.name}-0/*.log*"))) == 1, "one local segment")
    assert topic.read() == topic.written
    assert topic.read(333, {"max.partition.fetch.bytes": 1}) == {at: value for at, value in topic.written.items() if at >= 333}
    local = offset(broker, topic.name, EARLIEST_LOCAL)
    assert [offset(broker, topic.name, query) for query in (EARLIEST, LATEST_TIERED, EARLIEST_PENDING_UPLOAD)] == [0, local - 1, local]


def test_zstd_turns_the_objects_into_a_segment(broker, bucket, tmp_path):
    topic = remote_topic(broker, 300)
    parts = b"".join(bucket.read(key) for key in topic.segments(bucket))
    segment = tmp_path / f"{0:020}.log"
    segment.write_bytes(subprocess.run(["zstd", "-d"], input=parts, capture_output=True, check=True).stdout)
    assert len(parts) < segment.stat().st_size / 10
    assert all(topic.written[at] in segment.read_bytes() for at in range(200))
    apus("log", "dump", segment)


def test_time_queries_and_delete_records(broker, bucket):
    topic, now = TieredTopic(broker.address), int(time.time() * 1000)
    times = [now - 100_000 + 10 * at - at % 7 * 25 for at in range(1_000)]
    times[400], times[640], times[700] = now, now - 5, now - 5
    topic.write(1_000, timestamps=times)
    topic.wait_until_remote(broker)
    for start in (0, 401, 702):
        topic.run("topic", "delete-records", f"{topic.name}:0", "--before-offset", start, "--yes")
        for wanted in (0, *times[::83], now, now + 1):
            first = next((at for at in range(start, 1_000) if times[at] >= wanted), None)
            assert list_offset(broker, topic.name, wanted) == ((0, -1, -1, -1) if first is None else (0, times[first], first, 0))
        newest = max(times[start:])
        assert list_offset(broker, topic.name, MAX_TIMESTAMP) == (0, newest, times.index(newest, start), 0)
        assert min(topic.read()) == start
    wait_until(lambda: int(topic.segments(bucket)[0].split("/")[-1][:20]) > 600, "the deleted records' objects are gone")


def test_transactions_span_segments_and_tiers(broker):
    topic = TieredTopic(broker.address)
    first, second = (topic.producer({"transactional.id": name}) for name in "ab")
    topic.write(250)
    for producer in (first, second):
        producer.init_transactions(60)
        producer.begin_transaction()
    aborted = topic.write(150, first)
    topic.write(150, second)
    aborted += topic.write(150, first)
    second.commit_transaction(60)
    wait_until(lambda: offset(broker, topic.name, EARLIEST_PENDING_UPLOAD) == 250, "all up to the open transaction is uploaded")
    first.abort_transaction(60)
    topic.write(1)
    topic.wait_until_remote(broker)
    for start in (0, 300, 600):
        assert topic.read(start) == {at: value for at, value in topic.written.items() if at >= start and at not in aborted}
    assert topic.read(settings={"isolation.level": "read_uncommitted"}) == topic.written


def test_a_share_group_takes_remote_records(broker):
    topic = remote_topic(broker, 500)
    lines = topic.run(
        "consume", topic.name, "--share", "--group", "workers", "--from-beginning", "--json", "--count", 500
    ).stdout.splitlines()
    assert {record["offset"]: record["payload"].encode() for record in map(json.loads, lines)} == topic.written


def test_a_quiet_partition_uploads_its_active_segment(broker):
    topic = TieredTopic(broker.address, {"remote.log.upload.interval.ms": 200})
    for last in (2, 5):
        topic.write(3)
        wait_until(lambda last=last: offset(broker, topic.name, LATEST_TIERED) == last, "uploaded")
    assert len(list(Path(broker.data).glob(f"{topic.name}-0/*.log"))) == 1


def test_retention_and_deletion_leave_no_objects(broker, bucket):
    topic = remote_topic(broker)
    topic.configure("retention.bytes=500000")
    wait_until(lambda: offset(broker, topic.name, EARLIEST) > 0, "retention by size")
    assert 480 <= len(topic.read()) < 600
    topic.configure("retention.ms=1")
    wait_until(lambda: list(bucket.list(topic.prefix)) == [topic.prefix + "0/manifest"], "only the manifest is left")
    assert offset(broker, topic.name, EARLIEST) == 1_000
    other = remote_topic(broker, 300)
    topic.run("topic", "delete", topic.name, other.name, "--yes")
    wait_until(lambda: not bucket.list(topic.prefix) and not bucket.list(other.prefix), "the topics' objects are gone")


def test_tiering_is_paused_disabled_and_enabled_again(broker, bucket):
    topic = remote_topic(broker, 300)
    topic.configure("remote.log.copy.disable=true", "local.retention.bytes=-2")
    local, uploaded = offset(broker, topic.name, EARLIEST_LOCAL), topic.segments(bucket)
    topic.write(300)
    remote_topic(broker, 300)
    assert topic.read() == topic.written and topic.segments(bucket) == uploaded
    topic.configure("remote.storage.enable=false", "remote.log.delete.on.disable=true")
    wait_until(lambda: not topic.segments(bucket), "the remote log is deleted")
    assert offset(broker, topic.name, EARLIEST) == local
    topic.configure("remote.storage.enable=true", "remote.log.copy.disable=false", "local.retention.bytes=1")
    topic.wait_until_remote(broker)
    assert topic.read() == {at: value for at, value in topic.written.items() if at >= local}


@pytest.mark.parametrize("fault", ["go_down", "hang", "throttle", "deny"])
def test_a_failing_store_holds_up_only_remote_reads(broker, proxy, fault):
    topic, plain = remote_topic(broker, 300), TieredTopic(broker.address, {"remote.storage.enable": "false"})
    local = offset(broker, topic.name, EARLIEST_LOCAL)
    getattr(proxy, fault)()
    recent = int(time.time() * 1000) + 1
    topic.write(300, timestamps=[recent] * 300)
    plain.write(300)
    consumer = topic.consumer(also=[plain.name])
    assert take(consumer, 299) == plain.written
    assert (offset(broker, topic.name, EARLIEST_LOCAL), offset(broker, topic.name, recent)) == (local, 300)
    if fault == "hang":
        assert list_offset(broker, topic.name, 0, timeout_ms=100)[0] == REQUEST_TIMED_OUT
    proxy.heal()
    assert take(consumer, 599) == topic.written
    consumer.close()
    topic.wait_until_remote(broker)


def test_total_retention_does_not_wait_for_the_store(broker, bucket, proxy):
    topic = remote_topic(broker, 300)
    proxy.go_down()
    topic.write(300)
    topic.configure("retention.ms=1")
    wait_until(lambda: [path.stem for path in Path(broker.data).glob(f"{topic.name}-0/*.log")] == [f"{600:020}"], "the disk is freed")
    proxy.heal()
    wait_until(lambda: not topic.segments(bucket), "the objects are deleted")


def test_abandoned_uploads_are_swept(broker, bucket, proxy):
    topic = remote_topic(broker, 150)
    before = topic.segments(bucket)
    bucket.write(topic.prefix + "0/notes.txt", b"an operator's")
    proxy.intercept = lambda request: Response.error(500, "InternalError") if request.target.endswith("manifest") else None
    topic.write(150)
    abandoned = wait_until(lambda: set(topic.segments(bucket)) - set(before), "an upload")
    wait_until(lambda: "InternalError" in topic.run("topic", "describe", topic.name, "--json").stdout, "the commit has failed")
    proxy.heal()
    topic.wait_until_remote(broker)
    wait_until(lambda: not abandoned & set(topic.segments(bucket)), "the upload is swept")
    assert topic.read() == topic.written and bucket.read(topic.prefix + "0/notes.txt")


@pytest.mark.parametrize("damage", ["flipped", "truncated", "swapped", "deleted"])
def test_a_damaged_object_is_never_served(broker, bucket, damage):
    topic = remote_topic(broker, 300)
    key, _, other, *_ = topic.segments(bucket)
    intact = bucket.read(key)
    if damage == "deleted":
        bucket.delete(key)
    else:
        flipped = intact[:60] + bytes([intact[60] ^ 1]) + intact[61:]
        bucket.write(key, {"flipped": flipped, "truncated": intact[:60], "swapped": bucket.read(other)}[damage])
    consumer = topic.consumer(settings={"check.crcs": False})
    kind = '"missing"' if damage == "deleted" else '"corrupt"'
    wait_until(lambda: kind in topic.run("topic", "describe", topic.name, "--json").stdout, "the damage is reported")
    assert consumer.poll(0.1) is None
    bucket.write(key, intact)
    assert take(consumer, 299) == topic.written
    consumer.close()


def test_the_copy_rate_is_dynamic(broker):
    topic = remote_topic(broker, 150)
    topic.run("broker", "config", "--default", "--set", "remote.log.manager.copy.max.bytes.per.second=1")
    local = offset(broker, topic.name, EARLIEST_LOCAL)
    topic.write(500)
    wait_until(lambda: "upload_pending" in topic.run("topic", "describe", topic.name, "--json").stdout, "the upload waits")
    assert topic.read() == topic.written and offset(broker, topic.name, EARLIEST_LOCAL) == local
    topic.run("broker", "config", "--default", "--delete", "remote.log.manager.copy.max.bytes.per.second")
    topic.wait_until_remote(broker)


def test_the_fetch_rate_limits_only_remote_reads(broker):
    topic, plain = remote_topic(broker), TieredTopic(broker.address, {"remote.storage.enable": "false"})
    topic.run("broker", "config", "--default", "--set", "remote.log.manager.fetch.max.bytes.per.second=1")
    plain.write(300)
    consumer = topic.consumer(also=[plain.name])
    records = consumer.consume(1_300, 3)
    remote = {record.offset(): record.value() for record in records if record.topic() == topic.name}
    topic.run("broker", "config", "--default", "--delete", "remote.log.manager.fetch.max.bytes.per.second")
    assert len(remote) < 500 and len(records) - len(remote) == 300
    assert remote | take(consumer, 999) == topic.written
    consumer.close()


@pytest.mark.long
def test_a_hanging_store_is_reported(broker, proxy):
    topic = remote_topic(broker, 150)
    proxy.hang()
    topic.write(150)
    wait_until(lambda: "tiered storage fails" in topic.run("cluster", "status", check=False).stdout, "status names the store", 25)
