"""Tiered storage on SeaweedFS, on mocks of Ceph, Google Cloud Storage and Cloudflare R2, and over a slow link."""

import json
import os
import time
from contextlib import contextmanager

import pytest

from Harness.apus_process import Apus, apus
from Harness.object_store import MINIO, SEAWEEDFS, S3Server, SeaweedFS
from Harness.store_proxy import StoreProxy
from Harness.tiering import EARLIEST, LATEST_TIERED, offset
from Harness.waiting import wait_until
from store_habits import R2, Ceph, Google, forward
from tiered_topic import SETTINGS, TieredTopic


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    if not MINIO:
        pytest.skip("minio is not installed")
    with S3Server(tmp_path_factory.mktemp("s3")) as server:
        yield server


@contextmanager
def tiering(server, directory, intercept=lambda _: None, **settings):
    with StoreProxy(server.port) as proxy:
        proxy.intercept, bucket = intercept, server.bucket()
        node = Apus(directory, SETTINGS | bucket.settings(endpoint=proxy.endpoint) | settings, environment=server.environment).start()
        try:
            yield node, bucket, proxy
        finally:
            node.kill()


def check_life_of_a_topic(node, bucket, differences):
    options = [f"--set={key}={value}" for key, value in node.settings.items()]
    assert json.loads(apus("config", "check", "--json", *options, environment=node.environment).stdout)["storeDifferences"] == differences
    topic = TieredTopic(node.address)
    for _ in range(2):
        topic.write(300)
        topic.wait_until_remote(node)
        node.kill()
        node.start()
    assert topic.read() == topic.written
    topic.run("topic", "delete", topic.name)
    wait_until(lambda: not topic.segments(bucket), "the objects are deleted")


@pytest.mark.parametrize("store, differences", [
    (Ceph, ["If-Match is sent without quotes"]), (R2, []),
    (Google, ["conditions use Google's generations", "objects are deleted one by one"]),
], ids=["ceph", "r2", "google"])
def test_a_mock(minio, tmp_path, store, differences):
    with tiering(minio, tmp_path, store(minio)) as (node, bucket, _):
        check_life_of_a_topic(node, bucket, differences)


@pytest.mark.long
@pytest.mark.skipif(not SEAWEEDFS, reason="SeaweedFS is not installed")
def test_seaweedfs(tmp_path):
    with SeaweedFS(tmp_path / "store") as server, tiering(server, tmp_path / "data") as (node, bucket, _):
        check_life_of_a_topic(node, bucket, [])


def test_a_broker_uploads_nothing_to_a_store_that_cannot_fence(minio, tmp_path):
    with tiering(minio, tmp_path, lambda request: forward(minio, request, without="If-Match")) as (node, bucket, proxy):
        topic = TieredTopic(node.address)
        topic.write(300)
        wait_until(lambda: "ignores If-Match" in topic.run("cluster", "status", check=False).stdout, "the cause is reported", 60)
        assert topic.run("cluster", "status", check=False).returncode == 1
        assert [key for key in bucket.list() if "probes/" not in key] == [] and topic.read() == topic.written
        proxy.heal()
        topic.wait_until_remote(node)


def test_ceph_is_refused_once_its_bucket_is_versioned(minio, tmp_path):
    with tiering(minio, tmp_path, ceph := Ceph(minio)) as (node, _, _):
        topic = TieredTopic(node.address)
        topic.write(300)
        topic.wait_until_remote(node)
        ceph.headers = {"x-amz-version-id": "a1"}
        topic.write(300)
        wait_until(lambda: "versioned bucket" in topic.run("cluster", "status", check=False).stdout, "the cause is reported", 60)
        assert topic.read() == topic.written
        options = [f"--set={key}={value}" for key, value in node.settings.items()]
        assert "versioned bucket" in apus("config", "check", *options, environment=node.environment, check=False).stderr


def test_an_upload_may_outlast_every_timeout_while_it_makes_progress(minio, tmp_path):
    with tiering(minio, tmp_path, **{"remote.storage.cache.bytes": 128 << 20}) as (node, _, proxy):
        parts = []
        proxy.uplink, proxy.intercept = 60_000, lambda request: parts.append(request.target) if len(request.body) > 1e6 else None
        topic = TieredTopic(node.address, {"segment.bytes": 2_100_000})
        producer = topic.producer()
        for _ in range(25):
            producer.produce(topic.name, os.urandom(100_000))
        assert producer.flush(60) == 0
        wait_until(lambda: offset(node, topic.name, LATEST_TIERED) >= 18, "the segment is uploaded")
        assert len(parts) == 1


def test_remote_records_with_old_timestamps_can_count_from_their_arrival(minio, tmp_path):
    with tiering(minio, tmp_path, **{"log.retention.check.interval.ms": 100}) as (node, _, _):
        topic = TieredTopic(node.address, {"retention.from.arrival": "true"})
        topic.write(300, timestamps=[1_000] * 300)
        topic.wait_until_remote(node)
        node.kill()
        node.start()
        time.sleep(1)
        assert topic.read() == topic.written
        topic.configure("retention.ms=1")
        wait_until(lambda: offset(node, topic.name, EARLIEST) == 300, "they expire")
