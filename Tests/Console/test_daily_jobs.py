"""The console's views and changes in a browser, each checked in the broker."""

import re
from urllib.parse import quote

import pytest
from axe_playwright_python.sync_playwright import Axe
from confluent_kafka import Producer
from playwright.sync_api import expect

from console_steps import ask, confirm, fill, next_poll, press, preview, rows, tab_to
from made_up_views import MARKUP


def create_topic(cluster, name, group=None):
    """It has ten records, of which the group has read four."""
    cluster.apus("topic", "create", name, "--partitions", 1)
    cluster.apus("produce", name, input="record\n" * 10)
    if group:
        cluster.apus("group", "reset-offsets", group, "--topic", name, "--to-offset", 4)


def committed(cluster, group):
    return {each["topic"]: each["committed"] for each in ask(cluster, "group", "describe", group)["offsets"]}


def described(cluster, topic):
    [description] = ask(cluster, "topic", "describe", topic)
    return description


def wait_for(cluster, expected, read):
    cluster.wait_until(lambda: read() == expected, f"the broker reports {expected}")


def test_a_config_is_edited_by_keyboard(secured, visit):
    def overrides():
        return described(secured, "tuned")["configs"]

    create_topic(secured, "tuned")
    page = visit("#/configs/topic/tuned?find=retention.ms")
    edit = page.get_by_role("button", name="Edit retention.ms")
    tab_to(page, edit)
    page.keyboard.press("Enter")
    page.keyboard.press("Control+a")
    page.keyboard.type("12")
    next_poll(page, "status")
    page.keyboard.type("h\n")
    expect(page.locator(".effects")).to_contain_text("to '43200000'")
    # One Enter too many confirms nothing.
    page.keyboard.press("Enter")
    tab_to(page, page.get_by_role("button", name="Change the config"))
    assert overrides() == {}
    page.keyboard.press("Enter")
    expect(rows(page, "configs").first).to_contain_text("retention.ms43200000 12 htopic override")
    expect(edit).to_be_focused()
    assert overrides() == {"retention.ms": "43200000"}
    expect(preview(page, "Reset retention.ms")).to_contain_text("to its default")
    confirm(page, "Remove the override")
    wait_for(secured, {}, overrides)


def test_a_topic_is_emptied_grown_and_deleted(secured, visit, open_page):
    # A poll can find the topic deleted.
    open_page.expects_refusals = True
    create_topic(secured, "doomed", "mourner")
    page = visit("#/topics/doomed")
    expect(preview(page, "Empty the topic…")).to_contain_text(re.compile(r"Deletes 10 records.*mourner \(6 unread\)"))
    fill(page, confirmation="doom")
    press(page, "Empty the topic")
    secured.apus("produce", "doomed", input="after the preview\n")
    assert described(secured, "doomed")["partitions"][0]["startOffset"] == 0
    confirm(page, "Empty the topic", confirmation="doomed")
    assert secured.apus("consume", "doomed", "--from-beginning", "--exit-at-end").stdout == "after the preview\n"

    expect(preview(page, "Add partitions…", partitions="9")).to_contain_text("from 1 to 9")
    press(page, "Back")
    fill(page, partitions="3")
    press(page, "Preview")
    confirm(page, "Add partitions")
    wait_for(secured, 3, lambda: len(secured.partitions("doomed")))

    expect(preview(page, "Delete the topic…")).to_contain_text("with 1 record")
    confirm(page, "Delete the topic", confirmation="doomed")
    wait_for(secured, False, lambda: "doomed" in secured.apus("topic", "list").stdout)


def test_offsets_are_reset_and_deleted(secured, visit, open_page):
    # A poll can find the group deleted.
    open_page.expects_refusals = True
    for topic in ("left", "right"):
        create_topic(secured, topic, MARKUP)
    page = visit(f"#/groups/{quote(MARKUP, safe='')}")
    expect(preview(page, "Reset offsets…", topic="left", partition="0", to="shift", shift="-3")).to_contain_text("reads 3 records again")
    assert committed(secured, MARKUP) == {"left": 4, "right": 4}
    confirm(page, "Reset offsets")
    assert committed(secured, MARKUP) == {"left": 1, "right": 4}
    expect(preview(page, "Reset offsets…", to="time")).to_contain_text("reads 5 records again")
    page.keyboard.press("Escape")
    expect(preview(page, "Reset offsets…", to="latest")).to_contain_text(f"Group {MARKUP} skips 15 records")
    secured.apus("produce", "left", input="after the preview\n")
    confirm(page, "Reset offsets")
    assert committed(secured, MARKUP) == {"left": 10, "right": 10}
    expect(preview(page, "Delete offsets…", topic="right").locator("pre")).to_contain_text("right")
    confirm(page, "Delete offsets")
    assert committed(secured, MARKUP) == {"left": 10}
    preview(page, "Delete the group…")
    confirm(page, "Delete the group")
    assert MARKUP not in [group["name"] for group in ask(secured, "group", "list")]


