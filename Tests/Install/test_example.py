"""The example package, which depends on this repository by git URL."""

import json
import shutil

import pytest

from Harness.apus_process import ROOT, apus
from Harness.waiting import wait_until
from installation import background, build_environment, code_blocks, publish, run

EXAMPLE = ROOT / "Examples/ProduceConsume"


@pytest.mark.parametrize("name", ["ProduceConsume", "WorkQueue"])
def test_the_manual_shows_the_example_program(name):
    assert (ROOT / "Examples" / name / "Sources/main.swift").read_text() in code_blocks("swift-client.md", "swift")


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_the_example_builds_and_prints_what_the_manual_shows(tmp_path, start):
    package = shutil.copytree(EXAMPLE, tmp_path / "example", ignore=shutil.ignore_patterns(".build", "Package.resolved"))
    run("swift", "build", cwd=package, env={**build_environment(), "APUS_GIT_URL": publish(tmp_path)}, timeout=1700)
    compiled = {path.parent.stem for path in package.glob(".build/debug/*.build/*.o")}
    assert "KafkaClient" in compiled and not compiled & {"Broker", "Storage", "Metadata", "Raft", "ConfigCore"}
    program = package / ".build/debug/ProduceConsume"
    broker = start({"http.listener": ""})
    [documented] = [block for block in code_blocks("swift-client.md", "console") if block.startswith("$ swift run")]
    assert run(program, broker.address).stdout.splitlines() == documented.splitlines()[1:]
    assert run(program, broker.address).stdout.endswith("consumed hola at offset 5\n")
    assert run(program, "127.0.0.1:port", status=1).stderr.startswith("error: ")


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_the_queue_example_builds_and_finishes_its_jobs(tmp_path, start):
    ignored = shutil.ignore_patterns(".build", "Package.resolved")
    package = shutil.copytree(ROOT / "Examples/WorkQueue", tmp_path / "example", ignore=ignored)
    run("swift", "build", cwd=package, env={**build_environment(), "APUS_GIT_URL": publish(tmp_path)}, timeout=1700)
    check_worker(package / ".build/debug/WorkQueue", start({"http.listener": ""}).address)


def check_worker(program, address):
    def command(line, **options):
        return apus(*line.split(), "--bootstrap", address, **options).stdout

    command("topic create jobs")
    command("produce jobs", input="9\nnine\n")
    command("group reset-offsets workers --share --topic jobs --to-earliest")
    with background(program, address) as worker:
        wait_until(lambda: json.loads(command("group describe workers --json"))["offsets"][0]["lag"] == 0, "an empty queue")
        worker.kill()
        assert worker.stdout.read().splitlines() == ["job 0, delivery 1: the square root of 9.0 is 3.0", "job 1: rejected"]
    assert run(program, "127.0.0.1:port", status=1).stderr.startswith("error: ")
