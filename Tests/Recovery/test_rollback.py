"""Disks that were rolled back repeat offsets and leader epochs. Earlier uploads never pass for the new records."""

import re
import shutil
import subprocess

import pytest
from confluent_kafka import TopicPartition

from Harness.waiting import wait_until
from recovery_site import COMPACTED, ONLY_REMOTE, TIERED, numbers, register
from Tests.Mirrors.sites import consumer, create, transactional, values, write

INTERVAL = "remote.log.manager.task.interval.ms"


def snapshot(cluster):
    for node in cluster.nodes.values():
        node.pause()
    for node in cluster.nodes.values():
        shutil.copytree(node.data, node.data.with_suffix(".saved"))
    for node in cluster.nodes.values():
        node.resume()


def roll_back(cluster):
    cluster.end()
    for node in cluster.nodes.values():
        subprocess.run(["rsync", "--archive", "--checksum", "--delete", f"{node.data.with_suffix('.saved')}/", node.data], check=True)


@pytest.mark.parametrize("count", [15, 30, 45])
def test_a_rollback_that_the_catalog_does_not_show_loses_no_new_record(site, tmp_path, count):
    def go_on(value, amount):
        cluster.restart({"remote.storage.url": f"file://{tmp_path}/elsewhere", INTERVAL: 3_600_000} if value == "new" else {})
        write(cluster, "t", [value] * amount)
        cluster.put("table", {value: "value"})

    cluster = site("a")
    create(cluster, "t", *ONLY_REMOTE)
    create(cluster, "table", COMPACTED)
    write(cluster, "t", numbers(100))
    cluster.put("table", {"first": "value"})
    cluster.wait_until_only_remote("t")
    cluster.wait_for_upload("table")
    catalog = (cluster.store / "catalog").read_bytes()
    snapshot(cluster)
    go_on("lost", 30)
    cluster.wait_for_upload("t", "table")
    roll_back(cluster)
    (cluster.store / "catalog").write_bytes(catalog)
    go_on("new", count)
    cluster.restart({"remote.storage.url": cluster.url, INTERVAL: 100})
    cluster.wait_until_only_remote("t")
    assert values(cluster, "t") == numbers(100) + ["new"] * count
    cluster.wait_for_upload("table")
    cluster.wait_for_report("that their logs have lost")
    new = site("new")
    new.restore(cluster)
    assert values(new, "t") == values(cluster, "t") and new.table("table") == {"first": "value", "new": "value"}


@pytest.mark.parametrize("is_set_aside", [False, True])
def test_a_rollback_that_looks_like_a_crash_reuses_no_schema_id(site, is_set_aside):
    cluster = site("a")
    first = register(cluster, 0)
    cluster.wait_for_upload("_schemas")
    cluster.restart()
    assert register(cluster, 1) == first + 1
    cluster.wait_for_upload("_schemas")
    catalog = (cluster.store / "catalog").read_bytes()
    snapshot(cluster)
    lost = register(cluster, 2)
    cluster.wait_for_upload("_schemas")
    roll_back(cluster)
    (cluster.store / "catalog").write_bytes(catalog)
    cluster.restart({} if is_set_aside else {INTERVAL: 3_600_000})
    if is_set_aside:
        cluster.wait_for_report("that their logs have lost")
    new = register(cluster, 3)
    assert new > lost
    cluster.restart({INTERVAL: 100})
    cluster.wait_for_report("that their logs have lost")
    assert register(cluster, 4) == new + 1


def test_a_rollback_to_before_the_first_schema_reuses_no_id(site):
    cluster = with_snapshot(site("a", count=3), TIERED)
    lost = register(cluster, 0)
    cluster.wait_for_upload("_schemas")
    roll_back(cluster)
    cluster.restart()
    status = ("cluster", "status")
    wait_until(lambda: re.search("does not know: _schemas|two clusters", cluster.apus(*status, check=False).stdout), "it is reported", 60)
    assert register(cluster, 1) > lost