def test_lag_sizes_plots_and_configs(secured, visit):
    create_topic(secured, "watched", "watcher")
    page = visit("#/topics?find=watched")
    expect(rows(page, "topic").locator("td").nth(3)).to_have_text(f"{described(secured, 'watched')['partitions'][0]['size']} B")
    page.get_by_role("link", name="watched", exact=True).click()
    expect(rows(page, "1 group").locator(".number")).to_have_text(["0", "6", re.compile(r"[1-9].* m?s")])
    expect(page.get_by_role("slider", name="Records")).to_have_attribute("aria-valuetext", re.compile("in 0/s"))
    page.get_by_role("link", name="watcher").click()
    expect(page.get_by_role("slider", name="Lag")).to_have_attribute("aria-valuetext", re.compile("total 6$"))
    page.get_by_role("link", name="Configs").click()
    expect(rows(page, "configs").filter(has_text="consumer.session.timeout.ms")).to_contain_text("45000")
    page.get_by_role("link", name="Brokers").click()
    expect(rows(page, "1 disk")).to_contain_text(str(secured.nodes[1].data))
    page.get_by_role("link", name="Broker 1").click()
    expect(rows(page, "largest topic").filter(has_text="watched")).to_have_count(1)
    page.get_by_role("link", name="Configs").click()
    expect(rows(page, "configs").filter(has_text="console.writes.enable")).to_have_text("console.writes.enabletruestatic broker config")
    assert "admin-secret" not in page.content()


def test_users(secured, visit, open_page):
    def logs_in(password):
        return secured.apus("topic", "list", user="erin", mechanism="SCRAM-SHA-512", password=password, check=False).returncode == 0

    page = visit("#/security")
    preview(page, "Create a user…", name="erin", password="first", repeated="frist")
    expect(page.locator(".refusal")).to_have_text("The passwords differ.")
    fill(page, repeated="first")
    press(page, "Preview")
    confirm(page, "Create a user")
    expect(page.locator("[type=password]")).to_have_count(0)
    wait_for(secured, True, lambda: logs_in("first"))
    secured.apus("acl", "add", "--allow-principal", "User:erin", "--cluster", "--operation", "alter")
    expect(preview(page, "Change password of erin", password="erin-secret", repeated="erin-secret")).not_to_contain_text("your own")
    confirm(page, "Change the password")
    wait_for(secured, True, lambda: logs_in("erin-secret"))

    open_page.expects_refusals = True
    own = visit("#/security", "erin")
    expect(preview(own, "Change password of erin", password="x", repeated="x")).to_contain_text("This is your own login")
    press(own, "Cancel")
    expect(preview(own, "Delete erin")).to_contain_text("This is your own login")
    confirm(own, "Delete the user")
    wait_for(secured, [], lambda: ask(secured, "user", "list"))


def test_acls_and_quotas(secured, visit):
    def acls():
        return [each for each in ask(secured, "acl", "list") if each["principal"] == "User:bob"]

    def quotas():
        return ask(secured, "quota", "list")

    page = visit("#/acls")
    acl = {"principal": "User:bob", "resourceType": "GROUP", "name": MARKUP, "patternType": "PREFIXED", "operation": "DELETE"}
    expect(preview(page, "Add an ACL…", **acl)).to_contain_text("Adds the ACL")
    confirm(page, "Add an ACL")
    wait_for(secured, [acl | {"permission": "ALLOW", "host": "*"}], acls)
    expect(preview(page, f"Delete ALLOW DELETE on GROUP {MARKUP} (prefix) for User:bob")).to_contain_text("loses this access")
    confirm(page, "Delete the ACL")
    wait_for(secured, [], acls)

    page.get_by_role("link", name="Quotas").click()
    entity = {"user": "bob", "client-id": None}
    preview(page, "Set a quota…", scope="user,client-id", user="bob", producer_byte_rate="1MiB")
    confirm(page, "Set a quota")
    wait_for(secured, [{"entity": entity, "quotas": {"producer_byte_rate": 1 << 20}}], quotas)
    preview(page, "Edit user=bob, client-id=<default>", producer_byte_rate="", request_percentage="50")
    confirm(page, "Change the quota")
    expect(rows(page, "1 quota")).to_contain_text("50%")
    assert quotas() == [{"entity": entity, "quotas": {"request_percentage": 50}}]
    preview(page, "Delete user=bob, client-id=<default>")
    confirm(page, "Delete the quota")
    wait_for(secured, [], quotas)


