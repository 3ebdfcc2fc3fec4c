"""What a restore brings besides the records of tiered topics."""

import os
import shutil
import subprocess
import time
from types import SimpleNamespace

from confluent_kafka import Producer

import third_release
from Harness.apus_process import apus
from Harness.mirror import Mirror
from Harness.share_groups import EARLIEST
from Harness.waiting import wait_until
from recovery_site import COMPACTED, TIERED, numbers
from Tests.Mirrors.sites import assert_copied, client, commit, committed, configs, create, ranges, transactional, values, write
from Tests.Schemas.serializers import serde
from token_logins import token_config
from workload import SETTINGS, add_sasl_listeners


def test_a_restored_log_ends_on_decided_transactions(site):
    old, new = site("old"), site("new")
    create(old, "t", TIERED)
    producers = {name: transactional(old, name) for name in ("committed", "aborted", "open")}
    for name, producer in producers.items():
        producer.begin_transaction()
        producer.produce("t", name)
        producer.flush()
    producers["committed"].commit_transaction()
    producers["aborted"].abort_transaction()
    wait_until(lambda: [topic["records"] for topic in new.restore(old, "--preview")["topics"]] == [2], "the backup lacks the markers", 60)
    old.end()
    new.restore(old)
    producer = transactional(new, "aborted")
    producer.begin_transaction()
    producer.produce("t", "later")
    producer.commit_transaction()
    wait_until(lambda: ranges(new, "t") == [(0, 6)], "three records and three markers", 60)
    mirror = Mirror(new, site("standby")).create("t")
    assert_copied(mirror, "t")
    mirror.run("promote", "--force")
    assert values(mirror.copy, "t") == ["committed", "later"]


def test_a_topic_is_restored_into_other_racks(site):
    old, new = site("old", {"broker.rack": "a"}), site("new", {"broker.rack": "b"})
    create(old, "t", TIERED, "leader.racks=a")
    write(old, "t", "abc")
    old.wait_for_upload("t")
    old.end()
    assert "leader.racks=a is left out" in str(new.restore(old))
    assert values(new, "t") == list("abc")


def test_the_defaults_of_the_lost_cluster_stay_in_force(site):
    old, new = site("old", {"log.cleanup.policy": "compact", "log.message.timestamp.after.max.ms": 200_000_000}), site("new")
    create(old, "t")
    old.put("t", {"a": "1", "b": "2"})
    old.put("t", {"a": None})
    old.wait_for_upload("t")
    old.end()
    new.restore(old)
    assert configs(new, "t").items() >= {"cleanup.policy": "compact", "message.timestamp.after.max.ms": "200000000"}.items()
    wait_until(new.objects, "the table gets a backup of its own", 60)
    shutil.rmtree(old.store)
    new.restart()
    assert new.table("t") == {"b": "2"}


def test_a_restored_user_logs_in_with_the_old_password(site, tmp_path):
    old, new = site("old", SETTINGS), site("new", SETTINGS)
    create(old, "t", TIERED)
    write(old, "t", "a")
    old.apus("user", "create", "alice", "--mechanism", "SCRAM-SHA-256", "--new-password-file", "-", input="only-alice-knows")
    old.acl("add", "alice", "read", "--topic", "t")
    old.wait_for_upload("t")
    wait_until(lambda: new.restore(old, "--preview")["acls"], "the ACL is backed up", 60)
    assert new.restore(old)["users"] == ["alice"] and b"only-alice-knows" not in (old.store / "catalog").read_bytes()
    new.brokers = new.nodes
    add_sasl_listeners(new).restart()
    login = token_config(tmp_path, {"id": "alice", "hmac": "only-alice-knows"}, option="")
    assert apus("topic", "list", "--bootstrap", new.nodes[1].sasl_address, "--command-config", login).stdout.split().count("t") == 1


def test_a_repeated_restore_does_not_bring_back_revoked_rights(site):
    old, new = site("old", SETTINGS), site("new", SETTINGS)
    create(old, "t", TIERED)
    old.apus("user", "create", "alice", "--new-password-file", "-", input="secret")
    old.acl("add", "alice", "read", "--topic", "t")
    wait_until(lambda: new.restore(old, "--preview")["acls"], "the ACL is backed up", 60)
    new.restore(old)
    new.apus("user", "delete", "alice")
    new.acl("remove", "alice", "read", "--topic", "t")
    for options, is_back in ([], False), (["--topic", "t"], False), (["--rights-again"], True):
        new.restore(old, *options)
        assert ["alice" in new.apus(kind, "list").stdout for kind in ("user", "acl")] == [is_back] * 2


