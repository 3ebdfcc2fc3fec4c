"""Log directories, a backup and audit files of commit 7a15dc19 open whole. `fourth_release.py` writes them."""

import json
import subprocess
from types import SimpleNamespace

import pytest

import fourth_release as old
from floating import hosts
from Harness.apus_process import apus
from Harness.tiering import offset
from Harness.waiting import wait_until
from Tests.Mirrors import sites
from Tests.Recovery.recovery_site import AUTHORIZER, Site


@pytest.fixture
def directory(tmp_path):
    subprocess.run(["tar", "-xf", old.ARCHIVE, "-C", tmp_path], check=True)
    return tmp_path


@pytest.fixture
def state(directory):
    return json.loads((directory / "state.json").read_text())


def assert_no_damage(cluster):
    for node in cluster.nodes.values():
        assert not [line for line in node.log if any(word in line for word in ("corrupt", "stray", "offline"))]
        apus("log", "verify", node.data)


@pytest.fixture
def opened(directory):
    cluster = old.main_on(directory)
    assert all(list(node.data.glob("__cluster_metadata-0/*.checkpoint")) for node in cluster.nodes.values())
    try:
        cluster.restart()
        # All brokers have moved to other directories at once, so uploads need a claim. A claim needs every leader.
        for topic in (*old.TOPICS, "__consumer_offsets", "__transaction_state"):
            cluster.wait_replicated(topic)
        cluster.wait_for_report("apus cluster bucket claim")
        cluster.apus("cluster", "bucket", "claim")
        cluster.wait_healthy()
        yield cluster
        assert_no_damage(cluster)
    finally:
        cluster.end()


def elect(cluster, leaders):
    def is_done():
        cluster.apus("cluster", "elect", "--preferred", "--all")
        return {topic: cluster.leader(topic, 0) for topic in leaders} == leaders

    cluster.wait_until(is_done, f"the leaders are {leaders}")
    cluster.wait_for_metadata()


def assert_compacted_topic_is_whole(cluster, state):
    assert sites.configs(cluster, "compacted").items() >= old.TOPICS["compacted"].items()
    assert sites.ranges(cluster, "compacted") == [(0, old.COMPACTED_END)]
    assert old.changes(cluster) == old.COMPACTED
    assert old.changes(cluster, "read_uncommitted") == sorted(old.COMPACTED + old.aborted_changes(old.DIRTY))
    assert old.records(cluster, "compacted", "read_uncommitted") == state["records"]["compacted"]
    assert sites.committed(cluster, "billing", "compacted").offset == old.GROUP_OFFSET


def test_every_replica_has_its_records_and_accepts_more(opened, state):
    for topic, config in old.TOPICS.items():
        assert sites.configs(opened, topic).items() >= ({"flush.policy": "fsync"} | old.DEFAULTS | config).items()
    for number, rack in old.RACKS.items():
        for topic in old.TOPICS:
            opened.configure(topic, f"leader.racks={rack}")
        elect(opened, dict.fromkeys(old.TOPICS, number))
        assert_compacted_topic_is_whole(opened, state)
        for topic, start in old.START_OFFSETS.items():
            assert sites.ranges(opened, topic) == [(start, len(old.VALUES))]
            assert old.records(opened, topic) == state["records"][topic]
        by_time = [offset(opened.nodes[number], "trimmed", old.FIRST_TIMESTAMP + at) for at in (0, 2 * old.BATCH)]
        assert by_time == [old.START_OFFSETS["trimmed"], 2 * old.BATCH]
    for topic, start in old.START_OFFSETS.items():
        old.append_values(opened, topic, len(old.VALUES))
        assert [(at, value) for at, _, value, _ in old.records(opened, topic)] == list(enumerate(old.VALUES * 2))[start:]


def test_the_rules_for_racks_stay_in_force(opened):
    assert {each["id"]: each["rack"] for each in opened.status()["brokers"]} == old.RACKS
    elect(opened, {"zoned": 3, "unsynced": 2})
    node = opened.nodes[3]
    assert node.stop() == 0
    opened.wait_until(lambda: opened.leader("zoned", 0) == 1, "the second rack of leader.racks leads")
    opened.wait_for_metadata()
    assert "min.insync.racks" in opened.apus("produce", "zoned", "--timeout", "2s", input="unsafe\n", check=False).stderr
    sites.write(opened, "unsynced", ["two racks"])
    assert sites.values(opened, "unsynced") == [*old.VALUES, "two racks"]


def test_compaction_and_the_backup_continue(opened, tmp_path):
    roll = (old.COMPACTED_END, "roll", "second")
    old.compact(opened, roll)
    compacted = [*old.after_compaction(old.CLEANED), old.ROLL, *old.after_compaction(old.DIRTY), roll]
    assert old.changes(opened) == old.changes(opened, "read_uncommitted") == compacted
    # The same transactional ID writes again.
    old.write_changes(opened, old.COMPACTED_END + 1)
    expected = compacted + old.committed_changes(old.COMPACTED_END + 1)
    assert old.changes(opened) == expected
    opened.wait_for_upload("compacted")
    with Site(tmp_path / "new", 1, {}) as new:
        new.restore(opened, "--topic", "compacted")
        latest = {key: value for _, key, value in expected}
        assert new.table("compacted") == {key: value for key, value in latest.items() if value is not None}


def test_the_backup_of_the_compacted_topic_is_restored(directory, state):
    with Site(directory / "new", 1, AUTHORIZER | {"log.cleaner.enable": "false", "offsets.retention.minutes": 2**31 - 1}) as new:
        report = new.restore(SimpleNamespace(url=f"file://{directory}/main/store"))
        assert report["users"] == ["alice"] and "User:alice" in new.apus("acl", "list").stdout
        assert_compacted_topic_is_whole(new, state)
        assert sites.configs(new, "unsynced")["flush.policy"] == "os"


def test_the_audit_files_are_searched_and_continued(opened, state):
    assert list(opened.store.parent.glob("node-*/audit-*.1.jsonl"))
    assert all(list(opened.store.parent.glob(f"node-*/audit-{kind}.jsonl")) for kind in old.AUDIT_KINDS)
    assert old.audit(opened)["lines"][: len(state["audit"])] == state["audit"]
    opened.apus("topic", "delete", "trimmed", "--yes")
    done = opened.apus("audit", "--topic", "trimmed", "--json", check=False)
    assert [line["operation"] for line in json.loads(done.stdout)["lines"]] == ["CreateTopics", "DeleteRecords", "DeleteTopics"]
    # The only gap is each node's crash.
    assert done.returncode == 2 and done.stderr.count("it crashed") == len(opened.nodes), done.stderr


def test_the_floating_address_of_a_missing_broker_has_an_heir_and_returns(directory):
    with hosts(3) as lab:
        cluster = old.floating_on(directory, lab)
        try:
            # Without broker 1, only the stored metadata knows its address.
            for node in [cluster.nodes[number].spawn() for number in (2, 3)]:
                node.wait_until_ready(90)
            cluster.wait_for_heir(1, wait_until(lambda: cluster.holders(1), "the missing broker has an heir", 60)[0])
            cluster.start(1)
            assert [cluster.holders(number) for number in cluster.nodes] == [[1], [2], [3]]
            assert sites.values(SimpleNamespace(bootstrap=cluster.endpoints[1]), "orders") == old.VALUES
            assert_no_damage(cluster)
        finally:
            cluster.end()
