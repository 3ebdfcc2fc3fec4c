"""Writes Tests/Golden/fourth-release.tar.xz, log directories of commit 7a15dc19 (format version 4), and defines what they hold.

BROKER_BINARY=$(.ci/released 7a15dc19) PYTHONPATH=Tests/Clients:Tests/Migration .build/venv/bin/python Tests/Cluster/fourth_release.py

It needs root, because all nodes run in namespaces of its own.

main        Three killed nodes in three racks, with audit files and the topics in TOPICS.
main/store  Their object store, with the backup of the compacted topic.
floating    Three killed nodes with floating addresses. The address of node 1 had moved to its heir.
state.json  The records and audit lines of `main`, as that release reported them.
"""

import json
import tempfile
from contextlib import chdir
from pathlib import Path
from types import SimpleNamespace

from floating import FloatingCluster, hosts
from Harness.apus_process import ROOT, apus
from Harness.batches import batch, produce
from second_release import numbered, pack
from Tests.Mirrors import sites
from Tests.Recovery.recovery_site import Site
from third_release import CENTURY_MS, FIRST_TIMESTAMP, as_alice
from workload import SETTINGS, add_sasl_listeners

ARCHIVE = ROOT / "Tests/Golden/fourth-release.tar.xz"
# The metadata stores the nodes' addresses. No other test listens on this host, so the nodes cannot reach their brokers.
HOST = "127.0.64.1"
# The store's catalog has each broker's machine ID and absolute path. A mount namespace keeps those of the writer out of the archive.
MOUNTS = "{ [ ! -e /etc/machine-id ] || mount --bind /dev/null /etc/machine-id; } && mount --bind . /mnt && cd /mnt"
ANONYMOUS = ["unshare", "--mount", "--propagation=private", "sh", "-c", f'{MOUNTS} && exec "$@"', "sh"]

RACKS = {1: "a", 2: "b", 3: "c"}
# These are in the metadata only, not in the nodes' settings.
DEFAULTS = {"min.insync.replicas": "2", "min.insync.racks": "2", "leader.racks": "b,a"}
TOPICS = {
    "zoned": {"min.insync.racks": "3", "leader.racks": "c,a"},
    "unsynced": {"flush.policy": "os"},
    "trimmed": {"segment.bytes": "1000"},
    "emptied": {},
    # Nothing may expire or roll, however old the archive gets.
    "compacted": {
        "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": str(CENTURY_MS),
        "segment.ms": str(CENTURY_MS),
    },
}

# Every topic but the compacted one got these, in batches of BATCH. A segment of `trimmed` holds one batch.
VALUES, BATCH = numbered("a-value-of-some-length", 60), 20
# DeleteRecords has moved two of the log start offsets: into the second batch, and to the end.
START_OFFSETS = {"zoned": 0, "unsynced": 0, "trimmed": 27, "emptied": len(VALUES)}

# The compacted topic has the same changes twice, with other keys. The cleaner has seen only the first ones.
CLEANED, DIRTY, COMPACTED_END = 0, 10, 19
GROUP_OFFSET = 12

AUDIT_KINDS = ["changes", "rejected", "offsets", "logins", "access", "node"]
AUDIT = {"audit.log.enable": "true", "audit.log.topic.access.enable": "true", "audit.log.file.bytes": 4096, "audit.log.file.count": 50}


def committed_changes(first):
    """Offset, key and value of what `write_changes` commits at offset `first`. The aborted records are at 3 and 4."""
    changes = [(0, "updated", "old"), (1, "deleted", "old"), (2, "spared", "old"), (6, "updated", "new"), (8, "deleted", None)]
    return [(first + at, f"{key}-{first}", value) for at, key, value in changes]


def aborted_changes(first):
    return [(first + 3, f"spared-{first}", None), (first + 4, f"updated-{first}", "aborted")]


def after_compaction(first):
    return committed_changes(first)[2:]


ROLL = (DIRTY - 1, "roll", "first")
COMPACTED = [*after_compaction(CLEANED), ROLL, *committed_changes(DIRTY)]


def main_on(directory):
    store = {"remote.storage.url": f"file://{directory.absolute()}/main/store"}
    cluster = Site(directory / "main", len(RACKS), SETTINGS | AUDIT | store | {"cluster.racks": ",".join(RACKS.values())})
    cluster.brokers = cluster.nodes
    for number, node in cluster.nodes.items():
        node.settings["broker.rack"] = RACKS[number]
    return add_sasl_listeners(cluster)


def floating_on(directory, lab):
    settings = {"log.retention.ms": -1, "metadata.log.max.record.bytes.between.snapshots": 100}
    cluster = FloatingCluster(directory / "floating", lab, settings | sites.SMALL)
    for node, rack in zip(cluster.nodes.values(), "aab", strict=True):
        node.settings["broker.rack"] = rack
    return cluster


def records(cluster, topic, isolation="read_committed"):
    """Offset, key, value and timestamp."""
    found = sites.read(cluster, topic, isolation)
    return [[offset, key.decode(), None if value is None else value.decode(), time] for _, offset, (_, time), key, _, value in found]


def changes(cluster, isolation="read_committed"):
    return [tuple(record[:3]) for record in records(cluster, "compacted", isolation)]


def audit(cluster, *options):
    return cluster.json("audit", *(f"--kind={kind}" for kind in AUDIT_KINDS), "--limit", 10_000, *options, check=False)


