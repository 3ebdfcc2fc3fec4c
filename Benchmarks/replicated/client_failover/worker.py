"""Runs the clients of one Python library until it is killed: `worker.py LIBRARY PLAN EVENTS`. Worker.java does the same for Java.

PLAN is a JSON list of `Task`. Each line of EVENTS is `CLIENT OPERATION PARTITION NUMBER BEGAN ENDED`, with times of the monotonic clock.
NUMBER is a produced record's value, or a consumed record's offset. A consumed record began when the feeder sent it.
"""

import asyncio
import json
import logging
import random
import ssl
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

log = logging.getLogger("worker")
events: deque[str] = deque()


@dataclass(frozen=True)
class Task:
    id: int
    name: str
    role: str
    bootstrap: str
    topic: str
    partitions: list[int]
    # Empty for a producer.
    group: str
    # Seconds between two records of a partition, or between two commits. A consumer with 0 only commits automatically.
    interval: float
    first_value: int
    settings: dict[str, Any]
    debug: bool
    is_patched: bool

    @property
    def poll_seconds(self) -> float:
        return self.interval or 1

    def record(self, operation: str, partition: int, number: int, began: float) -> None:
        events.append(f"{self.id} {operation} {partition} {number} {began:.4f} {time.monotonic():.4f}\n")

    def finish(self, operation: str, partition: int, number: int, began: float, error: object) -> None:
        if error:
            log.warning("%s: %s failed: %r", self.name, operation, error)
        self.record(f"{operation}-failed" if error else operation, partition, number, began)

    def finish_transaction(self, value: int, began: float, error: object) -> None:
        for partition in self.partitions:
            self.finish("produce", partition, value, began, error)

    def ticks(self) -> Iterator[tuple[int, float]]:
        """Each value and the time to send it. Clients start out of phase, and do not make up for missed ticks."""
        due = time.monotonic() + random.random() * self.interval
        for value in count(self.first_value):
            yield value, due
            due = max(due + self.interval, time.monotonic())


def seconds_until(moment: float) -> float:
    return max(0, moment - time.monotonic())


class Commits:
    """Keeps one asynchronous commit in flight at most, so that a stalled commit neither piles up others nor blocks deliveries."""

    def __init__(self, task: Task) -> None:
        self.task = task
        self.positions: dict[int, int] = {}
        self.began = 0.0
        self.is_pending = False

    def consumed(self, partition: int, offset: int, value: bytes) -> None:
        self.task.record("consume", partition, offset, float(value))
        self.positions[partition] = offset + 1

    def begin_if_due(self) -> bool:
        if not self.task.interval or not self.positions or self.is_pending or time.monotonic() < self.began + self.task.interval:
            return False
        self.began, self.is_pending = time.monotonic(), True
        return True

    def finish(self, error: object) -> None:
        self.is_pending = False
        self.task.finish("commit", 0, 0, self.began, error)


def aiokafka_settings(task: Task) -> dict[str, Any]:
    settings = {"bootstrap_servers": task.bootstrap, "client_id": task.name, **task.settings}
    if ca := settings.pop("ssl_cafile", None):
        settings["ssl_context"] = ssl.create_default_context(cafile=ca)
    return settings


def librdkafka_settings(task: Task) -> dict[str, Any]:
    debug = "broker,topic,metadata,protocol," + ("cgrp,consumer" if task.group else "msg,eos")
    logging_settings = {"logger": log, **({"debug": debug} if task.debug else {})}
    return {"bootstrap.servers": task.bootstrap, "client.id": task.name, **logging_settings, **task.settings}


def librdkafka_producer(task: Task) -> None:
    from confluent_kafka import KafkaException, Producer

    def delivered(partition: int, value: int, began: float, error: object, _: object) -> None:
        task.finish("produce", partition, value, began, error)

    producer = Producer(librdkafka_settings(task))
    if task.role == "transactional":
        transact(task, producer, producer.produce, KafkaException)
    for value, due in task.ticks():
        producer.poll(0)
        while (wait := seconds_until(due)) > 0:
            producer.poll(max(wait, 0.001))
        for partition in task.partitions:
            callback = partial(delivered, partition, value, time.monotonic())
            try:
                producer.produce(task.topic, b"%d" % value, partition=partition, on_delivery=callback)
            except (BufferError, KafkaException) as error:
                callback(error, None)


