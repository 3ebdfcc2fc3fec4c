"""Kafka, Apus, Kafka and Apus again on the same three directories, with writes in each phase."""

from pathlib import Path

import pytest

from Harness.apus_process import apus
from kafka_cluster import APUS, KAFKA, KAFKA_HOME, KafkaCluster, needs_kafka
from workload import SETTINGS, Workload, add_sasl_listeners

pytestmark = [needs_kafka, pytest.mark.long, pytest.mark.timeout(900)]


@pytest.mark.parametrize("how", ["stopped", "killed", "exported"])
def test_round_trip(tmp_path, how):
    is_kafka_3 = any(Path(KAFKA_HOME).glob("libs/kafka_*-3.*.jar"))
    with add_sasl_listeners(KafkaCluster(tmp_path, 3, SETTINGS | {"min.insync.replicas": 2})) as cluster:
        workload, committed = Workload(cluster, ("classic",) if is_kafka_3 else ("classic", "consumer")), []
        workload.create_topics()
        for phase, successor in enumerate((APUS, KAFKA, APUS)):
            exports = how == "exported" and successor == KAFKA
            if exports:
                cluster.apus("migrate", "finalize")
            workload.write(phase)
            producer = workload.transaction("spanning", f"spanning {phase}")
            if exports:
                cluster.wait_until(lambda: any(tmp_path.rglob("*.log.zst")), "a compressed segment", timeout=180)
            before = workload.state()
            committed.append(f"committed {phase}")
            assert before["committed"] == committed
            assert len(before["records"]["orders"]) == 30 * (phase + 1)
            assert {sum(each[2] for each in offsets) for offsets in before["positions"].values()} == {10 * (phase + 1)}
            assert before["users"] == {f"user{each}": [f"created-{each}"] for each in range(phase + 1)}

            cluster.end() if how == "killed" else cluster.stop()
            for node in cluster.nodes.values():
                if exports or successor == APUS:
                    apus("migrate", "export" if exports else "check", node.data)
            cluster.start(program=successor)

            assert workload.state() == before, f"after the switch to {successor}"
            assert workload.send_sequence(phase) == (0, phase), "a retried batch is a duplicate"
            producer.commit_transaction(60)
            committed.append(f"spanning {phase}")
            cluster.wait_until(lambda: workload.committed_payments() == committed, "the commit of the open transaction")
