"""`apus storage strays` and `apus storage restore`."""

import json
import os
import shutil
import subprocess
from contextlib import closing

import pytest
from confluent_kafka import TopicPartition

import first_release
from Harness.apus_process import Apus, apus
from log_files import contents
from second_release import FOREVER, SEGMENT, extract, log_dirs, numbered, write
from test_librdkafka import create, producer_for, send
from test_storage import SOON, wait_until
from test_upgrade import committed_offset
from test_write_ahead_log import write_until_logged


def strays(*directories):
    return json.loads(apus("storage", "strays", *directories, "--json").stdout)


def states(*directories):
    return sorted(each["state"] for each in strays(*directories))


def restore(*arguments, status=0):
    done = apus("storage", "restore", *arguments, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def records(broker, topic, partition=0):
    """Offset and value of the committed records."""
    arguments = ["--partition", partition, "--from-beginning", "--exit-at-end", "--read-committed", "--json"]
    lines = apus("consume", topic, *arguments, "--bootstrap", broker.address).stdout.splitlines()
    return [(each["offset"], each["payload"]) for each in map(json.loads, lines)]


def at_offsets(values):
    return list(enumerate(values))


def set_aside(directory, digit="1", count=16):
    """Renames a partition directory as a broker does. Kafka's names have 32 digits."""
    # Without its high watermark, the next start knows of no records and creates an empty log, as the releases did.
    (directory.parent / "replication-offset-checkpoint").unlink(missing_ok=True)
    topic, _, partition = directory.name.rpartition("-")
    suffix = f"-{partition}.{digit * count}-stray"
    return directory.rename(directory.with_name(topic[: 255 - len(suffix)] + suffix))


def test_the_records_that_the_release_set_aside_after_a_swap_come_back(tmp_path):
    extract("swapped", tmp_path)
    directories = [tmp_path / "a", tmp_path / "b"]
    before = contents(*directories)
    found = [(each["partition"], each["startOffset"], each["endOffset"], each["mayBeOnlyCopy"]) for each in strays(*directories)]
    assert found == [(0, 0, 20, True), (1, 0, 20, True)] and contents(*directories) == before
    assert "has a metadata log too" in restore(*reversed(directories), status=1)
    assert restore(*directories).count("20 record(s), offsets 0 to 19") == 2
    assert "No strays." in restore(*directories)
    with Apus(tmp_path, FOREVER | log_dirs(tmp_path)) as broker:
        for partition in (0, 1):
            write(broker, "orders", ["next"], partition)
            assert records(broker, "orders", partition) == at_offsets([*numbered("old", 20), "next"])


def test_the_records_that_the_release_wrote_under_a_mount_point_come_back(tmp_path):
    extract("unmounted", tmp_path)
    directories, hidden = [tmp_path / "a", tmp_path / "b"], tmp_path / "mount-point/orders-1"
    with Apus(tmp_path, FOREVER | log_dirs(tmp_path)) as broker:
        create(broker, "rescued")
        assert broker.stop() == 0
        before = contents(hidden)
        assert "the current log (offsets 0 to 19) has other records" in restore(*directories, "--stray", hidden, status=1)
        restore(*directories, "--stray", hidden, "--topic", "rescued", "--partition", 0)
        assert contents(hidden) == before
        broker.start()
        assert records(broker, "orders", 0) == at_offsets(numbered("old", 20) + numbered("new", 5))
        assert records(broker, "orders", 1) == at_offsets(numbered("old", 20))
        assert records(broker, "rescued") == at_offsets(numbered("new", 5))


def test_a_copy_of_a_killed_node_gives_its_write_ahead_log_too(start, tmp_path):
    broker = start(FOREVER)
    written, size = write_until_logged(broker)
    broker.kill()
    copy = shutil.copytree(broker.data, tmp_path / "copy")
    os.truncate(copy / "t-0" / SEGMENT, size)
    shutil.rmtree(broker.data / "t-0")
    restore(broker.data, "--stray", copy / "t-0")
    assert records(broker.start(), "t") == at_offsets(written)


def test_a_log_with_other_records_is_replaced_only_on_request_and_kept(start):
    broker = start(FOREVER)
    create(broker, "t")
    create(broker, "rescued")
    write(broker, "t", numbered("old", 40))
    assert broker.stop() == 0
    old = set_aside(broker.data / "t-0")
    broker.start()
    assert "may be the only copy" in broker.log_text() and "delete it" not in broker.log_text()
    assert states(broker.data) == ["restorable"]
    assert "is in use: stop the node first" in restore(broker.data, status=1)

    written = []
    while not any(b"new-" in path.read_bytes() for path in broker.data.glob("*.wal")):
        size = (broker.data / "t-0" / SEGMENT).stat().st_size
        written.append(f"new-{len(written)}")
        write(broker, "t", written[-1:])
    broker.kill()
    os.truncate(broker.data / "t-0" / SEGMENT, size)
    assert f"the current log (offsets 0 to {len(written) - 1}) has other records" in restore(broker.data, status=1)
    restore(broker.data, "--stray", old, status=1)
    restore(broker.data, "--replace", status=64)
    assert "The replaced log is kept as" in restore(broker.data, "--stray", old, "--replace")
    [new] = strays(broker.data)
    assert (new["state"], new["records"]) == ("conflict", len(written))
    restore(broker.data, "--stray", new["path"], "--topic", "rescued")
    broker.start()
    assert records(broker, "t") == at_offsets(numbered("old", 40)) and records(broker, "rescued") == at_offsets(written)


def test_the_most_complete_of_several_strays_is_chosen(start):
    topic = "t" * 249
    broker = start(FOREVER)
    create(broker, topic)
    directory = broker.data / f"{topic}-0"
    write(broker, topic, numbered("old", 5))
    assert broker.stop() == 0
    short = set_aside(directory, "1")
    shutil.copytree(short, directory)
    write(broker.start(), topic, numbered("more", 5))
    assert broker.stop() == 0
    long = set_aside(directory, "2", count=32)
    write(broker.start(), topic, ["other"])
    assert broker.stop() == 0
    other = set_aside(directory, "3")
    assert {each["topic"] for each in strays(broker.data)} == {topic}
    assert restore(broker.data, status=1).count("choose one with --stray") == 3
    restore(broker.data, "--stray", short.name, "--stray", f"{long}/")
    assert {each["path"]: each["mayBeOnlyCopy"] for each in strays(broker.data)} == {str(short): False, str(other): True}
    assert records(broker.start(), topic) == at_offsets(numbered("old", 5) + numbered("more", 5))


def test_sealed_compacted_transactional_and_internal_logs_are_restored(start, tmp_path):
    subprocess.run(["tar", "-xzf", first_release.ARCHIVE, "-C", tmp_path], check=True)
    broker = start(first_release.SETTINGS)
    expected = {topic: records(broker, topic) for topic in ("sealed", "compacted", "transactions")}
    assert broker.stop() == 0
    for directory in list(broker.data.glob("*-0")):
        if directory.name != "__cluster_metadata-0":
            set_aside(directory)
    assert broker.start().stop() == 0
    assert states(broker.data) == ["restorable"] * 6
    restore(broker.data)
    apus("log", "verify", broker.data)
    broker.start()
    assert {topic: records(broker, topic) for topic in expected} == expected
    assert {group: committed_offset(broker, group) for group in first_release.GROUP_OFFSETS} == first_release.GROUP_OFFSETS


def test_the_records_of_an_unknown_topic_are_copied_into_a_new_one(start):
    lost = start(FOREVER | SOON, name="lost")
    create(lost, "sealed", config=first_release.TOPICS["sealed"])
    # The log gets a higher leader epoch than the new topic has.
    assert lost.stop() == 0
    first_release.write_sealed(lost.start())
    producer = producer_for(lost, **{"transactional.id": "writer"})
    producer.init_transactions(60)
    for value, end in ((b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction)):
        producer.begin_transaction()
        send(producer, "sealed", [(None, value, None)])
        end(60)
    wait_until("the commit is visible", lambda: records(lost, "sealed")[-1][1] == "committed")
    expected = records(lost, "sealed")
    assert lost.stop() == 0

    broker = start(FOREVER | {"offsets.topic.num.partitions": 1})
    create(broker, "sealed")
    with closing(first_release.consumer_for(broker, "group")) as consumer:
        consumer.commit(offsets=[TopicPartition("sealed", 0, 0)], asynchronous=False)
    assert broker.stop() == 0
    # The stop may have interrupted a sealing, whose unfinished files a restore removes.
    for path in (lost.data / "sealed-0").glob("*.cleaned"):
        path.unlink()
    stray = set_aside(lost.data / "sealed-0")
    stray = stray.rename(broker.data / stray.name)
    before = contents(stray)
    assert [(each["topicKnown"], each["state"]) for each in strays(broker.data)] == [(False, "unknown-topic")]
    assert "--topic" in restore(broker.data, status=1)
    assert "apus topic create absent" in restore(broker.data, "--stray", stray, "--topic", "absent", status=1)
    assert "no partition 3" in restore(broker.data, "--stray", stray, "--topic", "sealed", "--partition", 3, status=1)
    assert "internal partition" in restore(broker.data, "--stray", stray, "--topic", "__consumer_offsets", status=1)
    assert "does not name one stray" in restore(broker.data, "--stray", "sealed-0", status=1)
    assert "the stray is kept" in restore(broker.data, "--stray", stray, "--topic", "sealed")
    assert "has all of its records" in restore(broker.data, "--stray", stray, "--topic", "sealed")
    assert contents(stray) == before
    apus("log", "verify", broker.data / "sealed-0")
    assert records(broker.start(), "sealed") == expected


def test_an_interrupted_restore_keeps_the_partition_offline(start):
    broker = start(FOREVER)
    written, _ = write_until_logged(broker)
    assert broker.stop() == 0
    set_aside(broker.data / "t-0")
    (broker.data / "apus-restoring").write_text("t-0\n")
    assert "`apus storage restore` was interrupted" in broker.start().log_text()
    assert broker.stop() == 0
    restore(broker.data)
    assert records(broker.start(), "t") == at_offsets(written) and not (broker.data / "apus-restoring").exists()


def test_what_cannot_be_read_is_never_called_disposable(start):
    broker = start()
    assert broker.stop() == 0
    for name in ("empty", "notes", "garbage"):
        (broker.data / f"{name}-0.{'1' * 16}-stray").mkdir()
    (broker.data / f"notes-0.{'1' * 16}-stray/notes.txt").write_text("mine")
    (broker.data / f"garbage-0.{'1' * 16}-stray/{SEGMENT}").write_text("x" * 1000)
    (broker.data / f"link-0.{'1' * 16}-stray").symlink_to("absent")
    assert {each["topic"]: (each["state"], each["mayBeOnlyCopy"]) for each in strays(broker.data)} == {
        "empty": ("empty", False),
        "notes": ("unrelated", True),
        "garbage": ("unknown-topic", True),
        "link": ("unreadable", True),
    }
    restore(broker.data, status=1)
    assert broker.start().stop() == 0 and len(strays(broker.data)) == 4
    assert "specified twice" in restore(broker.data, broker.data, status=1)
    assert "has no meta.properties" in restore(broker.data.parent, status=1)


@pytest.mark.long
def test_a_replicated_partition_is_restored_once_it_has_one_replica(cluster, tmp_path):
    nodes = cluster(3, FOREVER)
    first = nodes.nodes[1]

    def reassign(replicas):
        plan = tmp_path / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": replicas}]}))
        nodes.apus("cluster", "reassign", "apply", plan, "--wait")

    nodes.apus("topic", "create", "t", "--replica-assignment", "1:2:3")
    nodes.apus("produce", "t", input="\n".join(numbered("old", 40)) + "\n")
    for node in nodes.nodes.values():
        node.stop()
    for node in nodes.nodes.values():
        set_aside(node.data / "t-0")
    assert "has replicas on brokers 1,2,3" in restore(first.data, status=1)
    nodes.start()
    reassign([1])
    assert first.stop() == 0
    restore(first.data)
    nodes.start(1)
    reassign([2, 3])
    nodes.wait_replicated("t")
    assert records(nodes.nodes[2], "t") == at_offsets(numbered("old", 40))