def transact(task: Task, producer: Any, send: Callable[..., object], failure: type[Exception]) -> None:
    """Each transaction has one record for each partition, which counts when it is committed."""
    producer.init_transactions()
    for value, due in task.ticks():
        time.sleep(seconds_until(due))
        began = time.monotonic()
        producer.begin_transaction()
        try:
            for partition in task.partitions:
                send(task.topic, b"%d" % value, partition=partition)
            producer.commit_transaction()
            task.finish_transaction(value, began, None)
        except failure as error:
            task.finish_transaction(value, began, error)
            producer.abort_transaction()


def librdkafka_share_consumer(task: Task) -> None:
    from confluent_kafka import ShareConsumer

    consumer = ShareConsumer({"group.id": task.group, **librdkafka_settings(task)})
    consumer.subscribe([task.topic])
    while True:
        for message in consumer.poll(task.poll_seconds):
            if message.error():
                log.warning("%s: %s", task.name, message.error())
            else:
                task.record("consume", message.partition(), message.offset(), float(message.value()))


def librdkafka_consumer(task: Task) -> None:
    from confluent_kafka import Consumer, KafkaError, TopicPartition

    def committed(error: Any, partitions: list[Any]) -> None:
        # Automatic commits end here too.
        if not (error and error.code() == KafkaError._NO_OFFSET):
            commits.finish(error or next((each.error for each in partitions if each.error), None))

    commits = Commits(task)
    consumer = Consumer({"group.id": task.group, "on_commit": committed, **librdkafka_settings(task)})
    consumer.subscribe([task.topic])
    while True:
        if (message := consumer.poll(task.poll_seconds)) is not None:
            if message.error():
                log.warning("%s: %s", task.name, message.error())
            else:
                commits.consumed(message.partition(), message.offset(), message.value())
        if commits.begin_if_due():
            consumer.commit(offsets=[TopicPartition(task.topic, *position) for position in commits.positions.items()], asynchronous=True)


# KafkaProducer and KafkaConsumer do not accept the keys `socket_connection_setup_*`, so they are set as class defaults for a moment.
kafka_python_defaults = threading.Lock()


def kafka_python_client(make: Callable[..., Any], task: Task) -> Any:
    from kafka.net.manager import KafkaConnectionManager

    hidden = {key: value for key, value in task.settings.items() if key.startswith("socket_connection_setup_")}
    settings = {key: value for key, value in task.settings.items() if key not in hidden}
    with kafka_python_defaults:
        defaults = KafkaConnectionManager.DEFAULT_CONFIG
        KafkaConnectionManager.DEFAULT_CONFIG = defaults | hidden
        try:
            return make(bootstrap_servers=task.bootstrap.split(","), client_id=task.name, **settings)
        finally:
            KafkaConnectionManager.DEFAULT_CONFIG = defaults


def patch_kafka_python() -> None:
    """Its producer retries a transactional request if `await_ready` returns false, and drops it if that raises, as it does in 3.0."""
    from kafka.errors import KafkaConnectionError
    from kafka.net.compat import KafkaNetClient

    original = KafkaNetClient.await_ready

    def await_ready(*arguments: object, **keywords: object) -> bool:
        try:
            return bool(original(*arguments, **keywords))
        except KafkaConnectionError:
            return False

    KafkaNetClient.await_ready = await_ready


def kafka_python_producer(task: Task) -> None:
    from kafka import KafkaProducer
    from kafka.errors import KafkaError

    def delivered(partition: int, value: int, began: float, result: object) -> None:
        task.finish("produce", partition, value, began, result if isinstance(result, BaseException) else None)

    producer = kafka_python_client(KafkaProducer, task)
    if task.role == "transactional":
        transact(task, producer, producer.send, KafkaError)
    for value, due in task.ticks():
        time.sleep(seconds_until(due))
        for partition in task.partitions:
            callback = partial(delivered, partition, value, time.monotonic())
            try:
                producer.send(task.topic, b"%d" % value, partition=partition).add_both(callback)
            except KafkaError as error:
                callback(error)


def kafka_python_consumer(task: Task) -> None:
    from kafka import KafkaConsumer, OffsetAndMetadata, TopicPartition
    from kafka.errors import KafkaError

    commits = Commits(task)
    consumer = kafka_python_client(partial(KafkaConsumer, task.topic, group_id=task.group), task)
    while True:
        try:
            for records in consumer.poll(int(task.poll_seconds * 1000)).values():
                for record in records:
                    commits.consumed(record.partition, record.offset, record.value)
        except KafkaError as error:
            log.warning("%s: poll failed: %r", task.name, error)
            time.sleep(0.1)
        if commits.begin_if_due():
            offsets = {TopicPartition(task.topic, index): OffsetAndMetadata(offset, "", -1) for index, offset in commits.positions.items()}
            consumer.commit_async(offsets, lambda _, result: commits.finish(result if isinstance(result, BaseException) else None))


