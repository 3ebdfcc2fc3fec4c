"""Measures the write pause after a fault, with `Benchmarks/producer_failover.py`."""

import json
import sys
import tempfile
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.matrix import processes

# With three, SIGTERM reaches the active controller once.
FAULTS_PER_RUN = 3


def measure_failover(binary: Path, root: Path, fault: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory(dir=root) as directory:
        output = Path(directory, "result.json")
        command = [sys.executable, conditions.ROOT / "Benchmarks/producer_failover.py", "--client", "tuned", "--faults", fault]
        command += ["--rounds", FAULTS_PER_RUN, "--directory", directory, "--json", output]
        service = processes.Service(command, Path(directory, "log"), {"BROKER_BINARY": str(binary)})
        try:
            if service.process.wait(FAULTS_PER_RUN * processes.PATIENCE) != 0:
                raise processes.Failed(service.log_end())
        finally:
            service.stop()
        [result] = json.loads(output.read_text())["results"]
    pause = result["unavailable_ms"]
    return {"p50_ms": pause["p50"], "p99_ms": pause["p99"], "failed_records": result["records"]["failed"]}
