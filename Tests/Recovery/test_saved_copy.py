"""A resync that copies a table again never leaves the source with the only copy."""

import os
import re
import subprocess
import time
from unittest.mock import ANY

import pytest
from confluent_kafka import Producer, ShareConsumer

from Harness.frame_relay import FrameRelay
from Harness.mirror import Mirror
from Harness.share_groups import EARLIEST
from Harness.waiting import wait_until
from recovery_site import AUTHORIZER, COMPACTED, TIERED, numbers
from test_standby import EAGER, compact, reverse
from Tests.Mirrors.sites import assert_copied, caught_up, client, commit, committed, consumer, create, ranges, read, transactional
from Tests.Shares.share_queue import take

DESCRIBE_LOG_DIRS, CLUSTER_AUTHORIZATION_FAILED = 35, 31
OPEN_UNLESS_RESERVED = AUTHORIZER | {"super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"}


def diverge(primary, standby):
    """Returns the mirror back to the primary, which has compacted `t` by a record that the standby lacks."""
    create(primary, "t", *EAGER)
    primary.put("t", {"key": "kept"})
    for key in numbers(4):
        primary.put("t", {key: os.urandom(200_000).hex()})
    mirror = Mirror(primary, standby).create(".*", "--replication-factor", 1)
    caught_up(mirror, "t")
    mirror.run("promote", "--force")
    primary.put("t", {"key": "lost"})
    # Distinct keys, so that a compaction which is still under way removes nothing.
    compact(primary, lambda keys: (0, "key") not in keys, filler=lambda: os.urandom(8).hex())
    back = reverse(mirror)
    back.wait("t", "cause", ["diverged"])
    return back


def saved_topics(cluster):
    return re.findall(r"__resync-\S+", cluster.apus("topic", "list").stdout)


@pytest.fixture
def back(site):
    return diverge(site("a"), site("b"))


def test_a_table_survives_the_loss_of_its_source_during_a_resync(back, site):
    copy, before = back.copy, back.copy.table("t")
    commit(copy, "readers", "t", 5)
    back.run("alter", "--throttle", "1000")
    back.run("resync", "--execute")
    back.source.end()
    copy.end()
    restored = site("c")
    assert "apus mirror recover" in str(restored.restore(copy))
    restored.apus("mirror", "recover", "t", "--execute", "--prefer", "saved", "--force")
    assert restored.table("t") == before
    assert "Nothing is left" in restored.apus("mirror", "recover", "t").stdout

    copy.restart()
    wait_until(lambda: "has not caught up" in back.run("status", check=False).stderr, "the advice", 30)
    # A promotion needs the leader and the group's coordinator.
    copy.wait_for_leaders("t")
    committed(copy, "readers", "t")
    assert "promote it first" in copy.apus("mirror", "recover", "t", check=False).stderr
    assert "run `apus mirror recover t`" in back.run("promote", "--force").stderr
    assert "Saved topics: __resync-" in copy.apus("mirror", "recover", "back", check=False).stderr
    assert "Nothing was changed" in copy.apus("mirror", "recover", "t").stdout
    assert "3" not in copy.table("t") and committed(copy, "readers", "t").offset == ranges(copy, "t")[0][1] < 5
    copy.put("t", {"2": "newer", "1": None})
    copy.configure("t", "max.message.bytes=1000")
    assert "MESSAGE_TOO_LARGE" in copy.apus("mirror", "recover", "t", "--execute", check=False).stderr
    copy.configure("t", "max.message.bytes=300000")
    copy.apus("mirror", "recover", "t", "--execute")
    del before["1"]
    assert copy.table("t") == before | {"2": "newer"} and not any(record[-2] for record in read(copy, "t"))
    assert "t-0: 0 key(s) written" in copy.apus("mirror", "recover", "t", "--execute").stdout
    assert "before you delete the mirror" in back.run("delete").stderr


