"""The failover benchmark: its arithmetic, its report, and short runs. No test asserts on a measured time."""

import os
import subprocess
import sys
from dataclasses import replace

import pytest

from Benchmarks.replicated.client_failover.clients import Client
from Benchmarks.replicated.client_failover.history import Anomalies, Event, Sample, has_resumed, longest_gap
from Benchmarks.replicated.client_failover.options import parse
from Benchmarks.replicated.client_failover.report import Results, overview, table
from Benchmarks.replicated.client_failover.summary import shown_pauses, shown_share
from Harness.apus_process import ROOT
from Harness.lab import unavailable

KAFKA_HOME = os.environ.get("KAFKA_HOME", "")
SAMPLE = Sample("cut", 1, "java", "default", "idempotent", "one", "", "produce", 1.0, True, 50, 0, 0, 0, 0)


def skip_without_hosts():
    if reason := unavailable():
        pytest.skip(reason)


def run(directory, *arguments, kafka_home=""):
    command = [ROOT / "Benchmarks/run", "failover", "--rounds=1", "--directory", directory, "--output", directory, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "KAFKA_HOME": kafka_home}, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return (directory / "failover.md").read_text()


@pytest.mark.parametrize(
    ("moments", "gap"),
    [([9, 10, 11, 18, 19], 7), ([1, 8, 16, 19], 8), ([9, 12], 8), ([9], 11), ([9, 12, 50], 8), ([19, 9, 15, 12], 4)],
    ids=["inside", "open at the start", "open at the end", "never resumed", "resumed too late", "unsorted"],
)
def test_the_pause_is_the_longest_gap_that_overlaps_the_round(moments, gap):
    assert longest_gap([Event(0, 0, moment) for moment in moments], 10, 20) == gap


def test_a_late_response_to_an_earlier_request_is_no_recovery():
    assert not has_resumed([], 10)
    assert not has_resumed([Event(0, 9, 11)], 10)
    assert has_resumed([Event(0, 9, 11), Event(1, 10.5, 11)], 10)


@pytest.mark.parametrize(
    ("stored", "found"),
    [
        ([1, 2, 3], Anomalies()),
        ([1, 2, 3, 4], Anomalies()),
        ([1, 3], Anomalies(lost=1)),
        ([1, 2, 3, 2, 3], Anomalies(duplicated=2)),
        ([1, 3, 2], Anomalies(reordered=1)),
    ],
)
def test_the_audit_counts_each_anomaly_once(stored, found):
    anomalies = Anomalies()
    anomalies.add([1, 2, 3], stored)
    assert anomalies == found


def test_only_a_broken_guarantee_fails_a_run():
    plain = replace(SAMPLE, role="non-idempotent")
    allowed = [SAMPLE, replace(plain, duplicated=1, reordered=1), replace(plain, library="aiokafka", lost=1)]
    broken = [replace(plain, lost=1), replace(SAMPLE, duplicated=1), replace(SAMPLE, reordered=1), replace(SAMPLE, role="classic", lost=1)]
    assert [sample for sample in allowed + broken if sample.breaks_guarantee] == broken


def test_a_client_that_never_resumed_is_the_worst_and_not_in_time():
    samples = [replace(SAMPLE, pause=2, resumed=False), *(replace(SAMPLE, pause=pause) for pause in (1, 1, 1, 1, 2, 2, 3, 4, 61))]
    assert shown_pauses(samples) == ["2.00", "61", ">61"]
    assert shown_share(samples) == "70%"


def test_the_table_merges_saved_systems_and_starts_without_a_fault(tmp_path):
    feeder = replace(SAMPLE, library="raw", pause=0.7)
    Results([], [SAMPLE, feeder, replace(SAMPLE, fault="none", pause=0.1)]).save(tmp_path, "apus")
    Results([], [replace(SAMPLE, pause=35, duplicated=2)]).save(tmp_path, "kafka")
    lines = table({system: Results.load(tmp_path, system).samples for system in ("apus", "kafka")})
    assert [[cell.strip(" *") for cell in line.split("|")[1:-1]] for line in lines][2:] == [
        ["none", "all", "all", "0.10 / 0.10 / 0.10 (100% of 1)", ""],
        ["none", "java", "produce", "0.10 / 0.10 / 0.10 (100% of 1)", ""],
        ["cut", "all", "all", "1.00 / 1.00 / 1.00 (100% of 1)", "35 / 35 / 35 (0% of 1); 2 duplicated"],
        ["cut", "raw", "produce", "0.70 / 0.70 / 0.70 (100% of 1)", ""],
        ["cut", "java", "produce", "1.00 / 1.00 / 1.00 (100% of 1)", "35 / 35 / 35 (0% of 1); 2 duplicated"],
    ]


def test_the_overview_has_the_range_of_the_rounds_and_none_for_a_single_round():
    pauses = {1: (1, 2, 30), 2: (5, 6, 7), 3: (0.1, 3, 60)}
    apus = [replace(SAMPLE, round=number, pause=pause) for number, of_round in pauses.items() for pause in of_round]
    feeders = [replace(SAMPLE, library="raw", pause=0.1)] * 3
    assert list(overview({"Apus": apus + feeders, "Kafka": [SAMPLE, replace(SAMPLE, fault="kill", pause=12)]}))[2:] == [
        "| kill |  | 12 (one round) |",
        "| cut | 3.00 (2.00-6.00) | 1.00 (one round) |",
    ]