def append_values(cluster, topic, first_offset=0):
    leader = cluster.nodes[cluster.leader(topic, 0)]
    for start in range(0, len(VALUES), BATCH):
        pairs = [(b"key", value.encode()) for value in VALUES[start : start + BATCH]]
        assert produce(leader, topic, batch(pairs, FIRST_TIMESTAMP + first_offset + start)) == 0


def write_changes(cluster, first):
    """Nine offsets, with an aborted transaction, a committed one and a tombstone."""

    def transact(records, finish):
        producer.begin_transaction()
        for _, key, value in records:
            producer.produce("compacted", value, key)
        assert producer.flush(60) == 0
        finish(60)
        cluster.wait_until(lambda: sites.ranges(cluster, "compacted") == [(0, records[-1][0] + 2)], "the marker is written")

    *old, update, (_, deleted, _) = committed_changes(first)
    producer = sites.transactional(cluster, "writer")
    cluster.put("compacted", {key: value for _, key, value in old})
    transact(aborted_changes(first), producer.abort_transaction)
    transact([update], producer.commit_transaction)
    cluster.put("compacted", {deleted: None})


def compact(cluster, roll):
    """Appends the record `roll` in a new segment, and waits until every replica has compacted the offsets before it."""
    offset, key, value = roll

    def is_done(node):
        path = node.data / "cleaner-offset-checkpoint"
        return path.exists() and any(int(line.split()[2]) >= offset for line in path.read_text().splitlines() if "compacted" in line)

    set_segment_ms(cluster, 1)
    cluster.put("compacted", {key: value})
    cluster.wait_until(lambda: all(map(is_done, cluster.nodes.values())), "every replica is compacted")
    set_segment_ms(cluster, CENTURY_MS)


def set_segment_ms(cluster, value):
    def has_it(node):
        return sites.configs(SimpleNamespace(bootstrap=node.address), "compacted")["segment.ms"] == str(value)

    cluster.configure("compacted", f"segment.ms={value}")
    cluster.wait_until(lambda: all(map(has_it, cluster.nodes.values())), f"every broker has segment.ms={value}")


def write_compacted(cluster):
    # The backup begins after the compaction, so that it holds the same records as the log.
    cluster.configure("compacted", "remote.log.copy.disable=true")
    write_changes(cluster, CLEANED)
    compact(cluster, ROLL)
    cluster.configure("compacted", "remote.log.copy.disable=false")
    cluster.wait_for_upload("compacted")
    write_changes(cluster, DIRTY)
    cluster.wait_for_upload("compacted")
    assert changes(cluster) == COMPACTED


def write_audited_requests(cluster):
    cluster.apus("user", "create", "alice", "--mechanism", "SCRAM-SHA-256", "--new-password-file", "-", input="secret")
    cluster.acl("add", "alice", "read", "--topic", "compacted")
    cluster.apus("group", "reset-offsets", "billing", "--topic", "compacted", "--to-offset", GROUP_OFFSET, "--execute")
    assert cluster.apus("topic", "create", "narrow", "--replication-factor", 1, check=False).returncode == 1
    as_alice(cluster, "topic", "list")


def write_main(directory):
    cluster = main_on(directory)
    for node in cluster.nodes.values():
        node.wrapper = ANONYMOUS
        node.address, node.sasl_address = (each.replace("127.0.0.1", HOST) for each in (node.address, node.sasl_address))
        node.settings |= {key: node.settings[key].replace("127.0.0.1", HOST) for key in ("listeners", "controller.quorum.voters")}
    with cluster:
        cluster.apus("broker", "config", "--default", *(f"--set={key}={value}" for key, value in DEFAULTS.items()))
        # Its audit files get a clean stop, besides the crash at the end.
        assert cluster.nodes[1].stop() == 0
        cluster.start(1)
        for topic, config in TOPICS.items():
            sites.create(cluster, topic, *map("=".join, config.items()))
            cluster.wait_replicated(topic)
        write_compacted(cluster)
        write_audited_requests(cluster)
        cluster.wait_until(lambda: is_backed_up(cluster), "the backup has the user, the ACL and the group")
        for topic, start in START_OFFSETS.items():
            append_values(cluster, topic)
            if start:
                cluster.apus("topic", "delete-records", topic, "--before-offset", start)
        return {"records": {topic: records(cluster, topic, "read_uncommitted") for topic in TOPICS}, "audit": audit(cluster)["lines"]}


def is_backed_up(cluster):
    preview = cluster.json("cluster", "restore", "--from", cluster.nodes[1].settings["remote.storage.url"], "--preview")
    return all(preview[kind] for kind in ("users", "acls", "groups"))


def write_floating(directory, lab):
    with floating_on(directory, lab) as cluster:
        sites.create(cluster, "orders")
        cluster.wait_replicated("orders")
        sites.write(cluster, "orders", VALUES)
        assert cluster.nodes[1].stop() == 0
        cluster.wait_for_heir(1, 3)
        cluster.wait_until(lambda: cluster.placement(1, 2) == cluster.placement(1, 3) == (3, "held"), "the heir confirms")


def main():
    assert "7a15dc19" in apus("--version").stdout, "set BROKER_BINARY to the binary of commit 7a15dc19"
    # Nodes store the paths of their log directories, so these are relative.
    with tempfile.TemporaryDirectory() as root, chdir(root), hosts(3) as lab:
        Path("state.json").write_text(json.dumps(write_main(Path())))
        write_floating(Path(), lab)
        for path in Path().glob("*/*/flight-*"):
            path.unlink()
        pack(root, ["floating", "main", "state.json"], ARCHIVE)


if __name__ == "__main__":
    main()
