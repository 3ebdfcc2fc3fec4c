"""The clients that run during a rolling replacement, and the checks of what they wrote and read."""

import itertools
import json
import subprocess
import threading
import time
from concurrent.futures import Future
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer

from Harness.apus_process import BINARY
from kafka_cluster import java_command

PARTITIONS = range(6)


def in_background(function):
    """Uses a daemon thread: librdkafka can block forever when it closes a client of a stopped cluster."""
    future = Future()

    def run():
        try:
            future.set_result(function())
        except (AssertionError, KafkaException) as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


class Workload:
    """`apus verify`, and a pipeline: transactions into "orders", Java's exactly-once copy to "copies", and a classic group on that."""

    def __init__(self, cluster):
        self.cluster = cluster
        # By default, a request to a paused broker times out only when the transaction does.
        self.config = cluster.librdkafka() | {"socket.timeout.ms": 10_000, "reconnect.backoff.max.ms": 500, "log_level": 0}
        self.committed = []
        self.consumed = [{} for _ in PARTITIONS]
        self.stop_producing, self.stop_consuming = threading.Event(), threading.Event()

    def __enter__(self):
        cluster = self.cluster
        cluster.apus("topic", "create", "orders", "copies", "apus-verify", "--partitions", len(PARTITIONS))
        cluster.wait_for_metadata()
        with ExitStack() as stack:
            verify = [BINARY, "verify", "--bootstrap", cluster.bootstrap, "--json", "--rate", "20", "--duration", "1h", "--timeout", "2m"]
            verify += ["--command-config", cluster.command_config()]
            self.verify = stack.enter_context(subprocess.Popen(verify, stdout=subprocess.PIPE, text=True))
            stack.callback(self.verify.kill)
            log = stack.enter_context((cluster.directory / "copier.log").open("w"))
            copier = java_command(Path(__file__).with_name("TransactionalCopier.java"), cluster.bootstrap, cluster.command_config())
            stack.callback(stack.enter_context(subprocess.Popen(copier, stdout=log, stderr=log)).kill)
            stack.callback(self.stop_producing.set)
            stack.callback(self.stop_consuming.set)
            self.producing, self.consuming = in_background(self.produce), in_background(self.consume)
            self.wait_for_progress("started")
            self.stack = stack.pop_all()
        return self

    def __exit__(self, kind, *_):
        with self.stack:
            if kind is None:
                self.check()

    def retry(self, operation):
        while True:
            try:
                return operation(5)
            except KafkaException as error:
                if not error.args[0].retriable() or self.stop_consuming.is_set():
                    raise

    def produce(self):
        """Each transaction writes its number to every partition. Every third one is aborted."""
        producer = Producer(self.config | {"transactional.id": "orders"})
        self.retry(producer.init_transactions)
        for number in itertools.count():
            if self.stop_producing.wait(0.3):
                return
            producer.begin_transaction()
            for partition in PARTITIONS:
                producer.produce("orders", str(number), partition=partition)
            if number % 3 == 2:
                while producer.flush(1) and not self.stop_consuming.is_set():
                    pass
                self.retry(producer.abort_transaction)
            else:
                self.retry(producer.commit_transaction)
                self.committed.append(number)

    def consume(self):
        config = self.config | {"group.id": "readers", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500}
        with closing(Consumer(config)) as consumer:
            consumer.subscribe(["copies"])
            while not self.stop_consuming.is_set():
                message = consumer.poll(0.2)
                if message is not None and not message.error():
                    # A rebalance may repeat an offset, but never with another record.
                    number = int(message.value())
                    assert self.consumed[message.partition()].setdefault(message.offset(), number) == number

    def wait_for_count(self, count, what):
        def has_arrived():
            for thread in (self.producing, self.consuming):
                if thread.done():
                    thread.result()
            return all(len(records) >= count for records in self.consumed)

        self.cluster.wait_until(has_arrived, f"transactions reach the consumer ({what})", timeout=90)

    def wait_for_progress(self, what):
        """Returns when transactions that began after this call have passed through the whole pipeline."""
        self.wait_for_count(len(self.committed) + 2, what)
        print(f"{time.strftime('%X')} {what}: {len(self.committed)} transactions", flush=True)

    def check(self):
        self.stop_producing.set()
        self.producing.result(120)
        self.wait_for_count(len(self.committed), "the end")
        self.stop_consuming.set()
        self.consuming.result(120)
        for records in self.consumed:
            assert list(records.values()) == self.committed
        self.verify.terminate()
        report = json.loads(self.verify.communicate(timeout=180)[0])
        longest = max((each["longestMs"] for each in report.pop("partitions")), default=0)
        print(f"{report}, longest interruption {longest} ms", flush=True)
        assert self.verify.returncode == 0 and report["acknowledged"] > 0
        assert [report[key] for key in ("failed", "lost", "duplicated", "reordered", "unread")] == [0] * 5
