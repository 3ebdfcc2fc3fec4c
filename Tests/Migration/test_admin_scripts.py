"""The scripts in Kafka's bin directory against three Apus nodes."""

import json
import re

import pytest

from Harness.cluster import STEADY
from Harness.secure_cluster import AUTHORIZER
from kafka_cluster import APUS, KafkaCluster, kafka_script, needs_kafka

pytestmark = [needs_kafka, pytest.mark.long]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("scripts")
    settings = STEADY | {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS", "auto.leader.rebalance.enable": "false"}
    with KafkaCluster(directory, 3, settings, {1: {"log.dirs": f"{directory}/a,{directory}/b"}}, program=APUS) as running:
        yield running


@pytest.fixture
def run(cluster):
    """Runs `kafka-COMMAND` and returns its output. Several scripts report errors with exit code 0."""

    def run(command, **more):
        done = cluster.script(*f"kafka-{command}".split(), **more)
        assert not re.search("Exception|Error", done.stdout + done.stderr), done.stdout + done.stderr
        return re.sub(r"[ \t]+", " ", done.stdout)

    return run


def test_topics(run):
    run("topics --create --topic t --partitions 2 --config retention.ms=100000")
    run("topics --alter --topic t --partitions 3")
    assert re.search("PartitionCount: 3 ReplicationFactor: 3 Configs: .*retention.ms=100000", run("topics --describe --topic t"))
    run("topics --delete --topic t")
    assert "t" not in run("topics --list").split()


@pytest.mark.parametrize(("entity", "setting"), [
    ("--topic configured", "retention.bytes=5000"),
    ("--broker 1", "num.replica.fetchers=2"),
    ("--broker-defaults", "max.connections.per.ip=500"),
    ("--broker-logger 1", "root=WARN"),
    ("--user alice --client app", "producer_byte_rate=1024.0"),
    ("--ip 192.0.2.1", "connection_creation_rate=10.0"),
    ("--group configured", "consumer.session.timeout.ms=50000"),
])
def test_configs(cluster, run, entity, setting):
    cluster.apus("produce", "configured", input="1\n")
    run(f"configs --alter {entity} --add-config {setting}")
    assert setting in run(f"configs --describe {entity}")


def test_users_and_acls(run):
    run("configs --alter --user bob --add-config SCRAM-SHA-512=[password=secret]")
    assert "SCRAM-SHA-512=iterations=4096" in run("configs --describe --entity-type users")
    run("acls --add --allow-principal User:bob --producer --topic guarded")
    assert run("acls --list").count("User:bob") == 3
    run("acls --remove --force --topic guarded")
    assert "User:bob" not in run("acls --list")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_console_clients_and_groups(run, protocol):
    topic, group = f"--topic {protocol}", f"--group {protocol}"
    run(f"console-producer {topic}", input="a\nb\nc\n")
    consume = f"console-consumer {topic} {group} --from-beginning --max-messages 2 --command-property group.protocol={protocol}"
    assert run(consume).split()[-2:] == ["a", "b"]
    assert f"{protocol} {protocol} 0 2 3 1" in run(f"consumer-groups --describe {group}")
    assert f"{protocol} {protocol.title()} consumer" in run("groups --list")
    run(f"consumer-groups --reset-offsets {group} {topic} --shift-by -1 --execute")
    assert run(consume).split()[-2:] == ["b", "c"]
    assert "Successful" in run(f"consumer-groups --delete-offsets {group} {topic}")
    assert "was successful" in run(f"consumer-groups --delete {group}")


def test_delete_records_and_get_offsets(cluster, run):
    cluster.apus("produce", "trimmed", input="a\nb\nc\n")
    plan = cluster.directory / "offsets.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "trimmed", "partition": 0, "offset": 2}]}))
    assert "low_watermark: 2" in run(f"delete-records --offset-json-file {plan}")
    assert run("get-offsets --topic trimmed --time earliest").split() == ["trimmed:0:2"]


def test_reassignment_log_dirs_and_election(cluster, run):
    run("topics --create --topic moved --replica-assignment 1:2")
    cluster.apus("produce", "moved", input="a\n")
    target = str(cluster.directory / ("b" if (cluster.directory / "a/moved-0").exists() else "a"))
    plan = cluster.directory / "plan.json"
    move = {"topic": "moved", "partition": 0, "replicas": [3, 1], "log_dirs": ["any", target]}
    plan.write_text(json.dumps({"version": 1, "partitions": [move]}))
    reassign = f"reassign-partitions --reassignment-json-file {plan}"
    run(f"{reassign} --execute --throttle 1000000 --replica-alter-log-dirs-throttle 1000000")
    cluster.wait_until(lambda: "Clearing broker-level throttles" in run(f"{reassign} --verify"), "the reassignment")
    (broker,) = json.loads(run("log-dirs --describe --broker-list 1 --topic-list moved").splitlines()[-1])["brokers"]
    assert [each["logDir"] for each in broker["logDirs"] if each["partitions"]] == [target]
    run("leader-election --election-type preferred --topic moved --partition 0")
    cluster.wait_until(lambda: cluster.leader("moved", 0) == 3, "the preferred leader")


def test_cluster_quorum_and_features(cluster, run):
    assert cluster.nodes[1].cluster in kafka_script("kafka-cluster", "cluster-id", "--bootstrap-server", cluster.bootstrap).stdout
    assert run("metadata-quorum describe --replication").count("Follower") == 2
    controller = cluster.voters.rpartition("@")[2]
    assert "LeaderId" in kafka_script("kafka-metadata-quorum", "--bootstrap-controller", controller, "describe", "--status").stdout
    assert re.search(r"Feature: metadata.version .*FinalizedVersionLevel: 4\.", run("features describe"))
    assert run("broker-api-versions").count("Produce(0)") == 3


def test_performance_tools_transactions_and_dump_log(cluster, run):
    load = "--topic load --num-records 1000"
    assert "1000 records sent" in run(f"producer-perf-test {load} --record-size 100 --throughput -1 --transactional-id perf")
    assert ", 1000, " in run(f"consumer-perf-test {load} --timeout 60000")
    assert "CompleteCommit" in run("transactions list")
    assert "CompleteCommit" in run("transactions describe --transactional-id perf")
    assert len(run("transactions describe-producers --topic load --partition 0").splitlines()) == 2
    assert len(run("transactions find-hanging --broker-id 1").splitlines()) == 1
    dump = kafka_script("kafka-dump-log", "--deep-iteration", "--files", cluster.nodes[2].data / f"load-0/{0:020}.log").stdout
    assert dump.count("valueSize: 100 ") == 1000 and "isvalid: false" not in dump
