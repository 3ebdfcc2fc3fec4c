"""`apus cluster restore`, from the stores of clusters that were killed."""

import json
import shutil
import struct
import time
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, TopicPartition

from Harness.apus_process import Apus, apus
from Harness.cluster import STEADY, Cluster
from Harness.object_store import MINIO, S3Server
from Harness.store_proxy import Response, StoreProxy
from Harness.waiting import wait_until
from tiered_topic import SETTINGS, TieredTopic, take

QUICK = SETTINGS | {"remote.log.upload.interval.ms": 0, "group.initial.rebalance.delay.ms": 0}
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}
SUPER_USER = AUTHORIZER | {"super.users": "User:ANONYMOUS"}


def stored_in(directory):
    return QUICK | {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}"}


def run(broker, *arguments, **more):
    return apus(*arguments, "--bootstrap", broker.address, **more)


def restore(broker, url, *options, code=0, **more):
    done = run(broker, "cluster", "restore", "--from", url, "--json", *options, check=False, **more)
    assert done.returncode == code and done.stdout, done.stdout + done.stderr
    return json.loads(done.stdout)


def refusal(broker, url, *options, code=1):
    done = run(broker, "cluster", "restore", "--from", url, *options, check=False)
    assert (done.returncode, done.stdout) == (code, "")
    return done.stderr


def outcomes(report, kind="topic"):
    return {each[kind]: each["outcome"] for each in report[kind + "s"]}


def describe(broker, topic):
    return json.loads(run(broker, "topic", "describe", topic, "--json").stdout)[0]


def wait_until_uploaded(broker, topic):
    def is_uploaded():
        return all(each.get("tiering", {}).get("uploadedEndOffset") == each["endOffset"] for each in describe(broker, topic)["partitions"])

    wait_until(is_uploaded, f"{topic} is uploaded", 30)


def consumer(broker, group):
    return Consumer({"bootstrap.servers": broker.address, "group.id": group})


def commit(broker, group, topic, offset, **more):
    with consumer(broker, group) as client:
        client.commit(offsets=[TopicPartition(topic, 0, offset, **more)], asynchronous=False)


def committed(broker, group, topic):
    with consumer(broker, group) as client:
        return client.committed([TopicPartition(topic, 0)], 30)[0].offset


def read(broker, topic, last):
    with Consumer({"bootstrap.servers": broker.address, "group.id": "reader", "enable.auto.commit": False, "check.crcs": True}) as client:
        client.assign([TopicPartition(topic, 0, -2)])
        return take(client, last)


