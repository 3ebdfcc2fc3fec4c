"""Members of a consumer group, in a process of their own so that they can be killed.

  python group_members.py LIBRARY BOOTSTRAP GROUP TOPIC COUNT [OPTIONS]

Prints what happens to each as a line of JSON: [member, "assigned" | "revoked", [partitions]], or [member, "read", partition, offset], the
latter before the offset is committed. A topic that begins with ^ is a regular expression. SIGTERM makes them leave.
"""

import asyncio
import contextlib
import json
import signal
import sys
import threading

LIBRARIES = ["librdkafka", "kafka-python", "aiokafka"]

stopping = threading.Event()
printing = threading.Lock()


def tell(member, event, *what):
    with printing:
        print(json.dumps([member, event, *what]), flush=True)


def names(partitions):
    return sorted(f"{each.topic}-{each.partition}" for each in partitions)


def subscription(topic):
    """As the two libraries in Python take it."""
    return {"pattern": topic} if topic.startswith("^") else {"topics": [topic]}


def librdkafka(member, bootstrap, group, topic, options):
    from confluent_kafka import Consumer, KafkaException

    def assigned(consumer, partitions):
        tell(member, "assigned", names(partitions))

    def revoked(consumer, partitions):
        tell(member, "revoked", names(partitions))

    consumer = Consumer({
        "bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
        "topic.metadata.refresh.interval.ms": 1000, "reconnect.backoff.max.ms": 200, "socket.timeout.ms": 3000, "log_level": 0,
        **{key: value.replace("%d", str(member)) if isinstance(value, str) else value for key, value in options.items()},
    })
    consumer.subscribe([topic], on_assign=assigned, on_revoke=revoked, on_lost=revoked)
    while not stopping.is_set():
        records = [each for each in consumer.consume(100, 0.1) if not each.error()]
        if not records:
            continue
        for each in records:
            tell(member, "read", f"{each.topic()}-{each.partition()}", each.offset())
        # Where a rebalance comes between, whoever has the partition next reads it again.
        with contextlib.suppress(KafkaException):
            consumer.commit(asynchronous=False)
    consumer.close()


def kafka_python(member, bootstrap, group, topic, options):
    from kafka import ConsumerRebalanceListener, KafkaConsumer
    from kafka.coordinator.assignors.cooperative_sticky import CooperativeStickyAssignor
    from kafka.errors import KafkaError

    class Listener(ConsumerRebalanceListener):
        def on_partitions_assigned(self, partitions):
            tell(member, "assigned", names(partitions))

        def on_partitions_revoked(self, partitions):
            tell(member, "revoked", names(partitions))

    options = dict(options)
    if options.pop("partition.assignment.strategy", None) == "cooperative-sticky":
        options["partition_assignment_strategy"] = [CooperativeStickyAssignor]
    consumer = KafkaConsumer(
        bootstrap_servers=bootstrap.split(","), group_id=group, auto_offset_reset="earliest", enable_auto_commit=False,
        metadata_max_age_ms=1000, **options)
    consumer.subscribe(**subscription(topic), listener=Listener())
    # Where new topics are the reason, kafka-python 3.0 forgets a join that succeeds after `poll` has returned, and is silent for ever.
    # With a pattern it waits up to 100 ms for metadata first.
    patience = 2_000 if "pattern" in subscription(topic) else 100
    while not stopping.is_set():
        records = [each for batch in consumer.poll(patience).values() for each in batch]
        if not records:
            continue
        for each in records:
            tell(member, "read", f"{each.topic}-{each.partition}", each.offset)
        with contextlib.suppress(KafkaError):
            consumer.commit()
    consumer.close()


async def aiokafka(member, bootstrap, group, topic, options):
    from aiokafka import AIOKafkaConsumer, ConsumerRebalanceListener
    from aiokafka.errors import KafkaError

    class Listener(ConsumerRebalanceListener):
        async def on_partitions_assigned(self, assigned):
            tell(member, "assigned", names(assigned))

        async def on_partitions_revoked(self, revoked):
            tell(member, "revoked", names(revoked))

    consumer = AIOKafkaConsumer(
        bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest", enable_auto_commit=False, metadata_max_age_ms=1000,
        **options)
    consumer.subscribe(**subscription(topic), listener=Listener())
    await consumer.start()
    try:
        while not stopping.is_set():
            records = [each for batch in (await consumer.getmany(timeout_ms=100)).values() for each in batch]
            if not records:
                continue
            for each in records:
                tell(member, "read", f"{each.topic}-{each.partition}", each.offset)
            with contextlib.suppress(KafkaError):
                await consumer.commit()
    finally:
        await consumer.stop()


async def gather(arguments, count, options):
    await asyncio.gather(*[aiokafka(member, *arguments, options) for member in range(count)])


def main():
    library, *arguments, count = sys.argv[1:6]
    options = json.loads(sys.argv[6]) if len(sys.argv) > 6 else {}
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    if library == "aiokafka":
        return asyncio.run(gather(arguments, int(count), options))
    run = {"librdkafka": librdkafka, "kafka-python": kafka_python}[library]
    threads = [threading.Thread(target=run, args=(member, *arguments, options)) for member in range(int(count))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


if __name__ == "__main__":
    main()
