"""What a single record costs: beside idle partitions, and against a minimal C program."""

import time
from contextlib import ExitStack, closing
from functools import partial

from confluent_kafka import Consumer, Producer, TopicPartition

from Benchmarks.cost.clients import LIVE_TOPIC, LiveClients, create_partitions, create_topic, write_to_each
from Benchmarks.cost.meters import CallCounters, counts_of, cpu_ms_of
from Benchmarks.cost.trial import Figures, Trial, pids_of
from Benchmarks.matrix import processes
from Harness.cluster import Cluster
from Harness.ports import free_ports

IDLE_PARTITIONS, WARM_RECORDS = 3000, 100


def live_clients(stack: ExitStack, cluster: Cluster, idle_count: int = 0) -> LiveClients:
    """Starts the cluster. The idle partitions are in the consumer's session."""
    cluster.start()
    idle = create_partitions(cluster, idle_count)
    create_topic(cluster, LIVE_TOPIC, 1)
    # Waits until every log is open.
    offsets = idle | {(LIVE_TOPIC, 0): -1}
    write_to_each(cluster, offsets)
    cluster.wait_replicated(LIVE_TOPIC)
    return LiveClients(stack, cluster.nodes[1].host_port, {key: offsets[key] for key in idle}, offsets[LIVE_TOPIC, 0] + 1)


def cpu_ms_per_record(clients: LiveClients, pids: list[int], seconds: float) -> float:
    clients.exchange(WARM_RECORDS)
    first = clients.offset
    return cpu_ms_of(partial(clients.run, seconds), pids) / (clients.offset - first)


def counts_per_record(clients: LiveClients, pids: list[int], counters: CallCounters, seconds: float) -> Figures:
    idle, idle_seconds = counts_of(partial(time.sleep, 1), pids, counters)
    first = clients.offset
    busy, busy_seconds = counts_of(partial(clients.run, seconds), pids, counters)
    return {key: (count - idle.get(key, 0) * busy_seconds / idle_seconds) / (clients.offset - first) for key, count in busy.items()}


def sessions(trial: Trial) -> Figures:
    figures: Figures = {}
    counters = CallCounters(trial)
    # A checkpoint of the idle partitions' first records is another case.
    settings: dict[str, object] = {"log.flush.offset.checkpoint.interval.ms": 3_600_000}
    for name, count in ("alone", 0), ("idle", IDLE_PARTITIONS):
        with trial.cluster(1, settings, counters.wrapper) as cluster, ExitStack() as stack:
            clients = live_clients(stack, cluster, count)
            figures[f"{name}_ms"] = cpu_ms_per_record(clients, pids_of(cluster), trial.seconds)
            before = counters.read()["allocations"]
            clients.exchange(WARM_RECORDS)
            figures[f"{name}_allocations"] = (counters.read()["allocations"] - before) / WARM_RECORDS
    return figures | {"ratio": figures["idle_ms"] / figures["alone_ms"]}


def librdkafka_ms(trial: Trial, idle_count: int) -> float:
    with trial.cluster(1, {"log.flush.offset.checkpoint.interval.ms": 3_600_000}) as cluster:
        cluster.start()
        offsets = create_partitions(cluster, idle_count) | {(LIVE_TOPIC, 0): -1}
        create_topic(cluster, LIVE_TOPIC, 1)
        write_to_each(cluster, offsets)
        producer, count = Producer({"bootstrap.servers": cluster.bootstrap}), max(50, int(50 * trial.seconds))
        with closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g", "enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition(*key, offset) for key, offset in offsets.items()])
            if len(consumer.consume(len(offsets), processes.PATIENCE)) != len(offsets):
                raise processes.Failed("the consumer has not read every partition")

            def exchange(count: int) -> None:
                for _ in range(count):
                    # Lets the fetch reach the broker and wait there.
                    time.sleep(0.01)
                    producer.produce(LIVE_TOPIC, bytes(1024))
                    if producer.flush(processes.PATIENCE) or not consumer.poll(processes.PATIENCE):
                        raise processes.Failed("a record has not arrived")

            exchange(WARM_RECORDS)
            return cpu_ms_of(partial(exchange, count), pids_of(cluster)) / count


def sessionless(trial: Trial) -> Figures:
    alone, idle = librdkafka_ms(trial, 0), librdkafka_ms(trial, IDLE_PARTITIONS)
    return {"ratio": idle / alone, "alone_ms": alone, "idle_ms": idle}


def start_model(trial: Trial, stack: ExitStack, counters: CallCounters) -> tuple[LiveClients, list[int]]:
    program, port, pids = trial.compile("model", "../Reference/log.c", "-lisal"), free_ports(1)[0], []
    for replica in range(3):
        directory = trial.directory / f"model-{replica}"
        directory.mkdir()
        service = processes.Service([*counters.wrapper, program, directory, port, replica], directory / "output")
        stack.callback(service.stop)
        service.wait_for_port(port)
        pids.append(service.pid)
    return LiveClients(stack, ("127.0.0.1", port)), pids


def single_record(trial: Trial) -> Figures:
    counters = CallCounters(trial)

    def measure(clients: LiveClients, pids: list[int]) -> Figures:
        return {"ms": cpu_ms_per_record(clients, pids, trial.seconds)} | counts_per_record(clients, pids, counters, min(3, trial.seconds))

    with trial.cluster(3, wrapper=counters.wrapper) as cluster, ExitStack() as stack:
        figures = measure(live_clients(stack, cluster), pids_of(cluster))
    with ExitStack() as stack:
        model = measure(*start_model(trial, stack, counters))
    return figures | {f"model_{key}": value for key, value in model.items()} | {"ratio": figures["ms"] / model["ms"]}
