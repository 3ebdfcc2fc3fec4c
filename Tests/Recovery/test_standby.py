"""What a mirror carries besides records, and what a promotion and a reversal leave alone."""

import json
import os
import time

import pytest
from confluent_kafka import Consumer

from Harness.mirror import Mirror
from Harness.share_groups import EARLIEST
from Harness.waiting import wait_until
from recovery_site import AUTHORIZER, COMPACTED, ONLY_REMOTE, numbers
from Tests.Mirrors.sites import assert_copied, caught_up, commit, committed, configs, create, ranges, read, transactional, values, write
from Tests.Schemas.serializers import serde

EAGER = (COMPACTED, "segment.ms=1", "min.cleanable.dirty.ratio=0")


@pytest.fixture
def mirror(site):
    return Mirror(site("a", AUTHORIZER | {"log.message.timestamp.after.max.ms": 200_000_000}), site("b", AUTHORIZER))


def reverse(mirror, *options):
    back = Mirror(mirror.copy, mirror.source, "back").create(".*", *options)
    back.run("reverse")
    return back


def compact(cluster, is_done, filler=lambda: "filler"):
    """Rolls the segments of the topic `t` until `is_done` with its keys."""

    def attempt():
        cluster.put("t", {filler(): "x"})
        return is_done([(offset, key.decode()) for _, offset, _, key, *_ in read(cluster, "t")])

    wait_until(attempt, "compaction", 60)


def deleted_from(preview):
    return {line.split()[0]: int(line.split()[2]) for line in preview.splitlines() if line.endswith("diverged")}


def test_groups_and_defaults_are_carried_and_deletions_follow(mirror):
    source, copy, groups = mirror.source, mirror.copy, ["facturación", "請求", "retired"]
    create(source, "t")
    write(source, "t", "abc")
    for group in groups:
        commit(source, group, "t", 2)
    source.apus("quota", "set", "--user", "shop", "producer_byte_rate=5000000")
    mirror.create("t")
    wait_until(lambda: "retired" in copy.apus("group", "list").stdout and "shop" in copy.apus("quota", "list").stdout, "both follow", 60)
    source.apus("group", "delete", "retired")
    source.apus("quota", "delete", "--user", "shop")
    mirror.promote()
    assert [committed(copy, group, "t").offset for group in groups] == [2, 2, -1001]
    assert "shop" not in copy.apus("quota", "list").stdout
    copy.apus("produce", "t", "--json", input=f'{{"value": "tomorrow", "ts": {int(time.time() + 86_400) * 1000}}}')


def test_a_queue_goes_through_a_failover_and_a_resync(mirror):
    source, copy = mirror.source, mirror.copy
    create(source, "jobs")
    source.configure_group("workers", EARLIEST)
    write(source, "jobs", numbers(30))
    source.work(numbers(30), leaving=["7"])
    write(source, "jobs", numbers(30, 100))
    mirror.create("jobs").promote()
    assert copy.json("group", "config", "workers") == source.json("group", "config", "workers")
    write(source, "jobs", ["stray"] * 5)
    source.work(["7", *numbers(30, 100), "stray"])
    copy.work(["7", *numbers(30, 100)])
    write(copy, "jobs", numbers(100, 110))
    back = reverse(mirror)
    back.wait("jobs", "cause", ["diverged"])
    back.run("resync", "--execute")
    back.promote()
    source.work(numbers(100, 110))


def test_a_quick_failback_waits_for_the_members_from_before_the_outage(mirror):
    source, copy = mirror.source, mirror.copy
    create(source, "t")
    write(source, "t", "abc")
    commit(source, "g", "t", 1)
    mirror.create("t").promote()
    commit(copy, "g", "t", 3)
    # A static member does not leave its group when it closes.
    static = {"group.id": "g", "group.instance.id": "a", "session.timeout.ms": 8000, "enable.auto.commit": False}
    member = Consumer({"bootstrap.servers": source.bootstrap} | static)
    member.subscribe(["t"])
    wait_until(lambda: member.poll(0.2) is not None, "the member reads", 60)
    member.close()
    reverse(mirror).promote()
    assert committed(source, "g", "t").offset == 3


def test_a_queue_reads_an_added_partition_from_its_start(mirror):
    source = mirror.source
    create(source, "jobs")
    source.configure_group("workers", EARLIEST)
    write(source, "jobs", ["first"])
    source.work(["first"])
    source.configure_group("workers", {"share.auto.offset.reset": "latest"})
    source.apus("topic", "alter", "jobs", "--partitions", 2)
    write(source, "jobs", numbers(100), partition=1)
    assert [row["lag"] for row in source.json("group", "describe", "workers")["offsets"]] == [0, 100]
    mirror.create("jobs").promote()
    for cluster in source, mirror.copy:
        cluster.work(numbers(100))


