"""The adopted state, `apus migrate status` and `finalize`, and the metadata that Kafka finds afterwards."""

import json
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from Harness.apus_process import apus
from kafka_cluster import APUS, CLUSTER_ID, KAFKA, KAFKA_HOME, KafkaCluster, needs_kafka
from workload import SETTINGS, Workload, add_sasl_listeners, results

SNAPSHOT_BYTES = "metadata.log.max.record.bytes.between.snapshots"
needs_kafka_4 = pytest.mark.skipif(not KAFKA_HOME or any(Path(KAFKA_HOME).glob("libs/kafka_*-3.*.jar")), reason="needs Kafka 4")


def status(cluster):
    return json.loads(cluster.apus("migrate", "status", "--json").stdout)


def set_config(cluster, kind, name, key, value):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    entry = ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET)
    results(admin.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=[entry])]))


def use_dynamic_quorum(cluster):
    for node in cluster.nodes.values():
        node.settings["controller.quorum.voters"] = None
        node.settings["controller.quorum.bootstrap.servers"] = ",".join(each.partition("@")[2] for each in cluster.voters.split(","))


def switch(cluster, program, export=False):
    for node in cluster.nodes.values():
        assert "metadata loading fault" not in node.log_text() and "metadata publishing fault" not in node.log_text(), node.log_text()
    cluster.end()
    if export:
        for node in cluster.nodes.values():
            apus("migrate", "export", node.data)
    cluster.start(program=program)


def test_adopted_until_finalized(tmp_path):
    subprocess.run(["tar", "-xf", Path(__file__).with_name("fixtures") / "kafka-3.9.1-crashed.tar.xz", "-C", tmp_path], check=True)
    configs = [
        ("topic", "orders", "flush.policy", "os"),
        ("topic", "orders", "segment.bytes", "9999"),
        ("broker", "1", "flush.policy", "os"),
    ]
    settings = SETTINGS | {"authorizer.class.name": None, "super.users": None, SNAPSHOT_BYTES: 1}
    with KafkaCluster(tmp_path, 1, settings, program=APUS) as cluster:
        assert "the cluster has ACLs, but authorizer.class.name is not set" in cluster.nodes[1].log_text()
        nodes = [{"id": 1, "role": role, "program": "apus"} for role in ("broker", "controller")]
        expected = {"state": "adopted", "metadataVersion": 21, "nodes": nodes, "blockers": []}
        cluster.wait_until(lambda: status(cluster) == expected, "both registrations")
        cluster.apus("migrate", "finalize", "--dry-run")
        switch(cluster, APUS)
        for config in configs:
            with pytest.raises(KafkaException, match="apus migrate finalize"):
                set_config(cluster, *config)
        for _ in range(2):
            assert json.loads(cluster.apus("migrate", "finalize", "--json").stdout) == {"outcome": "finalized"}
        for config in configs:
            set_config(cluster, *config)
        assert status(cluster)["state"] == "finalized"
        switch(cluster, APUS, export=True)
        assert status(cluster) == expected


def test_native_until_exported(tmp_path):
    with KafkaCluster(tmp_path, 1, program=APUS) as cluster:
        cluster.apus("migrate", "finalize")
        assert status(cluster)["state"] == "native"
        switch(cluster, APUS, export=True)
        assert "State: adopted" in cluster.apus("migrate", "status").stdout


@needs_kafka
@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("quorum", ["static", "standalone", "initial-controllers"])
def test_formatted_but_never_started(tmp_path, quorum):
    count = 3 if quorum == "initial-controllers" else 1
    cluster = add_sasl_listeners(KafkaCluster(tmp_path, count, SETTINGS | {SNAPSHOT_BYTES: 500}, program=APUS))
    voters = ",".join(f"{voter}:{voter[0] * 21}A" for voter in cluster.voters.split(","))
    arguments = {"static": ["--release-version", "3.7-IV2"], "standalone": ["--standalone"]}.get(quorum, ["--initial-controllers", voters])
    cluster.format_arguments = [*arguments, "--add-scram", "SCRAM-SHA-256=[name=first,password=secret]"]
    if quorum != "static":
        use_dynamic_quorum(cluster)
    cluster.format()
    with cluster:
        workload = Workload(cluster)
        for phase, successor in enumerate((KAFKA, APUS)):
            assert workload.visible_topics("first") == []
            workload.write_metadata(phase)
            switch(cluster, successor)
            assert workload.visible_topics(f"user{phase}") == [f"created-{phase}"]
            assert len(cluster.status()["quorum"]["voters"]) == count
        assert status(cluster)["state"] == "adopted"


