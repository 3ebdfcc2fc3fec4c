"""Starts a node, stalls clients against it, and prints the node's peak memory for each kind of stall."""

import argparse
import re
import select
import socket
import struct
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path

from kafka.record.default_records import DefaultRecordBatchBuilder

import apus_process
from raw import Connection, api_versions, header, produce_error, produce_v3, string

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


def wait_until(condition, what, seconds=120):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.05)
    return result


@cache
def batch():
    """A batch of 1 MB, about the largest that a topic accepts by default."""
    builder = DefaultRecordBatchBuilder(
        magic=2, compression_type=0, is_transactional=0, producer_id=-1, producer_epoch=-1, base_sequence=-1, batch_size=2 * MIB
    )
    builder.append(0, int(time.time() * 1000), None, b"0123456789" * 100_000, [])
    return bytes(builder.build())


def produce(node, count=1):
    """Writes batches with acks=all, and retries errors as a client would."""
    with Connection(node, timeout=120) as connection:

        def is_acknowledged():
            connection.send(produce_v3(TOPIC, batch()))
            return produce_error(connection.receive()[1]) == 0

        for _ in range(count):
            wait_until(is_acknowledged, "an acknowledged batch")


def fetch_request(max_bytes, offset=0):
    partition = struct.pack(">iiqi", 1, 0, offset, max_bytes)
    return header(1, 4) + struct.pack(">iiiibi", -1, 500, 1, max_bytes, 0, 1) + string(TOPIC) + partition


def can_fetch(node, offset=0):
    """Whether one Fetch returns the batch at `offset`."""
    with Connection(node, timeout=120) as connection:
        connection.send(fetch_request(MIB, offset))
        # The broker rewrites the first 16 bytes of a batch.
        return connection.receive()[1].endswith(batch()[16:])


def seal_first_segment(node, segment_mib):
    produce(node, segment_mib * MIB // len(batch()) + 1)
    directory = node.data / f"{TOPIC}-0"
    wait_until(lambda: (directory / f"{0:020}.log.zst").exists() and not (directory / f"{0:020}.log").exists(), "a sealed segment")


@contextmanager
def connections(node, count):
    with ExitStack() as stack:
        clients = [stack.enter_context(Connection(node, timeout=120)) for _ in range(count)]
        for client in clients:
            api_versions(client)
        yield clients


def unread_fetches(clients):
    """Each client requests eight huge responses and reads none. Returns when the node has responded to all clients."""
    request = fetch_request(1 << 30)
    for client in clients:
        client.send_raw((struct.pack(">i", len(request)) + request) * 8)
    for client in clients:
        client.socket.recv(1, socket.MSG_PEEK)


def partial_requests(clients):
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

    def __init__(self, node):
        super().__init__(daemon=True)
        self.process = node.process
        self.peak_mib = 0
        self.start()

    def sample(self):
        try:
            status = Path(f"/proc/{self.process.pid}/status").read_text()
        except (FileNotFoundError, ProcessLookupError):
            status = ""
        if found := re.search(r"VmHWM:\s+(\d+)", status):
            self.peak_mib = max(self.peak_mib, int(found[1]) // 1024)
        return self.peak_mib

    def run(self):
        while self.process.poll() is None:
            if self.sample() > KILL_ABOVE_MIB:
                self.process.kill()
            time.sleep(0.02)


def peak_mib(data, kind, client_count, hold_seconds=0):
    """The peak RSS of a new node with the default limits. Fails unless the node serves another client during the stall."""
    with apus_process.Apus(data, SETTINGS) as node:
        watch = MemoryWatch(node)
        apus_process.apus("topic", "create", TOPIC, "--config", f"segment.bytes={64 * MIB}", "--bootstrap", node.address)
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


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, default=apus_process.BINARY, help="the apus executable")
    parser.add_argument("--clients", type=int, default=25, help="the number of stalled clients")
    parser.add_argument("--seconds", type=float, default=10, help="how long the clients stay after another client was served")
    arguments = parser.parse_args()
    if not arguments.binary.is_file():
        sys.exit(f"{arguments.binary} is missing: build it with `make build`")
    apus_process.BINARY = arguments.binary.resolve()
    for kind in STALLS:
        with tempfile.TemporaryDirectory() as directory:
            peak = peak_mib(Path(directory) / "data", kind, arguments.clients, arguments.seconds)
        note = f" (stopped above {KILL_ABOVE_MIB} MiB)" if peak > KILL_ABOVE_MIB else ""
        print(f"{kind}: {arguments.clients} clients, peak RSS {peak} MiB{note}", flush=True)


if __name__ == "__main__":
    main()
