"""Mirrors through failures of brokers and of whole sites."""

import json
import shutil

import pytest

from Harness.mirror import Mirror
from Harness.waiting import wait_until
from kafka_cluster import KafkaCluster, needs_kafka
from sites import assert_copied, caught_up, commit, committed, create, move_under_load, ranges, site, transactional, values, write


def restart_leader(cluster):
    node = cluster.leader("orders", 0)
    cluster.nodes[node].kill()
    cluster.start(node)


def test_an_application_moves_while_leaders_die_on_both_sides(tmp_path):
    with site(tmp_path / "a", 3) as source, site(tmp_path / "b", 3) as copy:
        move_under_load(Mirror(source, copy), lambda: [restart_leader(each) for each in (source, copy)])


@needs_kafka
@pytest.mark.long
@pytest.mark.timeout(900)
def test_an_application_leaves_kafka(tmp_path):
    with KafkaCluster(tmp_path / "a") as source, site(tmp_path / "b", 3) as copy:
        move_under_load(Mirror(source, copy), lambda: [restart_leader(each) for each in (source, copy)])


def test_a_lost_site_comes_back_as_the_standby_and_takes_over_again(tmp_path):
    with site(tmp_path / "a", 3) as first, site(tmp_path / "b") as second:
        create(first, "t")
        write(first, "t", "ab")
        producer = transactional(first, "open")
        producer.begin_transaction()
        producer.produce("t", "undecided")
        producer.flush()
        commit(first, "g", "t", 1)
        forward = Mirror(first, second).create("t")
        caught_up(forward, "t")
        wait_until(lambda: committed(second, "g", "t").offset == 1, "the group follows")
        forward.run("pause")
        write(first, "t", ["lost"] * 5)
        for group in "g", "unseen":
            commit(first, group, "t", 8)
        forward.wait("t", "lagRecords", [5])
        first.end()
        (report,) = json.loads(forward.run("promote", "--force", "--json").stdout)
        assert (report["copiedTo"], report["knownMissing"], report["abortedTransactions"]) == (3, 5, 1)
        forward.run("delete")
        write(second, "t", "cdefgh")
        commit(second, "g", "t", 6)
        assert values(second, "t") == list("abcdefgh")

        first.start()
        back = Mirror(second, first).create("t")
        back.wait_for_problem("apus mirror reverse")
        back.run("reverse")
        back.wait_for_problem("offsets 3 to 7")
        assert ranges(first, "t") == [(0, 8)]
        assert "go back before them: g, unseen" in back.run("resync", "--execute").stdout
        assert committed(first, "unseen", "t").offset == 3
        assert_copied(back, "t")
        back.promote()
        write(first, "t", "i")
        assert values(first, "t") == list("abcdefghi") and committed(first, "g", "t").offset == 6
        first.wait_replicated("t")

        assert "former source" in back.run("reverse", check=False).stderr
        forward.create("t").run("reverse")
        assert_copied(forward, "t")
        forward.promote()
        assert "former source" in forward.run("reverse", check=False).stderr
        back.run("reverse")


def test_verify_and_delete_name_what_only_the_source_has(tmp_path):
    with site(tmp_path / "a") as source, site(tmp_path / "b") as copy:
        create(source, "t")
        write(source, "t", "ab")
        mirror = Mirror(source, copy).create("t")
        mirror.promote()
        copy.apus("topic", "delete-records", "t", "--all")
        assert "equal, but only from offset 2" in mirror.run("verify").stdout
        write(source, "t", "c")
        mirror.wait_for_problem("1 record(s) in t")
        assert "from offset 2 that were not copied" in mirror.run("verify", check=False).stdout
        assert "1 record(s) in t" in mirror.run("delete").stderr


def test_a_source_that_was_restored_from_a_backup_while_the_mirror_was_down(tmp_path):
    with site(tmp_path / "a") as source, site(tmp_path / "b") as copy:
        node = source.nodes[1]
        create(source, "t", partitions=2)
        for batch in "ab", "cd", "e":
            write(source, "t", batch)
        node.stop()
        shutil.copytree(node.data, tmp_path / "backup")
        source.start()
        for batch in "fgh":
            write(source, "t", batch)
        mirror = Mirror(source, copy).create("t")
        caught_up(mirror, "t")
        copy.end()
        source.end()
        shutil.rmtree(node.data)
        (tmp_path / "backup").rename(node.data)
        source.start()
        for batch in "FGHI":
            write(source, "t", batch)
        copy.nodes[1].start()
        mirror.wait("t", "cause", ["diverged", None])
        mirror.wait_for_problem("offsets 5 to 7")
        assert values(copy, "t") == list("abcdefgh") and "mirror stopped copying the partition" in copy.log_text()
        mirror.run("resync", "--execute")
        assert_copied(mirror, "t")


def test_offsets_beyond_the_range_of_a_segment(tmp_path):
    start = 10_000_000_000
    with site(tmp_path / "a") as source, site(tmp_path / "b", 3) as copy:
        create(source, "t")
        source.nodes[1].stop()
        for path in source.nodes[1].data.glob("t-0/0*"):
            path.rename(path.with_name(f"{start:020}{path.suffix}"))
        source.start()
        write(source, "t", "ab")
        mirror = Mirror(source, copy).create("t")
        caught_up(mirror, "t")
        copy.end()
        write(source, "t", "c")
        copy.start()
        assert_copied(mirror, "t")
        assert ranges(copy, "t") == [(start, start + 3)]
