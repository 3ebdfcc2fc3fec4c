"""Controls the processes and the JIT compiler threads of running JVMs."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from Benchmarks.matrix import processes


def compiler_threads(pids: list[int]) -> dict[int, float]:
    """The CPU seconds of each JIT compiler thread, by thread id."""
    threads = {}
    for path in (path for pid in pids for path in Path(f"/proc/{pid}/task").iterdir()):
        with suppress(OSError):
            name, fields = (path / "stat").read_text().rsplit(")", 1)
            if "CompilerThre" in name:
                threads[int(path.name)] = sum(map(int, fields.split()[11:13])) / processes.TICKS
    return threads


def compiler_seconds_since(before: dict[int, float], pids: list[int]) -> float:
    return sum(seconds - before.get(thread, 0) for thread, seconds in compiler_threads(pids).items())


@contextmanager
def prioritizing_compilers(pids: list[int]) -> Iterator[None]:
    """On few cores the request threads starve the compiler. Without CAP_SYS_NICE this does nothing, and warming takes longer."""

    def set_priority(nice: int) -> None:
        for thread in compiler_threads(pids):
            with suppress(PermissionError, ProcessLookupError):
                os.setpriority(os.PRIO_PROCESS, thread, nice)

    set_priority(-15)
    try:
        yield
    finally:
        set_priority(os.getpriority(os.PRIO_PROCESS, 0))


@contextmanager
def resumed(pids: list[int]) -> Iterator[None]:
    """Suspends the JVMs afterwards, so that they use no CPU time while another broker is measured."""
    for pid in pids:
        os.kill(pid, signal.SIGCONT)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
