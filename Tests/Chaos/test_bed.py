"""Every fault of `Docker/chaos`, on three processes in network namespaces and, where there is an engine, on three containers: it is made,
its effect is seen, and it is healed."""

import json
import math
import os
import signal
import subprocess
import time

import pytest

from beds import BINARY, CHAOS, Bed, in_containers
from Harness.lab import unavailable

pytestmark = pytest.mark.timeout(900)


@pytest.fixture(scope="module", params=["local", "containers"])
def bed(request, tmp_path_factory):
    if request.param == "containers":
        found, options = in_containers(request.getfixturevalue("engine")), []
    elif reason := unavailable():
        pytest.skip(reason)
    else:
        directory = tmp_path_factory.mktemp("bed") / "bed"
        found, options = Bed({"BED_DIRECTORY": str(directory), "COMPOSE_PROJECT_NAME": f"apus-none-{os.getpid()}"}), ["--local"]
    try:
        print(found.up(*options))
        yield found
    finally:
        found.chaos("down")


@pytest.fixture(autouse=True)
def healed(bed):
    """Each test begins with a whole cluster, and leaves none of its faults."""
    bed.wait_until_healthy()
    yield
    bed.chaos("heal")
    assert bed.told() == dict.fromkeys(bed.addresses, "running")


def test_orders_flow(bed):
    for line in bed.apus("consume", "orders", "--count", 5, "--format", "%k %s\\n").splitlines():
        customer, order = line.split(" ", 1)
        order = json.loads(order)
        assert customer.startswith("customer-")
        assert order["total"] == pytest.approx(sum(item["count"] * item["price"] for item in order["items"]))


def test_kill(bed):
    bed.chaos("kill", "apus-2")
    assert bed.told()["apus-2"] == "stopped"
    assert bed.answers("apus-2") == [math.inf]
    assert "apus-2 is stopped" in bed.refusal("pause", "apus-2")
    bed.apus("produce", "orders", input="while one is dead\n")


def test_pause(bed):
    bed.chaos("pause", "apus-3")
    assert bed.told()["apus-3"] == "paused"
    bed.apus("produce", "orders", input="while one stands still\n")


@pytest.mark.serial
def test_partition(bed):
    bed.chaos("partition", "apus-1", "apus-2")
    assert bed.told()["apus-1"] == "running: partition from apus-2"
    assert [bed.hears("apus-1", other) for other in ["apus-2", "apus-3"]] == [False, True]
    assert bed.answers("apus-1") < [1] and bed.answers("apus-2") < [1]
    bed.chaos("heal", "apus-1", "apus-2")
    assert bed.hears("apus-1", "apus-2")


def test_isolate(bed):
    bed.chaos("isolate", "apus-1")
    assert bed.told()["apus-1"] == "running: isolate"
    assert bed.answers("apus-1") == [math.inf] and not bed.hears("apus-2", "apus-1")


@pytest.mark.serial
def test_delay(bed):
    assert min(bed.answers("apus-1", 5)) < 0.1
    bed.chaos("delay", "apus-1", "--by", "200ms")
    assert bed.told()["apus-1"] == "running: delay 200 ms"
    # The connection's first packet is late, and then the request.
    assert 0.36 <= min(bed.answers("apus-1", 5)) < 0.8
    assert min(bed.answers("apus-2", 5)) < 0.1


def test_loss(bed):
    bed.chaos("loss", "apus-2", "--by", "90%")
    assert bed.told()["apus-2"] == "running: loss 90%"
    # A first packet that is lost is sent again after a second. That none of them is happens once in ten thousand million times.
    assert max(bed.answers("apus-2", 10)) >= 1


def test_slow_disk(bed):
    bed.chaos("slow-disk", "apus-3", "--by", "500ms")
    assert bed.told()["apus-3"] == "running: slow-disk 500 ms"
    began = time.monotonic()
    bed.apus("produce", "orders", input="synced by all three\n")
    assert time.monotonic() - began >= 0.5


def test_fill_disk(bed):
    bed.chaos("fill-disk", "apus-1")
    # It may have ended for want of room.
    assert bed.told()["apus-1"] in ["running: fill-disk", "stopped", "crash-looping"]
    # Others lead what lies there, and take records for every partition.
    deadline = time.monotonic() + 60
    leaders = []
    while not leaders or any(each["leader"] not in (2, 3) for each in leaders):
        assert time.monotonic() < deadline, leaders
        time.sleep(0.2)
        leaders = json.loads(bed.apus("cluster", "leaders", "--topic", "orders", "--json"))
    for each in leaders:
        bed.apus("produce", "orders", "--partition", each["partition"], input="where there is room\n")


def test_clock(bed):
    bed.apus("topic", "create", "stamped", "--partitions", 1, "--config", "message.timestamp.type=LogAppendTime", "--if-not-exists")
    # A producer waits until the topic is known; who only looks does not.
    bed.apus("produce", "stamped", input="first\n")
    (partition,) = json.loads(bed.apus("cluster", "leaders", "--topic", "stamped", "--json"))
    leader = f"apus-{partition['leader']}"
    # A broker whose clock is behind takes its timestamps from the other nodes.
    for by, seconds, skew, stamped in [("-1h", -3600, "60 min behind", 0), ("90s", 90, "90.0 s ahead", 90)]:
        bed.chaos("clock", leader, "--by", by)
        assert bed.told()[leader] == f"running: clock {abs(seconds)} s {'behind' if seconds < 0 else 'ahead'}"
        status = bed.run(BINARY, "cluster", "status").stdout
        assert f"the clock of broker {partition['leader']} is {skew}" in status, status
        bed.apus("produce", "stamped", input="now\n")
        stamp = bed.apus("consume", "stamped", "--offset", -1, "--count", 1, "--format", "%T\\n")
        assert int(stamp) / 1000 - time.time() == pytest.approx(stamped, abs=30)
        bed.chaos("heal", leader)


@pytest.mark.long
def test_run(bed):
    summary = json.loads(bed.chaos("run", "--minutes", 0.25, "--seed", 415, "--faults", "kill", "partition", "--json"))
    # A kill comes after it, if the machine is quick enough for both.
    assert summary["faults"]["partition"] == 1 and not summary["notMade"]
    assert summary["acknowledged"] > 0 and summary["read"] >= summary["acknowledged"]
    assert summary["lost"] == summary["duplicated"] == summary["reordered"] == 0


def test_a_run_that_is_interrupted_still_reports(bed):
    command = [*bed.inside, CHAOS, "run", "--minutes", "60", "--faults", "pause", "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=bed.environment) as running:
        while " pause apus-" not in running.stderr.readline():
            assert running.poll() is None
        running.send_signal(signal.SIGINT)
        said, errors = running.communicate(timeout=120)
    assert running.returncode == 0, errors
    assert json.loads(said)["faults"] == {"pause": 1} and json.loads(said)["lost"] == 0


def test_what_cannot_be_done_is_refused(bed):
    assert "unknown node apus-9: choose from apus-1, apus-2, apus-3" in bed.refusal("kill", "apus-9")
    assert "at least two nodes" in bed.refusal("partition", "apus-1")
    assert "a test bed is already running" in bed.refusal("up")
    bed.chaos("loss", "apus-1")
    assert "apus-1 already has this fault (loss 10%)" in bed.refusal("loss", "apus-1", "--by", "20%")
