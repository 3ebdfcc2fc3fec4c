"""A replica that has not yet resumed a restored topic does so when it is elected, whatever became of the source's config."""

import pytest

import single_requests as requests
from compacted_backups import store_settings
from single_requests import TOPIC
from Tests.Mirrors.sites import create, write
from Tests.Recovery.recovery_site import ONLY_REMOTE, Site, numbers


def restore_beside_late_follower(cluster, url):
    """The controller chooses the leader at random."""
    for _ in range(20):
        cluster.delay_metadata(2)
        cluster.apus("cluster", "restore", "--from", url, "--replication-factor", 2, "--timeout", "3s", check=False)
        if cluster.wait_for_leader() == 1:
            return
        cluster.deliver_metadata()
        requests.delete_topic(cluster.informed)
        cluster.wait_for_metadata()
    pytest.fail("broker 1 never led the restored topic")


@pytest.mark.parametrize(("key", "value"), [("remote.restore.source", None), ("remote.restore.partitions", "0")])
def test_the_source_is_given_up_while_a_follower_is_late(brokers, tmp_path, key, value):
    (tmp_path / "source").mkdir()
    with Site(tmp_path / "source", 1, {}) as source:
        create(source, TOPIC, *ONLY_REMOTE, "retention.ms=-1")
        write(source, TOPIC, numbers(100))
        source.wait_until_only_remote(TOPIC)
    cluster = brokers(2, store_settings(tmp_path / "store"))
    restore_beside_late_follower(cluster, source.url)
    cluster.wait_for(lambda: len(cluster.records()) == 100, "the restored records")
    request = requests.admin.IncrementalAlterConfigsRequest[0](resources=[(2, TOPIC, [(key, int(value is None), value)])])
    assert requests.call(cluster.nodes[1], request).responses[0].error_code == 0
    cluster.nodes[1].kill()
    cluster.relay.set_late([])
    cluster.wait_for(lambda: cluster.partition() and cluster.leader_id() == 2, "the election")
    cluster.write(["new:value"])
    cluster.wait_for(lambda: len(cluster.records()) == 101, "all records")