def test_a_clock_does_not_make_a_partial_copy_pass_for_complete(site):
    mirror = Mirror(site("a"), site("b"))
    create(mirror.source, "t", COMPACTED)
    mirror.source.put("t", {"copied": "x"})
    create(mirror.copy, "__resync-1000-t")
    caught_up(mirror.create("t"), "t")
    mirror.run("pause")
    mirror.source.put("t", {"missing": "x"})
    mirror.wait("t", "lagRecords", [1])
    assert "Keep it: the new copy has not caught up" in mirror.run("status", check=False).stderr
    assert "run `apus mirror recover t`" in mirror.run("promote", "--force").stderr


def put(cluster, topic, partition, *records, timestamp=1_000):
    writer = Producer(client(cluster))
    for key, value, *origin in records:
        writer.produce(topic, value, key, partition, headers=[("apus.resync", each) for each in origin], timestamp=timestamp)
    assert writer.flush(60) == 0


@pytest.fixture
def promoted(site):
    """Partition 0 was promoted at offset 4 of 20, after a resync that found the logs equal up to 3 or 10. Partition 1 had caught up."""
    mirror = Mirror(site("a"), site("b"))
    create(mirror.source, "t", COMPACTED, partitions=2)
    put(mirror.source, "t", 0, ("older", "copied"), ("deleted", "copied"), ("same", "copied"), ("newer", "copied"))
    put(mirror.source, "t", 1, ("whole", "copied"))
    caught_up(mirror.create("t"), "t")
    mirror.run("promote", "--force")
    first, second = (f"__resync-{int(time.time() - age)}000-t" for age in (120, 60))
    for name in first, second:
        create(mirror.copy, name, "retention.ms=-1", partitions=2)
    put(mirror.copy, first, 0, ("missing", "first", "4,3,20"), ("newer", "saved", "5,3,20"))
    records = ("same", "copied", "2,2,20"), ("missing", "saved", "6,6,20"), ("older", "saved", "7,7,20"), ("deleted", None, "8,8,20")
    put(mirror.copy, second, 0, *records)
    put(mirror.copy, second, 1, ("whole", "saved", "1,1,1"), ("diverged", "saved", "2,1,1"))
    return mirror.copy


def recover(cluster, *options):
    return cluster.apus("mirror", "recover", "t", *options, check=False)


def save_again(cluster, *records):
    name = f"__resync-{int(time.time())}000-t"
    create(cluster, name, "retention.ms=-1", partitions=2)
    put(cluster, name, 0, *records)


def test_a_recovery_after_a_restore_keeps_a_later_write_with_an_old_timestamp(promoted, site):
    for name in saved_topics(promoted):
        promoted.configure(name, TIERED)
    promoted.wait_for_upload("t", *saved_topics(promoted))
    promoted.end()
    restored = site("c")
    restored.restore(promoted)
    put(restored, "t", 0, ("older", "client"))
    before, result = restored.table("t"), recover(restored, "--execute")
    assert restored.table("t") == before | {"missing": "saved", "diverged": "saved"}
    assert result.returncode == 1 and "undecided 'older': current at offset 4" in result.stdout and "can delete" not in result.stdout


def test_a_recovery_without_the_mirror_can_go_by_timestamps(promoted):
    promoted.apus("mirror", "delete", "m")
    put(promoted, "t", 0, (b"\xff\x00", "backdated"), timestamp=1)
    promoted.apus("produce", "t", "--json", input='{"partition": 0, "key": "older", "value": "client"}')
    save_again(promoted, (b"\xff\x00", "saved", "9,9,20"))
    report = recover(promoted, "--execute", "--prefer", "timestamp", "--partition", 0).stdout
    assert "replace undecided 0xff00:" in report and "--prefer chose 1 of these changes" in report
    table = {key: value for *_, key, _, value in read(promoted, "t")}
    assert (table[b"\xff\x00"], table[b"older"]) == (b"saved", b"client")


def test_a_raised_retention_does_not_let_deleted_keys_come_back(promoted):
    promoted.configure("t", *EAGER, "delete.retention.ms=1")
    put(promoted, "t", 0, ("missing", None))
    compact(promoted, lambda keys: "missing" not in [key for _, key in keys], filler=lambda: os.urandom(8).hex())
    promoted.configure("t", "delete.retention.ms=86400000")
    assert "would come back" in recover(promoted, "--execute").stderr and "missing" not in promoted.table("t")


