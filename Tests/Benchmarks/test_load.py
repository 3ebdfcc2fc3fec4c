"""The load generator for other brokers: it counts what they have, and is not the limit."""

import json
import re
import subprocess

from Benchmarks.matrix import other_brokers
from Benchmarks.matrix import plan
import pytest
from Benchmarks.matrix.processes import Failed

PROTOCOLS = ["nats", "rabbitmq"]


def load(programs, *arguments, check=True):
    done = subprocess.run([programs / "load", *map(str, arguments)], capture_output=True, text=True, timeout=120)
    if not check:
        return done
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.fixture(scope="module", params=PROTOCOLS)
def broker(request, programs, tmp_path_factory):
    """The real one, started as the matrix starts it."""
    kind = {"nats": other_brokers.Nats, "rabbitmq": other_brokers.RabbitMQ}[request.param]
    try:
        broker = kind(programs / "load")
    except Failed as reason:
        pytest.skip(str(reason))
    broker.start(tmp_path_factory.mktemp(request.param), plan.Cell("test", "test", flush="os", compared=True))
    yield broker
    broker.stop()


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.long
@pytest.mark.serial
def test_the_generator_is_not_the_limit(programs, protocol):
    """Of one processor's second it makes do with a fraction for as many records as any of these brokers takes in one."""
    sink = subprocess.Popen([programs / "sink", "100"], stdout=subprocess.PIPE, text=True)
    try:
        address = re.search(r"listen=(\S+)", sink.stdout.readline())[1]
        result = load(programs, protocol, "produce", "--address", address, "--record-size", 100, "--records", 300_000, "--connections", 2)
        assert sink.wait(20) == 0
    finally:
        sink.kill()
    assert result["records"] == 300_000
    assert result["client_cpu_seconds"] / result["records"] < 4e-6


def test_what_was_written_is_read(programs, broker):
    arguments = ["--address", broker.addresses[0], "--name", "all", "--partitions", 3, "--records", 20_000, "--connections", 2]
    written = load(programs, broker.protocol, "produce", *arguments)
    assert written["records"] == 20_000 and written["bytes"] == 20_000 * 1024
    assert 0 < written["p50_ms"] <= written["p99_ms"] <= written["max_ms"]
    read = load(programs, broker.protocol, "consume", *arguments)
    assert read["records"] == 20_000 and read["bytes"] == 20_000 * 1024


def test_records_are_read_while_they_are_written(programs, broker):
    result = load(programs, broker.protocol, "produce", "--address", broker.addresses[0], "--name", "live", "--rate", 500, "--seconds", 1,
                  "--readers", 1)
    assert result["read"]["records"] == result["records"] >= 450
    # A record is read after it was due, and within the run.
    assert 0 < result["read"]["p50_ms"] <= result["read"]["max_ms"] < 60_000


def test_many_records_as_one(programs, broker):
    if broker.protocol == "nats" and not broker.can_batch:
        pytest.skip(f"NATS {broker.version} has no fast batches")
    arguments = ["--address", broker.addresses[0], "--name", "fast", "--record-size", 100]
    written = load(programs, broker.protocol, "produce", *arguments, "--records", 30_000, "--readers", 1, "--fast")
    assert written["records"] == written["read"]["records"] == 30_000
    assert load(programs, broker.protocol, "consume", *arguments, "--records", 30_000)["records"] == 30_000


@pytest.mark.parametrize("arguments, says", [
    (["nats", "produce"], "--address HOST:PORT is missing"),
    (["nats", "produce", "--address", "127.0.0.1"], "HOST:PORT is wanted"),
    (["nats", "produce", "--address", "127.0.0.1:1"], "127.0.0.1:1: Connection refused"),
    (["nats", "produce", "--address", "127.0.0.1:1", "--rate", "quick"], "--rate is a number from 0.001 to 1e+09, not quick"),
    (["rabbitmq", "consume", "--address", "127.0.0.1:1"], "wants --records"),
    (["kafka", "produce"], "usage: load nats|rabbitmq"),
])
def test_bad_input(programs, arguments, says):
    done = load(programs, *arguments, check=False)
    assert done.returncode != 0 and says in done.stderr
