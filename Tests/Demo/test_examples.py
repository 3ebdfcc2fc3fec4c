"""The manual's examples for operating a cluster and for schemas."""

import json

import pytest
import requests

from examples import Examples, skip_if_in_use
from Harness.apus_process import apus
from Harness.cluster import STEADY, Cluster
from Harness.ports import free_ports
from Harness.registry import with_registry
from Harness.waiting import wait_until
from test_strays import set_aside


def values(cluster, topic):
    return cluster.apus("consume", topic, "--from-beginning", "--exit-at-end").stdout.split()


def test_three_zones(tmp_path):
    http = f"127.0.0.1:{free_ports(1)[0]}"
    racks = {number: {"broker.rack": rack} for number, rack in enumerate("abc", 1)}
    racks[1]["http.listener"] = http
    settings = {key: value for key, value in STEADY.items() if "imbalance" not in key} | {"cluster.racks": "a,b,c"}
    with Cluster(tmp_path, 3, settings, racks) as cluster:
        cluster.apus("topic", "create", "orders", "--replica-assignment", "2:3:1,2:1:3,2:3:1")
        cluster.wait_replicated("orders")
        with Examples("Docs/runbooks.md", tmp_path, cluster.bootstrap, {"kafka-1:9644": http}) as page:
            page.run()
        with Examples("Docs/durability.md", tmp_path, cluster.bootstrap) as page:
            page.run()
        with Examples("Docs/leaders.md", tmp_path, cluster.bootstrap) as page:
            page.run()
            page.run()
            assert json.loads((tmp_path / "undo.json").read_text())["partitions"]
        with Examples("Docs/zones.md", tmp_path, cluster.bootstrap) as page:
            page.run()
            page.run()
            page.run()
            cluster.wait_until(lambda: {each["leader"] for each in cluster.partitions("orders").values()} == {1}, "rack a leads")
            page.run()
            page.run()
        configs = cluster.apus("broker", "config", "--default").stdout
        assert all(key in configs for key in ("min.insync.racks", "leader.racks", "replica.repair.delay.ms"))


def test_log_directories(tmp_path):
    first, second = tmp_path / "disk1", tmp_path / "disk2"
    with (
        Cluster(tmp_path, 1, {"log.dirs": f"{first},{second}"}) as cluster,
        Examples("Docs/log-directories.md", tmp_path, cluster.bootstrap, {"/disk1/apus": first, "/disk2/apus": second}) as page,
    ):
        cluster.apus("topic", "create", "orders", "--partitions", 2)
        cluster.apus("produce", "orders", "--partition", 0, input="kept\n")
        assert list(second.glob("orders-?"))
        page.run()
        wait_until(lambda: len(list(first.glob("orders-?"))) == 2, "both replicas are on the first disk")
        assert cluster.nodes[1].stop() == 0
        set_aside(first / "orders-0")
        assert cluster.start().nodes[1].stop() == 0
        page.run()
        assert values(cluster.start(), "orders") == ["kept"]


def test_schemas(tmp_path):
    with with_registry(Cluster(tmp_path, 1, STEADY)) as cluster:
        names = {"http://127.0.0.1:8081": cluster.registry}
        with Examples("Docs/schemas.md", tmp_path, cluster.bootstrap, names, APUS_SCHEMA_REGISTRY=cluster.registry) as page:
            page.run()
            with Examples("Docs/schema-api.md", tmp_path, names=names) as api:
                assert '["invoices-value"]' in api.run()
            page.run()
            page.run()
            cluster.apus("topic", "delete", "_schemas", "--yes")
            page.run()
            page.run()
            page.run()
        wait_until(
            lambda: requests.get(f"{cluster.registry}/subjects", timeout=60).json() == ["invoices-value", "invoices-value-old"],
            "both restores are served")


@pytest.mark.serial
def test_a_node_with_the_default_ports(tmp_path):
    skip_if_in_use(9092, 9644)
    with Examples("Docs/console.md", tmp_path) as page:
        page.run(until="apus ready")
        assert "Apus" in requests.get("http://127.0.0.1:9644/", timeout=60).text
        (tmp_path / "orders.jsonl").write_text('{"partition":0,"key":"k","payload":"exported"}\n')
        page.run()
        assert apus("consume", "orders-copy", "--from-beginning", "--count", 1).stdout == "exported\n"
    (tmp_path / "server.properties").write_text("num.partitions=2\nlog.retention.hours=1\n")
    with Examples("Docs/configuration.md", tmp_path) as page:
        page.run(until="apus ready")
        lines = [line.split()[1:3] for line in apus("broker", "config", 1, "--all").stdout.splitlines()]
        assert ["num.partitions", "6"] in lines and ["log.retention.hours", "24"] in lines