def test_the_source_has_no_say_over_the_rights_of_a_promoted_topic(mirror):
    source, copy = mirror.source, mirror.copy
    for topic in "moved", "staying":
        create(source, topic)
    for user in "application", "revoked":
        source.acl("add", user, "write", "--topic", "moved")
    source.acl("add", "reader", "read", "--group", "billing")
    mirror.create(".*", "--acls").promote("moved")
    source.acl("remove", "application", "write", "--topic", "moved")
    source.acl("remove", "reader", "read", "--group", "billing")
    copy.acl("remove", "revoked", "write", "--topic", "moved")
    source.acl("add", "latest", "write", "--topic", "staying")
    wait_until(lambda: "latest" in copy.apus("acl", "list").stdout, "the other topic's rights follow", 60)
    assert {acl["principal"] for acl in copy.json("acl", "list")} == {"User:application", "User:reader", "User:latest"}
    reverse(mirror, "--acls")
    wait_until(lambda: "revoked" not in source.apus("acl", "list").stdout, "the revocation reaches the former source", 60)


def test_promotion_stops_for_what_is_not_carried(mirror):
    source = mirror.source
    create(source, "t")
    source.apus("user", "create", "alice", "--new-password-file", "-", input="secret")
    source.acl("add", "alice", "read", "--topic", "t")
    serde("AVRO", source.registry).write("t", 0)
    mirror.create("t")
    assert "--accept acls,schemas,users" in mirror.promote(check=False).stderr
    assert {gap["kind"] for gap in mirror.status()["notCarried"]} == {"acls", "schemas", "users"}
    for done in mirror.run("verify"), mirror.run("promote", "--preview"), mirror.copy.apus("cluster", "status"):
        assert "Not carried: users" in done.stdout + done.stderr
    assert mirror.promote("--accept", "everything", check=False).returncode == 64
    assert "--accept users" in mirror.promote("--accept", "ACLs,schemas", check=False).stderr
    mirror.copy.apus("user", "create", "alice", "--new-password-file", "-", input="secret")
    mirror.promote("--accept", "acls,schemas")


def test_a_reversal_keeps_history_and_drops_only_its_own_abort_marker(mirror):
    source, copy = mirror.source, mirror.copy
    create(source, "t", *ONLY_REMOTE, "retention.ms=-1")
    write(source, "t", numbers(1_000))
    producer = transactional(source, "shop")
    producer.begin_transaction()
    producer.produce("t", "undecided")
    producer.flush()
    caught_up(mirror.create("t"), "t")
    wait_until(lambda: "Tiered only on the source" in mirror.run("status", check=False).stdout, "the note on the backup", 60)
    mirror.run("promote", "--force")
    producer.abort_transaction()
    wait_until(lambda: ranges(source, "t") == [(0, 1_002)], "the abort marker", 60)
    source.wait_until_only_remote("t")
    write(copy, "t", numbers(1_000, 1_010))
    copy.configure("t", "retention.bytes=100000")
    copy.apus("topic", "delete-records", "t", "--before-offset", 910)
    back = reverse(mirror)
    back.wait("t", "endOffset", [1_012])
    source.restart()
    back.promote()
    assert values(source, "t") == numbers(1_010) and configs(source, "t")["retention.bytes"] == "-1"


def test_a_deleted_topic_does_not_return_while_both_mirrors_exist(mirror):
    source = mirror.source
    create(source, "t")
    write(source, "t", "ab")
    mirror.create(".*").promote()
    back = reverse(mirror)
    back.promote()
    mirror.run("reverse")
    source.apus("topic", "delete", "t")
    wait_until(lambda: back.status()["notes"] == ["Deleted here, and not copied again: t"], "the mirror notices", 60)
    create(source, "t")
    write(source, "t", "c")
    assert (values(source, "t"), values(mirror.copy, "t")) == (["c"], ["a", "b"])


def test_promotion_names_the_resync_that_it_needs(mirror):
    create(mirror.source, "t")
    write(mirror.source, "t", "a")
    caught_up(mirror.create("t"), "t")
    mirror.run("pause")
    write(mirror.source, "t", "bcd")
    mirror.source.apus("topic", "delete-records", "t", "--before-offset", 3)
    mirror.run("resume")
    mirror.wait("t", "cause", ["records-deleted"])
    assert "Run `apus mirror resync m` first" in mirror.promote(check=False, timeout=60).stderr
    mirror.run("resync", "--execute")
    mirror.promote()
    assert values(mirror.copy, "t") == ["d"]


