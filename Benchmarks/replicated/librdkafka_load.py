"""Produces at full speed with librdkafka, and prints the result with the JSON keys of `apus bench produce`."""

import argparse
import json
import os
import sys
import time

from confluent_kafka import Producer


def produce(options: argparse.Namespace) -> dict[str, float]:
    errors: list[object] = []
    per_batch = max(1, options.batch_bytes // options.record_bytes)
    settings = {
        "bootstrap.servers": options.bootstrap,
        "acks": "all",
        "batch.size": options.batch_bytes,
        "queue.buffering.max.messages": per_batch * options.partitions * options.in_flight,
        # A Python callback for every record would limit the rate.
        "delivery.report.only.error": True,
        "on_delivery": lambda error, _: errors.append(error),
    }
    producers = [Producer(settings) for _ in range(options.producers)]
    for producer in producers:
        producer.list_topics(options.topic, timeout=60)
    topic, value, records = options.topic, os.urandom(options.record_bytes), 0
    start, cpu_start = time.monotonic(), time.process_time()
    while not records or (time.monotonic() - start < options.seconds and records < options.records):
        turn, partition = divmod(records // per_batch, options.partitions)
        producer = producers[turn % len(producers)]
        try:
            for _ in range(per_batch - records % per_batch):
                producer.produce(topic, value, None, partition)
                records += 1
        except BufferError:
            producer.poll(0.001)
    # Without delivery reports, nothing wakes a waiting flush.
    while sum(producer.flush(0.001) for producer in producers):
        pass
    seconds, cpu = time.monotonic() - start, time.process_time() - cpu_start
    if errors:
        sys.exit(f"{len(errors)} records failed: {errors[0]}")
    size = records * len(value)
    return {"records": records, "bytes": size, "seconds": seconds, "client_cpu_seconds_per_gb": cpu / size * 1e9}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in "bootstrap", "topic":
        parser.add_argument(f"--{name}", required=True)
    for name in "partitions", "record-bytes", "batch-bytes", "producers", "in-flight", "records":
        parser.add_argument(f"--{name}", type=int, required=True)
    parser.add_argument("--seconds", type=float, required=True)
    print(json.dumps(produce(parser.parse_args())))


if __name__ == "__main__":
    main()
