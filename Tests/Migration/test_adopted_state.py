"""Apus serves what a killed Kafka node had served. `write_fixture.py` writes the fixtures."""

import json
import subprocess
from pathlib import Path

import pytest

from kafka_cluster import APUS, KafkaCluster
from workload import SETTINGS, Workload, add_sasl_listeners


@pytest.mark.parametrize("version", ["3.9.1", "4.2.1"])
def test_everything_carries_over(tmp_path, version):
    subprocess.run(["tar", "-xf", Path(__file__).with_name("fixtures") / f"kafka-{version}-crashed.tar.xz", "-C", tmp_path], check=True)
    expected = json.loads((tmp_path / "state.json").read_text())
    with add_sasl_listeners(KafkaCluster(tmp_path, 1, SETTINGS, program=APUS)) as cluster:
        workload = Workload(cluster, tuple(expected["positions"]))
        assert workload.state() == expected
        assert workload.send_sequence(1) == (0, 1), "a retried batch is a duplicate"

        # Later commits become visible only after the coordinator has aborted Kafka's abandoned transaction.
        workload.transaction("payer", "committed 2").commit_transaction(60)
        committed = [f"committed {phase}" for phase in range(3)]
        cluster.wait_until(lambda: workload.committed_payments() == committed, "the abort of the expired transaction")

        for number in range(4):
            cluster.apus("produce", "prices", "--key-separator", ":", input=f"overwritten:{number}\n")
        workload.wait_for_compaction()

        for protocol in workload.protocols:
            workload.consume(protocol, 5)
        before = workload.state()
        assert {sum(each[2] for each in offsets) for offsets in before["positions"].values()} == {25}
        if "consumer" not in workload.protocols:
            with pytest.raises(AssertionError, match="(?i)version"):
                workload.consume("consumer", 1)
        cluster.apus("migrate", "finalize")
        cluster.end()
        cluster.start()
        assert workload.state() == before
        workload.consume("consumer", 1)
