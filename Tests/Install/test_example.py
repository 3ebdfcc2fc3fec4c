"""The example package, which depends on this repository by git URL."""

import shutil

import pytest

from Harness.apus_process import ROOT
from installation import build_environment, code_blocks, publish, run

EXAMPLE = ROOT / "Examples/ProduceConsume"


def test_the_manual_shows_the_example_program():
    assert (EXAMPLE / "Sources/main.swift").read_text() in code_blocks("swift-client.md", "swift")


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_the_example_builds_and_prints_what_the_manual_shows(tmp_path, start):
    package = shutil.copytree(EXAMPLE, tmp_path / "example", ignore=shutil.ignore_patterns(".build", "Package.resolved"))
    run("swift", "build", cwd=package, env={**build_environment(), "APUS_GIT_URL": publish(tmp_path)}, timeout=1700)
    program = package / ".build/debug/ProduceConsume"
    broker = start({"http.listener": ""})
    [documented] = [block for block in code_blocks("swift-client.md", "console") if block.startswith("$ swift run")]
    assert run(program, broker.address).stdout.splitlines() == documented.splitlines()[1:]
    assert run(program, broker.address).stdout.endswith("consumed hola at offset 5\n")
    assert run(program, "127.0.0.1:port", status=1).stderr.startswith("error: ")


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_the_queue_example_builds(tmp_path):
    ignored = shutil.ignore_patterns(".build", "Package.resolved")
    package = shutil.copytree(ROOT / "Examples/WorkQueue", tmp_path / "example", ignore=ignored)
    run("swift", "build", cwd=package, env={**build_environment(), "APUS_GIT_URL": publish(tmp_path)}, timeout=1700)
    assert run(package / ".build/debug/WorkQueue", "127.0.0.1:port", status=1).stderr.startswith("error: ")
