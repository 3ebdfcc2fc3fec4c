"""Producing, resending and exporting records in a browser, and text that tries to disguise itself."""

import base64
import csv
import json
from urllib.parse import quote

import pytest
from playwright.sync_api import expect

from console_steps import confirm, export, fill, press, preview, rows

HIDDEN = "a\u202eb\x1b\x9b\u2066\n"
ESCAPED = r"a\u202eb\u001b\u009b\u2066\n"


def b64(data):
    return base64.b64encode(data).decode()


AWKWARD = [
    {"keyBase64": b64(b"\xfe"), "payloadBase64": b64(bytes(range(256)) * 300),
     "headersBase64": [b64(b"id\xff"), b64(b"\x01\xff"), b64(b"n"), b64(b"\0\7"), b64(b"n"), None, b64(b"text"), b64(b"plain")]},
    {"key": "long", "payload": "€" * 30_000},
    {"key": "", "payload": "", "headers": ["long", "h" * 70_000]},
    {"key": HIDDEN, "payload": None},
]


def create(cluster, topic, records=(), partitions=1):
    cluster.apus("topic", "create", topic, "--partitions", partitions)
    if records:
        cluster.apus("produce", topic, "--json", input="".join(json.dumps(record) + "\n" for record in records))


def stored(cluster, topic, count):
    lines = cluster.apus("consume", topic, "--from-beginning", "--count", count, "--json").stdout.split("\n")[:-1]
    return [{name: value for name, value in json.loads(line).items() if name.startswith(("key", "payload", "headers"))} for line in lines]


def post(page, cluster, route, **body):
    response = page.request.post(f"{cluster.console}/api/{route}", data=body, headers={"X-Apus-Console": "1"})
    return f"{response.status} {response.json().get('error')}"


@pytest.fixture(scope="module")
def awkward(secured):
    create(secured, "awkward", AWKWARD)
    return stored(secured, "awkward", len(AWKWARD))


def test_headers_and_tombstones_are_produced(secured, visit):
    create(secured, "typed")
    page = visit("#/messages/typed")
    press(page, "Produce a message…")
    fill(page.locator("dialog"), key="k", headers="a=1\ntrace: 7")
    press(page.locator("dialog"), "Produce a message")
    expect(page.locator(".refusal")).to_contain_text("Line 2 of the headers must be NAME=VALUE")
    confirm(page, "Produce a message", headers="a=b=c\n\na=\nnull\n")
    press(page, "Produce a message…")
    confirm(page, "Produce a message", key="k", value="dropped", tombstone="true")
    assert stored(secured, "typed", 2) == [
        {"key": "k", "payload": "", "headers": ["a", "b=c", "a", "", "null", None]}, {"key": "k", "payload": None, "headers": []}]
    for headers in (["odd"], [None, "value"], ["name", 1], "text"):
        assert post(page, secured, "records", topic="typed", headers=headers).startswith("400 'headers' must be")


def test_binary_and_long_headers_are_shown(awkward, visit):
    page = visit("#/messages/awkward?open=0-0")
    headers = page.locator(".record div", has_text="Header")
    expect(headers).to_have_text([
        r"Header id\xffbytes00000000 01 ff ..", "Header nbytes00000000 00 07 ..", "Header nnullnull", "Header textplain"])
    page.goto(page.url.replace("open=0-0", "open=0-2"))
    expect(headers.first).to_contain_text("Truncated. The full size is 68.4 KiB.")


def test_a_resent_record_has_the_same_bytes(secured, awkward, visit):
    create(secured, "resent")
    page = visit("#/nowhere")
    for offset in range(len(awkward)):
        page.goto(f"{secured.console}/#/messages/awkward?open=0-{offset}")
        expect(page.locator(".record")).to_contain_text(f"partition 0, offset {offset}")
        effects = preview(page, "Resend…", toTopic="resent")
        expect(effects).to_contain_text("tombstone deletes" if offset == 3 else f"offset {offset} of awkward-0")
        confirm(page, "Resend")
    assert stored(secured, "resent", len(awkward)) == awkward


def test_a_resend_names_what_prevents_it(secured, awkward, visit):
    def resend(page, **body):
        return post(page, secured, "records/resend", **{"topic": "awkward", "partition": 0, "offset": 0} | body)

    page = visit("#/nowhere")
    for offset in (4, 99):
        assert resend(page, offset=offset).startswith(f"404 there is no record at offset {offset}")
    assert resend(page, ts=1).startswith("409 offset 0 of awkward-0 now holds a different record")
    assert resend(page, toPartition=7).startswith("400")
    assert resend(page, toTopic="missing").startswith("404")
    create(secured, "own", [{"payload": "mine"}])
    secured.apus("acl", "add", "--allow-principal", "User:alice", "--producer", "--topic", "own")
    page = visit("#/nowhere", user="alice")
    assert resend(page, toTopic="own").startswith("403")
    assert resend(page, topic="own").startswith("403")


