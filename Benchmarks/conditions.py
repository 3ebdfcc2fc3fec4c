#!/usr/bin/env python3
"""The header of a benchmark report: command, hardware, file system, date and commit."""

import argparse
import os
import platform
import shlex
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
RESULTS = ROOT / "Benchmarks/results"


def file_system(directory: Path) -> str:
    return subprocess.run(["df", "--output=fstype", directory], capture_output=True, text=True, check=True).stdout.split()[-1]


def is_in_memory(directory: Path) -> bool:
    return file_system(directory) in ("tmpfs", "ramfs")


def data_root(chosen: str | None, *, needs_disk: bool) -> Path:
    """Where brokers keep their data. The default is in the checkout, because the system's temporary directory is often a tmpfs."""
    if chosen is not None:
        if not Path(chosen).is_dir():
            sys.exit(f"--directory {chosen}: no such directory")
        return Path(chosen)
    directory = ROOT / ".build"
    directory.mkdir(exist_ok=True)
    if needs_disk and is_in_memory(directory):
        sys.exit(f"{directory} is in memory, where fsync costs nothing: choose a disk with --directory")
    return directory


def hardware() -> str:
    models = [line.partition(":")[2].strip() for line in Path("/proc/cpuinfo").read_text().splitlines() if line.startswith("model name")]
    memory_mib = (os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")) >> 20
    return f"{os.cpu_count()} x {models[0] if models else platform.machine()}, {memory_mib} MiB, Linux {platform.release()}"


def own_command() -> str:
    """The command that repeats the running script from the root of the checkout."""
    if name := os.environ.get("BENCHMARK_NAME"):
        return shlex.join(["Benchmarks/run", name, *sys.argv[1:]])
    return shlex.join([".build/venv/bin/python", os.path.relpath(Path(sys.argv[0]).resolve(), ROOT), *sys.argv[1:]])


def header(title: str, command: str, directory: Path) -> list[str]:
    """Markdown lines, ending in a blank one. `directory` held the brokers' data."""
    commit = subprocess.run(["git", "-C", ROOT, "rev-parse", "--short", "HEAD"], capture_output=True, text=True, check=False).stdout.strip()
    medium = "**in memory**, so fsync costs nothing" if is_in_memory(directory) else "on disk"
    return [
        f"# {title}",
        "",
        f"- Command: `{command}`",
        f"- Hardware, shared by brokers and clients: {hardware()}",
        f"- Data: {file_system(directory)}, {medium}",
        f"- Measured: {time.strftime('%Y-%m-%d', time.gmtime())}, commit {commit or 'unknown'}",
        "",
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("title")
    parser.add_argument("command")
    parser.add_argument("directory", type=Path, help="the directory that held the brokers' data")
    options = parser.parse_args()
    print("\n".join(header(options.title, options.command, options.directory)))


if __name__ == "__main__":
    main()
