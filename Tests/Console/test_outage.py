"""The console of a cluster that has a damaged internal topic and then loses its quorum."""

import pytest
from playwright.sync_api import expect

from Harness.cluster import Cluster
from Harness.ports import free_ports

pytestmark = [pytest.mark.serial, pytest.mark.long]


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_repairs_and_stale_data_are_shown(tmp_path, open_page, fault):
    open_page.expects_refusals = True
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with Cluster(tmp_path, 3, {"http.listener": ""}, per_node={1: {"http.listener": address}}) as cluster:
        cluster.apus("topic", "create", "__consumer_offsets", "--partitions", 1, "--config", "cleanup.policy=delete")
        page = open_page(f"http://{address}")
        expect(page.locator(".findings code")).to_contain_text("apus topic alter __consumer_offsets --config cleanup.policy=compact")
        for node in (2, 3):
            getattr(cluster.nodes[node], fault)()
        expect(page.get_by_role("heading", level=1)).to_have_text("The cluster is unavailable")
        expect(page.locator(".findings li").first).to_contain_text("Controller quorum lost")
        for node in (2, 3):
            expect(page.get_by_role("article", name=f"node {node}").locator(".state")).to_have_text("unreachable")
        if fault == "kill":
            expect(page.get_by_role("list", name="Causes")).to_contain_text("Broker 2 is not running")
        others = ("partitions", "topics", "groups", "messages", "events")
        for shown in (page, *(open_page(f"http://{address}", f"#/{name}") for name in others)):
            expect(shown.locator("main .trouble")).to_contain_text("stale")