def claim(cluster):
    cluster.wait_for_report("two clusters from the same disks")
    return cluster.apus("cluster", "bucket", "claim", "--force").stderr


def with_snapshot(cluster, *configs):
    create(cluster, "t", *configs)
    cluster.put("t", {number: number for number in numbers(100)})
    cluster.wait_for_upload("t")
    snapshot(cluster)
    return cluster


@pytest.mark.parametrize("fate", ["deleted", "outdated"])
def test_uploads_that_were_set_aside_do_not_return_with_a_manifest(site, fate):
    cluster = with_snapshot(site("a"), *ONLY_REMOTE)
    cluster.restart()
    write(cluster, "t", ["lost"] * 30)
    cluster.wait_for_upload("t")
    (manifest,) = cluster.store.glob("topics/*/0/manifest")
    old = manifest.read_bytes()
    roll_back(cluster)
    cluster.restart()
    claim(cluster)
    cluster.wait_for_report("that their logs have lost")
    write(cluster, "t", ["new"] * 30)
    cluster.wait_until_only_remote("t")
    cluster.end()
    before = set(cluster.objects())
    manifest.unlink()
    if fate == "outdated":
        manifest.write_bytes(old)
        new = site("new")
        assert "has later objects that are not restored" in str(new.restore(cluster)) and values(new, "t") == numbers(100)
    cluster.restart()
    write(cluster, "t", ["last"])
    cluster.wait_until_only_remote("t")
    assert values(cluster, "t") == numbers(100) + ["new"] * 30 + ["last"] and before < set(cluster.objects())


@pytest.mark.parametrize("configs", [ONLY_REMOTE, [TIERED], [COMPACTED]])
def test_later_uploads_stay_although_the_manifest_is_gone_too(site, configs):
    cluster = with_snapshot(site("a"), *configs)
    earlier = set(cluster.objects())
    cluster.restart()
    cluster.put("t", {"lost": "lost"})
    cluster.wait_for_upload("t")
    roll_back(cluster)
    later = set(cluster.objects()) - earlier
    next(cluster.store.glob("topics/*/0/manifest")).unlink()
    cluster.restart()
    cluster.wait_for_upload("t")
    assert "t-0: up to 1 uploaded offset" in claim(cluster)
    cluster.put("t", {"new": "new"})
    cluster.wait_for_upload("t")
    assert later and later < set(cluster.objects()) and values(cluster, "t") == [*numbers(100), "new"]


@pytest.mark.parametrize("commits", [False, True])
def test_a_transaction_that_was_open_in_the_snapshot_has_its_new_outcome(site, commits):
    cluster = site("a")
    create(cluster, "t", *ONLY_REMOTE)
    write(cluster, "t", numbers(100))
    cluster.wait_until_only_remote("t")
    producer = transactional(cluster, "x")
    producer.begin_transaction()
    producer.produce("t", "open")
    assert producer.flush(60) == 0
    write(cluster, "t", ["plain"])
    snapshot(cluster)
    # A second producer aborts it.
    first, second = (lambda: transactional(cluster, "x"), lambda: producer.commit_transaction(60))[:: 1 if commits else -1]
    first()
    cluster.wait_until_only_remote("t")
    roll_back(cluster)
    cluster.restart()
    cluster.wait_for_report("that their logs have lost")
    second()
    write(cluster, "t", ["last"])
    cluster.wait_until_only_remote("t")
    new = site("new")
    new.restore(cluster)
    assert values(cluster, "t") == values(new, "t") == numbers(100) + ["open"] * commits + ["plain", "last"]


def roll_back_and_forth(cluster, directory):
    """Returns the objects that were uploaded in between."""
    cluster.end()
    real, before = shutil.copytree(cluster.nodes[1].data, directory / "real"), set(cluster.store.rglob("*.zst"))
    roll_back(cluster)
    cluster.restart()
    write(cluster, "t", ["other"] * 30)
    cluster.wait_for_upload("t")
    cluster.end()
    shutil.rmtree(cluster.nodes[1].data)
    real.rename(cluster.nodes[1].data)
    cluster.restart()
    return set(cluster.store.rglob("*.zst")) - before


