"""An adopted cluster stores no setting that Kafka rejects, and reports those that it has."""

import json
import shlex

import pytest

from config_answers import accepts, recorded
from Harness.apus_process import apus
from Harness.raw import Connection
from kafka_cluster import APUS, KAFKA, KafkaCluster
from log_files import stopped_kafka, store_broker_configs
from test_migration_metadata import SNAPSHOT_BYTES, needs_kafka_4, status

BACK_TO = [APUS, pytest.param(KAFKA, marks=needs_kafka_4)]


def set_default(cluster, setting, check=True):
    return cluster.apus("broker", "config", "--default", "--set", setting, check=check)


def snapshot_has(node, text):
    snapshots = sorted((node.data / "__cluster_metadata-0").glob("*.checkpoint"))
    try:
        return bool(snapshots) and text in snapshots[-1].read_bytes()
    except FileNotFoundError:
        return None


def assert_keeps_records(cluster, program):
    """Restarts the node as `program`, which must apply the cluster's unlimited retention."""
    cluster.replace(1, program)
    (entry,) = json.loads(cluster.apus("topic", "config", "orders", "--key", "retention.ms", "--json").stdout)
    assert entry["value"] == "-1"
    assert "could not be applied" not in cluster.nodes[1].log_text()


def test_every_value_that_kafka_rejects_is_rejected(tmp_path):
    with stopped_kafka(tmp_path) as cluster, Connection(cluster.nodes[1]) as connection:
        wrong = [(scope, key, each) for scope, key, _, values in recorded() for each in values if accepts(connection, scope, key, each)]
        assert wrong == []
        # Apus may reject more, such as a key without effect, but not the usual changes.
        usual = {"log.cleaner.threads", "num.io.threads", "log.retention.ms", "retention.ms", "consumer.session.timeout.ms"}
        cases = [(scope, key, value) for scope, key, values, _ in recorded() if key in usual for value in values]
        assert len(cases) > 40 and [case for case in cases if not accepts(connection, *case)] == []
        cluster.apus("migrate", "finalize")
        cluster.wait_until(lambda: accepts(connection, "default", "log.cleaner.threads", "4"), "Apus's own limits")


@needs_kafka_4
def test_the_recorded_answers_are_kafkas(tmp_path):
    with stopped_kafka(tmp_path) as cluster, Connection(cluster.replace(1, KAFKA).nodes[1]) as connection:
        for scope, key, accepted, rejected in recorded():
            assert [value for value in accepted + rejected if accepts(connection, scope, key, value)] == accepted, (scope, key)


def test_a_change_is_checked_against_the_file_of_every_broker(tmp_path):
    cluster = KafkaCluster(tmp_path, 2, per_node={2: {"num.io.threads": 4}}, program=APUS)
    first, second = cluster.nodes.values()
    voter = cluster.voters.split(",")[0]
    first.settings["controller.quorum.voters"] = voter
    second.settings |= {"controller.quorum.voters": voter, "process.roles": "broker", "listeners": f"PLAINTEXT://{second.address}"}
    with cluster:
        cluster.stop()
        for node in (first, second):
            apus("migrate", "export", node.data)
        cluster.start()
        with Connection(first) as connection:
            assert not accepts(connection, "default", "num.io.threads", "16")
            assert accepts(connection, "default", "num.io.threads", "8")
        assert "node 2 accepts 2 to 8" in set_default(cluster, "num.io.threads=16", check=False).stderr

        # A broker that is down blocks nothing, and warns when it returns.
        second.stop()
        apus("broker", "config", "--default", "--set", "num.io.threads=16", "--bootstrap", first.address)
        cluster.start(2)
        cluster.wait_until(lambda: "Kafka rejects num.io.threads of all brokers" in second.log_text(), "the warning")
        (setting,) = status(cluster)["rejectedSettings"]
        assert "node 2 accepts 2 to 8" in setting["reason"]


@pytest.mark.parametrize("program", BACK_TO)
def test_status_lists_stored_settings_with_commands_that_remove_them(tmp_path, program):
    cluster = stopped_kafka(tmp_path, {"log.retention.ms": None})
    stored = [("", "log.cleaner.threads", "4"), ("1", "metric.reporters", "no.such.Class"), ("1", "num.io.threads", "32")]
    store_broker_configs(cluster.nodes[1], [*stored, ("", "log.retention.ms", "-1")])
    with cluster:
        text = cluster.apus("migrate", "status").stdout
        assert "Any node can restart" not in text and "apus broker config --default --delete log.cleaner.threads" in text
        settings = status(cluster)["rejectedSettings"]
        assert sorted((each["resourceName"], each["name"]) for each in settings) == [each[:2] for each in stored]
        for setting in settings:
            cluster.apus(*shlex.split(setting["command"])[1:])
        assert "rejectedSettings" not in status(cluster)
        cluster.wait_until(lambda: not snapshot_has(cluster.nodes[1], b".threads"), "a snapshot without the thread counts")
        assert_keeps_records(cluster, program)


@pytest.mark.parametrize("program", BACK_TO)
def test_a_snapshot_does_not_keep_an_old_thread_count(tmp_path, program):
    """Kafka compares the log's value with the snapshot's. From 4 to 16 is too large a step."""
    with stopped_kafka(tmp_path, {"log.retention.ms": None, SNAPSHOT_BYTES: 1}) as cluster:
        node = cluster.nodes[1]
        # The second change makes a snapshot due that includes the first.
        for setting in ("num.io.threads=4", "log.retention.ms=30d"):
            set_default(cluster, setting)
        cluster.wait_until(lambda: snapshot_has(node, b"num.io.threads\x024"), "the first snapshot")
        del node.settings[SNAPSHOT_BYTES]
        cluster.replace(1, APUS)
        for setting in ("num.io.threads=8", "num.io.threads=16", "log.retention.ms=-1"):
            set_default(cluster, setting)
        assert_keeps_records(cluster, program)
        cluster.wait_until(lambda: snapshot_has(node, b"num.io.threads\x0316"), "a snapshot with the new count")


def test_a_topic_is_not_created_with_a_config_that_kafka_removed(tmp_path):
    with stopped_kafka(tmp_path) as cluster:
        done = cluster.apus("topic", "create", "old", "--config", "message.format.version=2.8", check=False)
        assert done.returncode == 1 and "Kafka 4 has removed the config" in done.stderr


def test_the_export_warns_of_a_setting_that_it_cannot_replace(tmp_path):
    with KafkaCluster(tmp_path, 1, program=APUS) as cluster:
        set_default(cluster, "log.cleaner.threads=4")
        set_default(cluster, "flush.policy=os")
        assert [each["name"] for each in status(cluster)["rejectedSettings"]] == ["log.cleaner.threads"]
        cluster.stop()
        output = apus("migrate", "export", cluster.nodes[1].data).stdout
        assert "apus broker config --default --delete log.cleaner.threads" in output and "Do not start Kafka yet" in output