@pytest.mark.parametrize(
    ("record", "current", "saved"),
    [
        pytest.param(("same", "saved", "9,0,20"), "copied", "saved", id="no common history is known"),
        pytest.param(("same", None, "9,0,20"), "copied", None, id="tombstone"),
        pytest.param(("missing", "stale", "5,5,20"), None, "saved", id="two resyncs disagree"),
    ],
)
def test_a_recovery_asks_if_it_cannot_tell_which_value_is_newer(promoted, record, current, saved):
    save_again(promoted, record)
    result = recover(promoted, "--execute")
    assert result.returncode == 1 and f"undecided '{record[0]}'" in result.stdout and "can delete" not in result.stdout
    assert "Warning: it is not known" in recover(promoted).stderr
    for preference, expected in ("current", current), ("saved", saved):
        assert recover(promoted, "--execute", "--prefer", preference).returncode == 0
        assert promoted.table("t").get(record[0]) == expected
    assert "Nothing is left" in recover(promoted).stdout


def test_the_saved_topic_stays_until_the_recovered_keys_have_a_backup(promoted):
    promoted.wait_for_upload("t")
    promoted.configure("t", "remote.log.upload.interval.ms=600000")
    assert "until t is backed up" in recover(promoted, "--execute", "--prefer", "saved").stdout
    promoted.restart({"remote.log.manager.task.interval.ms": 600_000})
    assert "until t is backed up" in recover(promoted).stdout
    promoted.restart({"remote.log.manager.task.interval.ms": 100})
    promoted.configure("t", "remote.log.upload.interval.ms=0")
    wait_until(lambda: "You can delete __resync-" in recover(promoted).stdout, "the upload", 60)


def test_more_keys_than_fit_in_memory_are_each_written_once(promoted):
    table = {f"\x1b{number:>1000}": number for number in numbers(4_000)}
    save_again(promoted, *((key, value, "9,9,20") for key, value in table.items()))
    report = recover(promoted, "--execute", "--key-memory", 1, "--list-keys").stdout
    assert report.count("t-0: add '") == 4_001 and "\x1b" not in report
    assert promoted.table("t").items() >= table.items() and ranges(promoted, "t")[0][1] == 4_007


def test_a_recovery_keeps_the_newest_value_of_each_key(promoted):
    assert promoted.apus("mirror", "recover", "t", "--partition", 1).stdout == "t-1: 0 key(s) to write: 0 added, 0 replaced, 0 deleted\n"
    assert "no records of t-2" in promoted.apus("mirror", "recover", "t", "--partition", 2, check=False).stderr
    report = recover(promoted, "--execute", "--prefer", "current").stdout
    assert "t-0: 3 key(s) written: 1 added, 1 replaced, 1 deleted; 1 undecided, left unchanged\nt-1: 0 key(s)" in report
    assert promoted.table("t") == {"older": "saved", "missing": "saved", "same": "copied", "newer": "copied", "whole": "copied"}


def test_a_late_recovery_asks_before_it_can_bring_deleted_keys_back(promoted):
    promoted.apus("topic", "delete", min(saved_topics(promoted)), "--yes")
    promoted.configure("t", "delete.retention.ms=1000")
    assert "would come back" in promoted.apus("mirror", "recover", "t", "--execute", check=False).stderr
    assert "3 key(s) written" in promoted.apus("mirror", "recover", "t", "--execute", "--force").stdout


def test_a_restart_does_not_make_a_recovery_replace_a_complete_copy(back):
    back.run("resync", "--execute")
    assert_copied(back, "t")
    back.source.end()
    back.copy.restart()
    back.run("promote", "--force", "--accept", "consumer-offsets")
    assert "0 replaced" in recover(back.copy, "--execute").stdout
    assert back.copy.table("t")["key"] == "kept"


def test_a_recovery_does_not_overtake_a_client(promoted):
    producer = transactional(promoted, "shop")
    producer.begin_transaction()
    producer.produce("t", "client", "missing", 0)
    producer.flush(60)
    assert "Stop its producers" in promoted.apus("mirror", "recover", "t", "--execute", check=False).stderr
    producer.commit_transaction(60)
    wait_until(lambda: recover(promoted, "--execute", "--prefer", "saved").returncode == 0, "the recovery", 60)
    assert promoted.table("t").items() >= {("missing", "client"), ("older", "saved")}


