"""Only a recorded decision deletes objects."""

import shutil
import time

import pytest

from Harness.apus_process import apus
from Harness.tiering import EARLIEST
from Harness.tiering import offset as list_offset
from Harness.waiting import wait_until
from recovery_site import COMPACTED, ONLY_REMOTE, TIERED, Site, numbers, register
from Tests.Mirrors.sites import commit, committed, create, values, write


def filled(cluster, topic="t"):
    create(cluster, topic, *ONLY_REMOTE)
    write(cluster, topic, numbers(100))
    cluster.wait_until_only_remote(topic)
    return cluster


def test_a_lost_metadata_disk_leaves_the_bucket_alone(site, tmp_path):
    old = filled(site("old", {"log.dirs": f"{tmp_path}/a,{tmp_path}/b"}))
    old.end()
    before = old.objects()
    shutil.rmtree(tmp_path / "a")
    apus("storage", "detach", tmp_path / "b")
    old.restart()
    create(old, "other", TIERED)
    assert old.wait_for_report("belongs to another cluster") == 1
    new = site("new")
    new.restore(old)
    assert old.objects() == before and values(new, "t") == numbers(100)


def test_two_clusters_from_the_same_disks_stop_until_one_claims_the_prefix(site, tmp_path):
    real = filled(site("real"))
    real.nodes[1].pause()
    shutil.copytree(real.nodes[1].data, tmp_path / "clone/node-1")
    real.nodes[1].resume()
    before, clone = real.objects(), Site(tmp_path / "clone", 1, {"remote.storage.url": real.url})
    try:
        clone.restart()
        clone.apus("topic", "delete", "t")
        assert [each.wait_for_report("two clusters from the same disks") for each in (real, clone)] == [1, 1]
        write(real, "t", ["100"])
        assert real.objects() == before
    finally:
        clone.end()
    real.apus("cluster", "bucket", "claim")
    real.wait_until_only_remote("t")
    real.wait_healthy()
    assert values(real, "t") == numbers(101)
    assert "no copy of this cluster" in real.apus("cluster", "bucket", "claim", check=False).stderr


def start_from(saved, cluster):
    """Restarts a single node on other disks, and waits for the dispute. Returns where its last disks are."""
    cluster.end()
    last = cluster.nodes[1].data.rename(saved.with_name(f"after-{saved.name}"))
    saved.rename(cluster.nodes[1].data)
    cluster.restart()
    cluster.wait_for_report("two clusters from the same disks")
    return last


def swap_for_copies(*nodes):
    """Gives stopped nodes copies of their directories, at the same paths."""
    for node in nodes:
        shutil.copytree(node.data.rename(node.data.with_suffix(".real")), node.data)


@pytest.mark.parametrize("count", [1, 3])
def test_a_copy_of_a_stopped_cluster_changes_no_object(site, count):
    cluster = filled(filled(site("a", count=count)), "u")
    cluster.end()
    before = cluster.objects()
    swap_for_copies(*cluster.nodes.values())
    cluster.restart()
    cluster.apus("topic", "delete", "t")
    cluster.apus("topic", "delete-records", "u", "--before-offset", 100)
    write(cluster, "u", ["test"])
    assert cluster.wait_for_report("two clusters from the same disks") == 1
    cluster.restart()
    cluster.wait_for_leaders("u")
    assert values(cluster, "u") == ["test"]
    assert cluster.wait_for_report("two clusters from the same disks") == 1
    cluster.end()
    assert cluster.objects() == before
    for node in cluster.nodes.values():
        shutil.rmtree(node.data)
        node.data.with_suffix(".real").rename(node.data)
    cluster.restart()
    cluster.wait_for_upload("t", "u")
    assert cluster.wait_for_report("two clusters from the same disks") == 1
    cluster.apus("cluster", "bucket", "claim")
    cluster.wait_healthy()
    assert values(cluster, "t") == values(cluster, "u") == numbers(100)


def test_a_claim_on_the_wrong_cluster_deletes_nothing_unasked(site):
    cluster = filled(site("a"))
    kept, everything = cluster.objects(), filled(cluster, "u").objects()
    cluster.end()
    swap_for_copies(cluster.nodes[1])
    cluster.restart()
    cluster.wait_for_report("two clusters from the same disks")
    cluster.apus("topic", "delete", "t")
    cluster.apus("topic", "delete-records", "u", "--before-offset", 100)
    refused = cluster.apus("cluster", "bucket", "claim", check=False)
    assert refused.returncode == 1 and "u-0: up to 100 uploaded offsets would be deleted" in refused.stderr
    assert cluster.objects() == everything
    cluster.apus("cluster", "bucket", "claim", "--force")
    cluster.wait_for_report("does not know: t")
    create(cluster, "later")
    wait_until(lambda: cluster.objects() == kept, "only the named records are deleted", 60)
    cluster.restore(cluster, "--topic", "t")
    assert values(cluster, "t") == numbers(100)


