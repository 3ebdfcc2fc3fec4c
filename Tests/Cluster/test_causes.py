"""Faults that need no test bed: full and missing disks, stray signals, and reading a partition without a leader."""

import json
import signal
import subprocess

import pytest

from Harness.apus_process import BINARY, Apus, apus
from Harness.cluster import STEADY, Cluster


def doctor(address):
    done = apus("doctor", "--json", "--bootstrap", address, "--probe-timeout", "1m", check=False)
    return done.returncode, json.loads(done.stdout)


def test_a_full_disk_is_named(tmp_path):
    with Apus(tmp_path / "data", {"disk.reserve.bytes": 2**60}) as node:
        done = apus("cluster", "status", "--bootstrap", node.address, "--probe-timeout", "1m", check=False)
        problem = f"log directory {node.data} of broker {node.node} is full"
        assert done.returncode == 1 and problem in done.stdout, done.stdout
        code, findings = doctor(node.address)
        assert code == 1 and [each["verdict"] for each in findings if problem in each["text"]] == ["bad"]
        assert not [each for each in findings if each["subject"].startswith("disk")], "no disk is praised"


def test_an_offline_directory_is_named(tmp_path):
    good, broken = tmp_path / "good", tmp_path / "broken"
    with Apus(good, {"log.dirs": f"{good},{broken}"}) as node:
        assert node.stop() == 0
        broken.rename(tmp_path / "away")
        broken.write_text("not a directory")
        node.start()
        done = apus("cluster", "status", "--json", "--bootstrap", node.address, "--probe-timeout", "1m", check=False)
        [cause] = json.loads(done.stdout)["causes"]
        assert (done.returncode, cause["kind"], cause["node"]) == (1, "directoryOffline", node.node)
        assert str(broken) in cause["problem"] and "apus storage status" in cause["advice"]
        code, findings = doctor(node.address)
        assert code == 1 and [each["verdict"] for each in findings if str(broken) in each["text"]] == ["bad"]


def test_a_partition_on_an_unmounted_volume_is_explained(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    with Apus(first, {"log.dirs": f"{first},{second}"}) as node:
        apus("topic", "create", "orders", "--partitions", 2, "--bootstrap", node.address)
        for partition in range(2):
            apus("produce", "orders", "--partition", partition, "--bootstrap", node.address, input="kept\n")
        assert node.stop() == 0
        [lost] = [each.name for each in second.glob("orders-*")]
        second.rename(tmp_path / "away")
        second.mkdir()
        node.start()
        report = {}

        def is_explained():
            report.update(json.loads(apus("cluster", "status", "--json", "--bootstrap", node.address, check=False).stdout))
            return any(f"keeps {lost} offline" in each["problem"] for each in report.get("causes", []))

        Cluster(tmp_path, 0).wait_until(is_explained, "the leaderless partition is explained")
        [cause] = report["causes"]
        assert report["health"] == "unavailable" and str(second) in cause["problem"] and "apus storage status" in cause["advice"], cause


def test_only_sigterm_and_sigint_stop_a_node(tmp_path):
    waiting = Cluster(tmp_path, 0)
    with Apus(tmp_path / "data") as node:
        for count, name in enumerate(["SIGHUP", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"], 1):
            node.process.send_signal(getattr(signal, name))
            waiting.wait_until(lambda count=count: node.log_text().count("ignoring SIG") == count or node.process.poll(), name)
            assert node.process.poll() is None and f"ignoring {name}" in node.log_text()
        for number in [signal.SIGPIPE, signal.SIGTTOU, signal.SIGXFSZ] + [signal.SIGHUP] * 2000:
            node.process.send_signal(number)
        apus("produce", "orders", "--bootstrap", node.address, input="still here\n")
        assert node.stop() == 0


@pytest.fixture
def leaderless(cluster):
    """Topic `single` has a record in each of three partitions. Returns the cluster, the dead broker and its partition."""
    three = cluster(settings=STEADY)
    three.apus("topic", "create", "single", "--partitions", 3, "--replication-factor", 1)
    for partition in range(3):
        three.apus("produce", "single", "--partition", partition, input=f"{partition}\n")
    victim = max({1, 2, 3} - {three.controller()})
    [lost] = [number for number, each in three.partitions("single").items() if each["leader"] == victim]
    three.nodes[victim].kill()
    three.wait_until(lambda: three.leader("single", lost) is None, "the partition has no leader")
    three.wait_for_metadata()
    return three, victim, lost


def test_a_leaderless_partition_is_reported(leaderless):
    three, victim, lost = leaderless
    assert [(each["kind"], each["node"]) for each in three.status()["causes"]] == [("notRunning", victim)]
    consume = ["consume", "single", "--from-beginning", "--exit-at-end"]
    done = three.apus(*consume, "--timeout", "3s", check=False, timeout=60)
    assert done.returncode == 1 and sorted(done.stdout.split()) == [str(each) for each in range(3) if each != lost]
    assert f"Error: cannot read single-{lost} (LEADER_NOT_AVAILABLE: it has no leader)" in done.stderr

    # With more patience it warns, and finishes when the broker is back.
    command = [BINARY, *consume, "--timeout", "5m", "--bootstrap", three.bootstrap]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as reader:
        try:
            assert any(line.startswith(f"Warning: cannot read single-{lost}") for line in reader.stderr)
            three.nodes[victim].start()
            assert reader.wait(60) == 0 and sorted(reader.stdout.read().split()) == ["0", "1", "2"]
        finally:
            reader.kill()


@pytest.mark.long
def test_no_command_waits_forever_for_a_leader(leaderless):
    three, _, lost = leaderless
    for command in [
        ["consume", "single", "--partition", lost, "--count", 1],
        ["produce", "single", "--partition", lost],
        ["topic", "offsets", "single"],
        ["verify", "single", "--duration", "1s"],
        ["bench", "consume", "--topic", "single"],
    ]:
        done = three.apus(*command, "--timeout", "3s", input="x\n", check=False, timeout=60)
        assert done.returncode == 1 and "leader" in done.stderr.lower(), (command, done.stderr)
