"""Tiered topics through restarts, failovers and operators' mistakes, with a directory as the store."""

import shutil
from pathlib import Path

import pytest

from Harness.apus_process import Apus, apus
from Harness.cluster import Cluster
from Harness.ports import free_ports
from Harness.tiering import EARLIEST, EARLIEST_LOCAL, LATEST, LATEST_TIERED, list_offset, offset, reassign
from Harness.waiting import wait_until
from tiered_topic import SETTINGS, TieredTopic


def settings(directory):
    return SETTINGS | {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}/apus"}


@pytest.fixture
def broker(tmp_path):
    with Apus(tmp_path / "data", settings(tmp_path), listen=f"127.0.0.1:{free_ports(1)[0]}") as broker:
        yield broker


@pytest.fixture
def topic(broker):
    topic = TieredTopic(broker.address)
    topic.write(600)
    topic.wait_until_remote(broker)
    return topic


def test_a_new_replica_copies_only_the_local_part_and_can_lead(tmp_path):
    with Cluster(tmp_path, settings=settings(tmp_path)) as cluster:
        first, second, third = cluster.nodes.values()
        topic = TieredTopic(cluster.bootstrap, {"min.insync.replicas": 1}, replicas=[1, 2])
        producer = topic.producer()
        topic.write(450, producer)
        cluster.wait_replicated(topic.name)
        first.kill()
        topic.write(450, producer)
        topic.write(250)
        cluster.start(1)
        topic.wait_until_remote(first, second)
        # The replica needs no store for this.
        (tmp_path / "apus").rename(tmp_path / "away")
        reassign(second, topic.name, [3])
        wait_until(lambda: cluster.leader(topic.name, 0) == 3, "the new replica leads")
        assert offset(third, topic.name, EARLIEST_LOCAL) > 1_000
        assert list_offset(third, topic.name, EARLIEST)[2:] == (0, 0)
        assert topic.run("txn", "producers", topic.name, "--json").stdout.count("producerId") == 2
        (tmp_path / "away").rename(tmp_path / "apus")
        topic.write(300, producer)
        topic.wait_until_remote(third)
        assert topic.read() == topic.written and len(topic.written) == 1_450


@pytest.mark.parametrize("summary", ["intact", "deleted", "damaged"])
def test_a_killed_broker_keeps_its_remote_log(broker, topic, summary):
    broker.kill()
    file = Path(broker.data) / f"{topic.name}-0/apus-remote-log"
    if summary == "deleted":
        file.unlink()
    if summary == "damaged":
        file.write_text(file.read_text().replace("start 0", "start 9"))
    broker.start()
    topic.write(200)
    topic.wait_until_remote(broker)
    assert topic.read() == topic.written


@pytest.mark.parametrize("mistake", ["remote.storage.url", "remote.log.storage.system.enable"])
def test_a_wrong_configuration_loses_nothing(broker, topic, tmp_path, mistake):
    broker.stop()
    right = broker.settings[mistake]
    broker.settings[mistake] = right + "-typo" if mistake.endswith("url") else "false"
    broker.start()
    local = offset(broker, topic.name, EARLIEST_LOCAL)
    topic.write(300)
    wait_until(lambda: any("tiered storage failed" in line and mistake in line for line in broker.log), "the cause is logged")
    assert [offset(broker, topic.name, query) for query in (EARLIEST, EARLIEST_LOCAL)] == [0, local]
    broker.stop()
    broker.settings[mistake] = right
    broker.start()
    topic.wait_until_remote(broker)
    assert topic.read() == topic.written


def test_uploads_go_on_once_a_lost_remote_log_is_given_up(broker, topic, tmp_path):
    broker.stop()
    shutil.rmtree(tmp_path / topic.prefix)
    broker.start()
    local = offset(broker, topic.name, EARLIEST_LOCAL)
    topic.write(300)
    wait_until(lambda: f"delete the records before offset {local}" in broker.log_text(), "the advice is logged")
    topic.run("topic", "delete-records", f"{topic.name}:0", "--before-offset", local, "--yes")
    topic.wait_until_remote(broker)
    assert topic.read() == {at: value for at, value in topic.written.items() if at >= local}


