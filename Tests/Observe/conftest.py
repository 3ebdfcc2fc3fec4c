import shutil
import time

import pytest

from Harness.apus_process import ROOT
from Harness.certificates import Authority
from Harness.cluster import Cluster, free_ports
from Harness.mirror import Mirror
from Harness.registry import with_registry
from Tests.Mirrors import sites
from Tests.Shares.share_queue import EXPLICIT, FEW_PARTITIONS, REJECT, Queue, take
from trouble import make_trouble
from watching import Prometheus, get, samples, scrape


@pytest.fixture(scope="session")
def tools():
    """The directory with Debian's `prometheus` and `promtool`."""
    unpacked = ROOT / ".build/prometheus/usr/bin"
    found = shutil.which("promtool", path=f"{unpacked}:/usr/bin:/usr/local/bin")
    if not found or not shutil.which("prometheus", path=found.rsplit("/", 1)[0]):
        pytest.skip("there is no Prometheus: .ci/setup test unpacks it")
    return found.rsplit("/", 1)[0]


@pytest.fixture(scope="module")
def watched(tools, tmp_path_factory):
    """A Prometheus that has seen three nodes through everything that has a metric of its own; `.nodes` are their addresses."""
    directory = tmp_path_factory.mktemp("observe")
    *ports, own, secured = free_ports(5)
    nodes = [f"127.0.0.1:{port}" for port in ports]
    settings = {
        "min.insync.replicas": 2, "offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1,
        # Long enough for a request to time out before a silent replica is given up.
        "broker.session.timeout.ms": 1_500,
        "max.connections.per.ip.overrides": "127.0.0.9:0",
        # Segments are compressed as soon as they are closed, and read from the disk each time.
        "log.cleaner.backoff.ms": 50, "log.flush.offset.checkpoint.interval.ms": 100, "segment.cache.bytes": 0,
        "remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{directory}/store",
    }
    listeners = {number + 1: {"http.listener": node} for number, node in enumerate(nodes)}
    # One node also has a TLS listener, for the metrics of certificates and authentication.
    keystore = Authority(directory / "certificates").issue("node").keystore
    listeners[1] |= {
        "ssl.keystore.location": keystore, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
        "inter.broker.listener.name": "PLAINTEXT",
    }
    cluster = Cluster(directory / "cluster", 3, settings, per_node=listeners)
    cluster.nodes[1].settings["listeners"] += f",SSL://127.0.0.1:{secured}"
    with Prometheus(tools, directory / "prometheus", own, nodes) as prometheus, cluster:
        began = time.time()
        make_trouble(cluster, lambda: cluster.wait_until(lambda: prometheus.values("sum(up) == 3"), "the first scrape"))
        # A reading taken during the failover can lack the age. All records are younger than `began`, so this one is taken later.
        recent_lag = f"apus_group_lag_seconds > {time.time() - began}"
        cluster.wait_until(lambda: prometheus.values(recent_lag), "the lag of a group after the failover")
        cluster.wait_until(lambda: any("apus_broker_load_bytes{" in scrape(node, "broker") for node in nodes), "a load report")
        prometheus.scrapes = {by: [scrape(node, by) for node in nodes] for by in ("cluster", "broker", "topic", "partition")}
        prometheus.wait_for_scrapes(2)
        yield prometheus


@pytest.fixture
def standby_scrape(tmp_path):
    """The default scrape of a node with a mirror, a registry, self-repair, and a queue whose dead-letter topic is missing."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    standby = with_registry(sites.site(tmp_path / "b", **FEW_PARTITIONS, **{"http.listener": address, "replica.repair.delay.ms": 60_000}))
    with sites.site(tmp_path / "a") as source, standby, Queue(standby, "jobs", {"errors.deadletterqueue.topic.name": "dlq.jobs"}) as queue:
        sites.create(source, "t")
        sites.write(source, "t", "a")
        sites.caught_up(Mirror(source, standby).create("t"), "t")
        queue.write(["job"])
        take(queue.worker(EXPLICIT), 1, lambda _: REJECT)
        standby.wait_until(lambda: samples(get(address, "/metrics"), "apus_share_blocked_partitions") == [1], "the queue is blocked")
        return get(address, "/metrics")
