"""Faults in schema code. In the test build, the worker fails on any text with deliberate_trap, deliberate_loop or deliberate_leak."""

import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import requests

from Harness.waiting import wait_until


def register(site, subject, name):
    schema = json.dumps({"type": "record", "name": "R", "doc": name, "fields": [{"name": "text", "type": "string"}]})
    return requests.post(f"{site.registry}/subjects/{subject}/versions", json={"schema": schema}, timeout=120)


def restart(site, settings):
    site.end()
    site.nodes[1].settings |= settings
    site.start()


def fields(process):
    """The state and the parent come first."""
    try:
        return Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return ["Z", "0"]


def workers(site):
    return [int(name) for name in os.listdir("/proc") if name.isdigit() and fields(name)[1] == str(site.nodes[1].pid)]


@pytest.mark.parametrize("fault, cause", [("trap", "it crashed"), ("leak", "schema.worker.memory.bytes (67108864)")])
def test_a_fault_fails_only_its_request(site, fault, cause):
    restart(site, {"schema.worker.memory.bytes": 64 << 20})
    assert workers(site) == []
    failed = register(site, "s", f"deliberate_{fault}")
    assert failed.status_code == 500 and cause in failed.text
    assert register(site, "s", "good").json()["id"] == 1
    assert "apus_schema_worker_faults_total 1" in requests.get(site.console + "/metrics", timeout=30).text
    (worker,) = workers(site)
    assert sum("socket" in os.readlink(each) for each in Path(f"/proc/{worker}/fd").iterdir()) == 1
    os.kill(worker, signal.SIGKILL)
    assert register(site, "s", "next").json()["id"] == 2
    (worker,) = workers(site)
    site.nodes[1].kill()
    wait_until(lambda: fields(worker)[0] == "Z", "the worker ends with its broker")


def test_an_endless_loop_delays_no_lookup_and_no_record(site):
    restart(site, {"schema.worker.timeout.ms": 100_000})
    register(site, "t-value", "good")
    site.apus("topic", "create", "t", "--config", "value.schema.validation=true")
    (worker,) = workers(site)
    ticks = int(fields(worker)[11])
    with ThreadPoolExecutor() as pool:
        stuck = pool.submit(register, site, "s", "deliberate_loop")
        wait_until(lambda: int(fields(worker)[11]) > ticks + 2, "the worker is busy")
        site.apus("produce", "t", "--schema-registry", site.registry, input='{"text": "a"}')
        assert site.apus("consume", "t", "--from-beginning", "--count", 1, "--schema-registry", site.registry).stdout == '{"text":"a"}\n'
        assert register(site, "t-value", "good").json()["id"] == 1
        assert not stuck.done()
        restart(site, {"schema.worker.timeout.ms": 500})
        os.kill(worker, signal.SIGKILL)
    assert "longer than schema.worker.timeout.ms" in register(site, "s", "deliberate_loop").text and workers(site) == []


def test_a_stored_schema_affects_only_its_subject(site):
    register(site, "t-value", "good")
    key = {"keytype": "SCHEMA", "subject": "bad", "version": 1, "magic": 1}
    site.apus("produce", "_schemas", "--json", input=json.dumps({"key": key, "payload": {"id": 2, "schema": '"deliberate_trap"'}}))
    restart(site, {})
    assert "Cannot compare with version 1" in register(site, "bad", "next").text and register(site, "other", "next").ok
    site.apus("topic", "create", "t", "--partitions", 1)
    site.apus("produce", "t", input="\0\0\0\0\2\2a\n\0\0\0\0\1\2b")
    for route in "records?topic=t&partition=0", "search?topic=t":
        raw, decoded = requests.get(f"{site.console}/api/{route}", timeout=60).json()["records"]
        assert "it crashed" in raw["payloadError"] and decoded["payload"] == '{"text":"b"}'
    record = {"topic": "t", "value": '{"text": "deliberate_trap"}'}
    assert "it crashed" in requests.post(site.console + "/api/records", json=record, headers={"X-Apus-Console": "1"}, timeout=60).text
    site.apus("schema", "delete", "bad", "--yes", "--schema-registry", site.registry)
    assert register(site, "bad", "next").ok