def test_a_forced_promotion_does_not_leave_a_queue_past_the_end(back):
    copy = back.copy
    copy.configure_group("workers", EARLIEST)

    def worker():
        queue = ShareConsumer(client(copy) | {"group.id": "workers"})
        queue.subscribe(["t"])
        return queue

    with worker() as first:
        take(first, 5)
    back.run("alter", "--throttle", "1000")
    back.run("resync", "--execute")
    back.source.end()
    wait_until(lambda: "has not caught up" in back.run("status", check=False).stderr, "the partition is emptied", 30)
    with worker() as idle:
        wait_until(lambda: not list(idle.poll(0.1)) and "Stable" in copy.apus("group", "list").stdout, "the worker joins", 60)
        assert "go back to it: workers" in back.run("promote", "--preview").stderr
        assert "nothing was promoted, because group 'workers'" in back.run("promote", "--force", check=False).stderr
    back.run("promote", "--force")
    copy.put("t", {"new": "x"})
    with worker() as last:
        assert [job.key() for job in take(last, 1)] == [b"new"]


def test_a_recovery_changes_nothing_after_the_copy_has_caught_up(back):
    back.source.put("t", {"key": "newer"})
    back.run("resync", "--execute")
    assert_copied(back, "t")
    back.run("promote", "--force")
    assert "t-0: 0 key(s) written" in back.copy.apus("mirror", "recover", "t", "--execute").stdout


def test_a_refused_resync_deletes_nothing_and_leaves_no_topic(back):
    copy, before = back.copy, read(back.copy, "t")
    with consumer(copy, "readers") as reader:
        reader.subscribe(["t"])
        while reader.poll(60).offset() < before[-1][1]:
            pass
        reader.commit(asynchronous=False)
        assert "cannot be moved back" in back.run("resync", "--execute", check=False).stderr
    away = (copy.store / "topics").rename(copy.store.parent / "away")
    (copy.store / "topics").touch()
    assert "cannot be saved: they are not uploaded" in back.run("resync", "--execute", "--timeout", "3s", check=False, timeout=120).stderr
    (copy.store / "topics").unlink()
    away.rename(copy.store / "topics")
    assert read(copy, "t") == before
    back.run("resync", "--execute", "--no-save")
    assert_copied(back, "t")
    assert saved_topics(copy) == []


def test_a_resync_must_know_whether_the_table_has_a_backup(back):
    copy, before = back.copy, back.copy.table("t")
    with FrameRelay(copy.bootstrap, DESCRIBE_LOG_DIRS, lambda old: old[:13] + CLUSTER_AUTHORIZATION_FAILED.to_bytes(2) + old[15:]) as relay:
        copy.restart({"advertised.listeners": f"PLAINTEXT://{relay.address}"})
        back.wait("t", "cause", ["diverged"])
        assert "did not say whether it has a backup" in back.run("resync", "--execute", check=False).stderr
        assert copy.table("t") == before and saved_topics(copy) == []


@pytest.mark.parametrize("tail", ["record", "marker"])
def test_a_table_is_saved_even_if_its_leader_has_not_compacted(site, tail):
    mirror = Mirror(site("a", OPEN_UNLESS_RESERVED), site("b"))
    primary = mirror.source
    create(primary, "t", COMPACTED, "min.compaction.lag.ms=3600000")
    primary.put("t", {"key": "kept"})
    producer = transactional(primary, "shop")
    producer.begin_transaction()
    producer.produce("t", "undecided", "key")
    producer.flush(60)
    caught_up(mirror.create("t"), "t")
    mirror.run("promote", "--force")
    producer.abort_transaction(60)
    wait_until(lambda: ranges(primary, "t") == [(0, 3)], "the abort marker", 60)
    if tail == "record":
        primary.put("t", {"key": "lost"})
    back, before = reverse(mirror), primary.table("t")
    back.wait("t", "cause", ["diverged"])
    primary.acl("add", "other", "Read", "--topic", "t")
    assert "the command has not saved it" in back.run("resync", "--execute", check=False).stderr
    primary.acl("add", "ANONYMOUS", "All", "--topic", "t")
    back.run("resync", "--execute")
    assert [primary.table(name) for name in saved_topics(primary)] == [before]
    assert_copied(back, "t")


