"""The console of a cluster that does not exist: ten thousand partitions, and names and records that try to be more than text."""

from urllib.parse import quote

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect

from made_up import MARKUP, MadeUp, Refused
from pages import Pages

PAGES = {
    "overview": "#/", "leaders": "#/leaders", "partitions": "#/partitions", "partition": "#/partitions/orders/0", "topics": "#/topics",
    "topic": "#/topics/orders", "messages": "#/messages", "records": "#/messages/orders?partition=0&open=0-3", "groups": "#/groups", "events": "#/events?show=all",
    "nowhere": "#/nowhere/at/all",
    "search": "#/search?topic=orders&key=a", "group": "#/groups/billing", "configs": "#/configs/topic/orders?open=retention.ms",
    "brokers": "#/brokers", "broker": "#/brokers/1", "moves": "#/moves", "clients": "#/clients?open=checkout", "users": "#/security",
    "acls": "#/acls", "quotas": "#/quotas", "mirrors": "#/mirrors", "mirrored": "#/mirrors/old/orders", "subjects": "#/schemas",
    "subject": "#/schemas/orders-value",
}


@pytest.fixture(scope="module")
def made_up():
    """Ten thousand partitions, and a broker that has just failed."""
    with Pages(MadeUp(10_000)) as pages:
        pages.source.fence(3)
        yield pages


@pytest.fixture(scope="module")
def small():
    """The same with few partitions: each sign of a page is looked at."""
    with Pages(MadeUp(20)) as pages:
        pages.source.writes = True
        pages.source.fence(3)
        yield pages


def shown(page):
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    expect(page.get_by_text("Loading…")).to_be_hidden()
    expect(page.get_by_text("Reading…")).to_have_count(0)


@pytest.mark.parametrize("name", PAGES)
@pytest.mark.long_except(*list(PAGES)[:3])
def test_everybody_can_use_it(small, open_page, name):
    page = open_page(small.url, PAGES[name])
    for width, scheme in [(1280, "light"), (400, "dark")]:
        page.set_viewport_size({"width": width, "height": 900})
        page.emulate_media(color_scheme=scheme)
        shown(page)
        found = Axe().run(page)
        assert found.violations_count == 0, found.generate_report()
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), f"wider than {width}"


def test_ten_thousand_partitions(made_up, open_page):
    page = open_page(made_up.url)
    expect(page.get_by_role("article")).to_have_count(5)
    page.get_by_role("link", name="Partitions").click()
    rows = page.locator("tbody tr")
    expect(rows).to_have_count(200)
    expect(page.locator("caption")).to_have_text("10,000 partitions")
    # In processor time: others may be busy on this machine.
    session = page.context.new_cdp_session(page)
    session.send("Performance.enable", {"timeDomain": "threadTicks"})
    metrics = lambda: {each["name"]: each["value"] for each in session.send("Performance.getMetrics")["metrics"]}  # noqa: E731
    before = metrics()["TaskDuration"]
    page.get_by_role("searchbox").fill("prices.v9-19")
    expect(page.locator("caption")).to_have_text("3 of 10,000 partitions")
    assert metrics()["TaskDuration"] - before < 0.5
    page.get_by_role("searchbox").fill("")
    page.get_by_role("button", name="Show 200 more").click()
    expect(rows).to_have_count(400)
    assert page.evaluate("gc(), performance.memory.usedJSHeapSize") < 50e6


def test_markup_stays_text(made_up, open_page):
    open_page.expects_refusals = True
    page = open_page(made_up.url, "#/groups")
    links = page.locator("tbody td:first-child a")
    expect(links).to_have_count(6)
    for name in links.all_inner_texts():
        page.goto(f"{made_up.url}/#/groups")
        page.get_by_role("link", name=name, exact=True).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(f"Group {name}")
        expect(page.locator("tbody").first).to_contain_text(MARKUP)
    for offset in range(5):
        page.goto(f"{made_up.url}/#/messages/orders?partition=0&open=0-{offset}")
        expect(page.locator(".record")).to_contain_text(MARKUP)
    page.goto(f"{made_up.url}/#/topics/orders")
    expect(page.locator("tbody").first).to_contain_text(MARKUP)
    page.goto(f"{made_up.url}/#/topics/{quote(MARKUP, safe='')}")
    expect(page.get_by_role("heading", level=1)).to_have_text(f"Topic {MARKUP}")


def test_it_only_reads_unless_told_otherwise(made_up, open_page):
    page = open_page(made_up.url, "#/topics")
    shown(page)
    expect(page.get_by_role("button", name="…")).to_have_count(0)


def test_nothing_is_asked_for_that_nobody_sees(made_up, open_page):
    page = open_page(made_up.url, "#/topics")
    shown(page)
    asked = []
    page.on("request", lambda request: asked.append(request.url))
    hide = "hidden => { Object.defineProperty(document, 'hidden', { value: hidden, configurable: true }); document.dispatchEvent(new Event('visibilitychange')); }"
    page.evaluate(hide, True)
    # Unlike time.sleep, this delivers the events of earlier requests.
    page.wait_for_timeout(100)
    asked.clear()
    page.wait_for_timeout(1500)
    assert not asked
    with page.expect_request("**/api/topics"), page.expect_request("**/api/console"):
        page.evaluate(hide, False)
    page.wait_for_timeout(1500)
    # Only what this page shows.
    assert {url.removeprefix(made_up.url) for url in asked} == {"/api/topics", "/api/usage", "/api/console", "/api/status"}


def test_the_overview_needs_no_metadata_log(made_up, open_page, monkeypatch):
    def as_kafka(*_, **__):
        raise Refused("the brokers of this cluster do not let clients read the metadata log", 501)

    open_page.expects_refusals = True
    monkeypatch.setattr(MadeUp, "get_events", as_kafka)
    expect(open_page(made_up.url, "#/").get_by_text("the brokers are not Apus")).to_be_visible()