def test_a_claim_names_a_topic_that_was_tiered_after_the_backup(site, tmp_path):
    cluster = site("a")
    create(cluster, "t")
    cluster.end()
    saved = shutil.copytree(cluster.nodes[1].data, tmp_path / "saved")
    cluster.restart()
    cluster.configure("t", TIERED)
    write(cluster, "t", numbers(10))
    cluster.wait_for_upload("t")
    start_from(saved, cluster)
    refused = cluster.apus("cluster", "bucket", "claim", check=False)
    assert refused.returncode == 1 and "t: it is not tiered here" in refused.stderr


def test_claiming_back_names_what_a_forced_claim_gave_up(site, tmp_path):
    cluster = filled(site("a"))
    cluster.end()
    saved = shutil.copytree(cluster.nodes[1].data, tmp_path / "saved")
    cluster.restart()
    write(cluster, "t", ["real"] * 30)
    cluster.wait_until_only_remote("t")
    real = start_from(saved, cluster)
    cluster.apus("cluster", "bucket", "claim", "--force")
    write(cluster, "t", ["test"] * 30)
    cluster.wait_until_only_remote("t")
    start_from(real, cluster)
    refused = cluster.apus("cluster", "bucket", "claim", check=False)
    assert refused.returncode == 1 and "t-0: up to 30 uploaded offsets" in refused.stderr


@pytest.mark.parametrize("has_catalog", [True, False])
def test_old_disks_reuse_no_schema_id_before_their_claim(site, tmp_path, has_catalog):
    cluster = filled(site("a"))
    cluster.end()
    saved = shutil.copytree(cluster.nodes[1].data, tmp_path / "saved")
    cluster.restart()
    lost = register(cluster, 0)
    cluster.wait_for_upload("_schemas")
    cluster.end()
    if not has_catalog:
        (cluster.store / "catalog").unlink()
    cluster.nodes[1].settings["remote.log.manager.task.interval.ms"] = 3_600_000
    start_from(saved, cluster)
    assert register(cluster, 1) > lost


def test_old_disks_name_what_they_lack_and_reuse_no_schema_id(site, tmp_path):
    cluster = filled(site("a"))
    cluster.end()
    saved = shutil.copytree(cluster.nodes[1].data, tmp_path / "saved")
    cluster.restart()
    lost = register(filled(cluster, "late"), 0)
    write(cluster, "t", numbers(100, 130))
    cluster.wait_for_upload("t", "_schemas")
    start_from(saved, cluster)
    assert "t-0: up to 30 uploaded offsets would no longer be served" in cluster.apus("cluster", "bucket", "claim", check=False).stderr
    cluster.apus("cluster", "bucket", "claim", "--force")
    cluster.wait_for_report("t-0 that their logs have lost")
    assert register(cluster, 1) > lost
    restore = ("cluster", "restore", "--from", cluster.url, "--topic")
    assert "schemas that this cluster lost" in cluster.apus(*restore, "late").stdout
    assert "records that the source's log had lost" in site("new").apus(*restore, "t").stdout


@pytest.mark.parametrize("restarts_before, restarts_after", [(0, 0), (3, 0), (0, 2)])
def test_old_disks_keep_new_records_that_repeat_uploaded_offsets_and_epochs(site, tmp_path, restarts_before, restarts_after):
    def go_on(value, restarts):
        cluster.restart()
        write(cluster, "t", [value] * 30)
        cluster.put("table", {"key": value})
        for _ in range(restarts):
            cluster.restart()

    cluster = filled(site("a"))
    for table in "table", "idle":
        create(cluster, table, COMPACTED)
        cluster.put(table, {"first": "value"})
    commit(cluster, "g", "t", 50)
    cluster.end()
    saved = shutil.copytree(cluster.nodes[1].data, tmp_path / "saved")
    go_on("lost", restarts_before)
    commit(cluster, "g", "t", 130)
    filled(cluster, "late")
    cluster.put("table", {"later": "lost"})
    cluster.wait_for_upload("t", "table", "idle")
    cluster.end()
    shutil.rmtree(cluster.nodes[1].data)
    saved.rename(cluster.nodes[1].data)
    go_on("new", restarts_after)
    cluster.wait_for_report("two clusters from the same disks")
    time.sleep(1)  # Local retention gets its chance.
    assert values(cluster, "t") == numbers(100) + ["new"] * 30
    preview = cluster.apus("cluster", "bucket", "claim", check=False).stderr
    assert "t-0: up to 30 uploaded offsets" in preview and "idle" not in preview
    cluster.apus("cluster", "bucket", "claim", "--force")
    cluster.wait_until_only_remote("t")
    cluster.wait_for_upload("table", "idle")
    new = site("new")
    new.restore(cluster, "--topic", "t", "--topic", "table")
    assert values(cluster, "t") == values(new, "t") == numbers(100) + ["new"] * 30
    assert new.table("table") == {"first": "value", "key": "new"} and committed(new, "g", "t").offset == 50