async def aiokafka_transaction(task: Task, producer: Any, value: int) -> None:
    from aiokafka.errors import KafkaError

    began = time.monotonic()
    try:
        async with producer.transaction():
            await asyncio.gather(*[await producer.send(task.topic, b"%d" % value, partition=each) for each in task.partitions])
        task.finish_transaction(value, began, None)
    except KafkaError as error:
        task.finish_transaction(value, began, error)


async def aiokafka_producer(task: Task) -> None:
    from aiokafka import AIOKafkaProducer
    from aiokafka.errors import KafkaError

    def delivered(partition: int, value: int, began: float, future: "asyncio.Future[object]") -> None:
        task.finish("produce", partition, value, began, future.exception())

    producer = AIOKafkaProducer(**aiokafka_settings(task))
    await producer.start()
    for value, due in task.ticks():
        await asyncio.sleep(seconds_until(due))
        if task.role == "transactional":
            await aiokafka_transaction(task, producer, value)
            continue
        for partition in task.partitions:
            began = time.monotonic()
            try:
                future = await producer.send(task.topic, b"%d" % value, partition=partition)
                future.add_done_callback(partial(delivered, partition, value, began))
            except KafkaError as error:
                task.finish("produce", partition, value, began, error)


async def aiokafka_consumer(task: Task) -> None:
    from aiokafka import AIOKafkaConsumer, TopicPartition
    from aiokafka.errors import KafkaError

    commits = Commits(task)
    consumer = AIOKafkaConsumer(task.topic, group_id=task.group, **aiokafka_settings(task))
    await consumer.start()
    while True:
        try:
            for records in (await consumer.getmany(timeout_ms=int(task.poll_seconds * 1000))).values():
                for record in records:
                    commits.consumed(record.partition, record.offset, record.value)
        except KafkaError as error:
            log.warning("%s: getmany failed: %r", task.name, error)
            await asyncio.sleep(0.1)
        if commits.begin_if_due():
            offsets = {TopicPartition(task.topic, partition): offset for partition, offset in commits.positions.items()}
            pending = asyncio.create_task(consumer.commit(offsets))
            pending.add_done_callback(lambda done: commits.finish(done.exception()))


@contextmanager
def reporting_crash(task: Task) -> Iterator[None]:
    try:
        yield
    except Exception:
        log.exception("%s crashed", task.name)
        task.record("crash", 0, 0, 0)


async def run_aiokafka(tasks: list[Task]) -> None:
    async def run(task: Task) -> None:
        with reporting_crash(task):
            await (aiokafka_consumer if task.group else aiokafka_producer)(task)

    await asyncio.gather(*map(run, tasks))


def main() -> None:
    library, plan, output = sys.argv[1:]
    tasks = [Task(**fields) for fields in json.loads(Path(plan).read_text())]
    logging.Formatter.converter = time.gmtime
    level = logging.DEBUG if tasks[0].debug else logging.WARNING
    logging.basicConfig(level=level, format="%(asctime)s %(levelname)s [%(threadName)s] %(name)s: %(message)s")
    if library == "aiokafka":
        threading.Thread(target=asyncio.run, args=[run_aiokafka(tasks)], daemon=True).start()
    else:
        roles = {"librdkafka": (librdkafka_producer, librdkafka_consumer), "kafka-python": (kafka_python_producer, kafka_python_consumer)}
        # Threads that import one package at the same time can see it half initialized.
        __import__("confluent_kafka" if library == "librdkafka" else "kafka")
        if library == "kafka-python" and tasks[0].is_patched:
            patch_kafka_python()
        for task in tasks:
            work = reporting_crash(task)(librdkafka_share_consumer if task.role == "share" else roles[library][bool(task.group)])
            threading.Thread(target=work, args=[task], name=task.name, daemon=True).start()
    with open(output, "a") as file:
        while True:
            time.sleep(0.1)
            file.write("".join(events.popleft() for _ in range(len(events))))
            file.flush()


if __name__ == "__main__":
    main()
