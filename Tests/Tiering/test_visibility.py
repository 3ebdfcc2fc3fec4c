"""What the commands and the metrics show of tiered storage."""

import json
import urllib.request

import pytest

from Harness.apus_process import Apus, apus
from Harness.cluster import STEADY, Cluster
from Harness.object_store import MINIO, SECRET_KEY, S3Server
from Harness.ports import free_ports
from Harness.store_proxy import StoreProxy
from Harness.waiting import wait_until
from tiered_topic import SETTINGS, TieredTopic


def stored_in(directory):
    return SETTINGS | {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}"}


def http():
    return {"http.listener": f"127.0.0.1:{free_ports(1)[0]}"}


def get(broker, path):
    with urllib.request.urlopen(f"http://{broker.settings['http.listener']}{path}", timeout=30) as response:
        return response.read().decode()


def metrics(broker):
    rows = [line.split() for line in get(broker, "/metrics").splitlines() if line.startswith("apus_remote_")]
    return {name.removeprefix("apus_remote_"): float(value) for name, value in rows}


def output(broker, *arguments):
    return apus(*arguments, "--bootstrap", broker.address, check=False).stdout


def status(broker):
    return json.loads(output(broker, "cluster", "status", "--json"))


def wait_for(topic, hold, condition=lambda _: True):
    def look():
        tiering = json.loads(topic.run("topic", "describe", topic.name, "--json").stdout)[0]["partitions"][0].get("tiering")
        return tiering and tiering["hold"] == hold and condition(tiering) and tiering

    return wait_until(look, f"{topic.name} shows {hold}", 30)


@pytest.fixture(scope="module")
def tiered(tmp_path_factory):
    directory = tmp_path_factory.mktemp("visible")
    with Apus(directory / "data", stored_in(directory / "store")) as broker:
        yield broker


def test_nothing_shows_if_tiering_is_off(start):
    broker = start(http())
    apus("topic", "create", "plain", "--bootstrap", broker.address)
    for command in (["cluster", "status"], ["doctor"], ["topic", "describe"]):
        text = output(broker, *command) + output(broker, *command, "--json")
        assert text and not [word for word in ("tiered", '"tiering"', "upload", "local size") if word in text.lower()]
    assert metrics(broker) == {}


@pytest.mark.skipif(not MINIO, reason="minio is not installed")
def test_a_store_that_denies_access_shows_everywhere(start, tmp_path):
    with S3Server(tmp_path / "s3") as server, StoreProxy(server.port) as proxy:
        bucket = server.bucket()
        broker = start(SETTINGS | http() | bucket.settings(endpoint=proxy.endpoint), environment=server.environment)
        series = set(metrics(broker))
        topics = [TieredTopic(broker.address) for _ in range(4)]
        wait_until(lambda: f"{bucket.url()}, no upload lag" in output(broker, "doctor"), "the new partitions have a status", 30)
        proxy.deny()
        for topic in topics:
            topic.write(250)
        for topic in topics:
            wait_for(topic, "upload_pending", lambda tiering: tiering["faultKind"] == "denied" and tiering["lagBytes"] > 150_000)
        for report in (status(broker), json.loads(get(broker, "/api/status"))):
            [cause] = [each for each in report["causes"] if each["kind"] == "tieringFault"]
            assert report["health"] == "degraded" and "and 1 more" in cause["problem"] and "credentials" in cause["advice"]
            assert report["tiering"]["laggingPartitions"] == 4 and "uploadLag" in [each["kind"] for each in report["warnings"]]
        for command in (["cluster", "status"], ["doctor"], ["topic", "describe"]):
            text = output(broker, *command)
            assert "AccessDenied" in text and "upload lag" in text.lower() and SECRET_KEY not in text
        assert "waits for its upload" in text
        values = metrics(broker)
        assert set(values) == series and values['backup_failing{kind="denied"}'] == 1
        assert values['failing_partitions{kind="denied"}'] == values['partitions{hold="upload_pending"}'] == 4
        assert values["upload_lag_bytes"] > 600_000 and values["upload_lag_seconds"] > 0 and values["request_errors_total"] > 0

        proxy.heal()
        ends = [wait_for(topic, "local_retention", lambda tiering: tiering["localStartOffset"] > 150) for topic in topics]
        wait_until(lambda: status(broker)["health"] == "healthy", "the fault ends", 30)
        assert topics[0].read() == topics[0].written
        values = metrics(broker)
        assert values["upload_lag_bytes"] == values["upload_lag_seconds"] == 0 and values["cache_bytes"] > 0
        assert values["log_bytes"] == sum(each["remoteSize"] for each in ends) and values["downloaded_bytes_total"] > 0
        assert values["uploaded_bytes_total"] > values["stored_bytes"] == sum(size for key, size in bucket.list().items() if ".log" in key)


def test_describe_says_why_a_segment_is_local(tiered):
    topic = TieredTopic(tiered.address)
    producer = topic.producer({"transactional.id": "open"})
    producer.init_transactions()
    producer.begin_transaction()
    topic.write(250, producer)
    assert wait_for(topic, "open_transaction")["localStartOffset"] == 0
    assert "waits for an open transaction" in output(tiered, "topic", "describe", topic.name)
    topic.configure("remote.log.copy.disable=true", "local.retention.bytes=-2")
    assert "disabled" in wait_for(topic, "copy_disabled")["holdText"]


def test_previews_and_log_tools_know_of_remote_records(tiered, tmp_path):
    topic = TieredTopic(tiered.address)
    topic.write(1_000)
    local_start = wait_for(topic, "local_retention", lambda tiering: tiering["localStartOffset"] > 900)["localStartOffset"]

    def deleted(*configs):
        options = [f"--config={config}" for config in configs]
        return json.loads(topic.run("topic", "alter", topic.name, "--dry-run", "--json", *options).stdout)["records"]

    assert 450 < deleted("retention.bytes=500000") < 550
    assert deleted("local.retention.ms=1") == 0
    assert deleted("remote.storage.enable=false", "remote.log.delete.on.disable=true", "retention.ms=-1") == local_start

    [summary] = tiered.data.rglob(f"{topic.name}-0/apus-remote-log")
    assert f"records below offset {local_start} are only in the object store" in apus("log", "dump", summary).stdout
    apus("log", "verify", summary.parent)
    (tmp_path / summary.name).write_text(summary.read_text()[:12])
    done = apus("log", "verify", tmp_path, check=False)
    assert done.returncode == 1 and "not a remote log summary" in done.stdout


def test_brokers_that_disagree_on_the_url(tmp_path):
    with Cluster(tmp_path, 2, STEADY, per_node={1: stored_in(tmp_path / "one")}) as cluster:
        first, second = cluster.nodes.values()
        [warning] = [each for each in status(first)["warnings"] if each["kind"] == "storeMismatch"]
        assert "/one on node 1; off on node 2" in warning["problem"]
        cluster.end()
        second.settings |= stored_in(tmp_path / "two")
        first.spawn()
        second.start()
        first.wait_until_ready()
        wait_until(lambda: any("/two on node 2" in reason for reason in status(first)["reasons"]), "the cluster is degraded", 30)
