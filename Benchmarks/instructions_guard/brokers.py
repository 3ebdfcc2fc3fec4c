"""Two brokers under Callgrind, which run only when it is their turn. lockstep.c is the other half."""

import os
import shutil
import socket
import subprocess
import time
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from Harness.cluster import Cluster
from Harness.registry import with_registry

TIMEOUT_SECONDS = 120
FREEZE, HOLD, RELEASE, DUMP = b"f", b"h", b"r", b"d"
CALLGRIND = [
    "valgrind", "--quiet", "--tool=callgrind", "--vgdb=no", "--fair-sched=yes", "--instr-atstart=no", "--collect-systime=yes",
    "--compress-strings=no", "--compress-pos=no", "--separate-recs=1",
]
# No timeout may expire while the brokers start, however slowly.
SETTINGS = {
    "broker.heartbeat.interval.ms": 1_000, "broker.session.timeout.ms": 600_000, "controller.quorum.fetch.timeout.ms": 60_000,
    "controller.quorum.request.timeout.ms": 60_000, "replica.lag.time.max.ms": 600_000, "replica.silence.time.max.ms": 600_000,
    "slow.broker.detection.ms": 600_000,
}


class Broker:
    def __init__(self, pid: int, control: socket.socket, directory: Path) -> None:
        self.pid, self.control, self.directory = pid, control, directory
        control.settimeout(TIMEOUT_SECONDS)

    def command(self, command: bytes) -> None:
        self.control.sendall(command)
        if self.control.recv(1) != command:
            raise EOFError("a broker has exited")

    def context_switches(self) -> list[str] | None:
        """Of each thread, if all are asleep."""
        with suppress(FileNotFoundError, ProcessLookupError):
            threads = [(task / "status").read_text() for task in Path(f"/proc/{self.pid}/task").iterdir()]
            if all("State:\tS" in status for status in threads):
                return [status.partition("voluntary_ctxt_switches")[2] for status in threads]
        return None

    def run_until_idle(self) -> None:
        self.command(RELEASE)
        deadline = time.monotonic() + TIMEOUT_SECONDS
        # One pass over the threads can miss one that wakes another and falls asleep.
        while not (switches := self.context_switches()) or switches != self.context_switches():
            if time.monotonic() > deadline:
                raise TimeoutError("a broker does not become idle")
            time.sleep(0.002)
        self.command(HOLD)

    def take_profile(self) -> str:
        """The work since the last profile."""
        self.command(DUMP)
        (path,) = self.directory.glob(f"profile.{self.pid}.*")
        profile = path.read_text()
        path.unlink()
        return profile


@contextmanager
def start(binary: Path, directory: Path) -> Iterator[tuple[Any, list[Broker]]]:
    """The cluster and its brokers, which run freely until FREEZE. Node 1 is the only controller."""
    library, source = directory / "lockstep.so", Path(__file__).with_name("lockstep.c")
    subprocess.run([shutil.which("cc") or "clang", "-O2", "-Wall", "-Wextra", "-shared", "-fPIC", "-o", library, source], check=True)
    cluster = with_registry(Cluster(directory, 2, SETTINGS))
    cluster.nodes[2].settings |= {"process.roles": "broker", "listeners": f"PLAINTEXT://{cluster.nodes[2].address}"}
    cpus, brokers = sorted(os.sched_getaffinity(0)), []
    with ExitStack() as stack:
        listener, name = stack.enter_context(socket.socket(socket.AF_UNIX)), f"apus-lockstep-{uuid.uuid4()}"
        listener.bind(f"\0{name}")
        listener.listen()
        listener.settimeout(TIMEOUT_SECONDS)
        stack.callback(cluster.end)
        for number, node in cluster.nodes.items():
            node.binary = binary
            node.settings["controller.quorum.voters"] = cluster.voters.split(",")[0]
            # The numbers of threads and of concurrent syncs follow the number of CPUs.
            node.wrapper = ["taskset", "-c", str(cpus[number % len(cpus)]), *CALLGRIND, f"--callgrind-out-file={directory}/profile.%p"]
            node.environment |= {"LD_PRELOAD": str(library), "LOCKSTEP_SOCKET": name, "SWIFT_DETERMINISTIC_HASHING": "1"}
            node.spawn()
            brokers.append(Broker(node.pid, stack.enter_context(listener.accept()[0]), directory))
        for node in cluster.nodes.values():
            node.wait_until_ready(TIMEOUT_SECONDS)
        yield cluster, brokers
