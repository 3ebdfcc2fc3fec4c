"""Whatever a metric counts happens once: what is never seen in a scrape cannot be held against its description."""

import socket

from confluent_kafka import Producer, ShareConsumer

from Harness.share_groups import EARLIEST, ShareAdmin
from damage import damage_the_middle


def make_trouble(cluster, wait_for_prometheus):
    topic = "orders"
    configs = ["segment.bytes=20000", "segment.zstd.lag.ms=0", "max.message.bytes=5000"]
    cluster.apus("topic", "create", topic, "--partitions", 3, *(part for each in configs for part in ("--config", each)))
    records = "".join(f"order {number} {'and more ' * 20}\n" for number in range(2_000))
    cluster.apus("produce", topic, "--batch-size", 4_000, input=records)
    cluster.wait_replicated(topic)
    # A group that has not read everything. Only the classic protocol has rebalances.
    cluster.apus("consume", topic, "--group", "billing", "--group-protocol", "classic", "--from-beginning", "--count", 100)
    refuse_a_record(cluster, topic)
    refuse_a_connection(cluster)
    damage_a_record(cluster, topic)
    # What is counted before the first scrape is no increase for Prometheus.
    wait_for_prometheus()
    silence_a_replica(cluster, topic)
    work_on_a_queue(cluster)


def work_on_a_queue(cluster):
    config = {"bootstrap.servers": cluster.bootstrap}
    admin = ShareAdmin(config)
    admin.configure("workers", EARLIEST)
    admin.create_topic("jobs")
    cluster.apus("produce", "jobs", input="job\n")
    with ShareConsumer(config | {"group.id": "workers"}) as worker:
        worker.subscribe(["jobs"])
        cluster.wait_until(lambda: list(worker.poll(0.1)), "a record for the share group")
        worker.commit_sync()


def refuse_a_record(cluster, topic):
    refused = cluster.apus("produce", topic, "--batch-size", 100_000, input="x" * 10_000 + "\n", check=False)
    assert refused.returncode != 0


def refuse_a_connection(cluster):
    """The nodes accept none from this address."""
    host, port = cluster.nodes[1].address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=20, source_address=("127.0.0.9", 0)) as client:
        try:
            assert client.recv(1) == b""
        except ConnectionResetError:
            pass


def damage_a_record(cluster, topic):
    """In a segment that nobody has read since it was compressed: a consumer finds it, and the broker fetches it from another replica."""
    node = cluster.nodes[cluster.leader(topic, 0)]
    sealed = lambda: sorted((node.data / f"{topic}-0").glob("0*.log.zst"))
    cluster.wait_until(lambda: len(sealed()) > 3, "compressed segments")
    damage_the_middle(sealed()[3])
    cluster.apus("consume", topic, "--from-beginning", "--exit-at-end", check=False)
    cluster.wait_until(lambda: "corrupt records repaired" in node.log_text(), "the repair", timeout=20)


def silence_a_replica(cluster, topic):
    """The active controller falls silent: another one is elected, other leaders are, and a request times out on the way."""
    silent = cluster.controller()
    partition = next(number for number, each in cluster.partitions(topic).items() if each["leader"] != silent)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "request.timeout.ms": 700, "linger.ms": 0})
    # Connect first: the next request must time out before the paused broker is fenced.
    producer.produce(topic, b"early", partition=partition)
    assert producer.flush(30) == 0
    cluster.nodes[silent].pause()
    try:
        producer.produce(topic, b"late", partition=partition)
        assert producer.flush(30) == 0
        # Its leader does not wait for that long.
        cluster.wait_until(lambda: all(each["leader"] != silent for each in cluster.partitions(topic).values()), "other leaders")
    finally:
        cluster.nodes[silent].resume()
    cluster.wait_healthy()
    cluster.wait_replicated(topic)