def test_groups_miss_no_new_record_of_a_topic_without_a_backup(site):
    old, new = site("old"), site("new")
    create(old, "jobs")
    write(old, "jobs", "ab")
    old.configure_group("workers", EARLIEST)
    old.work("ab")
    old.configure_group("workers", {"share.auto.offset.reset": "latest"})
    commit(old, "billing", "jobs", 2)
    wait_until(lambda: len(new.restore(old, "--preview")["groups"]) == 2, "the groups are backed up", 60)
    new.restore(old)
    write(new, "jobs", "cde")
    new.work("cde")
    assert committed(new, "billing", "jobs").offset == 0


def test_a_restore_refuses_a_cluster_with_other_schemas(site):
    old, new = site("old"), site("new")
    create(old, "orders", TIERED)
    for revision, cluster in enumerate([old, new]):
        serde("AVRO", cluster.registry, revision=revision).write("orders", 0)
    old.wait_for_upload("_schemas")
    assert "has schemas of its own" in new.apus("cluster", "restore", "--from", old.url, check=False).stderr
    assert "orders" not in new.apus("topic", "list").stdout


def test_lost_directories_do_not_pass_for_empty_ones(site, tmp_path):
    old, new = site("old"), site("new")
    create(old, "t", COMPACTED)
    old.put("t", {"a": "1"})
    old.wait_for_upload("t")
    commit(old, "billing", "t", 1)
    wait_until(lambda: b"offsets/0" in (old.store / "catalog").read_bytes(), "the catalog lists the positions", 60)
    (tmp_path / "copy").mkdir()
    shutil.copy(old.store / "catalog", tmp_path / "copy")
    errors = new.restore(SimpleNamespace(url=f"file://{tmp_path}/copy"), check=False)["errors"]
    assert "its manifest is missing" in errors[0] and "offsets/0 is missing" in errors[1]
    (old.store / "offsets/0").unlink()
    wait_until((old.store / "offsets/0").exists, "the positions are written again", 60)


def test_added_partitions_start_empty_and_missing_objects_are_reported(site):
    old, new = site("old"), site("new")
    create(old, "t", TIERED)
    for start, end in (0, 300), (300, 400):
        write(old, "t", numbers(start, end))
        old.wait_for_upload("t")
    new.restore(old)
    for cluster in old, new:
        cluster.apus("topic", "alter", "t", "--partitions", 2)
        write(cluster, "t", "x", partition=1)
        cluster.wait_for_upload("t")
    assert ranges(new, "t") == [(0, 400), (0, 1)]

    old.end()
    for path in old.objects():
        if int(path.name[:20]) < 300:
            path.unlink()
    new.restart()
    assert new.wait_for_report("restored objects are gone") == 1
    (topic,) = site("third").restore(new, "--preview", check=False)["topics"]
    assert (topic["records"], topic["missingRecords"]) == (101, 300)
    assert new.apus("consume", "t", "--from-beginning", "--exit-at-end", "--timeout", "2s", check=False, timeout=60).returncode == 1


def test_a_backup_of_the_third_release_names_what_it_lacks(site, tmp_path):
    subprocess.run(["tar", "-xf", third_release.ARCHIVE, "-C", tmp_path], check=True)
    new = site("new")
    report = new.restore(SimpleNamespace(url=f"file://{tmp_path}/bucket"), "--config", "retention.ms=-1")
    assert {gap["kind"] for gap in report["notCarried"]} >= {"records", "schemas", "share-state", "users"}
    assert values(new, "tiered") == third_release.TIERED[: third_release.FIRST_LOCAL]
    assert int.from_bytes(serde("AVRO", new.registry).write("orders", 0)[0][1:5]) > 100_000


def test_a_compacted_backup_needs_bounded_memory_and_rests_with_its_topic(site):
    cluster, value, peaks = site("a"), os.urandom(100_000), []
    producer = Producer(client(cluster))
    for topic, count in ("small", 600), ("large", 3_000):
        create(cluster, topic, COMPACTED, "remote.log.copy.disable=true", "flush.policy=os", "segment.compression=none")
        for key in numbers(count):
            producer.produce(topic, value, key)
            assert key[-1] != "9" or producer.flush(60) == 0
        cluster.configure(topic, "remote.log.copy.disable=false")
        cluster.wait_for_upload(topic)
        with open(f"/proc/{cluster.nodes[1].pid}/status") as status:
            peaks += [int(line.split()[1]) for line in status if line.startswith("VmHWM")]
    assert peaks[1] - peaks[0] < 60_000, f"240 MB more raised the peak from {peaks[0]} to {peaks[1]} KiB"
    before = cluster.objects()
    cluster.restart()
    # Thirty task intervals.
    time.sleep(3)
    assert cluster.objects() == before
    cluster.end()
    shutil.rmtree(cluster.store.parent)
