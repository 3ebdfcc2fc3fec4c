"""The cases, and the rows that each adds to the report."""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from Benchmarks.cost import growth, machines, records, scrapes
from Benchmarks.cost.trial import Figures, Trial


@dataclass(frozen=True)
class Case:
    measure: Callable[[Trial], Figures]
    # The title of each figure.
    rows: dict[str, str]
    # The upper limits of some figures.
    targets: Figures = field(default_factory=dict)


def growth_case(measure: Callable[[Trial], Figures], unit: str) -> Case:
    rows = {"ratio": f"CPU per {unit} at ten times the count", "count": "Smaller count"}
    return Case(measure, rows | {"few_ms": "CPU ms each, smaller count", "many_ms": "CPU ms each, larger count"}, {"ratio": 1.2})


SCRAPE_ROWS = {
    "ratio": f"CPU of a scrape with {scrapes.GROUPS} lagging groups, against none",
    "changed_ratio": "The same after every group has committed new offsets",
    "reported": "Groups reported",
    "none_ms": "CPU ms, no groups",
    "unchanged_ms": "CPU ms, with groups",
    "changed_ms": "CPU ms, after new offsets",
}
RECORD_COUNTS = {"ms": "CPU ms", "system_calls": "System calls", "wakeups": "Wake-ups", "allocations": "Allocations", "syncs": "Syncs"}
LOOP_FIGURES = {"us": "CPU microseconds per request", "rate": "Requests/s", "futex_calls": "Futex calls per 1,000 requests"}
PAIR_FIGURES = {"one": "MB/s of one partition, `os`", "bulk": "MB/s of 12 partitions", "live": "Ack p50 ms at 2,000 records/s, `os`"}
DISTANCES = {"near": "no delay", "far": f"{machines.ROUND_TRIP_MS} ms"}

CASES = {
    "sessions": Case(
        records.sessions,
        {
            "ratio": f"CPU per record with {records.IDLE_PARTITIONS:,} idle partitions in the session, against none",
            "alone_ms": "CPU ms per record, none",
            "idle_ms": "CPU ms per record, with idle partitions",
            "alone_allocations": "Allocations per record, none",
            "idle_allocations": "Allocations per record, with idle partitions",
        },
        {"ratio": 1.2},
    ),
    "sessionless": Case(
        records.sessionless,
        {
            "ratio": f"CPU per record with {records.IDLE_PARTITIONS:,} idle partitions in a librdkafka consumer, against none",
            "alone_ms": "CPU ms per record, none",
            "idle_ms": "CPU ms per record, with idle partitions",
        },
        {"ratio": 5},
    ),
    "scrape": Case(partial(scrapes.scrapes, 1), SCRAPE_ROWS, {"ratio": 2}),
    "scrape-cluster": Case(partial(scrapes.scrapes, 3), SCRAPE_ROWS, {"ratio": 2}),
    "checkpoint": Case(
        growth.checkpoints,
        {"ratio": "Syncs for 1,000 written partitions, against 100", "syncs_100": "Syncs for 100", "syncs_1000": "Syncs for 1,000"},
        # Unrelated timers add a few syncs to either count.
        {"ratio": 2},
    ),
    "start": growth_case(growth.clean_start, "partition of a clean start"),
    "accept": growth_case(growth.connections, "accepted connection"),
    "delete": growth_case(growth.deletion, "deleted partition"),
    "record": Case(
        records.single_record,
        {"ratio": "CPU per single record on three brokers, against the C program"}
        | {key: f"{title} per record" for key, title in RECORD_COUNTS.items()}
        | {f"model_{key}": f"{title} per record, C program" for key, title in RECORD_COUNTS.items()},
        {"ratio": 3},
    ),
    "loops": Case(
        machines.event_loops,
        {"ratio": f"CPU per request with {machines.MANY_LOOPS} event loops, against few", "rate_ratio": "Requests/s, the same"}
        | {"few_loops": "Few event loops"}
        | {f"{name}_{key}": f"{title}, {name} loops" for key, title in LOOP_FIGURES.items() for name in ("few", "many")},
    ),
    "round-trip": Case(
        machines.round_trip,
        {
            "one_ratio": f"Throughput of one partition with a round trip of {machines.ROUND_TRIP_MS} ms, against none",
            "bulk_ratio": "The same for 12 partitions",
            "round_trips": "Round trips added to the median acknowledgement",
        }
        | {f"{key}_{name}": f"{title}, {delay}" for key, title in PAIR_FIGURES.items() for name, delay in DISTANCES.items()},
    ),
}
