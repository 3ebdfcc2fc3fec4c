"""Log directories of commit 4534aab open whole. `second_release.py` writes them."""

import json

from second_release import TOPIC, extract, log_dirs, node_on, numbered, only_logged
from test_strays import at_offsets, records
from workload import Workload


def assert_whole(cluster, directory, sequence):
    workload = Workload(cluster)
    expected = json.loads((directory / "state.json").read_text())
    assert all(expected[key] for key in ("users", "acls", "quotas", "positions", "committed"))
    assert workload.state() == expected
    assert workload.send_sequence(sequence) == (0, sequence), "a retried batch is a duplicate"
    assert not [line for line in cluster.nodes[1].log if any(word in line for word in ("corrupt", "stray", "offline"))]


def test_two_log_directories_with_records_only_in_the_write_ahead_log(tmp_path):
    extract("native", tmp_path)
    assert all(only_logged(tmp_path / name) for name in "ab")
    with node_on(tmp_path, log_dirs(tmp_path)) as cluster:
        assert_whole(cluster, tmp_path, 1)
        for partition in (0, 1):
            assert records(cluster.nodes[1], TOPIC, partition) == at_offsets([*numbered("synced", 3), "first", *numbered("logged", 5)])


def test_an_adopted_directory(tmp_path):
    extract("adopted", tmp_path)
    with node_on(tmp_path) as cluster:
        assert_whole(cluster, tmp_path, 2)
        assert (tmp_path / "node-1/.apus_adopted").exists()
        cluster.apus("migrate", "finalize")
