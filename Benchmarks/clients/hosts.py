"""A host is a process that runs all clients of one library. It reads one command a line, with tabs between the words:

    produce TOPIC TRANSACTION_RECORDS KEY=VALUE...
    consume TOPIC 0 KEY=VALUE...
    count
    stop

Each response is a line with the number of acknowledged, committed or consumed records of every running client. Any error ends the host.
"""

import select
import shutil
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import confluent_kafka

from Benchmarks.clients.rows import RECORD_BYTES, Row
from Benchmarks.clients.systems import System
from Benchmarks.matrix import processes

HERE = Path(__file__).parent
# Those of kafka-run-class.sh, with a heap for several tools.
JVM_OPTIONS = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]


def build_java(directory: Path, home: Path) -> list[str]:
    processes.run(["javac", "-proc:none", "-cp", f"{home}/libs/*", "-d", directory, HERE / "PerfTools.java"], processes.START_SECONDS)
    logging = ["-Dlevel=WARN", f"-Dlog4j2.configurationFile={HERE.parent}/replicated/client_failover/log4j2.properties"]
    return ["java", *JVM_OPTIONS, *logging, "-cp", f"{directory}:{home}/libs/*", "org.apache.kafka.tools.PerfTools"]


def build_librdkafka(directory: Path) -> list[str]:
    libraries = Path(confluent_kafka.__file__).parents[1] / "confluent_kafka.libs"
    library = next(libraries.glob("librdkafka*"), "-l:librdkafka.so.1")
    compiler = [shutil.which("cc") or "clang", "-O2", "-Wall", "-Wextra", "-Werror", "-pthread", f"-DRECORD_BYTES={RECORD_BYTES}"]
    processes.run([*compiler, HERE / "load.c", library, f"-Wl,-rpath,{libraries}", "-o", directory / "load"], processes.START_SECONDS)
    return [str(directory / "load")]


class Host:
    def __init__(self, name: str, command: list[str], log: Path) -> None:
        self.name, self.command, self.log = name, command, log
        log.write_text("")
        self.process = self.spawn()

    def spawn(self) -> subprocess.Popen[bytes]:
        with self.log.open("a") as log:
            command = [*processes.BOUND, *self.command]
            return subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, start_new_session=True)

    def close(self) -> None:
        with self.process:
            self.process.kill()

    def failure(self, reason: str) -> processes.Failed:
        return processes.Failed(f"{self.name} {reason}: {self.log.read_text(errors='replace').strip()[-300:]}")

    def request(self, *words: object) -> list[int]:
        assert self.process.stdin and self.process.stdout
        with suppress(BrokenPipeError):
            self.process.stdin.write(("\t".join(map(str, words)) + "\n").encode())
        if not select.select([self.process.stdout], [], [], processes.PATIENCE)[0]:
            raise self.failure(f"did not respond to `{words[0]}`")
        if not (line := self.process.stdout.readline()):
            raise self.failure("has exited")
        return [int(word) for word in line.split()]

    def wait_for(self, condition: Callable[[list[int]], bool]) -> None:
        """Fails when the slowest client makes no progress."""
        slowest, since = 0, time.monotonic()
        while not condition(counts := self.request("count")):
            if min(counts) > slowest:
                slowest, since = min(counts), time.monotonic()
            elif time.monotonic() - since > processes.PATIENCE:
                raise self.failure(f"has stalled at {counts} records")
            time.sleep(0.01)

    def connection(self, system: System, row: Row) -> list[str]:
        if not row.uses_tls:
            return [f"bootstrap.servers={system.client.bootstrap}"]
        ca = system.authority.certificate
        trust = ["ssl.truststore.type=PEM", f"ssl.truststore.location={ca}"] if self.name == "java" else [f"ssl.ca.location={ca}"]
        return [f"bootstrap.servers={','.join(system.tls_addresses)}", "security.protocol=SSL", *trust]

    def start_consumers(self, system: System, topic: str, row: Row) -> None:
        for _ in range(row.consumers):
            self.request("consume", topic, 0, *self.connection(system, row), f"group.id={uuid.uuid4()}", "auto.offset.reset=earliest")

    def start_producer(self, system: System, topic: str, row: Row, settings: Sequence[str] = ()) -> None:
        properties = [*self.connection(system, row), f"compression.type={row.compression}", *settings]
        if row.transaction_records:
            properties.append(f"transactional.id={uuid.uuid4()}")
        self.request("produce", topic, row.transaction_records, *properties)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Stops the clients that the block starts. After a failure, the next block gets a new process."""
        if self.process.poll() is not None:
            self.process = self.spawn()
        try:
            yield
            self.request("stop")
        except BaseException:
            self.close()
            raise