@pytest.mark.parametrize("reserved", ["--group=readers", "--topic=t"])
def test_a_promotion_during_a_resync_must_be_able_to_read_the_groups(site, reserved):
    back = diverge(site("a", OPEN_UNLESS_RESERVED), site("b"))
    commit(back.copy, "readers", "t", 5)
    back.run("alter", "--throttle", "1000")
    back.run("resync", "--execute")
    back.source.end()
    wait_until(lambda: "has not caught up" in back.run("status", check=False).stderr, "the partition is emptied", 30)
    back.copy.acl("add", "other", "Read", reserved)
    assert "has not checked whether groups would skip" in back.run("promote", "--force", check=False).stderr
    assert "Promoted" in back.run("promote", "--force", "--accept", "consumer-offsets").stdout


def test_a_resync_needs_the_coordinator_of_every_group(site):
    back = diverge(site("a", {"offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 3}, count=3), site("b"))
    commit(back.copy, "readers", "t", 6)
    back.copy.nodes[back.copy.leader("t", 0) % 3 + 1].stop()
    back.wait("t", "cause", ["diverged"])
    assert "some groups cannot be read" in back.run("resync", "--execute", check=False).stderr


@pytest.mark.long
@pytest.mark.skipif("THIRD_RELEASE_BINARY" not in os.environ, reason="THIRD_RELEASE_BINARY is not set")
def test_the_released_command_is_refused_only_while_it_could_lose_records(back):
    def old(verb, flag):
        command = [os.environ["THIRD_RELEASE_BINARY"], "mirror", verb, back.name, flag, "--bootstrap", back.copy.bootstrap]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)

    assert "the command has not saved it" in old("resync", "--execute").stderr
    back.run("alter", "--throttle", "1000")
    back.run("resync", "--execute")
    assert "has not caught up since its resync" in old("promote", "--force").stderr
    back.run("alter", "--throttle", "1GB")
    assert_copied(back, "t")
    wait_until(lambda: old("promote", "--force").returncode == 0, "the promotion", 60)


def test_the_source_partition_needs_a_leader(site):
    back = diverge(site("a"), site("b", count=3))
    back.source.nodes[back.source.leader("t", 0)].stop()
    assert "t-0 cannot be copied again now" in back.run("resync", "--execute", check=False, timeout=60).stderr


def test_committed_records_are_saved_even_behind_an_open_transaction(site):
    mirror = Mirror(site("a"), site("b"))
    source, copy = mirror.source, mirror.copy
    create(source, "t", *EAGER, "delete.retention.ms=500")
    source.put("t", {"kept": "x", "deleted": "x"})
    caught_up(mirror.create("t"), "t")
    mirror.run("pause")
    source.put("t", {"deleted": None})
    compact(source, lambda keys: "deleted" not in dict(keys).values())
    mirror.run("resume")
    mirror.wait("t", "cause", ["tombstones-missed"])
    source.configure("t", "delete.retention.ms=600000")
    slow, quick = transactional(source, "slow"), transactional(source, "quick")
    for index, outcome in enumerate(["abort", "commit", "open", "abort", "commit", "abort"]):
        producer = slow if outcome == "open" else quick
        producer.begin_transaction()
        producer.produce("t", "x", f"{outcome}-{index}", headers=[("h", b"\xff")], timestamp=1_000 + index)
        producer.flush(60)
        if producer is quick:
            getattr(producer, f"{outcome}_transaction")(60)
    source.put("t", {"kept": None})
    caught_up(mirror, "t")
    mirror.run("resync", "--execute")
    (saved,) = saved_topics(copy)
    assert copy.table(saved).keys() == {"deleted", "filler", "commit-1", "commit-4"}
    assert read(copy, saved)[-2][2:] == ((1, 1_004), b"commit-4", [("h", b"\xff"), ("apus.resync", ANY)], b"x")
    slow.abort_transaction(60)
    caught_up(mirror, "t")
    wait_until(lambda: "has caught up. You can delete it" in mirror.run("status", check=False).stderr, "the advice", 30)
