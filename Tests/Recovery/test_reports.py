"""What is unknown or partial is not shown as healthy or as zero."""

from Harness.mirror import Mirror
from Harness.waiting import wait_until
from recovery_site import TIERED, numbers
from Tests.Mirrors.sites import caught_up, commit, create, ranges, write


def test_a_dead_source_degrades_its_standby_also_after_a_restart(site):
    mirror = Mirror(site("a"), site("b"))
    create(mirror.source, "t")
    write(mirror.source, "t", "a")
    caught_up(mirror.create("t"), "t")
    for change in mirror.source.end, mirror.copy.restart:
        change()
        wait_until(lambda: mirror.copy.status()["health"] == "degraded", "the standby is degraded", 60)
        assert "mirror m: " in str(mirror.copy.status()["reasons"])
    assert [row["lagRecords"] for row in mirror.partitions("t")] == [None]


def test_waiting_records_are_counted_and_a_restart_does_not_delay_them(site):
    cluster = site("a", {"remote.log.upload.interval.ms": 3_600_000})
    create(cluster, "t", TIERED)
    write(cluster, "t", numbers(900))
    assert cluster.wait_for_report("900 records not uploaded yet") == 0
    assert "900 records, not due" in cluster.apus("topic", "describe", "t").stdout
    cluster.restart()
    cluster.wait_for_report("no upload lag")
    assert cluster.objects()


def test_the_lag_of_a_group_with_a_marker_ahead_and_a_partition_without_a_commit(site):
    cluster = site("a")
    create(cluster, "t", partitions=2)
    cluster.apus("produce", "t", "--partition", 0, "--transactional-id", "shop", input="a\n")
    wait_until(lambda: ranges(cluster, "t")[0] == (0, 2), "the marker", 60)
    write(cluster, "t", numbers(400), partition=1)
    commit(cluster, "g", "t", 1)
    assert [(row["lag"], row["lagMs"]) for row in cluster.json("group", "describe", "g")["offsets"]] == [(1, 0), (None, None)]
    for done in cluster.apus("group", "describe", "g"), cluster.apus("group", "list"):
        assert "no offset is committed in t-1" in done.stdout + done.stderr


def test_a_partition_that_only_the_old_source_has_is_named(site):
    mirror = Mirror(site("a"), site("b"))
    create(mirror.source, "t")
    write(mirror.source, "t", "a")
    mirror.create("t").promote()
    mirror.source.apus("topic", "alter", "t", "--partitions", 2)
    write(mirror.source, "t", numbers(7), partition=1)
    wait_until(lambda: "t has 2 partitions on the source" in str(mirror.status()["problems"]), "the status names it", 60)
    verified = mirror.run("verify", check=False)
    assert verified.returncode == 2 and "t has 2 partitions on the source" in verified.stderr
    preview = Mirror(mirror.copy, mirror.source, "back").create("t").run("reverse", "--preview").stdout
    assert preview.splitlines()[1].split() == ["t", "1", "0", "7"]


def test_a_topic_that_was_created_during_a_pause_is_named_even_while_the_source_is_down(site):
    mirror = Mirror(site("a"), site("b"))
    create(mirror.source, "t")
    caught_up(mirror.create(".*"), "t")
    mirror.run("pause")
    create(mirror.source, "late")
    wait_until(lambda: "nothing was copied from late" in str(mirror.status()["notCarried"]), "the status names it", 60)
    mirror.source.end()
    mirror.wait("t", "cause", ["source-unavailable"])
    assert "it is not known whether t-0" in mirror.run("resync", check=False).stderr
    assert "nothing was copied from late" in mirror.run("promote", "--force").stderr
    assert "already promoted" in mirror.run("promote", "--force").stderr


def test_after_a_failback_the_standby_asks_for_its_reversal_and_reports_no_loss(site):
    mirror = Mirror(site("a"), site("b"))
    create(mirror.source, "t")
    mirror.create("t").promote()
    write(mirror.copy, "t", "abc")
    back = Mirror(mirror.copy, mirror.source, "back").create("t")
    back.run("reverse")
    back.promote()
    wait_until(lambda: "Writable on both sites: t" in str(mirror.status()["notes"]), "the status says so", 60)
    assert mirror.status()["problems"] == []


def test_the_backup_of_a_standby_says_that_it_may_be_behind(site):
    mirror, new = Mirror(site("a"), site("b")), site("c")
    create(mirror.source, "t", "cleanup.policy=compact")
    mirror.source.put("t", {"key": "value"})
    caught_up(mirror.create("t"), "t")

    def preview():
        return new.apus("cluster", "restore", "--from", mirror.copy.url, "--preview", check=False).stdout

    wait_until(lambda: "t: a mirror's copy, and not known to have caught up: any key" in preview(), "the preview warns", 60)
    mirror.promote()
    wait_until(lambda: "Not restored" in (text := preview()) and "a mirror's copy" not in text, "the warning ends", 60)


def test_diverged_records_do_not_count_as_copied_even_while_the_source_is_down(site):
    mirror = Mirror(site("a"), site("b"))
    create(mirror.source, "t")
    write(mirror.source, "t", "ab")
    mirror.create("t").promote()
    write(mirror.source, "t", "vwxyz")
    write(mirror.copy, "t", "cde")
    back = Mirror(mirror.copy, mirror.source, "back").create("t")
    back.run("reverse")
    back.wait("t", "cause", ["diverged"])
    assert "Already read-only here: t" in back.run("reverse", check=False).stderr
    assert [(row["copiedTo"], row["knownMissing"]) for row in back.copy.json("mirror", "promote", "back", "--preview")] == [(2, 3)]
    back.source.end()
    back.copy.restart()
    wait_until(lambda: "offsets 2 to 6 in partition 0" in back.run("promote", "--preview").stderr, "the preview names them", 60)
    resync = back.run("resync", check=False)
    assert resync.returncode == 1 and "it is not known whether t-0" in resync.stderr
