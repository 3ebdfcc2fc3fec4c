"""The console of a real cluster, in a browser."""

import json
import re

import pytest
from playwright.sync_api import expect

from console_steps import rows

MARKUP = '<img src=x onerror="window.harmed = true">'
VALUE = '{"id": 12345678901234567890, "price": 1.10, "items": [], "note": %s}' % json.dumps(MARKUP)

pytestmark = pytest.mark.serial


@pytest.fixture(scope="module")
def records(cluster):
    """Records in partition 3, and a group that has read two of them; all of it tries to be markup."""
    lines = [{"partition": 3, "key": MARKUP, "payload": VALUE, "headers": [MARKUP, MARKUP]}] + [
        {"partition": 3, "key": f"key-{number}", "payload": f"value {number}"} for number in range(1, 5)]
    cluster.apus("produce", "orders", "--json", input="".join(json.dumps(line) + "\n" for line in lines))
    cluster.apus("consume", "orders", "--group", MARKUP, "--from-beginning", "--count", 2, "--json")
    cluster.apus("produce", "orders", "--partition", 4, input=b"\x00\xff\xfebytes\n", text=False)


def test_leaders_are_who_the_cluster_says(cluster, open_page):
    leaders = cluster.partitions("orders")
    page = open_page(cluster.console, "#/partitions?find=orders")
    expect(rows(page, "partitions")).to_have_count(6)
    for number, partition in leaders.items():
        row = rows(page, "partitions").filter(has_text=f"orders-{number}")
        expect(row.locator(".leads")).to_have_text(str(partition["leader"]))
        expect(row.locator(".insync")).to_have_count(2)
    led = [sum(each["leader"] == broker for each in leaders.values()) for broker in cluster.nodes]
    page.get_by_role("link", name="Leaders", exact=True).click()
    expect(rows(page, "topic").filter(has_text="orders").locator(".heat")).to_have_text([str(count) for count in led])


def test_a_topic_and_its_configuration(cluster, open_page):
    page = open_page(cluster.console, "#/topics")
    page.get_by_role("link", name="orders", exact=True).click()
    expect(rows(page, "1 config")).to_have_text(["retention.ms86400000 24 h"])
    expect(rows(page, "6 partitions")).to_have_count(6)


def test_messages(cluster, records, open_page):
    page = open_page(cluster.console, "#/messages/orders", timezone_id="Asia/Tokyo")
    expect(rows(page, "records")).to_have_count(6)
    # Numbers keep their digits, and text stays text.
    page.get_by_role("button", name="12345678901234567890").press("Enter")
    pretty = page.locator(".record pre").first
    expect(pretty).to_have_text('{\n  "id": 12345678901234567890,\n  "price": 1.10,\n  "items": [],\n  "note": ' + json.dumps(MARKUP) + "\n}")
    expect(page.locator(".record dt").nth(2)).to_have_text(f"Header {MARKUP}")
    # The reader's own time, and UTC on hover.
    shown, utc = page.locator(".record time").inner_text(), page.locator(".record time").get_attribute("title")
    assert int(shown.split(":")[0][-2:]) == (int(utc[11:13]) + 9) % 24
    page.get_by_role("button", name="bytes, 8 B").click()
    expect(pretty).to_have_text(re.compile("^00000000  00 ff fe 62 79 74 65 73 +...bytes$"))

    page.get_by_label("Partition").select_option("3")
    page.get_by_label("From").select_option("offset")
    page.get_by_role("spinbutton", name="Offset").fill("3")
    page.keyboard.press("Enter")
    expect(page.locator("tbody code")).to_have_text(["key-3", "value 3", "key-4", "value 4"])
    page.get_by_role("button", name="Older").click()
    expect(rows(page, "records")).to_have_count(5)
    page.get_by_role("textbox", name="Key").fill("key-2")
    page.keyboard.press("Enter")
    expect(page.locator("tbody code")).to_have_text(["key-2", "value 2"])


def test_groups(cluster, records, open_page):
    page = open_page(cluster.console, "#/groups")
    expect(rows(page, "1 group")).to_contain_text([MARKUP, "no offset is committed in orders-4"])
    page.get_by_role("link", name=MARKUP).click()
    described = json.loads(cluster.apus("group", "describe", MARKUP, "--json").stdout)
    lag = sum(each["lag"] or 0 for each in described["offsets"])
    expect(page.locator(".answer")).to_contain_text(f"At least {lag} records behind")


def test_a_share_group_shows_its_oldest_record(cluster, records, open_page):
    cluster.apus("consume", "orders", "--share", "--group", "workers", "--from-beginning", "--count", 1, "--release", "--json")
    page = open_page(cluster.console, "#/groups/workers?sort=-Deliveries")
    expect(page.get_by_text("Share group. Empty")).to_be_visible()
    expect(rows(page, "6 partitions").first.locator("td:nth-last-child(-n+3)")).to_have_text(["0", "1", "a fetch"])


