"""An application that reads a topic, and for each record writes one to another, in transactions that hold how far it has read (KIP-98).

  python processors.py LIBRARY BOOTSTRAP GROUP FROM TO TRANSACTIONAL_ID [--die-before-commit]

A process of its own, so that it can be killed. Whatever goes wrong, it begins anew, as a supervisor would have it do. Prints what went wrong.
With the option it kills itself in its first transaction, once the records and the offsets are written.
"""

import asyncio
import os
import signal
import sys
import time

LIBRARIES = ["librdkafka", "kafka-python", "aiokafka"]
BATCH = 20


def librdkafka(bootstrap, group, source, target, transactional_id, is_to_die):
    from confluent_kafka import Consumer, Producer, TopicPartition

    common = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 200, "socket.timeout.ms": 3000, "log_level": 0}
    # `send_offsets_to_transaction` waits for a group's coordinator that the library has forgotten, until any connection changes its state
    # (confluentinc/librdkafka#5511). One that is closed for being idle does.
    producer = Producer({
        **common, "transactional.id": transactional_id, "transaction.timeout.ms": 10000, "linger.ms": 1, "connections.max.idle.ms": 2000})
    producer.init_transactions(30)
    consumer = Consumer({
        **common, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False, "isolation.level": "read_committed",
        "session.timeout.ms": 3000, "heartbeat.interval.ms": 300,
    })
    consumer.subscribe([source])
    try:
        while True:
            records = [each for each in consumer.consume(BATCH, 0.2) if not each.error()]
            if not records:
                continue
            producer.begin_transaction()
            ends = {}
            for each in records:
                producer.produce(target, each.value(), partition=each.partition())
                ends[each.topic(), each.partition()] = each.offset() + 1
            producer.send_offsets_to_transaction(
                [TopicPartition(*place, end) for place, end in ends.items()], consumer.consumer_group_metadata(), 30)
            if is_to_die:
                producer.flush(30)
                signal.raise_signal(signal.SIGKILL)
            producer.commit_transaction(30)
    finally:
        consumer.close()


def keep_requests(client):
    """kafka-python 3.0 drops a transaction's request, and waits for its answer for ever, if the wait for its coordinator's connection ends
    with an exception. It sends it again if the same wait returns False."""
    from kafka.errors import KafkaError

    await_ready = client.await_ready

    def quietly(*arguments, **options):
        try:
            return await_ready(*arguments, **options)
        except KafkaError:
            return False

    client.await_ready = quietly


def kafka_python(bootstrap, group, source, target, transactional_id, is_to_die):
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.structs import OffsetAndMetadata

    producer = KafkaProducer(
        bootstrap_servers=bootstrap.split(","), transactional_id=transactional_id, transaction_timeout_ms=10000,
        reconnect_backoff_max_ms=200, request_timeout_ms=3000)
    keep_requests(producer._sender._client)
    producer.init_transactions()
    consumer = KafkaConsumer(
        source, bootstrap_servers=bootstrap.split(","), group_id=group, auto_offset_reset="earliest", enable_auto_commit=False,
        isolation_level="read_committed", session_timeout_ms=3000, heartbeat_interval_ms=300, max_poll_records=BATCH,
        reconnect_backoff_max_ms=200)
    try:
        while True:
            found = consumer.poll(200)
            if not found:
                continue
            producer.begin_transaction()
            sent = [producer.send(target, each.value, partition=place.partition) for place, records in found.items() for each in records]
            offsets = {place: OffsetAndMetadata(records[-1].offset + 1, "", -1) for place, records in found.items()}
            producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
            if is_to_die:
                producer.flush(30)
                signal.raise_signal(signal.SIGKILL)
            producer.commit_transaction()
            for each in sent:
                each.get(30)
    finally:
        consumer.close(autocommit=False)


def with_aiokafka(bootstrap, group, source, target, transactional_id, is_to_die):
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    async def run():
        producer = AIOKafkaProducer(bootstrap_servers=bootstrap, transactional_id=transactional_id, transaction_timeout_ms=10000)
        consumer = AIOKafkaConsumer(
            source, bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest", enable_auto_commit=False,
            isolation_level="read_committed", session_timeout_ms=3000, heartbeat_interval_ms=300)
        await producer.start()
        await consumer.start()
        try:
            while True:
                found = await consumer.getmany(timeout_ms=200, max_records=BATCH)
                if not found:
                    continue
                async with producer.transaction():
                    for place, records in found.items():
                        for each in records:
                            await producer.send(target, each.value, partition=place.partition)
                    offsets = {place: records[-1].offset + 1 for place, records in found.items()}
                    await producer.send_offsets_to_transaction(offsets, group)
                    if is_to_die:
                        await producer.flush()
                        signal.raise_signal(signal.SIGKILL)
        except Exception as error:  # noqa: BLE001
            # As a new process: stopping the clients after a fatal error sometimes never ends.
            print(f"begins anew: {error!r}", file=sys.stderr, flush=True)
            os.execv(sys.executable, sys.orig_argv)

    asyncio.run(run())


def main():
    library, *arguments = sys.argv[1:7]
    run = {"librdkafka": librdkafka, "kafka-python": kafka_python, "aiokafka": with_aiokafka}[library]
    while True:
        try:
            run(*arguments, is_to_die="--die-before-commit" in sys.argv[7:])
        except Exception as error:  # noqa: BLE001
            print(f"begins anew: {error!r}", file=sys.stderr, flush=True)
            time.sleep(0.2)


if __name__ == "__main__":
    main()
