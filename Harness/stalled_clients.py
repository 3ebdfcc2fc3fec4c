"""Clients that stop reading or sending, and the peak memory of the node that serves them."""

import re
import select
import socket
import struct
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from subprocess import Popen

from kafka.record.default_records import DefaultRecordBatchBuilder

from Harness.apus_process import Apus, apus
from Harness.raw import Connection, api_versions, header, produce_error, produce_v3, string
from Harness.waiting import wait_until

MIB = 1 << 20
KILL_ABOVE_MIB = 4096
TOPIC = "sealed"
SETTINGS = {
    "http.listener": "",
    "flush.policy": "os",
    "segment.zstd.lag.ms": 0,
    "log.cleaner.backoff.ms": 50,
    "log.flush.offset.checkpoint.interval.ms": 100,
    # A starved test machine must not fence the broker.
    "broker.session.timeout.ms": 60_000,
}


@cache
def batch() -> bytes:
    """A batch of 1 MB, about the largest that a topic accepts by default."""
    builder = DefaultRecordBatchBuilder(
        magic=2, compression_type=0, is_transactional=0, producer_id=-1, producer_epoch=-1, base_sequence=-1, batch_size=2 * MIB
    )
    builder.append(0, int(time.time() * 1000), None, b"0123456789" * 100_000, [])
    return bytes(builder.build())


def produce(node: Apus, count: int = 1) -> None:
    """Writes batches with acks=all, and retries errors as a client would."""
    with Connection(node, timeout=120) as connection:

        def is_acknowledged() -> bool:
            connection.send(produce_v3(TOPIC, batch()))
            return bool(produce_error(connection.receive()[1]) == 0)

        for _ in range(count):
            wait_until(is_acknowledged, "an acknowledged batch")


def fetch_request(max_bytes: int, offset: int = 0) -> bytes:
    partition = struct.pack(">iiqi", 1, 0, offset, max_bytes)
    return b"".join([header(1, 4), struct.pack(">iiiibi", -1, 500, 1, max_bytes, 0, 1), string(TOPIC), partition])


def can_fetch(node: Apus, offset: int = 0) -> bool:
    """Whether one Fetch returns the batch at `offset`."""
    with Connection(node, timeout=120) as connection:
        connection.send(fetch_request(MIB, offset))
        # The broker rewrites the first 16 bytes of a batch.
        return bool(connection.receive()[1].endswith(batch()[16:]))


def seal_first_segment(node: Apus, segment_mib: int) -> None:
    produce(node, segment_mib * MIB // len(batch()) + 1)
    directory = node.data / f"{TOPIC}-0"
    wait_until(lambda: (directory / f"{0:020}.log.zst").exists() and not (directory / f"{0:020}.log").exists(), "a sealed segment")


@contextmanager
def connections(node: Apus, count: int) -> Iterator[list[Connection]]:
    with ExitStack() as stack:
        clients = [stack.enter_context(Connection(node, timeout=120)) for _ in range(count)]
        for client in clients:
            api_versions(client)
        yield clients


def unread_fetches(clients: list[Connection]) -> None:
    """Each client requests eight huge responses and reads none. Returns when the node has responded to all clients."""
    request = fetch_request(1 << 30)
    for client in clients:
        client.send_raw((struct.pack(">i", len(request)) + request) * 8)
    for client in clients:
        client.socket.recv(1, socket.MSG_PEEK)


def partial_requests(clients: list[Connection]) -> None:
    """Each client sends half of a 100 MiB request. Returns when the node has accepted nothing for a second."""
    chunk = memoryview(bytes(MIB))
    poller, sockets, left = select.poll(), {}, {}
    for client in clients:
        client.send_raw(struct.pack(">i", 100 * MIB) + header(0, 3))
        descriptor = client.socket.fileno()
        sockets[descriptor], left[descriptor] = client.socket, 50 * MIB
        poller.register(descriptor, select.POLLOUT)
    while ready := poller.poll(1000):
        for descriptor, _ in ready:
            try:
                left[descriptor] -= sockets[descriptor].send(chunk[: left[descriptor]])
            except ConnectionError:
                left[descriptor] = 0
            if left[descriptor] == 0:
                poller.unregister(descriptor)


STALLS = {"unread-fetches": unread_fetches, "partial-requests": partial_requests}


class MemoryWatch(threading.Thread):
    """Tracks a node's peak RSS until the node ends, and kills it above `KILL_ABOVE_MIB`."""

    def __init__(self, node: Apus) -> None:
        super().__init__(daemon=True)
        assert node.process, "the node is not started"
        self.process: Popen[str] = node.process
        self.peak_mib = 0
        self.start()

    def sample(self) -> int:
        try:
            status = Path(f"/proc/{self.process.pid}/status").read_text()
        except (FileNotFoundError, ProcessLookupError):
            status = ""
        if found := re.search(r"VmHWM:\s+(\d+)", status):
            self.peak_mib = max(self.peak_mib, int(found[1]) // 1024)
        return self.peak_mib

    def run(self) -> None:
        while self.process.poll() is None:
            if self.sample() > KILL_ABOVE_MIB:
                self.process.kill()
            time.sleep(0.02)


def peak_mib(data: Path, kind: str, client_count: int, hold_seconds: float = 0) -> int:
    """The peak RSS of a new node with the default limits. Fails unless the node serves another client during the stall."""
    with Apus(data, SETTINGS) as node:
        watch = MemoryWatch(node)
        apus("topic", "create", TOPIC, "--config", f"segment.bytes={64 * MIB}", "--bootstrap", node.address)
        seal_first_segment(node, 64)
        try:
            with connections(node, client_count) as clients:
                STALLS[kind](clients)
                produce(node)
                wait_until(lambda: can_fetch(node), "records from the sealed segment")
                watch.join(hold_seconds)
        except (OSError, EOFError):
            if watch.peak_mib <= KILL_ABOVE_MIB:
                raise
        return watch.sample()
