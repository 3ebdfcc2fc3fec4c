"""Racks on the overview."""

from playwright.sync_api import expect

from zones import Zones


def test_the_overview_says_what_each_rack_is_needed_for(open_page, tmp_path):
    cluster = Zones(tmp_path, "ab")
    cluster.nodes[2].settings["broker.rack"] = "<b>west"
    with cluster:
        cluster.create("orders", "1:2")
        page = open_page(f"http://{cluster.nodes[1].settings['http.listener']}")
        expect(page.get_by_text("Without rack <b>west")).to_contain_text("the quorum holds, writes continue")
        expect(page.get_by_role("list", name="Warnings")).to_contain_text("Without rack z (node 3), the quorum is lost")
        assert not page.evaluate("window.harmed")
        # The page must not poll a cluster that has stopped.
        page.goto("about:blank")