def test_undoing_a_rollback_serves_no_other_records_and_the_manual_brings_the_own_back(site, tmp_path):
    cluster = with_snapshot(site("a"), *ONLY_REMOTE)
    write(cluster, "t", ["real"] * 30)
    cluster.wait_until_only_remote("t")
    later = roll_back_and_forth(cluster, tmp_path)
    with consumer(cluster) as reader:
        reader.assign([TopicPartition("t", 0, 100)])
        assert not [record for record in reader.consume(1, 3) if not record.error()]
    cluster.end()
    (set_aside,) = cluster.store.rglob("set-aside")
    for path in set_aside, set_aside.with_name("manifest"), *later:
        path.unlink()
    cluster.restart()
    assert values(cluster, "t") == numbers(100) + ["real"] * 30 and "no longer be served" not in claim(cluster)


def test_undoing_a_rollback_keeps_the_local_records(site, tmp_path):
    cluster = with_snapshot(site("a"), TIERED)
    write(cluster, "t", ["real"] * 30)
    cluster.wait_for_upload("t")
    roll_back_and_forth(cluster, tmp_path)
    claim(cluster)
    cluster.configure("t", *ONLY_REMOTE)
    cluster.wait_until_only_remote("t")
    assert values(cluster, "t") == numbers(100) + ["real"] * 30


def test_no_replica_of_a_rolled_back_snapshot_deletes_new_records(site):
    cluster = site("a", count=3)
    create(cluster, "t", *ONLY_REMOTE)
    write(cluster, "t", numbers(100))
    cluster.wait_until_only_remote("t")
    snapshot(cluster)
    for _ in range(2):
        cluster.apus("cluster", "drain", cluster.leader("t", 0), "--leaders-only")
    write(cluster, "t", ["lost"] * 30)
    cluster.wait_until_only_remote("t")
    roll_back(cluster)
    cluster.restart({INTERVAL: 30_000})
    write(cluster, "t", ["new"] * 30)
    cluster.restart({INTERVAL: 100})

    def is_only_remote():
        cluster.apus("cluster", "bucket", "claim", "--force", check=False)  # Whether it asks for one depends on timing.
        return cluster.json("topic", "describe", "t")[0]["partitions"][0].get("tiering", {}).get("localStartOffset") == 130

    wait_until(is_only_remote, "local retention has emptied the log", 60)
    assert values(cluster, "t") == numbers(100) + ["new"] * 30


def test_a_copy_does_not_take_a_prefix_whose_catalog_was_deleted(site):
    cluster = site("a")
    create(cluster, "t", TIERED)
    write(cluster, "t", numbers(100))
    cluster.wait_for_upload("t")
    cluster.end()
    before = cluster.objects()
    (cluster.store / "catalog").unlink()
    cluster.restart()
    cluster.apus("topic", "delete-records", "t", "--before-offset", 100)
    assert cluster.wait_for_report("its catalog was deleted") == 1 and cluster.objects() == before


def test_batches_that_were_compacted_after_their_upload_are_still_the_same(site):
    cluster = site("a")
    create(cluster, "table", COMPACTED, "segment.ms=100", "min.cleanable.dirty.ratio=0", "remote.log.copy.disable=false")
    cluster.put("table", dict.fromkeys(numbers(50), "old"))
    cluster.wait_for_upload("table")
    cluster.configure("table", "remote.log.copy.disable=true")

    def is_compacted():
        cluster.put("table", {"49": "new"})
        return values(cluster, "table").count("old") == 49

    wait_until(is_compacted, "the last uploaded batch has lost a record", 60)
    cluster.restart()
    cluster.configure("table", "remote.log.copy.disable=false")
    cluster.wait_for_upload("table")
    assert "have lost" not in cluster.apus("cluster", "status").stdout and not list(cluster.store.glob("topics/*/*/set-aside"))