def test_a_default_client_gets_only_its_role_and_the_overrides_that_select_it(monkeypatch):
    monkeypatch.delenv("KAFKA_HOME", raising=False)
    overrides = parse("", ["--client-set", "aiokafka/idempotent:linger_ms=5", "--client-set", "java:client.rack=a:b"]).client_set
    assert Client("librdkafka", "default", "classic", "one", "lost").settings(overrides) == {}
    assert Client("aiokafka", "default", "non-idempotent", "one").settings(overrides) == {"enable_idempotence": False}
    assert Client("aiokafka", "default", "idempotent", "one").settings(overrides) == {"enable_idempotence": True, "linger_ms": 5}
    assert Client("java", "default", "consumer", "one", "lost").settings(overrides) == {"group.protocol": "consumer", "client.rack": "a:b"}


@pytest.mark.parametrize("arguments", [["--quick"], ["--faults", "kill"], ["--rounds=1"], ["--set", "flush.policy=os"]])
def test_a_partial_run_leaves_the_committed_report_alone(arguments, monkeypatch):
    monkeypatch.delenv("KAFKA_HOME", raising=False)
    assert parse("", arguments).output == ROOT / ".build/failover"


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--systems", "kafka"], "needs KAFKA_HOME"),
        (["--clients", "java"], "java: KAFKA_HOME is not set"),
        (["--clients", "aiokafka", "--roles", "consumer"], "no client matches"),
        (["--set", "flush.policy"], "is not KEY=VALUE"),
        (["--client-set", "jvm:acks=1"], "is not LIBRARY"),
        (["--interval", "nan"], "must be positive"),
        (["--binary", "missing"], "is not an executable file"),
        (["--report-only", "--output", "missing"], "has no saved results"),
    ],
)
def test_bad_options_are_explained(arguments, message, monkeypatch, capsys):
    monkeypatch.delenv("KAFKA_HOME", raising=False)
    with pytest.raises(SystemExit):
        parse("", arguments)
    assert message in capsys.readouterr().err


def test_a_moved_node_resolves_to_its_old_address_for_all_others_until_it_is_published(tmp_path):
    skip_without_hosts()
    script = """
import pathlib, socket, subprocess, sys
from Benchmarks.replicated.client_failover.network import Hosts

def show():
    command = ["getent", "ahostsv4", hosts.name(2)]
    print(*(subprocess.check_output(wrapper + command, text=True).split()[0][-2:] for wrapper in ([], hosts.wrapper(1), hosts.wrapper(2))))

hosts = Hosts(pathlib.Path(sys.argv[1]))
hosts.move(2)
show()
hosts.publish(2)
show()
try:
    socket.create_connection((hosts.address(2), 9092), 30)
except ConnectionRefusedError:
    print("the new address responds")
"""
    output = subprocess.check_output([sys.executable, "-c", script, tmp_path], cwd=ROOT, text=True)
    assert output.splitlines() == [".2 .2 12", "12 12 12", "the new address responds"]


def test_default_clients_resume_after_a_kill(tmp_path):
    arguments = "--faults=kill", "--profiles=default", "--scopes=one", "--coordinators=lost"
    report = run(tmp_path, *arguments)
    samples = Results.load(tmp_path, "apus").samples
    operations = ("produce", "consume", "commit")
    expected = {(library, operation) for library in ("librdkafka", "kafka-python", "aiokafka") for operation in operations}
    assert {(sample.library, sample.operation) for sample in samples} == expected | {("raw", "produce")}
    assert all(sample.resumed and sample.succeeded for sample in samples)
    assert "| kill | aiokafka | commit |" in report and "Skipped java: KAFKA_HOME is not set" in report and "Incomplete" not in report
    assert "kill: librdkafka" in (tmp_path / "failover.svg").read_text()


def test_transactions_and_share_consumers_resume_behind_haproxy(tmp_path):
    clients = "--profiles=default", "--scopes=one", "--coordinators=lost", "--roles", "transactional", "share"
    run(tmp_path, "--haproxy", "--faults=freeze", "--idle-connections=20", "--patch-kafka-python", *clients)
    samples = Results.load(tmp_path, "apus").samples
    assert sorted(sample.role for sample in samples) == ["feeder", "share", *3 * ["transactional"]]
    assert all(sample.resumed and sample.succeeded for sample in samples)


@pytest.mark.long
@pytest.mark.serial
@pytest.mark.timeout(900)
@pytest.mark.parametrize(("system", "fault"), [("apus", "freeze"), ("apus", "cut"), ("apus", "rolling-restart"), ("kafka", "sigterm")])
def test_tuned_clients_resume(system, fault, tmp_path):
    skip_without_hosts()
    if system == "kafka" and not KAFKA_HOME:
        pytest.skip("KAFKA_HOME is not set")
    run(tmp_path, "--systems", system, "--faults", fault, "--profiles=tuned", "--scopes=all", "--stale-dns=3", kafka_home=KAFKA_HOME)
    samples = Results.load(tmp_path, system).samples
    assert {sample.fault for sample in samples} == {fault} and all(sample.resumed for sample in samples)
