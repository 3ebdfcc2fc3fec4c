"""The kafka_* series in a real Prometheus, and the rates and history of topics and groups."""

import json
import re

import pytest
from confluent_kafka import Producer

from Harness.apus_process import ROOT, apus
from Harness.cluster import STEADY, Cluster, free_ports
from Harness.waiting import wait_until
from watching import Prometheus, Scraped, get, samples, scrape

REPLICAS, CONTROLLER, TOPICS = "kafka_server_replicamanager_", "kafka_controller_kafkacontroller_", "kafka_server_brokertopicmetrics_"


@pytest.fixture(scope="module")
def cluster(tools, tmp_path_factory):
    directory = tmp_path_factory.mktemp("names")
    own, *ports = free_ports(4)
    nodes = [f"127.0.0.1:{port}" for port in ports]
    settings = STEADY | {"metrics.kafka.names.enable": "true", "offsets.topic.num.partitions": 1, "console.history.interval.ms": 1_000}
    with Cluster(directory, 3, settings, per_node={number: {"http.listener": node} for number, node in enumerate(nodes, 1)}) as cluster:
        cluster.apus("topic", "create", "orders", "--replica-assignment", "1:2,2:3,3:1", "--config", "min.insync.replicas=2")
        cluster.apus("topic", "create", "single", "--replica-assignment", "3")
        for partition in range(3):
            cluster.apus("produce", "orders", "--partition", partition, input="record\n" * 100)
        cluster.apus("consume", "orders", "--from-beginning", "--exit-at-end")
        cluster.apus("group", "reset-offsets", "billing", "--topic", "orders", "--to-offset", 40)
        with Prometheus(tools, directory / "prometheus", own, nodes) as cluster.prometheus:
            yield cluster


def expect(cluster, expected):
    def found():
        return {query: cluster.prometheus.values(query) for query in expected}

    wanted = {query: [value] for query, value in expected.items()}
    try:
        wait_until(lambda: found() == wanted, "the values", 30)
    finally:
        assert found() == wanted


def test_a_healthy_cluster(cluster):
    orders = '{topic="orders"}'
    expect(
        cluster,
        {
            f"count({REPLICAS}leadercount)": 3,
            f"sum({REPLICAS}partitioncount)": 10,
            f"sum({REPLICAS}underreplicatedpartitions)": 0,
            f"sum({CONTROLLER}activecontrollercount)": 1,
            f"sum({CONTROLLER}offlinepartitionscount)": 0,
            f"sum({TOPICS}messagesin_total{orders})": 300,
            f'sum({TOPICS}messagesin_total{{topic=""}})': 300,
            f"sum({TOPICS}bytesin_total{orders}) * 2 / sum(kafka_log_log_size{orders})": 1,
            f"sum({TOPICS}bytesout_total{orders}) >= bool sum({TOPICS}bytesin_total{orders})": 1,
            f"sum({TOPICS}failedproducerequests_total + {TOPICS}failedfetchrequests_total)": 0,
            f"sum(kafka_cluster_partition_atminisr{orders})": 3,
            f"kafka_topic_partitions{orders}": 3,
            f"sum(kafka_topic_partition_current_offset{orders})": 300,
            f"sum(kafka_topic_partition_in_sync_replica{orders})": 6,
            'kafka_consumergroup_lag{consumergroup="billing",topic="orders",partition="1"}': 60,
            "kafka_consumergroup_lag_sum": 180,
            "sum(kafka_consumergroup_current_offset)": 120,
            "kafka_consumergroup_members": 0,
            "count(kafka_broker_info)": 3,
            'count(kafka_server_raftmetrics_current_state{current_state="follower"})': 2,
            "avg(kafka_server_raftmetrics_current_leader)": cluster.controller(),
            "count(0 < kafka_network_socketserver_networkprocessoravgidle_percent < 1)": 3,
            'count(kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT"} > 0)': 3,
        },
    )


def test_the_manual_lists_each_series(cluster):
    rows = re.findall(
        r"^\| `(kafka_\w*)` \|([^|]+)\|", (ROOT / "Docs/kafka-metrics.md").read_text().split("## No counterpart")[0], re.MULTILINE
    )
    documented = {prefix + ending for prefix, endings in rows for ending in re.findall(r"`(\w+)`", endings)}
    expect(cluster, {"kafka_consumergroup_lag_sum": 180})
    assert {name for name in cluster.prometheus.ask("label/__name__/values") if name.startswith("kafka_")} == documented


def test_history_adds_up_over_the_brokers(cluster):
    def points(**subject):
        return json.loads(get(cluster.prometheus.nodes[0], "/api/history", **subject))["points"]

    wait_until(lambda: points(group="billing")[-1]["lag"] == points()[-1]["lag"] == 180, "the lag", 30)
    assert points()[-1]["brokers"] == 3 and any(point["produceP99Ms"] for point in points())
    assert any(point["recordsInPerSecond"] for point in points(topic="orders"))
    assert not any(point["recordsInPerSecond"] for point in points(topic="single"))

    def usage():
        cluster.apus("produce", "single", input="record\n")
        return json.loads(cluster.apus("topic", "list", "--long", "--json", "--exclude-internal").stdout)

    wait_until(lambda: [row["bytesInPerSecond"] > 0 for row in usage()] == [False, True], "the rates", 30)
    assert [usage()[0]["size"]] == cluster.prometheus.values(f'sum({TOPICS}bytesin_total{{topic="orders"}})')


def test_the_usual_alerts_see_a_lost_broker(cluster):
    cluster.nodes[3].stop()
    producer = Producer({"bootstrap.servers": cluster.nodes[2].address, "retries": 0})
    cluster.wait_for_metadata()
    producer.produce("orders", "rejected", partition=1)
    producer.flush()
    expect(
        cluster,
        {
            f"sum({REPLICAS}underreplicatedpartitions)": 3,
            f"sum({REPLICAS}underminisrpartitioncount)": 2,
            f"max({CONTROLLER}offlinepartitionscount)": 1,
            f"sum({CONTROLLER}activecontrollercount)": 1,
            f'sum({TOPICS}failedproducerequests_total{{topic="orders"}})': 1,
            'sum(kafka_topic_partition_under_replicated_partition{topic="orders"})': 2,
            'sum(kafka_topic_partition_leader_is_preferred{topic="orders"})': 2,
            'kafka_topic_partition_leader{topic="single"}': -1,
            "kafka_consumergroup_lag_sum": 180,
            "kafka_brokers": 2,
        },
    )


def test_a_limit_keeps_the_largest_lag(start):
    node = f"127.0.0.1:{free_ports(1)[0]}"
    bootstrap = ("--bootstrap", start({"http.listener": node, "metrics.series.max": 100, "offsets.topic.num.partitions": 1}).address)
    apus("topic", "create", "wide", "--partitions", 130, *bootstrap)
    apus("group", "reset-offsets", "g", "--topic", "wide", "--to-earliest", *bootstrap)
    apus("produce", "wide", "--partition", 129, *bootstrap, input="a\nb\n")
    name = "apus_group_partition_lag_records"
    assert sorted(wait_until(lambda: samples(scrape(node, "partition"), name), "the lag", 30)) == [0] * 99 + [2]
    text = scrape(node, "partition")
    assert samples(text, "apus_metrics_omitted_series", metric=name) == [30]
    assert samples(text, "apus_topic_produced_records_total", topic="wide") == [2]
    assert not [each for each in Scraped(text).types if each.startswith(("kafka_", "apus_client_"))]