@pytest.mark.parametrize("fate", ["deleted", "outdated"])
def test_a_manifest_is_rebuilt_from_the_objects(broker, topic, tmp_path, fate):
    manifest = tmp_path / topic.prefix / "0/manifest"
    old = manifest.read_bytes()
    topic.write(300)
    topic.wait_until_remote(broker)
    broker.stop()
    manifest.unlink()
    (tmp_path / "apus/catalog").unlink()
    (manifest.parent / f"{700:020}-0-ab-000.log.zst").write_bytes(b"an abandoned upload")
    if fate == "outdated":
        manifest.write_bytes(old)
    broker.start()
    claim = ("cluster", "bucket", "claim", "--bootstrap-server", broker.address)
    wait_until(lambda: apus(*claim, check=False).returncode == 0, "the prefix is claimed", 60)
    topic.write(200)
    topic.wait_until_remote(broker)
    assert topic.read() == topic.written and "manifest was rebuilt" in broker.log_text()


def test_deleted_objects_are_uploaded_again_while_they_are_local(broker, tmp_path):
    topic = TieredTopic(broker.address, {"local.retention.bytes": -2})
    topic.write(600)
    wait_until(lambda: offset(broker, topic.name, LATEST_TIERED) >= 500, "uploaded")
    (tmp_path / topic.prefix).rename(tmp_path / "deleted")
    wait_until(lambda: list((tmp_path / topic.prefix).glob(f"0/{0:020}-*")), "uploaded again")
    topic.configure("local.retention.bytes=1")
    topic.wait_until_remote(broker)
    assert topic.read() == topic.written


def test_a_partition_whose_only_replica_is_lost_continues_its_remote_log(broker, topic):
    wait_until(lambda: len(list(Path(broker.data).glob(f"{topic.name}-0/*.log"))) == 1, "one local segment")
    uploaded = offset(broker, topic.name, EARLIEST_LOCAL)
    broker.stop()
    shutil.rmtree(Path(broker.data) / f"{topic.name}-0")
    broker.start()
    topic.run("storage", "give-up", 1, topic.name, "--yes")
    wait_until(lambda: list_offset(broker, topic.name, LATEST)[0] == 0, "the partition is back")
    assert topic.write(200)[0] == uploaded
    topic.wait_until_remote(broker)
    assert topic.read() == topic.written


def test_objects_from_a_mistyped_prefix_are_merged(broker, tmp_path):
    topic, right = TieredTopic(broker.address, {"local.retention.bytes": -2}), broker.settings["remote.storage.url"]
    topic.write(300)
    wait_until(lambda: offset(broker, topic.name, LATEST_TIERED) > 200, "the first upload")
    broker.stop()
    broker.settings["remote.storage.url"] = right + "-typo"
    broker.start()
    topic.configure("local.retention.bytes=1")
    topic.write(600)
    topic.wait_until_remote(broker)
    broker.stop()
    for path in (tmp_path / "apus-typo").rglob("*.log.zst"):
        shutil.copy(path, tmp_path / "apus" / path.relative_to(tmp_path / "apus-typo"))
    shutil.rmtree(tmp_path / "apus-typo")
    broker.settings["remote.storage.url"] = right
    broker.start()
    topic.write(200)
    topic.wait_until_remote(broker)
    assert topic.read() == topic.written


def test_a_cluster_checks_its_own_backup(broker, topic, tmp_path):
    command = ("cluster", "restore", "--from", broker.settings["remote.storage.url"])
    text = topic.run(*command, "--preview").stdout
    assert "own backup" in text and topic.name in text
    assert "is the source's prefix" in topic.run(*command, "--yes", check=False).stderr
    min((tmp_path / topic.prefix).rglob("*.log.zst")).unlink()
    damaged = topic.run(*command, "--preview", check=False)
    assert damaged.returncode == 1 and "objects are missing at offset 0" in damaged.stderr


def test_a_remote_record_becomes_a_dead_letter(broker, topic):
    letters = TieredTopic(broker.address, {"errors.deadletterqueue.group.enable": "true"}, name="dlq.workers")
    for pair in ("topic.name=dlq.workers", "copy.record.enable=true"):
        topic.run("group", "config", "workers", "--set", f"errors.deadletterqueue.{pair}")
    topic.run("consume", topic.name, "--share", "--group", "workers", "--from-beginning", "--count", 1, "--reject")
    letters.written = {0: topic.written[0]}
    assert letters.read() == letters.written
