"""Tiered storage on the overview and the topic page."""

from playwright.sync_api import expect

from Harness.apus_process import apus
from Harness.ports import free_ports


def test_a_failing_store_and_its_upload_lag(start, open_page, tmp_path):
    address, store = f"127.0.0.1:{free_ports(1)[0]}", tmp_path / "<b>store"
    broker = start({
        "http.listener": address, "remote.log.storage.system.enable": "true", "remote.storage.url": f"file://{store}",
        "remote.log.manager.task.interval.ms": 100, "remote.log.upload.interval.ms": 0,
    })
    apus("topic", "create", "orders", "--config", "remote.storage.enable=true", "--bootstrap", broker.address)
    apus("produce", "orders", "--bootstrap", broker.address, input="a\n" * 7)
    topic = open_page(f"http://{address}", "#/topics/orders")
    table = topic.get_by_role("table", name="1 tiered partition")
    expect(table.get_by_role("cell").nth(2)).to_have_text("7")
    expect(table).to_contain_text("is within local retention")

    store.rename(tmp_path / "unmounted")
    apus("produce", "orders", "--bootstrap", broker.address, input="b\n")
    expect(table).to_contain_text("<b>store has disappeared")
    overview = open_page(f"http://{address}")
    expect(overview.get_by_role("list", name="Causes")).to_contain_text("<b>store has disappeared")
    expect(overview.get_by_text("Upload lag:")).to_contain_text("in 1 partition")
