"""Starts one process per client library, and collects the events that they write."""

import json
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path

from Benchmarks.matrix import processes

from .history import Event
from .worker import Task

HERE = Path(__file__).parent


def compile_java(kafka_home: Path, classes: Path) -> str:
    """Returns the class path of the Java worker."""
    path = f"{kafka_home}/libs/*:{classes}"
    command = ["javac", "-proc:none", "-cp", path, "-d", str(classes), str(HERE / "Worker.java")]
    if (done := subprocess.run(command, capture_output=True, text=True, check=False)).returncode != 0:
        raise processes.Failed(f"cannot compile Worker.java against {kafka_home}/libs: {done.stderr[-600:]}")
    return path


class Worker:
    """A process that runs the clients of one library."""

    def __init__(self, library: str, tasks: list[Task], directory: Path, class_path: str) -> None:
        self.library = library
        plan, events = directory / f"{library}.json", directory / f"{library}.events"
        plan.write_text(json.dumps([asdict(task) for task in tasks], indent=1))
        command = [sys.executable, str(HERE / "worker.py"), library]
        if library == "java":
            logging = [f"-Dlog4j2.configurationFile={HERE / 'log4j2.properties'}", f"-Dlevel={'DEBUG' if tasks[0].debug else 'WARN'}"]
            # The optimizing compiler would take a core from the brokers for the whole round.
            command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms256m", *logging, "-cp", class_path, "Worker"]
        self.file = events.open("w+")
        self.partial_line = ""
        self.service = processes.Service([*command, plan, events], directory / f"{library}.log")

    def new_events(self) -> Iterator[tuple[int, str, int, Event]]:
        """Each with its client, operation and partition."""
        if self.service.process.poll() is not None:
            raise processes.Failed(f"the {self.library} clients exited: {self.service.log_end()}")
        *lines, self.partial_line = (self.partial_line + self.file.read()).split("\n")
        for client, operation, partition, number, began, ended in map(str.split, lines):
            yield int(client), operation, int(partition), Event(int(number), float(began), float(ended))

    def stop(self) -> None:
        self.service.stop()
        self.file.close()
