"""Writes Tests/Golden/third-release.tar.xz, log directories of commit 6e3d95bb (format version 3), and defines what they hold.

BROKER_BINARY=$(.ci/released 6e3d95bb) PYTHONPATH=Tests/Clients:Tests/Migration .build/venv/bin/python Tests/Cluster/third_release.py

main        A killed node with a tiered topic, a half-finished queue, a running mirror, schemas and a delegation token.
bucket      Its object store, as a directory. Most records of the tiered topic exist only here.
source      The mirror's source, with records and a group offset that are not copied yet.
state.json  The token and the registry's schemas, as that release reported them.
"""

import json
import tempfile
from contextlib import chdir
from pathlib import Path

import requests

from Harness.apus_process import ROOT, apus
from Harness.batches import batch, produce
from Harness.cluster import STEADY, Cluster
from Harness.mirror import Mirror
from Harness.registry import with_registry
from Harness.tiering import EARLIEST_LOCAL, offset
from Harness.waiting import wait_until
from second_release import numbered, pack
from Tests.Mirrors import sites
from Tests.Schemas.serializers import FORMATS, serde
from Tests.Security.token_logins import KEY, token_config
from Tests.Shares.share_queue import Queue, finish_all_but
from Tests.Tiering import tiered_topic
from workload import SETTINGS, add_sasl_listeners

ARCHIVE = ROOT / "Tests/Golden/third-release.tar.xz"
CENTURY_MS = 100 * 365 * 86_400_000
TOKENS = {KEY: "key-of-the-third-release", "delegation.token.expiry.time.ms": CENTURY_MS, "delegation.token.max.lifetime.ms": CENTURY_MS}
# The mirror stores its source's address. No other test listens on this host, so the mirror cannot reach their brokers.
SOURCE_HOST = "127.0.63.1"

FIRST_TIMESTAMP = 1_700_000_000_000
TIERED = [f"tiered-{number:03} " * 90 for number in range(100)]
# Segments hold one batch of 20 records, and only the last is local.
FIRST_LOCAL = 80

# Offsets in the queue. The others are accepted.
JOBS = numbered("job", 30)
RELEASED, REJECTED, UNREAD = [3, 7, 8, 16], [0, 5, 10, 15], range(20, 30)

COPIED, NOT_COPIED = numbered("copied", 10), numbered("late", 5)
COPIED_OFFSET, NOT_COPIED_OFFSET = 4, 12

# Each format has a topic of its name, with one record for each revision of its schema.
REVISIONS = range(2)


def source_on(directory):
    return Cluster(directory / "source", 1, STEADY | SETTINGS | sites.SMALL)


def main_on(directory):
    store = {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory.absolute()}/bucket"}
    cluster = Cluster(directory / "main", 1, STEADY | SETTINGS | tiered_topic.SETTINGS | TOKENS | store)
    cluster.brokers = cluster.nodes
    cluster.nodes[1].settings["super.users"] += ";User:admin"
    with_registry(add_sasl_listeners(cluster))
    cluster.registry = cluster.registry.replace("://", "://admin:secret@")
    return cluster


def schemas(cluster):
    return requests.get(f"{cluster.registry}/schemas?limit=-1", timeout=60).json()


def as_alice(cluster, *arguments):
    with tempfile.TemporaryDirectory() as directory:
        config = token_config(Path(directory), {"id": "alice", "hmac": "secret"}, option="")
        return json.loads(apus(*arguments, "--json", "--bootstrap", cluster.nodes[1].sasl_address, "--command-config", config).stdout)


def append_tiered(cluster, first_offset):
    """Appends TIERED, and waits until only its last segment is local."""
    node = cluster.nodes[1]
    for start in range(0, len(TIERED), 20):
        records = [(b"key", value.encode()) for value in TIERED[start : start + 20]]
        assert produce(node, "tiered", batch(records, FIRST_TIMESTAMP + first_offset + start)) == 0
    wait_until(lambda: offset(node, "tiered", EARLIEST_LOCAL) == first_offset + FIRST_LOCAL, "closed segments are only remote")
    wait_until(lambda: len(list(node.data.glob("tiered-0/*.log*"))) == 1, "their files are deleted")


def write_tiered(cluster):
    tiered_topic.TieredTopic(cluster.bootstrap, {"segment.bytes": 30_000}, name="tiered")
    append_tiered(cluster, 0)


def write_queue(cluster):
    sites.create(cluster, "dlq.jobs", "errors.deadletterqueue.group.enable=true")
    dead_letters = {"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"}
    with Queue(cluster, "jobs", dead_letters) as queue:
        queue.write(JOBS[: UNREAD.start])
        assert finish_all_but(queue, UNREAD.start, RELEASED.__contains__) == [(at, 1) for at in range(UNREAD.start)]
        queue.write(JOBS[UNREAD.start :])
        queue.wait_for_lag(len(RELEASED) + len(UNREAD))


def write_mirror(mirror):
    sites.create(mirror.source, "mirrored", "max.message.bytes=54321")
    sites.write(mirror.source, "mirrored", COPIED)
    sites.commit(mirror.source, "billing", "mirrored", COPIED_OFFSET)
    sites.assert_copied(mirror.create("mirrored"), "mirrored")
    wait_until(lambda: sites.committed(mirror.copy, "billing", "mirrored").offset == COPIED_OFFSET, "the group offset is copied")


def write_schemas(cluster):
    for topic in FORMATS:
        sites.create(cluster, topic)
        for revision in REVISIONS:
            value, _ = serde(topic, cluster.registry, revision=revision).write(topic, revision)
            assert produce(cluster.nodes[1], topic, batch([(b"key", value)])) == 0
    return schemas(cluster)


def write_token(cluster):
    for user in "admin", "alice":
        cluster.apus("user", "create", user, "--mechanism", "SCRAM-SHA-256", "--new-password-file", "-", input="secret")
    cluster.apus("acl", "add", "--allow-principal", "User:alice", "--operation", "read", "--topic", "jobs")
    return as_alice(cluster, "token", "create", "--renewer", "User:bob")


def main():
    assert "6e3d95bb" in apus("--version").stdout, "set BROKER_BINARY to the binary of commit 6e3d95bb"
    # Nodes store the paths of their log directories, so these are relative.
    with tempfile.TemporaryDirectory() as root, chdir(root):
        source = source_on(Path())
        node = source.nodes[1]
        node.address = node.address.replace("127.0.0.1", SOURCE_HOST)
        node.settings["listeners"] = node.settings["listeners"].replace("127.0.0.1", SOURCE_HOST, 1)
        with source:
            with main_on(Path()) as cluster:
                token = write_token(cluster)
                write_mirror(Mirror(source, cluster))
                write_tiered(cluster)
                write_queue(cluster)
                Path("state.json").write_text(json.dumps({"token": token, "schemas": write_schemas(cluster)}))
            sites.write(source, "mirrored", NOT_COPIED)
            sites.commit(source, "billing", "mirrored", NOT_COPIED_OFFSET)
            assert node.stop() == 0
        for path in Path().glob("*/*/flight-*"):
            path.unlink()
        pack(root, ["bucket", "main", "source", "state.json"], ARCHIVE)


if __name__ == "__main__":
    main()
