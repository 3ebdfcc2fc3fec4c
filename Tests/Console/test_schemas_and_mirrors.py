"""Schemas, decoded records and mirrors of a real cluster, in a browser."""

import base64
import json

import pytest
from playwright.sync_api import expect

from console_steps import confirm, export, fill, press, preview, rows
from Harness.cluster import STEADY, Cluster
from Harness.mirror import Mirror
from Harness.ports import free_ports
from Harness.registry import with_registry


def with_console(directory):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    cluster = Cluster(directory, 1, STEADY | {"http.listener": address, "console.writes.enable": "true", "offsets.topic.num.partitions": 1})
    cluster.console = f"http://{address}"
    return cluster


@pytest.fixture
def site(tmp_path):
    with with_registry(with_console(tmp_path / "site")) as cluster:
        yield cluster


@pytest.fixture
def register(site, tmp_path):
    def register(subject, name, fields, *options):
        path = tmp_path / "schema.avsc"
        path.write_text(json.dumps({"type": "record", "name": name, "fields": fields}))
        site.apus("schema", "register", subject, path, "--schema-registry", site.registry, *options)

    return register


def test_any_two_versions_are_compared(site, register, open_page):
    page = open_page(site.console, "#/schemas")
    expect(page.locator(".empty")).to_contain_text("apus schema register")
    shared = "common/<b>a + b?"
    register(shared, "Address", [{"name": "street", "type": "string"}])
    for name in "first", "second", "third":
        fields = [{"name": "to", "type": "Address"}, {"name": name, "type": "long", "default": 2**63 - 1}]
        register("orders-value", "Order", fields, "--reference", f"Address={shared}")
    page.reload()
    page.get_by_role("link", name="orders-value").click()
    expect(page.locator("del, ins")).to_contain_text(['- {"name":"second"', '+ {"name":"third"'])
    expect(page.locator("ins")).to_contain_text(str(2**63 - 1))
    page.get_by_label("Compare with").focus()
    fill(page, version="1", against="3")
    expect(page.locator("del, ins")).to_contain_text(["third", "first"])
    expect(page.get_by_label("Compare with")).to_be_focused()
    rows(page, "1 reference").get_by_role("link", name=shared).click()
    expect(page.get_by_role("region", name="Schema of version 1")).to_contain_text("street")


def test_a_schema_is_registered_after_its_check(site, open_page):
    open_page.expects_refusals = True
    page = open_page(site.console, "#/schemas")
    expect(preview(page, "Register a schema…", subject="n-value", schema='"int"')).to_contain_text("Creates the subject n-value")
    assert site.apus("schema", "list", "--schema-registry", site.registry).stdout == ""
    confirm(page, "Register a schema")
    page.get_by_role("link", name="n-value").click()
    expect(preview(page, "Register a new version…", references="")).to_contain_text("already has this schema")
    dialog = page.locator("dialog")
    press(dialog, "Back")
    for schema, verdict in {'"string"': "TYPE_MISMATCH", '"long"': "is BACKWARD compatible"}.items():
        fill(dialog, schema=schema)
        press(dialog, "Preview")
        expect(dialog).to_contain_text(verdict)
    confirm(page, "Register a new version")
    expect(page.get_by_role("region", name="Schema of version 2")).to_contain_text("long")


def test_records_show_their_schema_or_why_they_stay_raw(site, register, open_page):
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}
    register("orders-value", "Order", [{"name": "id", "type": "long"}, {"name": "price", "type": decimal}])
    site.apus("topic", "create", "orders", "--partitions", 1)
    site.apus("produce", "orders", "--no-schema", input=b"\x00\x00\x00\x00\x63\xff\n", text=False)
    page = open_page(site.console, "#/messages/orders")
    value = '{ "id": 9223372036854775807, "price": 12345678901234567890.10 }'
    press(page, "Produce a message…")
    confirm(page, "Produce a message", value=value)
    page.get_by_role("button", name="schema 1").click()
    expect(page.locator(".record dd").first).to_have_text(f"Decoded with schema ID 1.{value}")
    page.get_by_role("button", name="not decoded").click()
    expect(page.get_by_role("paragraph").filter(has_text="Not decoded:")).to_contain_text("99")
    page.goto(f"{site.console}/#/search?topic=orders&field=id%3D9223372036854775807")
    expect(rows(page, "1 record")).to_contain_text("12345678901234567890.10")
    expect(page.locator(".notes")).to_contain_text("could not be decoded: 1.")
    assert "12345678901234567890.10" in export(page, "CSV").read_text()
    stored = site.apus("consume", "orders", "--from-beginning", "--count", 2, "--no-schema", text=False).stdout.split(b"\n", 1)[1]
    assert base64.b64decode(json.loads(export(page, "JSON lines").read_text())["payloadBase64"]) + b"\n" == stored


def test_a_mirror_is_followed_to_its_promotion(site, open_page, tmp_path):
    with with_console(tmp_path / "copy") as copy:
        page = open_page(copy.console, "#/schemas")
        expect(page.locator(".empty")).to_contain_text("no schema registry")
        page.get_by_role("link", name="Mirrors").click()
        expect(page.locator("main")).to_contain_text("apus mirror create")
        for topic in "orders", "payments":
            site.apus("topic", "create", topic, "--partitions", 1)
        mirror = Mirror(site, copy).create("orders|payments")
        expect(page.locator(".answer")).to_contain_text("Copying. Lag: 0 records.")
        expect(page.get_by_role("region", name="Mirror m")).to_contain_text(site.bootstrap)
        site.apus("topic", "delete", "payments", "--yes")
        expect(rows(page, "2 topics").first).to_contain_text("payments1stopped (topic-missing)")
        page.goto(f"{copy.console}/#/topics/orders")
        page.locator(".notes", has_text="Read-only").get_by_role("link").click()
        mirror.promote("orders", "--force")
        expect(page.locator(".answer")).to_have_text("Promoted.")
        with page.expect_request_finished(lambda request: request.url.endswith("/api/mirrors")):
            page.get_by_role("link", name="Topic", exact=True).click()
        expect(page.get_by_text("No group that you may see")).to_be_visible()
        expect(page.get_by_text("Read-only")).to_be_hidden()
        # The page must not poll a cluster that has stopped.
        page.goto("about:blank")