def test_a_copy_without_local_records_notices_a_rewritten_source(mirror):
    source, copy = mirror.source, mirror.copy
    create(source, "t")
    write(source, "t", numbers(50))
    caught_up(mirror.create("t"), "t")
    copy.configure("t", *ONLY_REMOTE)
    with source.rolled_back():
        write(source, "t", ["old"] * 50)
        caught_up(mirror, "t")
        copy.wait_until_only_remote("t")
        copy.end()
    write(source, "t", ["new"] * 50)
    copy.restart()
    mirror.wait_for_problem("offsets 50 to 99")
    assert mirror.promote(check=False).returncode == copy.apus("doctor", check=False).returncode == 1
    mirror.run("pause")
    assert "t-0 cannot be copied again now" in mirror.run("resync", "--execute", check=False).stderr
    mirror.run("resume")
    mirror.run("resync", "--execute")
    assert_copied(mirror, "t")


def test_resynced_records_do_not_count_as_uploaded(mirror):
    source, copy = mirror.source, mirror.copy
    create(source, "t", COMPACTED)
    source.put("t", {"kept": "x"})
    mirror.create("t")
    with source.rolled_back():
        source.put("t", {"old": "x"})
        caught_up(mirror, "t")
        copy.wait_for_upload("t")
        copy.end()
    source.put("t", {"new": "x"})
    copy.restart({"remote.log.manager.task.interval.ms": 5_000})
    copy.configure("t", "remote.log.upload.interval.ms=600000")
    mirror.wait("t", "cause", ["diverged"])
    copy.wait_for_upload("t")
    before = copy.objects()
    mirror.run("resync", "--execute")
    caught_up(mirror, "t")
    (row,) = copy.json("topic", "describe", "t")[0]["partitions"]
    directories = {path.parent for path in before}
    has_uploaded = any(path.parent in directories for path in copy.objects().keys() - before.keys())
    assert row["endOffset"] == 2 and (has_uploaded or row["tiering"]["uploadedEndOffset"] < 2)


def test_a_copy_notices_a_rewritten_source_that_has_compacted_since(mirror):
    source, copy = mirror.source, mirror.copy
    create(source, "t", *EAGER)
    source.put("t", {"kept": "x"})
    mirror.create("t")
    with source.rolled_back():
        source.put("t", {"phantom": "x"})
        caught_up(mirror, "t")
        copy.end()
    # A new leader epoch, as after an unclean election.
    source.restart()
    compact(source, lambda keys: keys[1][0] > 2)
    copy.restart()
    mirror.wait("t", "cause", ["diverged"])
    mirror.run("resync", "--execute")
    mirror.promote()
    assert copy.table("t") == source.table("t")


@pytest.mark.parametrize("restarts", [False, True])
def test_a_forced_promotion_names_a_table_that_lacks_replaced_values(mirror, restarts):
    source, copy = mirror.source, mirror.copy
    create(source, "t", *EAGER)
    source.put("t", {"key": "first"})
    caught_up(mirror.create("t", "--throttle", "20000"), "t")
    mirror.run("pause")
    source.put("t", {"key": "second"})
    written = time.time() * 1000
    for key in numbers(8):
        source.put("t", {key: os.urandom(200_000).hex()})
    source.put("t", {"key": "third"})
    compact(source, lambda keys: keys[0][0] == 2)
    mirror.run("resume")
    wait_until(lambda: "0" in copy.table("t"), "the gap is copied", 60)
    source.end()
    if restarts:
        copy.restart()
    warning = "t is compacted and not known to have caught up, so keys can be missing or old in partition 0"
    wait_until(lambda: warning in mirror.run("promote", "--preview").stderr, "the preview names it", 20)
    done = mirror.run("promote", "--force", "--json")
    (row,) = json.loads(done.stdout)
    assert copy.table("t")["key"] == "first" and warning in done.stderr
    assert row["completeUntilMs"] is None if restarts else row["completeUntilMs"] < written


def test_missed_tombstones_are_reported(mirror):
    source = mirror.source
    create(source, "t", *EAGER, "delete.retention.ms=500")
    source.put("t", {"kept": "x", "deleted": "x"})
    caught_up(mirror.create("t"), "t")
    mirror.run("pause")
    source.put("t", {"deleted": None})
    compact(source, lambda keys: "deleted" not in dict(keys).values())
    mirror.run("resume")
    mirror.wait("t", "cause", ["tombstones-missed"])
    assert "may lack tombstones" in mirror.promote(check=False, timeout=60).stderr
    source.configure("t", "delete.retention.ms=600000")
    wait_until(lambda: configs(mirror.copy, "t")["delete.retention.ms"] == "600000", "the config follows", 60)
    mirror.run("resync", "--execute")
    mirror.promote()
    assert mirror.copy.table("t") == source.table("t")


