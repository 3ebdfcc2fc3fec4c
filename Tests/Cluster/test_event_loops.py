"""A node with 32 event loops: what their requests share, and which loops serve followers."""

import os
import platform
import shutil
import struct
import subprocess
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

import pytest
from kafka.record.default_records import DefaultRecordBatchBuilder

from Harness.apus_process import BINARY, Apus, apus
from Harness.cluster import STEADY, Cluster
from Harness.raw import Connection, api_versions, header, produce_error, string

LOOPS = 32
TRACED = 4
EXPECTED = [
    # The Swift runtime counts the readers of its lock-free caches of types. SwiftNIO looks one up for every write.
    "ConcurrentReadable", "libswiftCore",
    # Taken at a partition's first change after each periodic job. Traced requests are so slow that each is the first.
    "ChangedPartitions",
    # A request in single steps is reported as slow. The last name is the flight recorder's lock where it is inlined.
    "MetricsRegistry", "MetricCell", "FlightRecorder", "NodeFlightC6recordyy9NIOServer",
]
# The writes to one log directory meet in its group commit. The C library has the semaphore of the thread that runs it.
GROUP_COMMIT = ["LogDirectorySyncer", "WorkLanes", "LaneThread", "Semaphore", "semaphore", "libc.so"]


def produce(partition, client, acks, size=100):
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    builder.append(0, None, None, b"x" * size, [])
    batch = bytes(builder.build())
    head = header(0, 3, client=client) + struct.pack(">hhii", -1, acks, 120_000, 1) + string("t")
    return head + struct.pack(">iii", 1, partition, len(batch)) + batch


def fetch(partition, client, offset, wait_ms):
    """Fetch v4."""
    head = header(1, 4, client=client) + struct.pack(">iiiibi", -1, wait_ms, 1, 1 << 20, 0, 1) + string("t")
    return head + struct.pack(">iiqi", 1, partition, offset, 1)


def functions(places):
    """Of a place in a library, only the library is known."""
    own = "".join(f"{place}\n" for place in places if place.startswith("0x"))
    names = subprocess.run(["addr2line", "-f", "-e", BINARY], input=own, capture_output=True, text=True, check=True)
    return names.stdout.splitlines()[::2] + [place for place in places if not place.startswith("0x")]


@pytest.mark.skipif(platform.machine() != "x86_64", reason="lock_trace.c decodes x86-64 instructions")
@pytest.mark.long
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("policy", ["os", "fsync"])
def test_no_lock_is_taken_by_the_requests_of_all_loops(tmp_path, policy):
    """With an authorizer, quotas and client prompts. Each connection has its own loop, partition and quota account.

    A request takes about a second in single steps, so only TRACED of the loops are traced."""
    library, trace = tmp_path / "lock_trace.so", tmp_path / "trace"
    compiler = shutil.which("cc") or "clang"
    subprocess.run([compiler, "-O2", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("lock_trace.c")], check=True)
    settings = {
        **STEADY, "num.network.threads": LOOPS, "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true", "flush.policy": policy,
    }
    # glibc allows 8 arenas for each CPU, so a machine with 32 has more than this.
    environment = {"LD_PRELOAD": str(library), "LOCK_TRACE": str(trace), "MALLOC_ARENA_MAX": "200"}
    with Apus(tmp_path / "data", settings, environment=environment) as broker:
        apus("topic", "create", "t", "--partitions", TRACED, "--bootstrap", broker.address)
        rates = ["producer_byte_rate=1GiB", "consumer_byte_rate=1GiB"]
        apus("quota", "set", "--default-client-id", *rates, "--bootstrap", broker.address)
        connections = [Connection(broker, timeout=120) for _ in range(TRACED)]
        for round_, prefix in enumerate([b"warmup", b"traced"]):
            for partition, connection in enumerate(connections):
                client = b"%s-%d" % (prefix, partition)
                # The large request spans several reads, and so needs request memory.
                for request in (produce(partition, client, -1), produce(partition, client, 1, size=70_000)):
                    connection.send(request)
                    assert produce_error(connection.receive()[1]) == 0
                for request in (fetch(partition, client, 2 * round_, 0), fetch(partition, client, 2 * round_ + 2, 10)):
                    connection.send(request)
                    connection.receive()
        # The loops write their traces before they wait again.
        for connection in connections * 2:
            api_versions(connection)

    threads, places = defaultdict(set), {}
    for thread, address, place in (line.split() for line in trace.read_text().splitlines() if line != "end"):
        threads[address].add(thread)
        places[address] = place
    assert len(set().union(*threads.values())) == TRACED
    assert len(threads) >= 5 * TRACED, "the trace misses the loops' own locks"
    shared = [places[address] for address, users in threads.items() if len(users) == TRACED]
    expected = EXPECTED + (GROUP_COMMIT if policy == "fsync" else [])
    assert [name for name in functions(shared) if not any(part in name for part in expected)] == []


def loop_threads(pid):
    """{thread: bytes that it has read and written} for each group of event loops."""
    groups = defaultdict(dict)
    for task in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            name = (task / "comm").read_text()
            if name.startswith("NIO-ELT-"):
                groups[name.split("-")[2]][task.name] = sum(map(int, (task / "io").read_text().split()[1:4:2]))
    return list(groups.values())


def test_the_loops_follow_the_affinity_mask(tmp_path):
    one = ["taskset", "-c", str(min(os.sched_getaffinity(0)))]
    with Apus(tmp_path / "data", wrapper=one) as broker:
        assert {len(group) for group in loop_threads(broker.process.pid)} == {1}


def test_followers_use_the_replication_loops_of_a_shared_listener(tmp_path):
    with Cluster(tmp_path, count=2, settings={**STEADY, "num.network.threads": LOOPS}) as cluster:
        cluster.apus("topic", "create", "t", "--replica-assignment", "1:2")
        cluster.wait_replicated("t")
        with Connection(cluster.nodes[1]) as connection:
            for _ in range(20):
                connection.send(produce(0, b"client", -1, size=500_000))
                assert produce_error(connection.receive()[1]) == 0
        # In tens of MB. The leader reads and appends the records and sends them; the follower reads and appends them.
        moved = {
            number: {len(group): round(sum(group.values()) / 1e7) for group in loop_threads(node.pid) if len(group) > 1}
            for number, node in cluster.nodes.items()
        }
    assert moved[1][LOOPS] == 2 and moved[1][LOOPS // 2] >= 1 and moved[2][LOOPS] == 0 and moved[2][LOOPS // 2] >= 1, moved