def test_a_cluster_at_a_new_address_is_claimed_once(site):
    cluster = filled(site("a"))
    cluster.restart({"advertised.listeners": "PLAINTEXT://" + cluster.bootstrap.replace("127.0.0.1", "localhost")})
    cluster.wait_for_report("moved to other hosts")
    cluster.apus("cluster", "bucket", "claim")
    filled(cluster, "u").restart()
    assert values(filled(cluster, "v"), "t") == numbers(100)


def test_a_broker_that_stayed_confirms_those_that_moved(site):
    cluster = site("a", count=3)
    cluster.apus("topic", "create", "t", "--replica-assignment", "1,2,3", "--config", TIERED)
    cluster.put("t", dict.fromkeys(numbers(30), "old"))
    cluster.wait_for_upload("t")
    cluster.end()
    swap_for_copies(cluster.nodes[1], cluster.nodes[2])
    for node in 1, 2:
        cluster.nodes[node].spawn()
    cluster.wait_for_report("moved to other hosts")
    cluster.start(3)
    cluster.put("t", dict.fromkeys(numbers(30), "new"))
    cluster.wait_for_upload("t")
    cluster.wait_healthy()


def test_topics_that_an_old_disk_does_not_know_are_restored_or_discarded(site, tmp_path):
    cluster = filled(site("a"))
    cluster.end()
    saved = shutil.copytree(cluster.nodes[1].data, tmp_path / "saved")
    cluster.restart()
    kept = filled(cluster, "wanted").objects()
    everything = filled(cluster, "unwanted").objects()
    start_from(saved, cluster)
    cluster.apus("cluster", "bucket", "claim")
    cluster.wait_for_report("does not know: unwanted, wanted")
    assert "nothing was deleted" in cluster.apus("cluster", "bucket", "discard", "t", "--execute", check=False).stderr
    assert "Nothing was deleted" in cluster.apus("cluster", "bucket", "discard").stdout and cluster.objects() == everything
    cluster.restore(cluster, "--topic", "wanted")
    assert [row["topic"] for row in cluster.json("cluster", "bucket", "discard", "--execute")] == ["unwanted"]
    wait_until(lambda: set(cluster.store.glob("topics/*/*/*.zst")) == set(kept), "only the unwanted objects are deleted", 60)
    cluster.restart()
    assert values(cluster, "wanted") == values(cluster, "t") == numbers(100)


@pytest.mark.parametrize("config", [TIERED, COMPACTED])
def test_an_unclean_election_keeps_what_is_uploaded(site, config):
    cluster, rows = site("a", count=3), dict.fromkeys(numbers(492), "value")
    cluster.apus("topic", "create", "t", "--replica-assignment", "1:2", "--config", config, "--config", "min.insync.replicas=1")
    cluster.put("t", dict.fromkeys(numbers(100), "value"))
    cluster.nodes[2].stop()
    cluster.put("t", dict.fromkeys(numbers(100, 492), "value"))
    cluster.wait_for_upload("t")
    cluster.nodes[1].kill()
    cluster.nodes[2].start()
    wait_until(lambda: cluster.leader("t", 0) is None, "no leader", 60)
    (preview,) = cluster.json("cluster", "elect", "--unclean", "--topic", "t", "--preview")
    assert preview["remoteEndOffset"] == 492
    assert (0, True) in [(each["losesCommitted"], each["mayLoseMore"]) for each in preview["candidates"]]
    cluster.apus("cluster", "elect", "--unclean", "--topic", "t")
    cluster.put("t", {"new": "value"})
    assert cluster.table("t") == rows | {"new": "value"}
    cluster.start(1)
    cluster.wait_replicated("t")


def test_a_record_that_is_dated_ahead_does_not_stay_on_disk(site):
    cluster = site("a")
    create(cluster, "t", *ONLY_REMOTE)
    cluster.apus("produce", "t", "--json", input=f'{{"value": "early", "ts": {int(time.time() + 3_000) * 1000}}}')
    cluster.wait_until_only_remote("t")
    assert values(cluster, "t") == ["early"]


def test_deleted_records_stay_deleted_after_a_kill(site):
    cluster = site("a")
    create(cluster, "t")
    write(cluster, "t", numbers(10))
    cluster.apus("topic", "delete-records", "t", "--before-offset", 7)
    cluster.restart()
    assert values(cluster, "t") == numbers(7, 10) and list_offset(cluster.nodes[1], "t", EARLIEST) == 7