def test_a_resync_brings_back_the_values_that_lost_records_had_replaced(site):
    mirror = Mirror(site("a", count=3), site("b"))
    source = mirror.source
    create(source, "t", *EAGER)
    source.put("t", {"overwritten": "kept"})
    source.put("t", {"other": "x"})
    caught_up(mirror.create(".*"), "t")
    mirror.run("promote", "--force")
    source.put("t", {"overwritten": "lost"})
    compact(source, lambda keys: (0, "overwritten") not in keys)
    back = reverse(mirror)
    back.wait("t", "cause", ["diverged"])
    assert "copies the whole partition again" in back.run("status", check=False).stdout
    preview = back.run("resync").stdout
    assert deleted_from(preview) == {"t": 0} and "t-0 is emptied first" in preview
    back.run("pause")
    assert "apus mirror resume back" in back.run("resync", "--execute", check=False).stderr
    back.run("resume")
    back.source.end()
    assert "The source does not respond" in back.run("resync", "--execute", check=False).stderr
    assert source.table("t")["other"] == "x"
    back.source.restart()
    before = source.table("t")
    saved = back.run("resync", "--execute").stdout.split(" record(s) in ")[1].split(". ")[0]
    assert source.table(saved) == before and before["overwritten"] == "lost"
    assert_copied(back, "t")
    source.wait_replicated("t")
    source.nodes[source.leader("t", 0)].stop()
    assert source.table("t") == {"overwritten": "kept", "other": "x"}


def test_compaction_waits_for_a_resync_so_that_its_preview_holds(mirror):
    source = mirror.source
    for topic, count in {"table": 2, "other": 3}.items():
        create(source, topic, *EAGER, "min.compaction.lag.ms=3600000", "max.compaction.lag.ms=3600000")
        for _ in range(count):
            source.put(topic, {"key": "kept"})
    caught_up(mirror.create(".*"), "table")
    caught_up(mirror, "other")
    mirror.run("promote", "--force")
    for topic in ["table", "other"] * 3:
        source.put(topic, {"key": "lost"})
    back = reverse(mirror)
    for topic in "table", "other":
        back.wait(topic, "cause", ["diverged"])
    before = read(source, "table")
    source.configure("table", "min.compaction.lag.ms=0")
    create(source, "t", *EAGER)
    compact(source, lambda keys: keys[0][0] > 2)
    assert read(source, "table") == before
    assert deleted_from(back.run("resync").stdout) == {"table": 2, "other": 3}
    status = back.run("status", check=False).stdout
    assert "offsets 2 to 4" in status and "offsets 3 to 5" in status
    back.run("resync", "--execute")
    for _ in range(3):
        mirror.copy.put("table", {"key": "new"})
    wait_until(lambda: read(source, "table")[0][1] > 0, "compaction goes on", 60)


def test_an_unclean_election_brings_back_the_values_that_lost_records_had_replaced(site):
    cluster = site("a", {"remote.log.storage.system.enable": "false"}, count=3)
    cluster.apus("topic", "create", "t", "--replica-assignment", "1:2", *(f"--config={each}" for each in (*EAGER, "min.insync.replicas=1")))
    for key in "overwritten", "other":
        cluster.put("t", {key: "kept"})
    cluster.nodes[2].stop()
    cluster.put("t", {"overwritten": "lost"})
    compact(cluster, lambda keys: keys[0][0] > 0)
    cluster.nodes[1].kill()
    cluster.nodes[2].start()
    wait_until(lambda: cluster.leader("t", 0) is None, "no leader", 60)
    cluster.apus("cluster", "elect", "--unclean", "--topic", "t")
    cluster.start(1)
    cluster.wait_healthy()
    cluster.nodes[2].stop()
    assert cluster.table("t") == {"overwritten": "kept", "other": "kept"}


def test_a_reversed_table_that_has_missed_a_tombstone_says_so(mirror):
    create(mirror.source, "t", *EAGER, "delete.retention.ms=100")
    for key in "deleted", "kept":
        mirror.source.put("t", {key: "x"})
    caught_up(mirror.create(".*"), "t")
    mirror.run("promote", "--force")
    mirror.copy.put("t", {"deleted": None})
    compact(mirror.copy, lambda keys: all(key != "deleted" for _, key in keys))
    # The records arrive long before the source's configs.
    back = reverse(mirror, "--interval", "1m")
    back.wait("t", "cause", ["tombstones-missed"])


def test_records_that_only_the_former_source_has_do_not_make_it_complete(mirror):
    create(mirror.source, "t")
    write(mirror.source, "t", "a")
    caught_up(mirror.create("t"), "t")
    mirror.run("promote", "--force")
    write(mirror.copy, "t", ["never copied"])
    write(mirror.source, "t", ["later"])
    back = reverse(mirror)
    back.wait("t", "cause", ["diverged"])
    for option in "--preview", "--force":
        assert json.loads(back.run("promote", option, "--json").stdout)[0]["completeUntilMs"] is None
