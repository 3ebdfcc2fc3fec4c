"""`Benchmarks/run clients`: options, resuming, figures and the report."""

import json
import sys
import zlib
from contextlib import closing

import pytest

from Benchmarks.clients.bench import open_samples, pending
from Benchmarks.clients.hosts import Host, build_librdkafka
from Benchmarks.clients.options import parse
from Benchmarks.clients.report import render
from Benchmarks.clients.rows import RECORD_BYTES, Row, payloads
from Benchmarks.clients.usage import Usage
from Benchmarks.matrix.processes import Failed
from Benchmarks.replicated.kafka_nodes import START


@pytest.fixture(autouse=True)
def kafka_home(tmp_path, monkeypatch):
    (tmp_path / START).parent.mkdir()
    (tmp_path / START).touch(0o755)
    monkeypatch.setenv("KAFKA_HOME", str(tmp_path))
    monkeypatch.setattr("Benchmarks.conditions.is_in_memory", lambda _: False)


def runs(system, rates, cpu=10, **more):
    figures = Usage({0: 1}, seconds=10, broker_seconds=1).figures(Row("lz4"))
    figures |= {"cpu_seconds_per_gb": cpu, "disk_limit": 100, "is_warm": True, **more}
    return [{"system": system, "client": "java", "row": "lz4", "round": 1, "figures": figures | {"mb_per_second": rate}} for rate in rates]


def test_payloads_are_compressible_json_of_one_size():
    text = payloads()
    assert all(len(line) == RECORD_BYTES and json.loads(line) for line in text.splitlines())
    assert 3 < 65536 / len(zlib.compress(text[:65536].encode())) < 8


@pytest.mark.parametrize("arguments", ["--only tls", "--clients java", "--systems apus", "--rounds 2", "--seconds 5"])
def test_a_partial_run_leaves_a_full_one_alone(arguments):
    full, partial = parse("", []), parse("", arguments.split())
    assert full.is_full and not partial.is_full and full.output != partial.output


@pytest.mark.parametrize("arguments", ["--clients java", "--systems kafka", "--rounds 0", "--seconds nan", "--baseline missing"])
def test_bad_options_without_kafka(arguments, monkeypatch):
    monkeypatch.delenv("KAFKA_HOME")
    assert {(run["client"], run["system"]) for run in pending(parse("", []), [])} == {("librdkafka", "apus")}
    with pytest.raises(SystemExit):
        parse("", arguments.split())


def test_resuming_takes_failed_and_missing_samples_of_the_same_binary(tmp_path):
    options = parse("", ["--only", "tls", "--clients", "java", "--rounds", "2", "--output", str(tmp_path)])
    options.binaries["apus"] = tmp_path / START
    plan, samples = pending(options, []), open_samples(options)
    assert [run["system"] for run in plan] == ["apus", "kafka", "kafka", "apus"]
    samples.add(plan[0] | {"figures": {}})
    samples.add(plan[1] | {"error": "timeout"})
    assert pending(options, open_samples(options).runs) == plan[1:]
    options.binaries["apus"].write_text("rebuilt")
    assert pending(options, open_samples(options).runs) == plan


@pytest.mark.parametrize(("consumers", "counts"), [(0, [1000]), (1, [1000]), (2, [500, 1500, 4000]), (1, [3000, 1000])])
def test_a_record_counts_once_it_is_written_and_read(consumers, counts):
    figures = Usage(dict(enumerate(counts)), seconds=2, broker_seconds=1.024).figures(Row("", consumers=consumers))
    assert (figures["mb_per_second"], figures["cpu_seconds_per_gb"]) == pytest.approx((0.512, 1000))


def test_a_stalled_consumer_fails_the_sample():
    with pytest.raises(Failed, match="no progress"):
        Usage({0: 0, 1: 5, 2: 5}, seconds=1).figures(Row("", consumers=2))


@pytest.mark.parametrize(
    ("apus", "expected"),
    [
        (runs("apus", [120, 130, 190], cpu=5), "1.30 | met | 0.50 | met"),
        (runs("apus", [105, 150, 160]), "1.50, tie | missed | 1.00, tie | missed"),
        (runs("apus", [80], cpu=6, disk_mb_per_second=85), "0.80 | met: disk limit | 0.60 | missed"),
        (runs("apus", [80], cpu=6, client_share=0.9), "0.80 | met: client limit | 0.60 | missed"),
        (runs("apus", [80], cpu=6, cpu_share=1), "0.80 | missed | 0.60 | missed"),
        ([{"system": "apus", "client": "java", "row": "lz4", "round": 1, "error": "timeout"}], "failed | - | failed | -"),
    ],
)
def test_verdicts(apus, expected):
    report = "\n".join(render(apus + runs("kafka", [90, 100, 110])))
    assert f"| java | lz4 | {expected} |" in report and "| kafka | 100 (90.0-110) |" in report


def test_a_cold_kafka_and_a_baseline_give_no_verdict():
    report = render(runs("apus", [200], cpu=1) + runs("kafka", [100], is_warm=False) + runs("baseline", [50]))
    assert "| java | lz4 | 2.00 | Kafka was not warm | 0.10 | Kafka was not warm |" in report
    assert "| java | lz4 | 4.00 | 0.10 |" in report


def test_a_response_has_a_count_for_each_client(tmp_path):
    with closing(Host("fake", [sys.executable, "-c", "input(); print('12 0 ')"], tmp_path / "log")) as host:
        assert host.request("count") == [12, 0]


def test_a_failed_host_says_why_and_is_replaced(tmp_path):
    (tmp_path / "payloads").write_text(payloads(1))
    with closing(Host("librdkafka", [*build_librdkafka(tmp_path), str(tmp_path / "payloads")], tmp_path / "log")) as host:
        with pytest.raises(Failed, match="No such configuration property"), host.running():
            host.request("produce", "topic", 0, "nonsense=1")
        with host.running():
            assert host.request("count") == []