def test_exported_json_lines_are_produced_unchanged(secured, awkward, visit):
    path = export(visit("#/messages/awkward"), "JSON lines")
    assert ESCAPED in path.read_text()
    create(secured, "imported")
    secured.apus("produce", "imported", "--json", "--file", path)
    assert stored(secured, "imported", len(awkward)) == awkward


def test_an_export_fails_rather_than_truncate(secured, visit, open_page):
    open_page.expects_refusals = True
    create(secured, "expiring", AWKWARD)
    page = visit("#/search?topic=expiring&key=long")
    expect(rows(page, "1 record")).to_be_visible()
    assert post(page, secured, "topics/empty", name="expiring") == "200 None"
    press(page, "Export CSV")
    expect(page.locator(".export")).to_contain_text("Nothing was exported: there is no record at offset 1 of expiring-0")


def test_no_exported_cell_is_a_formula(secured, visit):
    cells = {text: f"'{text}" for text in ("=1+1", "+1", "-1", "@SUM(A1)", " =1", "＝1")}
    cells |= {"\t=1": r"\t=1", "a\r\n=1": r"a\r\n=1", "a;=1": "a;'=1", 'a",=1': 'a",=1', HIDDEN: ESCAPED}
    records = [{"key": text, "payload": text, "headers": ["=h", None]} for text in cells]
    create(secured, "cells", [*records, {"payloadBase64": "+w=="}])
    page = visit("#/messages/cells")
    *texts, binary = csv.DictReader(export(page, "CSV").read_text("utf-8-sig").splitlines())
    assert [(row["key"], row["value"], row["headers"]) for row in texts] == [(cell, cell, '[["=h",null]]') for cell in cells.values()]
    assert (binary["key_format"], binary["value"], binary["value_format"]) == ("null", "'+w==", "base64")
    page.get_by_role("searchbox").fill("sum")
    expect(rows(page, "1 of 12 records")).to_be_visible()
    assert json.loads(export(page, "JSON lines").read_text())["payload"] == "@SUM(A1)"


def test_all_partitions_of_a_wide_topic_are_read(secured, visit):
    # More partitions than one request reads. The last has more records than are read from it.
    numbers = [*range(70)] * 10 + [69] * 60
    records = [{"partition": number, "payload": f"r{index}.", "ts": 1_700_000_000_000 + index} for index, number in enumerate(numbers)]
    secured.apus("topic", "create", "wide", "--partitions", 70, "--config", "retention.ms=-1")
    secured.apus("produce", "wide", "--json", input="".join(json.dumps(record) + "\n" for record in records))
    page = visit("#/messages/wide")
    for start, kept, first in (("", "newest", "r759."), ("oldest", "oldest", "r0.")):
        page.get_by_label("From").select_option(start)
        expect(page.locator(".tally")).to_have_text(f"740 records, at most 50 per partition. The {kept} 500 are shown.")
        expect(page.get_by_text("Read all 70 partitions.")).to_be_visible()
        expect(rows(page, "500 records").first).to_contain_text(first)
        assert {json.loads(line)["partition"] for line in export(page, "JSON lines").read_text().splitlines()} == set(range(70))
    page.get_by_label("From").select_option("")
    press(page, "Produce a message…")
    confirm(page, "Produce a message", value="fresh")
    expect(rows(page, "500 records").first).to_contain_text("fresh")


def test_hidden_characters_are_visible(secured, visit, open_page):
    # The group's page refreshes once more after the deletion.
    open_page.expects_refusals = True
    create(secured, "hidden", [{"key": HIDDEN, "payload": HIDDEN, "headers": [HIDDEN, HIDDEN]}])
    secured.apus("group", "reset-offsets", HIDDEN, "--topic", "hidden", "--to-earliest")
    for address in ("messages/hidden?open=0-0", "topics/hidden", "groups", f"groups/{quote(HIDDEN)}"):
        page = visit(f"#/{address}")
        expect(page.locator("main")).to_contain_text(ESCAPED)
        assert not set(page.content()) & set("\u202e\x1b\x9b\u2066"), address
    # A change still gets the real name.
    expect(preview(page, "Delete the group…")).to_be_visible()
    confirm(page, "Delete the group")
    assert HIDDEN not in [group["name"] for group in json.loads(secured.apus("group", "list", "--json").stdout)]
