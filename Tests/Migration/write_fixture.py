"""Writes fixtures/kafka-VERSION-crashed.tar.xz: the directory of a killed Kafka node, and what that node had served.

KAFKA_HOME=... .build/venv/bin/python Tests/Migration/write_fixture.py VERSION
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from kafka_cluster import KafkaCluster
from workload import SETTINGS, Workload, add_sasl_listeners


def main(version: str) -> None:
    with tempfile.TemporaryDirectory() as directory, add_sasl_listeners(KafkaCluster(directory, 1, SETTINGS)) as cluster:
        workload = Workload(cluster, ("classic",) if version.startswith("3.") else ("classic", "consumer"))
        workload.create_topics()
        workload.write(0)
        workload.write(1)
        workload.transaction("abandoned", "open", timeout_ms=60_000)
        Path(directory, "state.json").write_text(json.dumps(workload.state()))
        cluster.end()
        archive = Path(__file__).resolve().with_name("fixtures") / f"kafka-{version}-crashed.tar.xz"
        subprocess.run(["tar", "--sparse", "--numeric-owner", "-cJf", archive, "node-1", "state.json"], cwd=directory, check=True)


if __name__ == "__main__":
    main(sys.argv[1])
