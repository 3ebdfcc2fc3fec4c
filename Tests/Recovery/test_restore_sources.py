"""The objects that a restored topic reads are not taken for those of an unknown topic."""

import shutil

import pytest
from kafka.protocol import admin

from recovery_site import numbers
from test_bucket import filled, start_from
from Tests.Changes import single_requests as requests
from Tests.Mirrors.sites import values


def roll_back_and_restore(cluster, saved):
    start_from(saved, cluster)
    cluster.apus("cluster", "bucket", "claim")
    cluster.wait_for_report("does not know: wanted")
    cluster.restore(cluster, "--topic", "wanted")
    cluster.wait_healthy()


@pytest.mark.parametrize("change", ["replaced configs", "deleted config", "second restore"])
def test_a_restored_topic_keeps_its_sources(site, tmp_path, change):
    cluster = filled(site("a"))
    cluster.end()
    first, second = (shutil.copytree(cluster.nodes[1].data, tmp_path / name) for name in ("first", "second"))
    cluster.restart()
    filled(cluster, "wanted")
    roll_back_and_restore(cluster, first)
    if change == "second restore":
        roll_back_and_restore(cluster, second)
    elif change == "deleted config":
        cluster.apus("topic", "config", "wanted", "--delete", "remote.restore.source")
    else:
        request = admin.AlterConfigsRequest[1](resources=[(2, "wanted", [("remote.storage.enable", "true"), ("retention.ms", "-1")])])
        assert requests.call(cluster.nodes[1], request).responses[0].error_code == 0
        assert "remote.restore.source" in cluster.apus("topic", "describe", "wanted", "--json").stdout
    cluster.restart()
    assert values(cluster, "wanted") == numbers(100)
    assert "wanted" not in cluster.apus("cluster", "bucket", "discard", check=False).stdout
