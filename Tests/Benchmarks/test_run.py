"""`Benchmarks/run`, the entry point of all benchmarks."""

import re
import runpy
import subprocess

import pytest

from Harness.apus_process import ROOT

RUN = ROOT / "Benchmarks/run"
SCRIPTS = {name: RUN.parent / script for name, (script, _) in runpy.run_path(str(RUN))["BENCHMARKS"].items()}
# Programs that a benchmark starts.
HELPERS = {"conditions.py", "disk_probe.py", "librdkafka_load.py", "worker.py"}


def run(directory, *arguments):
    return subprocess.run([RUN, *arguments], cwd=directory, capture_output=True, text=True, timeout=120, check=False)


def test_the_list_and_the_manual_have_every_benchmark(tmp_path):
    sources = [path for path in RUN.parent.rglob("*.py") if ".build" not in path.relative_to(RUN.parent).parts]
    programs = {path for path in sources if '__name__ == "__main__"' in path.read_text() and path.name not in HELPERS}
    programs |= {path for path in RUN.parent.glob("*.sh") if path.stat().st_mode & 0o100}
    assert programs == set(SCRIPTS.values())
    assert re.findall(r"^  (\S+)", run(tmp_path).stdout, re.MULTILINE) == list(SCRIPTS)
    manual = (ROOT / "Docs/benchmarks.md").read_text()
    assert [name for name in SCRIPTS if f"| `{name}` |" not in manual] == []


@pytest.mark.parametrize("name", SCRIPTS)
def test_help_works_in_any_directory(name, tmp_path):
    done = run(tmp_path, name, "--help")
    assert done.returncode == 0, done.stderr
    assert ("BROKER_BINARY" if SCRIPTS[name].suffix == ".sh" else "usage:") in done.stdout


@pytest.mark.parametrize(("arguments", "message"), [(["nothing"], "no benchmark is named"), (["storage", "--quick"], "takes no options")])
def test_bad_input(arguments, message, tmp_path):
    done = run(tmp_path, *arguments)
    assert done.returncode == 64 and message in done.stderr