@pytest.mark.long
def test_a_subscription_shows_a_client(secured, visit):
    create_topic(secured, "measured")
    page = visit("#/clients")
    expect(page.get_by_text("Nothing is collected until a subscription exists.")).to_be_visible()
    preview(page, "Create a subscription…", intervalMs="500")
    confirm(page, "Create a subscription")
    wait_for(secured, ["default"], lambda: [each["name"] for each in ask(secured, "telemetry", "list")])
    producer, cells = Producer(secured.librdkafka() | {"client.id": MARKUP}), rows(page, "1 application").locator("td")

    def shows_latency():
        producer.produce("measured", "record")
        producer.flush(60)
        return cells.count() > 0 and " ms" in cells.nth(2).inner_text()

    secured.wait_until(shows_latency, "the page shows the producer's latency")
    expect(cells.first).to_have_text(MARKUP)
    expect(cells.nth(5)).to_have_text("unknown")
    preview(page, "Delete default")
    confirm(page, "Delete the subscription")
    wait_for(secured, [], lambda: ask(secured, "telemetry", "list"))


def expect_denial(page, button, typed=None, **fields):
    """The broker denies the preview if it can validate the change, and otherwise the change itself."""
    effects, refusal = preview(page, button, **fields), page.locator(".refusal:not(:empty)")
    effects.or_(refusal).wait_for()
    if effects.is_visible():
        if typed:
            fill(page, confirmation=typed)
        page.locator("dialog button").last.click()
    expect(refusal).to_contain_text(re.compile("authoriz", re.IGNORECASE))
    page.keyboard.press("Escape")


def test_acls_deny_changes_and_parts_of_pages(secured, visit, open_page):
    open_page.expects_refusals = True
    create_topic(secured, "guarded", "guard")
    secured.apus("acl", "add", "--allow-principal", "User:alice", "--topic", "guarded", "--group", "guard", "--operation", "describe")
    before = described(secured, "guarded")["partitions"]
    page = visit("#/topics", "alice")
    expect(page.locator(".notes")).to_contain_text("sizes are not shown")
    page.get_by_role("link", name="guarded", exact=True).click()
    expect_denial(page, "Add partitions…", partitions="2")
    expect_denial(page, "Empty the topic…", "guarded")
    expect_denial(page, "Delete the topic…", "guarded")
    page.get_by_role("link", name="guard", exact=True).click()
    expect_denial(page, "Reset offsets…", to="latest")
    expect_denial(page, "Delete offsets…", topic="guarded")
    expect_denial(page, "Delete the group…")
    assert (described(secured, "guarded")["partitions"], committed(secured, "guard")) == (before, {"guarded": 4})
    page.get_by_role("link", name="Clients").click()
    expect(page.locator(".notes")).to_contain_text(["Cannot show this"] * 2)


@pytest.mark.long
def test_an_auditor_changes_no_config_or_access(secured, visit, open_page):
    def state():
        return [ask(secured, kind, "list") for kind in ("user", "acl", "quota", "telemetry")], ask(secured, "topic", "describe", "audited")

    open_page.expects_refusals = True
    create_topic(secured, "audited")
    grant = ["--allow-principal", "User:bob", "--cluster", "--topic", "audited", "--operation=describe", "--operation=describe_configs"]
    secured.apus("acl", "add", *grant)
    page, before = visit("#/configs/topic/audited", "bob"), state()
    expect_denial(page, "Edit retention.ms", value="1h")
    for link, button, fields in [
        ("Security", "Create a user…", {"name": "frank", "password": "x", "repeated": "x"}),
        ("ACLs", "Add an ACL…", {"principal": "User:bob", "resourceType": "CLUSTER", "operation": "ALL"}),
        ("Quotas", "Set a quota…", {"scope": "ip", "connection_creation_rate": "5"}),
        ("Clients", "Create a subscription…", {"name": "mine"}),
    ]:
        page.locator("nav").get_by_role("link", name=link).click()
        expect_denial(page, button, **fields)
    assert state() == before
    secured.apus("acl", "remove", *grant)


@pytest.mark.long
def test_both_steps_of_the_dialog_are_accessible(secured, visit):
    create_topic(secured, "checked", "checker")
    page = visit("#/groups/checker", width=400, scheme="dark")
    for button, shown in [("Reset offsets…", "[name=to]"), ("Preview", ".effects")]:
        press(page, button)
        expect(page.locator(shown)).to_be_visible()
        found = Axe().run(page)
        assert found.violations_count == 0, found.generate_report()
