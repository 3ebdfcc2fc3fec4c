"""Searches in a browser, against a real broker."""

import json

import pytest
from confluent_kafka import Producer
from playwright.sync_api import expect

from console_steps import fill, next_poll, press, rows, tab_to
from made_up_views import MARKUP

# 2024-01-01 09:00 in Tokyo.
START_MS = 1_704_067_200_000


@pytest.fixture(scope="module", autouse=True)
def records(secured):
    """Record N of `orders` is in partition N % 4, N seconds after the start. Alice may only read `refunds`."""
    for topic in ("orders", "refunds"):
        secured.apus("topic", "create", topic, "--partitions", 4, "--config", "retention.ms=-1")
    secured.apus("acl", "add", "--allow-principal", "User:alice", "--topic", "refunds", "--operation", "read")
    producer = Producer(secured.librdkafka())
    for number in range(4600):
        value = json.dumps({"customer": {"id": number}, "note": f"Parcel {number}!"})
        producer.produce("orders", value, f"k{number}", number % 4, timestamp=START_MS + 1000 * number, headers={"trace": f"t{number}"})
    producer.produce("refunds", MARKUP, "k17", headers={MARKUP: MARKUP})
    assert producer.flush(60) == 0


def search(page, **fields):
    fill(page, **fields)
    press(page, "Search")


def expect_keys(page, *keys):
    expect(page.locator("td > code")).to_have_text(list(keys))
    expect(page.locator("main [role=status]")).to_have_text("Search complete." if keys else "Search complete. No record matches.")


def test_the_key_box_searches_the_whole_topic_by_keyboard(secured, visit):
    page = visit("#/messages/orders?partition=0")
    tab_to(page, page.get_by_role("link", name="Skip to content"))
    page.keyboard.press("Enter")
    tab_to(page, page.get_by_label("Key"))
    page.keyboard.type("k17\n")
    expect_keys(page, "k17")
    expect(page.locator(".tally")).to_have_text("1 match in 4,600 records")
    tab_to(page, page.get_by_label("Key"))
    page.keyboard.type("k2")
    next_poll(page, "status")
    page.keyboard.type("3\n")
    expect_keys(page, "k23")
    expect(page.get_by_label("Key")).to_be_focused()
    page.go_back()
    expect_keys(page, "k17")
    page.goto(f"{secured.console}/#/messages/orders?key=k5")
    expect_keys(page, "k5")


def test_conditions_and_ranges(visit):
    page = visit("#/search?topic=orders", timezone_id="Asia/Tokyo")
    search(page, text="parcel 42!")
    expect_keys(page)
    page.get_by_label("Ignore case").check()
    search(page)
    expect_keys(page, "k42")
    search(page, text="", header="trace=t43")
    expect_keys(page, "k43")
    search(page, header="", field="customer.id=44")
    expect_keys(page, "k44")
    search(page, field="", partition="1", range="offsets", offset="2", endOffset="4")
    expect_keys(page, "k9", "k13")
    search(page, range="newest", last="1")
    expect_keys(page, "k4597")
    search(page, range="times", time="2024-01-01T09:01:01", endTime="2024-01-01T09:01:09")
    page.reload()
    expect_keys(page, "k61", "k65")
    expect(page.get_by_label("From (local time)")).to_have_value("2024-01-01T09:01:01")
    search(page, topic="orders, refunds", partition="", range="recent", text=MARKUP)
    expect_keys(page, "k17")
    page.locator(".opener").click()
    expect(page.locator(".record pre")).to_have_text([MARKUP, "k17", MARKUP])


@pytest.mark.long
def test_a_search_pauses_and_keeps_a_bounded_number_of_matches(visit):
    page = visit("#/search?topic=orders&partition=0&endOffset=550")
    for found in range(100, 600, 100):
        expect(page.locator(".tally")).to_have_text(f"{found} matches in {found} of 550 records")
        press(page.locator("section .choices"), "Continue")
    expect_keys(page, *(f"k{4 * offset}" for offset in range(50, 550)))
    expect(page.get_by_text("The first 50 matches are no longer shown")).to_be_visible()


def test_a_denied_topic_and_a_bad_query_are_reported(visit, open_page):
    open_page.expects_refusals = True
    page = visit("#/search?topic=orders,refunds&key=k17", "alice")
    expect(page.locator("main [role=status]")).to_have_text("Search ended. The results are incomplete.")
    expect(page.locator("main .trouble")).to_contain_text("Skipped orders")
    expect(rows(page, "1 record")).to_contain_text("refunds")
    search(page, topic="refunds", field="total>5")
    expect(page.locator("main .trouble")).to_contain_text("write PATH=VALUE")
