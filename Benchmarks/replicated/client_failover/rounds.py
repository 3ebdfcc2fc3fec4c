"""One round: new topics and clients, a fault, its repair, and an audit of the records."""

import argparse
import random
import sys
import time
from collections import defaultdict
from contextlib import ExitStack
from dataclasses import astuple
from datetime import UTC, datetime
from pathlib import Path

from Benchmarks.matrix import processes
from Harness.probe import read_all

from .clients import Client
from .faults import FAULTS, Target
from .feeder import Feeder
from .history import Anomalies, Event, Sample, has_resumed, longest_gap
from .idle import open_idle
from .network import NODES
from .nodes import Brokers
from .worker import Task
from .workers import Worker

# A record's value is its producer's index times this, plus a sequence number.
VALUES_PER_CLIENT = 10_000_000
START_SECONDS = 120
# The shortest time for which clients are watched after a fault.
WATCH_SECONDS = 3
FEEDER = Client("raw", "default", "feeder", "all")


class Round:
    def __init__(self, brokers: Brokers, options: argparse.Namespace, fault: str, number: int, logs: Path) -> None:
        self.brokers, self.options, self.fault, self.number = brokers, options, fault, number
        self.name = f"{fault}-{number}"
        self.logs = logs / self.name
        self.clients: list[Client] = options.client_list
        self.workers: list[Worker] = []
        self.events: dict[tuple[int, str, int], list[Event]] = defaultdict(list)
        self.has_fault = False
        self.transactional_ids: list[str] = []
        brokers.settle()
        self.controller = brokers.controller()
        others = [node for node in NODES if node != self.controller]
        hits_controller = options.victim == "controller" or (options.victim == "any" and number % 3 == 2)
        self.victim = self.controller if hits_controller else others[number % 2]
        self.survivors = [node for node in NODES if node != self.victim]
        leaders = {"one": [self.victim], "all": list(NODES), "other": self.survivors[:1]}
        self.topics = {f"{self.name}-feed-all": leaders["all"]} | {self.topic(client): leaders[client.scope] for client in self.clients}

    def topic(self, client: Client) -> str:
        return f"{self.name}-{'write' if client.is_producer else 'feed'}-{client.scope}"

    def partitions(self, client: Client) -> list[int]:
        return list(range(len(self.topics[self.topic(client)])))

    def streams(self, index: int) -> dict[str, list[list[Event]]]:
        """The events of each timed operation of a client, by partition."""
        client = self.clients[index]
        operation = "produce" if client.is_producer else "consume"
        streams = {operation: [self.events[index, operation, partition] for partition in self.partitions(client)]}
        if client.coordinator == "lost" and client.role in ("classic", "consumer") and self.options.commit_interval:
            streams["commit"] = [self.events[index, "commit", 0]]
        return streams

    def task(self, index: int, client: Client) -> Task:
        name, group, interval = f"{client.label}-{index}", "", self.options.interval
        is_lost, settings = client.coordinator == "lost", client.settings(self.options.client_set)
        coordinator = self.victim if is_lost else random.choice(self.survivors)
        if self.brokers.authority:
            settings |= client.tls_settings(str(self.brokers.authority.certificate))
        if client.role == "transactional":
            key = "transactional.id" if client.library in ("librdkafka", "java") else "transactional_id"
            settings[key] = self.brokers.transactional_id(coordinator, f"{self.name}-{name}")
            self.transactional_ids.append(str(settings[key]))
        elif client.role == "share":
            group = self.brokers.group_id(coordinator, f"{self.name}-{name}")
        elif not client.is_producer:
            group = self.brokers.create_group(coordinator, f"{self.name}-{name}", self.topic(client), self.partitions(client))
            interval = self.options.commit_interval if is_lost else 0
        return Task(
            id=index,
            name=name,
            role=client.role,
            # Some libraries always try the first address first.
            bootstrap=",".join(random.sample(list(self.brokers.client_addresses.values()), len(NODES))),
            topic=self.topic(client),
            partitions=self.partitions(client),
            group=group,
            interval=interval / 1000,
            first_value=index * VALUES_PER_CLIENT,
            settings=settings,
            debug="clients" in self.options.debug,
            is_patched=self.options.patch_kafka_python,
        )

    def collect(self) -> None:
        for worker in self.workers:
            for index, operation, partition, event in worker.new_events():
                self.events[index, operation, partition].append(event)
                if operation == "crash":
                    message = f"{self.clients[index].label}-{index} crashed: {worker.service.log_end()}"
                    # Before the fault, the cause is a setting. After it, a crash is a result: the client never resumes.
                    if not self.has_fault:
                        raise processes.Failed(message)
                    print(message, file=sys.stderr)

    def wait_for_clients(self, moment: float, deadline: float) -> set[tuple[int, str]]:
        """Waits until every client completes operations that began after `moment`. Returns those that do not by the deadline."""
        while True:
            self.collect()
            stalled = {
                (index, operation)
                for index in range(len(self.clients))
                for operation, streams in self.streams(index).items()
                if not all(has_resumed(events, moment) for events in streams)
            }
            if not stalled or time.monotonic() > deadline:
                return stalled
            time.sleep(0.25)

    def start_clients(self, stack: ExitStack) -> None:
        self.logs.mkdir(parents=True, exist_ok=True)
        tasks = defaultdict(list)
        for index, client in enumerate(self.clients):
            tasks[client.library].append(self.task(index, client))
        for library, its_tasks in tasks.items():
            self.workers.append(Worker(library, its_tasks, self.logs, self.options.class_path))
            stack.callback(self.workers[-1].stop)
        # The second wait lets the clients work off what queued up while others were starting.
        for delay in 0, 1 + random.random():
            if stalled := self.wait_for_clients(time.monotonic() + delay, time.monotonic() + START_SECONDS):
                names = ", ".join(f"{self.clients[index].label}-{index} ({operation})" for index, operation in sorted(stalled))
                raise processes.Failed(f"before the fault, these clients made no progress in {START_SECONDS} s: {names}")

    def run(self) -> list[Sample]:
        self.brokers.create_topics(self.topics)
        with ExitStack() as running:
            fed = [(topic, partition) for topic, leaders in self.topics.items() if "-feed-" in topic for partition in range(len(leaders))]
            feeder = Feeder(self.brokers, fed, self.options.interval / 1000)
            running.callback(feeder.stop)
            open_idle(self.brokers.client_addresses[self.victim], self.options.idle_connections, self.brokers.authority, running)
            self.start_clients(running)
            role = "the active controller" if self.victim == self.controller else "not the controller"
            print(f"{datetime.now(UTC):%H:%M:%S.%f} UTC {self.name}: node {self.victim}, {role}", flush=True)
            begin, self.has_fault = time.monotonic(), True
            with FAULTS[self.fault].apply(Target(self.brokers, self.victim, self.options.stale_dns)):
                applied = time.monotonic()
                moment = max(applied, begin + WATCH_SECONDS)
                stalled = self.wait_for_clients(moment, max(applied + self.options.cap, moment + 1))
                end = time.monotonic()
                # The workers write their events with a delay.
                time.sleep(0.5)
                self.collect()
                running.close()
        self.brokers.settle()
        self.brokers.end_transactions(self.transactional_ids)
        samples = self.samples(begin, end, stalled)
        feed = list(feeder.events.values())
        pause, resumed = max(longest_gap(events, begin, end) for events in feed), all(has_resumed(events, applied) for events in feed)
        samples.append(self.sample(FEEDER, "produce", pause, resumed, sum(map(len, feed)), 0, Anomalies()))
        self.brokers.delete_topics(list(self.topics))
        return samples

    def stored_values(self) -> dict[tuple[int, int], list[int]]:
        """What the brokers have of each producer and partition, in the order of the log."""
        stored = defaultdict(list)
        for topic in (topic for topic in self.topics if "-write-" in topic):
            for partition in range(len(self.topics[topic])):
                for _, value in read_all(self.brokers.bootstrap, topic, partition):
                    stored[value // VALUES_PER_CLIENT, partition].append(value)
        return stored

    def samples(self, begin: float, end: float, stalled: set[tuple[int, str]]) -> list[Sample]:
        stored, samples = self.stored_values(), []
        for index, client in enumerate(self.clients):
            for operation, streams in self.streams(index).items():
                anomalies, failed = Anomalies(), 0
                for partition, events in enumerate(streams):
                    numbers = [event.number for event in events]
                    failed += sum(event.ended > begin for event in self.events[index, f"{operation}-failed", partition])
                    if client.role == "non-idempotent":
                        # While the clients start, a busy machine can cause timeouts. Their duplicates are not the fault's.
                        early = {event.number for event in events if event.ended < begin}
                        values = stored[index, partition]
                        anomalies.add(numbers, sorted(early.intersection(values)) + [value for value in values if value not in early])
                    elif operation == "produce":
                        anomalies.add(numbers, stored[index, partition])
                    elif client.role == "share":
                        # A share group begins at the end.
                        anomalies.add(range(min(numbers), max(numbers)), numbers)
                    elif operation == "consume":
                        anomalies.add(range(max(numbers)), numbers)
                pause = max(longest_gap(events, begin, end) for events in streams)
                resumed = (index, operation) not in stalled
                samples.append(self.sample(client, operation, pause, resumed, sum(map(len, streams)), failed, anomalies))
        return samples

    def sample(self, client: Client, operation: str, pause: float, resumed: bool, succeeded: int, failed: int, found: Anomalies) -> Sample:
        outcome = operation, round(pause, 3), resumed, succeeded, failed, *astuple(found)
        return Sample(self.fault, self.number, *astuple(client), *outcome)
