# mypy: disable-error-code="import-not-found"
"""What this benchmark shares with the matrix and the cluster tests."""

import sys
from pathlib import Path

sys.path.extend(
    str(Path(__file__).resolve().parents[2] / name)
    for name in ("Benchmarks", "Benchmarks/matrix", "Tests/Clients", "Tests/Cluster", "Tests/Security")
)

import conditions
import processes
from report import shown
from runs import Figure

from apus_process import BINARY
from cluster import Cluster
from ports import free_ports
from slow_sync import SlowDisk

__all__ = ["BINARY", "Cluster", "Figure", "SlowDisk", "conditions", "free_ports", "processes", "shown"]
