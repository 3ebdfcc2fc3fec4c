"""One measurement: waits for idle brokers, runs the load, and relates it to the brokers' CPU time."""

import os
import time
from typing import Any

from Benchmarks.matrix import processes
from Benchmarks.replicated.load_client import LoadClient
from Benchmarks.replicated.workloads import Workload

IDLE_CORES_PER_BROKER = 0.1


def cores_used(pids: list[int], seconds: float) -> float:
    start, before = time.monotonic(), processes.cpu_seconds(*pids)
    time.sleep(seconds)
    return float(processes.cpu_seconds(*pids) - before) / (time.monotonic() - start)


def wait_until_idle(pids: list[int]) -> None:
    """Also writes out dirty pages, which the next measurement would otherwise pay for."""
    os.sync()
    deadline = time.monotonic() + processes.PATIENCE
    while (cores := cores_used(pids, 0.3)) > IDLE_CORES_PER_BROKER * len(pids):
        if time.monotonic() > deadline:
            raise processes.Failed(f"the brokers still use {cores:.2f} cores after {processes.PATIENCE} s without load")


def figures_of(result: dict[str, Any], cpu_seconds: float) -> dict[str, float]:
    """`result` is the load generator's output, and `cpu_seconds` is the sum over all brokers."""
    figures = {
        "mb_per_second": result["bytes"] / 1e6 / result["seconds"],
        "records_per_second": result["records"] / result["seconds"],
        "cpu_seconds_per_gb": cpu_seconds / result["bytes"] * 1e9,
        "cores": cpu_seconds / result["seconds"],
        "client_cores": result["client_cpu_seconds_per_gb"] * result["bytes"] / 1e9 / result["seconds"],
    }
    for key in "p50_ms", "p99_ms":
        if key in result:
            figures[key] = result[key]
        if "read" in result:
            figures[f"end_to_end_{key}"] = result["read"][key]
    return figures


def measure_load(client: LoadClient, pids: list[int], topic: str, workload: Workload, seconds: float) -> dict[str, float]:
    if workload.client is None:
        figures = {"cores": cores_used(pids, seconds)}
    else:
        before = processes.cpu_seconds(*pids)
        result = client.produce(topic, workload, seconds)
        figures = figures_of(result, processes.cpu_seconds(*pids) - before)
    return figures | {"peak_mib": processes.resident_mib(*pids, peak=True)}