def files(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def lost(tmp_path_factory):
    """What a cluster left in a directory. No test may change it."""
    directory = tmp_path_factory.mktemp("lost")
    store = directory / "apus"
    with Apus(directory / "data", stored_in(store) | SUPER_USER | {"log.retention.hours": 2_400}) as broker:
        orders = TieredTopic(broker.address, {"leader.replication.throttled.replicas": "*"}, name="orders")
        orders.write(200, timestamps=[int(time.time() - 30 * 86_400) * 1000] * 200)
        run(broker, "topic", "create", "clicks", "--partitions", 20, "--config", "remote.storage.enable=true")
        run(broker, "produce", "clicks", "--partition", 17, input="a\nb\n")
        run(
            broker,
            "topic",
            "create",
            "table",
            "--partitions",
            2,
            "--config",
            "cleanup.policy=compact",
            "--config",
            "remote.log.delete.on.disable=true",
        )
        commit(broker, "billing", "orders", 70)
        commit(broker, "hasty", "orders", 9_000)
        run(broker, "acl", "add", "--allow-principal", "User:bob", "--operation", "read", "--topic", "orders", "--topic", "clicks",
            "--group", "billing", "--group", "unrelated")
        run(broker, "acl", "add", "--allow-principal", "User:root", "--operation", "all", "--cluster")
        for topic in ("orders", "clicks"):
            wait_until_uploaded(broker, topic)
        wait_until(lambda: b"User:root" in (store / "catalog").read_bytes() and b"hasty" in b"".join(files(store / "offsets").values()),
                   "the backup of ACLs and offsets", 30)
        acls = run(broker, "acl", "list").stdout
    before = files(store)
    yield SimpleNamespace(store=store, url=f"file://{store}", orders=orders, cluster=broker.cluster, acls=acls, files=before)
    assert files(store) == before


@pytest.fixture
def target(start, tmp_path):
    return start(stored_in(tmp_path / "new"))


@pytest.mark.skipif(not MINIO, reason="minio is not installed")
def test_a_group_continues_on_a_cluster_restored_from_s3(start, tmp_path):
    with S3Server(tmp_path / "s3") as server, StoreProxy(server.port) as proxy:
        bucket = server.bucket()
        source = start(QUICK | bucket.settings("old"), "old", environment=server.environment)
        topic = TieredTopic(source.address, name="orders")
        for epoch in range(3):
            if epoch:
                source.kill()
                source.start()
            producer = topic.producer({"transactional.id": "writer"})
            producer.init_transactions()
            producer.begin_transaction()
            for offset in topic.write(20, producer):
                del topic.written[offset]
            producer.abort_transaction()
            producer.begin_transaction()
            topic.write(100, producer)
            producer.commit_transaction()
        topic.write(1)
        run(source, "topic", "delete-records", "orders", "--before-offset", 30)
        [last] = topic.write(1)
        leader_epoch = describe(source, "orders")["partitions"][0]["leaderEpoch"]
        assert leader_epoch >= 2
        commit(source, "billing", "orders", 150, leader_epoch=leader_epoch)
        wait_until_uploaded(source, "orders")
        wait_until(lambda: any(struct.pack(">q", 150) in bucket.read(key) for key in bucket.list("old/offsets/")), "the backup", 30)
        source.kill()
        before = {key: bucket.read(key) for key in bucket.list("old/")}

        # At first only the command can read the source.
        proxy.intercept = lambda request: Response.error(403, "AccessDenied") if "/old/" in request.target else None
        new = start(QUICK | bucket.settings("new", proxy.endpoint), "new", environment=server.environment)
        report = restore(new, bucket.url("old"), "--timeout", "2s", code=1, environment=server.environment)
        assert "not served yet" in report["errors"][0] and "AccessDenied" in report["errors"][0]
        assert outcomes(report, "group") == {"billing": "failed"}
        status = run(new, "cluster", "status", check=False)
        assert status.returncode == 2 and "1 partition not served" in status.stdout
        assert "AccessDenied" in run(new, "topic", "describe", "orders", timeout=20).stdout

        requests = []
        proxy.intercept = lambda request: requests.append((request.method, request.target))
        report = restore(new, bucket.url("old"), "--s3-endpoint", proxy.endpoint, environment=server.environment)
        assert ("GET", f"/{bucket.name}/old/catalog") in requests and not [path for _, path in requests if ".log.zst" in path]
        assert (report["sourceCluster"], outcomes(report, "group")) == (source.cluster, {"billing": "restored"})
        [partition] = describe(new, "orders")["partitions"]
        assert (partition["startOffset"], partition["endOffset"]) == (30, last + 1)

        topic.bootstrap = new.address
        assert topic.write(150)[0] == last + 1
        with consumer(new, "billing") as member:
            member.subscribe(["orders"])
            assert take(member, last + 150) == {offset: value for offset, value in topic.written.items() if offset >= 150}
        wait_until_uploaded(new, "orders")
        new.kill()
        new.start()
        assert topic.read() == {offset: value for offset, value in topic.written.items() if offset >= 30}
        run(new, "topic", "delete", "orders")
        wait_until(lambda: not bucket.list("new/topics/"), "the purge", 30)
        assert {method for method, path in requests if "/old/" in path} == {"GET"}
        assert {key: bucket.read(key) for key in bucket.list("old/")} == before


def test_the_preview_changes_nothing_and_names_what_is_missing(lost, target):
    text = run(target, "cluster", "restore", "--from", lost.url + "/", "--preview").stdout
    for part in (lost.cluster, "0-200", "table: not tiered", "no authorizer", "at their end: hasty", f"Keep the objects at {lost.url}:"):
        assert part in text
    assert "expires" not in text and "__consumer_offsets" not in text
    for config in ("retention.ms=1d", "retention.bytes=1"):
        report = restore(target, lost.url, "--preview", "--topic", "orders", "--config", config)
        assert 100 < report["topics"][0]["expiringRecords"] <= 200 and "orders: retention expires" in report["warnings"][0]
    report = restore(target, lost.url, "--preview", "--replication-factor", 2, code=1)
    assert set(outcomes(report).values()) == {"failed"} and "replication factor" in report["errors"][0].lower()
    assert json.loads(run(target, "topic", "list", "--json").stdout) == []


def test_a_partial_restore_and_then_the_rest(lost, start, tmp_path):
    new = start(stored_in(tmp_path / "new") | SUPER_USER)
    report = restore(new, lost.url, "--pattern", "ord.*")
    assert outcomes(report) == {"orders": "restored"}
    assert sorted(acl.rpartition(":")[2] for acl in report["acls"]) == ["billing", "orders"] and report["aclsCreated"] == 2
    configs = describe(new, "orders")["configs"]
    assert configs["retention.ms"] == str(2_400 * 3_600_000) and configs["segment.bytes"] == "100000"
    assert not {"retention.bytes", "leader.replication.throttled.replicas"} & set(configs)
    assert (committed(new, "billing", "orders"), committed(new, "hasty", "orders")) == (70, 200)

    commit(new, "billing", "orders", 5)
    assert outcomes(restore(new, lost.url)) == {"clicks": "restored", "orders": "exists", "table": "createdEmpty"}
    assert committed(new, "billing", "orders") == 5 and run(new, "acl", "list").stdout == lost.acls
    assert [each["endOffset"] for each in describe(new, "clicks")["partitions"]] == [0] * 17 + [2, 0, 0]
    report = restore(new, lost.url)
    assert {*outcomes(report).values(), *outcomes(report, "group").values()} == {"exists"} and report["acls"] == []


def test_restored_acls_do_not_lock_the_restore_out(lost, start, tmp_path):
    new = start(stored_in(tmp_path / "new") | AUTHORIZER)
    report = restore(new, lost.url)
    assert (report["outcome"], report["aclsCreated"]) == ("completed", 5)
    wait_until(lambda: run(new, "cluster", "status", check=False).returncode == 77, "the ACLs apply", 30)


def test_other_topics_and_active_groups_are_left_alone(lost, target):
    for name in ("clicks", "table"):
        run(target, "topic", "create", name, "--partitions", 2)
    with consumer(target, "billing") as member:
        member.subscribe(["clicks"])
        wait_until(lambda: member.poll(0.1) or member.assignment(), "the member joins", 30)
        report = restore(target, lost.url, code=1)
    assert outcomes(report) == {"clicks": "conflict", "orders": "restored", "table": "conflict"}
    assert outcomes(report, "group") == {"billing": "active", "hasty": "restored"}
    assert committed(target, "billing", "orders") < 0 and describe(target, "clicks")["configs"] == {}
    assert outcomes(restore(target, lost.url, "--topic", "orders"), "group") == {"billing": "restored", "hasty": "exists"}


def test_damage_stops_only_what_depends_on_it(lost, target, tmp_path):
    copy = shutil.copytree(lost.store, tmp_path / "apus")
    for path in (tmp_path / lost.orders.prefix / "0/manifest", copy / "offsets/0"):
        path.write_bytes(path.read_bytes()[:-1])
    report = restore(target, f"file://{copy}", code=1)
    assert outcomes(report) == {"clicks": "restored", "orders": "failed", "table": "createdEmpty"}
    assert "0/manifest is corrupt" in report["errors"][0] and "offsets/0 is corrupt" in report["errors"][1]
    assert "orders" not in run(target, "topic", "list").stdout
    (copy / "catalog").write_bytes(b"")
    assert "catalog is corrupt" in refusal(target, f"file://{copy}")


def test_a_backup_that_lacks_objects_does_not_pass(lost, target, tmp_path):
    url, partition = f"file://{shutil.copytree(lost.store, tmp_path / 'apus')}", tmp_path / lost.orders.prefix / "0"
    min(partition.glob("*.zst")).rename(partition / f"{200:020}-0-ab-000.log.zst")
    report = restore(target, url, "--preview", "--topic", "orders", code=1)
    assert "orders-0: objects are missing at offset 0;" in report["errors"][0] and "later objects" in report["warnings"][0]
    (partition / "manifest").unlink()
    report = restore(target, url, "--topic", "orders", code=1)
    assert outcomes(report) == {"orders": "failed"} and "has records but no manifest" in report["errors"][0]


def test_a_prefix_without_its_catalog_is_not_free(lost, start, tmp_path):
    copy = shutil.copytree(lost.store, tmp_path / "apus")
    (tmp_path / "node.properties").write_text("".join(f"{key}={value}\n" for key, value in stored_in(copy).items()))
    assert f"belongs to the cluster {lost.cluster}" in apus("config", "check", "--config", tmp_path / "node.properties").stdout
    (copy / "catalog").unlink()
    other = start(stored_in(copy))
    wait_until(lambda: "its topics are not this cluster's" in other.log_text(), "the refusal", 30)
    assert not (copy / "catalog").exists()


def test_refusals_name_the_cause(lost, target, start, tmp_path):
    assert "tiered storage is off" in refusal(start(name="plain"), lost.url)
    assert "is the source's prefix" in refusal(target, f"file://{tmp_path}/new/")
    assert "inside the source's prefix" in refusal(target, f"file://{tmp_path}")
    assert "no catalog" in refusal(target, f"file://{tmp_path}/ne") and not (tmp_path / "ne").exists()
    assert "no topic 'order'" in refusal(target, lost.url, "--topic", "order")
    assert "internal topic" in refusal(target, lost.url, "--topic", "__consumer_offsets")
    assert "matches" in refusal(target, lost.url, "--pattern", "__.*")
    assert "absolute path" in refusal(target, "backup", code=64)


def test_a_lost_cluster_cannot_start_over_on_its_prefix(lost, start):
    again = start(stored_in(lost.store), arguments=[f"--cluster-id={lost.cluster}"])
    TieredTopic(again.address, name="orders").write(150)
    wait_until(lambda: "upload lag" in (text := run(again, "cluster", "status", check=False).stdout) and "orders-0" in text
               and "the same cluster ID but other disks" in text, "the refusal", 30)
    assert "is the source's prefix" in refusal(again, lost.url)
    assert again.stop() == 0 and files(lost.store) == lost.files


@pytest.mark.long
def test_three_brokers_and_a_restore_of_their_restore(lost, target, tmp_path):
    expected = lost.orders.written | {200: b"later"}
    with Cluster(tmp_path / "cluster", 3, STEADY | stored_in(tmp_path / "second")) as cluster:
        restore(cluster.nodes[1], lost.url, "--topic", "orders", "--replication-factor", 3, "--config", "min.insync.replicas=2")
        cluster.apus("produce", "orders", input="later\n")
        cluster.wait_replicated("orders")
        leader = cluster.leader("orders", 0)
        assert cluster.nodes[leader].stop() == 0
        other = cluster.nodes[leader % 3 + 1]
        assert read(other, "orders", 200) == expected
        wait_until_uploaded(other, "orders")
        wait_until(lambda: b"billing" in b"".join(files(tmp_path / "second/offsets").values()), "the offsets' backup", 30)
    report = restore(target, f"file://{tmp_path}/second")
    assert set(report["requiredPrefixes"]) == {lost.url, f"file://{tmp_path}/second"}
    assert "min.insync.replicas=2 acts as 1" in report["warnings"][0] and "replication factor 1 instead of 3" in report["warnings"][1]
    run(target, "produce", "orders", input="last\n")
    assert read(target, "orders", 201) == expected | {201: b"last"} and committed(target, "billing", "orders") == 70
