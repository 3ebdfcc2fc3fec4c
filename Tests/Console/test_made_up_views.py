"""The views in states that are hard to get from a real cluster: very large, stalled, or with gaps in the history."""

import re

import pytest
from playwright.sync_api import expect

from console_steps import press, rows, tab_to
from made_up import MARKUP, MadeUp, Refused
from pages import Pages


@pytest.fixture(scope="module")
def large():
    """One topic with 10,000 partitions, and 1,000 groups."""
    source = MadeUp(10_000)
    for number, partition in enumerate(source.partitions):
        partition.update(topic="orders", partition=number)
    source.groups += [f"group-{number}" for number in range(len(source.groups), 1000)]
    with Pages(source) as pages:
        yield pages


def test_a_large_cluster_makes_small_pages(large, open_page):
    page, asked = open_page(large.url, "#/nowhere"), set()
    page.on("request", lambda request: asked.add(request.url.removeprefix(f"{large.url}/api/")))
    page.goto(f"{large.url}/#/groups")
    expect(rows(page, "1,000 groups").first).to_contain_text("group-999Stable1750,00016 min")
    press(page.locator("thead"), "Lag ↓")
    expect(rows(page, "1,000 groups").first).to_contain_text("billing")
    assert asked - {"status", "console", f"{large.url}/icon.svg"} == {"groups", "lag", "lag?times=true"}
    for address, captions in {
        "groups": ["1,000 groups"], "topics/orders": ["2 configs", "1,000 groups", "10,000 partitions"], "messages/orders": ["5 records"],
        "mirrors": ["1 topic"], "mirrors/old/orders": ["10,000 partitions"], "schemas": ["100,000 subjects"],
        "acls": ["1,000 ACLs"], "moves": ["10,000 partitions"],
    }.items():
        page.goto(f"{large.url}/#/{address}")
        expect(page.locator("caption")).to_have_text(captions)
        assert page.locator("*").count() < 5000, address
    expect(page.locator("main")).to_contain_text("Broker 5 is being decommissioned: 10,000 replicas left, 10,000 moving.")


@pytest.mark.long
def test_names_stay_text_and_nothing_offers_a_change(large, open_page):
    page = open_page(large.url, "#/nowhere")
    for address, title in {
        "configs/topic/orders": "Configs of topic orders", "brokers": "Brokers", "clients": "Clients", "security": "Users", "acls": "ACLs",
        "quotas": "Quotas", "groups/billing": "Group billing", "topics/orders": "Topic orders",
    }.items():
        page.goto(f"{large.url}/#/{address}?find=harmed")
        expect(page.locator("h1")).to_have_text(title)
        expect(page.locator("tbody").first).to_contain_text(MARKUP)
        expect(page.locator("main img, main button:text('…')")).to_have_count(0)


def test_a_stopped_partition_is_listed_first(large, open_page):
    page = open_page(large.url, "#/mirrors")
    expect(page.locator(".answer")).to_have_text("Stopped: 1 of 10,000 partitions. Lag: unknown. Time lag: 4.0 s.")
    expect(page.get_by_role("list", name="Problems")).to_contain_text(MARKUP)
    page.get_by_role("link", name="orders").click()
    expect(rows(page, "partitions").first).to_contain_text(re.compile(r"orders-9999.*stopped \(diverged\)"))
    expect(rows(page, "partitions").nth(1)).to_have_text(MARKUP)


def test_the_last_subject_is_found_and_stays_text(large, open_page):
    page = open_page(large.url, "#/schemas")
    page.get_by_role("searchbox").fill("harmed")
    rows(page, "1 of 100,000 subjects").get_by_role("link").click()
    expect(page.locator("h1")).to_have_text(f"Subject {MARKUP}")
    expect(page.locator("ins")).to_have_text(f"+  // {MARKUP}")
    expect(page.get_by_role("region", name="Changes")).to_contain_text("11 unchanged lines")


def test_a_plot_has_gaps_and_is_read_by_keyboard(large, open_page):
    page = open_page(large.url, "#/groups/billing")
    plot = page.get_by_role("slider")
    expect(page.locator(".y-axis span")).to_have_text(["4,000", "2,000", "0"])
    assert plot.locator(".line").get_attribute("d").count("M") == 3
    expect(page.get_by_text("fewer than 5 brokers contributed")).to_be_visible()
    tab_to(page, plot)
    for keys, value in [(["ArrowLeft"], "2,380"), (["Home"], "0"), (["PageUp"] * 10, "no data, some brokers missing"), (["End"], "2,390")]:
        for key in keys:
            page.keyboard.press(key)
        expect(plot).to_have_attribute("aria-valuetext", re.compile(f"total {value}$"))


def test_a_stalled_search_is_cancelled_and_continued(large, open_page, monkeypatch):
    step = {"records": [], "searched": 0, "total": None, "cursor": "next", "skipped": [], "stall": None}
    first = step | {"records": large.source.get_records("orders", 0)["records"], "searched": 40, "total": 100, "skipped": [7]}
    later = step | {"stall": "cannot read orders-1"}
    monkeypatch.setattr(large.source, "get_search", lambda cursor=None, **_: later if cursor else first)
    page = open_page(large.url, "#/search?topic=orders&text=a")
    status, skipped = page.locator("main [role=status]"), "Skipped partitions without a leader: orders-7"
    expect(page.locator("main .trouble")).to_have_text(["No progress: cannot read orders-1", skipped])
    expect(page.get_by_role("progressbar")).to_have_attribute("value", "0.4")
    expect(rows(page, "records")).to_have_count(5)
    press(page, "Cancel")
    later.update(searched=60, cursor=None, stall=None)
    # Longer than the pause between two steps.
    page.wait_for_timeout(700)
    expect(status).to_have_text("Search cancelled. The results are incomplete.")
    page.keyboard.press("Enter")
    expect(status).to_have_text("Search ended. The results are incomplete.")
    expect(page.locator("main .trouble")).to_have_text([skipped])
    expect(page.locator(".tally")).to_have_text("5 matches in 100 records")


def test_a_missing_part_leaves_the_rest_of_the_page(large, open_page, monkeypatch):
    def deny(**_):
        raise Refused("not authorized", 403)

    open_page.expects_refusals = True
    monkeypatch.setattr(large.source, "get_lag", deny)
    monkeypatch.setattr(large.source, "get_history", lambda **_: {"intervalMs": 0, "points": [], "warnings": []})
    page = open_page(large.url, "#/topics/orders?find=orders-9999")
    expect(page.get_by_role("region", name="Consumers")).to_contain_text("not authorized")
    expect(page.get_by_role("region", name="Recent activity")).to_contain_text("These brokers keep no history.")
    expect(rows(page, "partitions")).to_have_count(1)
    expect(page.locator("main .trouble")).to_have_count(0)
