"""Saturates three brokers evenly. Fails if a broker is demoted, a write fails, or the controller received no load reports."""

import math
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from statistics import median
from typing import Any

from Benchmarks import conditions
from Benchmarks.matrix import processes
from Benchmarks.replicated.leader_runs import (
    TOPIC,
    create_topic,
    event_table,
    events_since,
    moves_leader,
    option_parser,
    positive,
    table,
    write_report,
)
from Harness.apus_process import BINARY
from Harness.cluster import Cluster

SAMPLE_SECONDS = 5
RESTART_SECONDS = 30
# Ten minutes at full speed would fill the disk.
RETENTION = {"log.retention.bytes": 32 << 20, "log.segment.bytes": 32 << 20, "log.retention.check.interval.ms": 1000,
             "log.segment.delete.delay.ms": 200}


def saturate(bootstrap: str, seconds: float) -> tuple[int, list[str]]:
    """The bytes written, and the errors. The load generator drops a connection at its first error, so it is restarted regularly."""
    written, errors, deadline = 0, [], time.monotonic() + seconds
    while (left := deadline - time.monotonic()) > 0:
        command = [BINARY, "bench", "produce", "--json", "--bootstrap", bootstrap, "--topic", TOPIC, "--acks=all", "--connections=6",
                   "--in-flight=5", "--record-size=1024", "--batch-size=65536", f"--duration={min(RESTART_SECONDS, math.ceil(left))}s"]
        try:
            written += processes.run(command, left + 2 * processes.PATIENCE)["bytes"]
        except processes.Failed as error:
            errors.append(str(error))
            time.sleep(0.5)
    return written, errors


def load_row(node: int, loads: list[dict[str, Any]]) -> list[str]:
    row = [str(node), str(len(loads))]
    for key, unit in ("bytesInPerSecond", 1e6), ("syncMicros", 1e3), ("requestMicros", 1e3), ("replicationMicros", 1e3):
        values = [load[key] / unit for load in loads if load[key] is not None]
        row.append(f"{median(values):.1f} / {max(values):.1f}" if values else "-")
    return row


def main() -> None:
    parser = option_parser(__doc__)
    parser.add_argument("--seconds", type=positive, default=600, help="the duration of the load (default: 600)")
    options = parser.parse_args()
    root: Path = conditions.data_root(options.directory, needs_disk=True)
    with tempfile.TemporaryDirectory(dir=root) as directory, Cluster(directory, 3, RETENTION, wrappers=[processes.BOUND] * 3) as cluster:
        create_topic(cluster.bootstrap)
        cluster.wait_replicated(TOPIC)
        # Leaders are listed before they have opened their logs.
        cluster.wait_until(lambda: not saturate(cluster.bootstrap, 1)[1], "every leader accepts records")
        start, samples = time.time(), []
        with ThreadPoolExecutor(1) as pool:
            load = pool.submit(saturate, cluster.bootstrap, options.seconds)
            while not wait([load], SAMPLE_SECONDS).done:
                samples += cluster.status().get("brokers", [])
        seconds, events = time.time() - start, events_since(cluster.bootstrap, start)
    written, errors = load.result()
    loads = {node: [each["load"] for each in samples if each["id"] == node and each["load"]] for node in cluster.nodes}
    demotions = sum(event.get("change") == "demoted" for event in events)
    counts = [demotions, sum(map(moves_leader, events)), sum(event["event"] == "controller" for event in events), len(errors)]
    write_report(options.out / "even-load.md", [
        *conditions.header("Saturating, even load", conditions.own_command(), root),
        "`apus bench produce` writes 64 KiB batches with `acks=all` and no rate limit to six partitions on three nodes.",
        "Slow broker detection has its default settings. Retention keeps the logs small.",
        f"The producer reconnects every {RESTART_SECONDS} s and does not retry.",
        "",
        *table([["Seconds", "MB/s", "Demotions", "Leader changes", "Controller changes", "Producer errors"],
                [f"{seconds:.0f}", "-" if errors else f"{written / seconds / 1e6:.1f}", *map(str, counts)]]),
        f"The brokers' load reports, sampled every {SAMPLE_SECONDS} s (median / maximum):",
        "",
        *table([["Broker", "Samples", "In, MB/s", "Sync, ms", "Request, ms", "Replication, ms"], *map(load_row, loads, loads.values())]),
        *event_table(events, start),
    ])
    if demotions or errors or not all(loads.values()):
        print(cluster.logs(20), file=sys.stderr)
        sys.exit(f"{demotions} demotions" if demotions else errors[0] if errors else "a broker sent no load report")


if __name__ == "__main__":
    main()