@needs_kafka_4
@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("count", [3, 1], ids=["static", "dynamic"])
def test_kafka_starts_on_an_exported_apus_cluster(tmp_path, count):
    # Node 1 has no snapshot, and the others have theirs at different offsets.
    cluster = add_sasl_listeners(
        KafkaCluster(tmp_path, count, SETTINGS, {1: {SNAPSHOT_BYTES: None}, 2: {SNAPSHOT_BYTES: 700}}, program=APUS)
    )
    if count == 1:
        use_dynamic_quorum(cluster)
        cluster.nodes[1].arguments = ["--standalone", "--cluster-id", CLUSTER_ID]
    with cluster:
        workload = Workload(cluster)
        workload.create_topics()
        set_config(cluster, "topic", "orders", "segment.bytes", "9999")
        set_config(cluster, "topic", "orders", "segment.zstd.lag.ms", "0")
        set_config(cluster, "broker", "1", "log.segment.bytes", "99999")
        workload.write(0)
        expected = workload.state()
        expected["configs"]["orders"]["segment.bytes"] = "1048576"
        del expected["configs"]["orders"]["segment.zstd.lag.ms"]

        switch(cluster, KAFKA, export=True)
        assert workload.state() == expected
        workload.consume("consumer", 5)
        set_config(cluster, "topic", "orders", "retention.bytes", "123456789")
        assert "runs Kafka" in cluster.apus("migrate", "finalize", check=False).stderr
        assert "only Apus brokers" in cluster.apus("migrate", "status", check=False).stderr
        expected = workload.state()

        switch(cluster, APUS)
        assert workload.state() == expected
        assert status(cluster)["state"] == "adopted"


@needs_kafka
@pytest.mark.long
@pytest.mark.timeout(600)
def test_finalize_waits_for_the_last_kafka_broker(tmp_path):
    with add_sasl_listeners(KafkaCluster(tmp_path, 3, SETTINGS, controllers=(3,))) as cluster:
        cluster.replace(2, APUS)
        assert status(cluster)["blockers"] == ["broker 1 is registered as Kafka", "controller 3 is registered as Kafka"]
        cluster.replace(3, APUS)
        cluster.replace(1, KAFKA)
        workload = Workload(cluster)
        workload.write_metadata(0)
        cluster.wait_until(lambda: workload.visible_topics("user0") == ["created-0"], "the user and the ACL on the Kafka broker")
        rejected = cluster.apus("migrate", "finalize", check=False)
        assert rejected.returncode == 1 and "broker 1 is registered as Kafka" in rejected.stderr
        cluster.replace(1, APUS)
        cluster.apus("migrate", "finalize")
        cluster.wait_until(lambda: status(cluster)["state"] == "finalized", "the new state on the brokers")


@needs_kafka
@pytest.mark.long
@pytest.mark.timeout(600)
def test_log_that_kafka_trimmed_to_its_snapshot(tmp_path):
    settings = SETTINGS | {"metadata.max.retention.ms": 1, "metadata.max.idle.interval.ms": 0, SNAPSHOT_BYTES: 3000}
    cluster = add_sasl_listeners(KafkaCluster(tmp_path, 1, settings, format_arguments=["--standalone"]))
    use_dynamic_quorum(cluster)
    epochs = cluster.nodes[1].data / "__cluster_metadata-0/leader-epoch-checkpoint"
    with cluster:
        cluster.apus("topic", "create", "wide", "--partitions", "50")
        cluster.wait_until(lambda: epochs.read_text().split()[3] != "0", "Kafka's metadata retention", timeout=150)
        workload = Workload(cluster)
        workload.write_metadata(0)
        for program in (APUS, KAFKA):
            switch(cluster, program)
            assert workload.visible_topics("user0") == ["created-0"]
            assert len(cluster.partitions("wide")) == 50
