"""confluent-kafka's share consumer on one node."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewPartitions

from Harness.apus_process import Apus, apus
from Harness.waiting import wait_until
from share_queue import ACCEPT, EXPLICIT, FEW_PARTITIONS, REJECT, RELEASE, Queue, confirm, deliveries, take, values


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Apus(tmp_path_factory.mktemp("default") / "data") as running:
        yield running
        assert running.stop() == 0, running.log_text()


@pytest.fixture(scope="module")
def fast_node(tmp_path_factory):
    """Cleans logs, and allows locks to expire, within the time of a test."""
    settings = FEW_PARTITIONS | {
        "log.cleaner.backoff.ms": 50, "log.flush.offset.checkpoint.interval.ms": 100, "segment.cache.bytes": 0,
        "group.share.min.record.lock.duration.ms": 1000, "group.share.min.heartbeat.interval.ms": 100,
        "group.share.heartbeat.interval.ms": 200, "quota.window.num": 2,
    }
    with Apus(tmp_path_factory.mktemp("fast") / "data", settings) as running:
        yield running
        assert running.stop() == 0, running.log_text()


def test_workers_hold_different_records_of_one_partition(node, topic):
    with Queue(node, topic) as queue:
        queue.write(range(5000), batch_records=100)
        workers = [queue.worker() for _ in range(3)]
        # No worker acknowledges before all hold records.
        received = [each for worker in workers for each in wait_until(lambda worker=worker: list(worker.poll(0.1)), "records", 25)]

        def work(worker):
            confirm(worker)
            deadline = time.monotonic() + 60
            while len(received) < 5000 and time.monotonic() < deadline:
                received.extend(worker.poll(0.1))
            worker.commit_sync()

        with ThreadPoolExecutor() as pool:
            list(pool.map(work, workers))
        assert deliveries(received) == [(offset, 1) for offset in range(5000)]
        assert all(int(each.value()) == each.offset() for each in received)
        queue.wait_for_lag(0)


def test_a_group_without_configs_starts_at_the_end(node, topic):
    with Queue(node, topic) as queue:
        queue.write(["old"])
        worker = queue.worker({"group.id": f"{topic}-unconfigured"})
        assert set(values(wait_until(lambda: queue.write(["new"]) or list(worker.poll(0.2)), "a record", 60))) == {"new"}


@pytest.mark.parametrize(("configs", "limit"), [({}, 5), ({"share.delivery.count.limit": 2}, 2)])
def test_release_reject_and_the_delivery_limit(node, topic, configs, limit):
    def decide(message):
        retried = RELEASE if message.delivery_count() == 1 else ACCEPT
        return {b"good": ACCEPT, b"bad": REJECT, b"retried": retried, b"poison": RELEASE}[message.value()]

    with Queue(node, topic, configs) as queue:
        queue.write(["good", "bad", "retried", "poison"])
        worker = queue.worker(EXPLICIT)
        assert deliveries(take(worker, 4 + limit, decide)) == [(0, 1), (1, 1), (2, 1), (2, 2), *((3, n + 1) for n in range(limit))]
        queue.wait_for_lag(0)
        queue.write(["good"])
        assert deliveries(take(worker, 1, decide)) == [(4, 1)]


def test_the_records_of_a_stalled_worker_go_to_another(fast_node, topic):
    with Queue(fast_node, topic, {"share.record.lock.duration.ms": 2000}) as queue:
        queue.write(["job"])
        stalled = queue.worker()
        wait_until(lambda: list(stalled.poll(0.1)), "the record")
        other = queue.worker()
        assert deliveries(wait_until(lambda: list(other.poll(0.1)), "the record again")) == [(0, 2)]
        assert [error.args[0].name() for error in stalled.commit_sync().values()] == ["INVALID_RECORD_STATE"]


def test_read_committed(node, topic):
    with Queue(node, topic, {"share.isolation.level": "read_committed"}) as queue:
        producer = Producer(queue.config | {"transactional.id": topic})
        producer.init_transactions(60)
        producer.list_topics(topic, 60)
        for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction), ("open", producer.flush)]:
            producer.begin_transaction()
            producer.produce(topic, value)
            producer.flush(60)
            end(60)
        queue.write(["behind"])
        worker = queue.worker()
        assert values(take(worker, 1)) == ["committed"]
        assert not list(worker.poll(0.5))
        producer.commit_transaction(60)
        assert values(take(worker, 2)) == ["open", "behind"]
        wait_until(lambda: not list(worker.poll(0.1)) and queue.offsets()["Lag"] == 0, "the markers leave no lag", 30)


def test_by_duration(node, topic):
    with Queue(node, topic, {"share.auto.offset.reset": "by_duration:PT1H"}) as queue:
        for minutes in (120, 30, 0):
            queue.write([minutes], timestamp=int(time.time() - 60 * minutes) * 1000)
        assert values(take(queue.worker(), 2)) == ["30", "0"]


def test_compaction_gaps(fast_node, topic):
    """Some gaps are inside batches, and one is longer than the 2000 offsets that a group may have in flight."""
    kept = [3, 4, 7, 150, 2950, 2999, 3000]
    configs = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0}
    with Queue(fast_node, topic, topic_configs=configs) as queue:
        queue.write(range(3000), batch_records=100, key=lambda value: str(value if value in kept else 2999))
        time.sleep(0.2)
        queue.write([3000], key=str)
        wait_until(lambda: [each.offset() for each in queue.read(topic)] == kept, "compaction", 60)
        assert deliveries(take(queue.worker(), len(kept))) == [(offset, 1) for offset in kept]
        queue.wait_for_lag(0)


def test_sealed_segments(fast_node, topic):
    def decide(message):
        return RELEASE if (message.offset(), message.delivery_count()) == (15, 1) else ACCEPT

    written = [f"{number} {'x' * 200}" for number in range(1000)]
    with Queue(fast_node, topic, topic_configs={"segment.bytes": 50_000, "segment.zstd.lag.ms": 0}) as queue:
        queue.write(written)
        wait_until(lambda: len(list(fast_node.data.glob(f"{topic}-0/*.log.zst"))) >= 3, "sealed segments", 60)
        assert sorted(values(take(queue.worker(EXPLICIT), 1001, decide))) == sorted([*written, written[15]])
        queue.wait_for_lag(0)


def test_added_partitions(fast_node, topic):
    with Queue(fast_node, topic) as queue:
        queue.write([0])
        take(worker := queue.worker(), 1)
        queue.admin.client.create_partitions([NewPartitions(topic, 3)])[topic].result(60)
        wait_until(lambda: len(queue.admin.describe(topic).partitions) == 3, "three partitions")
        for partition in (1, 2):
            queue.write([partition], partition=partition)
        assert sorted(values(take(worker, 2))) == ["1", "2"]


def test_consumer_byte_rate(fast_node, topic):
    apus("quota", "set", "--client-id", topic, "consumer_byte_rate=100000", "--bootstrap", fast_node.address)
    with Queue(fast_node, topic) as queue:
        queue.write(["x" * 100] * 4000, batch_records=100)
        worker = queue.worker({"client.id": topic})
        received = take(worker, 1)
        began = time.monotonic()
        received += take(worker, 4000 - len(received))
        assert time.monotonic() - began > 1.5, "the quota allows a burst of at most 200 kB"
        assert deliveries(received) == [(offset, 1) for offset in range(4000)]