def test_a_failover_explains_itself(cluster, open_page):
    """A broker is killed: without a reload the page says so, names the cause, and leads to the partition."""
    controller = cluster.controller()
    victim = next(broker for broker in (2, 3) if broker != controller)
    partition = next(number for number, each in cluster.partitions("orders").items() if each["leader"] == victim)
    page = open_page(cluster.console)
    expect(page.get_by_role("heading", level=1)).to_have_text("The cluster is healthy")
    card = page.get_by_role("article", name=f"node {victim}")
    expect(card.locator("path.leads")).not_to_have_attribute("d", "")
    page.get_by_role("link", name="All events").focus()
    cluster.nodes[victim].kill()
    try:
        expect(page.locator(".findings")).to_contain_text(f"Broker {victim} was fenced")
        expect(page.get_by_role("heading", level=1)).to_have_text("The cluster is degraded")
        expect(card).to_contain_text("fenced")
        expect(card.locator("path.leads")).to_have_attribute("d", "")
        expect(page.get_by_role("link", name="All events")).to_be_focused()
        page.locator(".findings").get_by_role("link", name=re.compile("more")).click()
        page.get_by_role("table").get_by_role("link", name=f"orders-{partition}", exact=True).click()
        expect(page.locator(".answer")).to_contain_text(re.compile(rf"Broker \d leads since .*, because broker {victim} was fenced"))
        expect(page.locator(".election").first).to_contain_text(f"Leader {victim} → ")
    finally:
        cluster.nodes[victim].start()
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("The cluster is healthy")


def test_changes_ask_first(cluster, open_page):
    open_page.expects_refusals = True
    page = open_page(cluster.console, "#/topics")
    dialog = page.get_by_role("dialog")

    def confirm(action, **fields):
        page.get_by_role("button", name=f"{action}…").click()
        for field, value in fields.items():
            dialog.locator(f"[name={field}]").fill(value)
        dialog.get_by_role("button", name=action).click()

    confirm("Create a topic", name="orders")
    expect(dialog.get_by_role("alert")).to_contain_text("orders")
    dialog.locator("[name=name]").fill("made.here")
    dialog.get_by_role("button", name="Create a topic").click()
    expect(dialog).to_be_hidden()
    page.get_by_role("link", name="messages in made.here").click()
    confirm("Produce a message", value=MARKUP, key="a key")
    expect(page.locator("tbody code")).to_have_text(["a key", MARKUP])
    page.get_by_role("link", name="Topic", exact=True).click()
    confirm("Delete the topic", confirmation="made-here")
    # The name is not quite right.
    expect(dialog).to_be_visible()
    dialog.locator("[name=confirmation]").fill("made.here")
    dialog.get_by_role("button", name="Delete the topic").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Topics")
    expect(page.get_by_role("link", name="made.here", exact=True)).to_be_hidden()


def test_a_lost_connection(cluster, open_page):
    open_page.expects_refusals = True
    page = open_page(cluster.console)
    expect(page.get_by_role("article")).to_have_count(3)
    page.context.set_offline(True)
    expect(page.get_by_role("alert").first).to_contain_text("No connection to node 1")
    expect(page.get_by_role("heading", level=1)).to_have_text(re.compile("The cluster was "))
    expect(page.get_by_role("article")).to_have_count(3)
    page.context.set_offline(False)
    expect(page.get_by_role("alert").first).to_be_empty()


def test_load_and_maintenance_of_a_broker(cluster, open_page):
    card = open_page(cluster.console).get_by_role("article", name="node 2")
    expect(card).to_contain_text("B/s in")
    cluster.apus("cluster", "maintenance", "enable", 2, check=False)
    try:
        expect(card.locator(".state")).to_have_text("maintenance")
        expect(card.get_by_role("progressbar")).to_have_attribute("value", "0")
    finally:
        cluster.apus("cluster", "maintenance", "disable", 2)
    expect(card.locator(".state")).to_have_text("alive")


@pytest.mark.long
def test_a_reassignment_is_followed_to_its_end(cluster, open_page, tmp_path):
    cluster.apus("topic", "create", "moving", "--replica-assignment", "1")
    cluster.wait_for_metadata()
    cluster.apus("produce", "moving", input=f"{'x' * 1000}\n" * 5000)
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "moving", "partition": 0, "replicas": [2]}]}))
    cluster.apus("cluster", "reassign", "apply", plan, "--throttle", 1024)
    page = open_page(cluster.console, "#/moves")
    expect(rows(page, "1 partition").locator("td:nth-child(-n+3)")).to_have_text(["moving-0", "1", "2"])
    expect(page.locator(".answer")).to_contain_text("MiB left to copy")
    cluster.apus("cluster", "reassign", "apply", plan, "--throttle", 1 << 30, "--wait")
    expect(page.get_by_text("No reassignment is in progress.")).to_be_visible()
    assert cluster.partitions("moving")[0]["replicas"] == [2]
