import pytest

from command_codec import Codec
from Harness.cluster import STEADY, Cluster
from Harness.ports import free_ports
from Harness.registry import with_registry


@pytest.fixture
def site(tmp_path):
    """One node with an empty registry."""
    settings = {"http.listener": f"127.0.0.1:{free_ports(1)[0]}", "console.writes.enable": "true", "group.initial.rebalance.delay.ms": 0}
    settings |= {"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}
    with with_registry(Cluster(tmp_path / "site", 1, STEADY | settings)) as cluster:
        cluster.console = "http://" + settings["http.listener"]
        yield cluster


@pytest.fixture
def registry_url(site):
    return site.registry


@pytest.fixture(scope="module")
def codec(tmp_path_factory):
    with with_registry(Cluster(tmp_path_factory.mktemp("codec"), 1, STEADY)) as cluster:
        yield Codec(cluster)
