"""What nodes and tools tell of a cluster when something is wrong: flight recordings, the debug bundle, the doctor."""

import json
import os
import signal
import tarfile
import time

import pytest

from Harness.apus_process import Apus, apus
from Harness.cluster import STEADY, Cluster, free_ports


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    http = free_ports(1)[0]
    # Where there is a toolchain, a debug build takes minutes for its backtrace.
    wrappers = [["env", "SWIFT_BACKTRACE=enable=no"]] * 3
    with Cluster(tmp_path_factory.mktemp("telling"), 3, {**STEADY, "min.insync.replicas": 2, "http.listener": ""}, wrappers=wrappers,
                 per_node={1: {"http.listener": f"127.0.0.1:{http}"}}) as cluster:
        cluster.http = f"127.0.0.1:{http}"
        cluster.apus("topic", "create", "hidden-plans", "--partitions", 6)
        cluster.wait_replicated("hidden-plans")
        yield cluster


def recordings(node):
    return sorted(node.data.glob("flight-*.log"))


def test_a_crash_is_told_and_noticed_at_once(cluster):
    """The others need not wait for the runtime's backtrace, nor for the end of the session."""
    victim = next(node for number, node in cluster.nodes.items() if number not in (1, cluster.controller()))
    os.kill(victim.pid, signal.SIGSEGV)
    victim.process.wait(120)
    cluster.wait_until(lambda: all(recordings(node) for node in (victim, cluster.nodes[1])), "both write a recording", 120)
    assert "reason=crashed with signal 11" in recordings(victim)[-1].read_text().splitlines()[0]
    # Only the controller knows it, and writes in its own time.
    explain = ("explain", *(node.data for node in cluster.nodes.values()))
    for text in ("fenced: its process is dead", "became partition leader"):
        cluster.wait_until(lambda text=text: text in apus(*explain, check=False).stdout, f"a recording has '{text}'", 120)
    story = apus(*explain).stdout
    assert "fenced: its process is dead" in story, story
    assert "hidden-plans-" in story and "became partition leader" in story
    brief = apus("explain", "--brief", "--json", cluster.nodes[1].data).stdout
    assert {"time", "node", "level", "text"} == json.loads(brief.splitlines()[0]).keys() and "became partition leader" not in brief
    # Nobody holds its ports.
    victim.start()
    cluster.wait_healthy()


def test_explain_without_a_recording(tmp_path):
    done = apus("explain", tmp_path, check=False)
    assert done.returncode == 1 and "no flight recording found" in done.stderr
    (tmp_path / "flight-1.log").write_text("something else\n")
    done = apus("explain", tmp_path / "flight-1.log", check=False)
    assert done.returncode == 1 and "is not a flight recording" in done.stderr
    assert "No such file" in apus("explain", tmp_path / "nowhere", check=False).stderr


def test_a_bundle_has_no_names(cluster, tmp_path):
    cluster.apus("produce", "hidden-plans", input="a hidden record\n")
    cluster.apus("consume", "hidden-plans", "--group", "hidden agents", "--from-beginning", "--count", 1)
    path = tmp_path / "bundle.tar.gz"
    cluster.apus("debug", "bundle", "--http", cluster.http, "--data", cluster.nodes[1].data, "--output", path)
    files = {}
    with tarfile.open(path) as archive:
        for member in archive:
            assert member.isfile() and abs(member.mtime - time.time()) < 120
            files[member.name.split("/", 1)[1]] = archive.extractfile(member).read().decode()
    assert "not collected" not in files["about.txt"], files["about.txt"]
    assert {"cluster/status.json", "cluster/leaders.json", "cluster/events.json", "cluster/brokers/2.json", "node/metrics.txt",
            "node/flight-now.log", "doctor.txt"} <= files.keys()
    told = [name for name, text in files.items() if "hidden" in text]
    assert not told, told
    assert {each["topic"] for each in json.loads(files["cluster/leaders.json"])} >= {"topic-1"}
    # Who does not mind keeps the names; what cannot be had is said.
    done = cluster.apus("debug", "bundle", "--names", "--http", "127.0.0.1:1", "--output", path)
    assert "Not collected: node/metrics.txt" in done.stderr
    with tarfile.open(path) as archive:
        assert b"hidden-plans" in archive.extractfile(next(each for each in archive if each.name.endswith("leaders.json"))).read()


def test_the_doctor_tries_the_advertised_address(cluster, tmp_path):
    found = json.loads(cluster.apus("doctor", "--data", tmp_path, "--json", check=False).stdout)
    assert [each["subject"] for each in found if each["verdict"] == "good"][-4:] == ["cluster", "broker 1", "broker 2", "broker 3"]
    nowhere = free_ports(1)[0]
    with Apus(tmp_path / "lost", {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{nowhere}", "http.listener": ""}) as lost:
        done = apus("doctor", "--bootstrap", lost.address, "--data", tmp_path, check=False)
    assert done.returncode == 1 and f"unreachable at advertised address 127.0.0.1:{nowhere}" in done.stdout
    assert "advertised.listeners" in done.stdout
    done = apus("doctor", "--machine-only", "--data", tmp_path / "not/there/yet", check=False)
    assert "disk sync" in done.stdout and "\x1b" not in done.stdout


def test_what_is_written_is_read_meanwhile(cluster):
    done = cluster.apus("bench", "produce", "--topic", "live", "--partitions", 3, "--records", 2000, "--rate", 4000, "--batch-size", 1000,
                        "--readers", 2, "--acks", "all", "--json")
    result = json.loads(done.stdout)
    assert result["read"]["records"] == 2 * result["records"] and 0 < result["read"]["p50_ms"] <= result["read"]["max_ms"]
    assert "--acks 0" in cluster.apus("bench", "produce", "--readers", 1, "--acks", 0, check=False).stderr
