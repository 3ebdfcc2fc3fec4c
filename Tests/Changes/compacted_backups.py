"""Steps for tests that back up a compacted topic, whose leader is broker 1."""

import single_requests as requests
from changing_cluster import SMALL_SEGMENTS, happens_within

COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": 100, **SMALL_SEGMENTS}
# 30 KB that compaction keeps.
PADDING = [f"padding-{number}:" + "p" * 1_500 for number in range(20)]


def store_settings(directory):
    store = {"remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}"}
    return store | {"remote.log.manager.task.interval.ms": 200, "remote.log.upload.interval.ms": 0}


def write_padding(cluster):
    for each in PADDING:
        cluster.write([each])


def compact_away(cluster, matches):
    """Until the leader has removed the matching records. The backup is complete before each round, and afterwards."""

    def is_removed():
        cluster.wait_for_backup()
        cluster.close_segment()
        return happens_within(0.5, lambda: not any(matches(*each) for each in requests.stored_records(cluster.nodes[1])))

    cluster.wait_for(is_removed, "the leader compacts")
    cluster.wait_for_backup()
