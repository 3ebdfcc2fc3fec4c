"""The generated references match the executables."""

import re
import subprocess
import sys

import pytest

from Harness.apus_process import BINARY, ROOT


def generate(*arguments, binary=BINARY):
    command = [sys.executable, ROOT / "Docs/generate/generate.py", "--binary", binary, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def test_committed_references_are_current():
    done = generate("--check")
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("name", ["Docs/cli.md", "Docs/configuration.md", "Packaging/apus.1"])
def test_check_reports_a_stale_file_and_leaves_it_alone(name, tmp_path):
    assert generate("--output", tmp_path).returncode == 0
    (tmp_path / name).write_text("stale\n")
    done = generate("--check", "--output", tmp_path)
    assert (done.returncode, done.stderr) == (1, f"{name} is out of date: run `make docs`\n")
    assert (tmp_path / name).read_text() == "stale\n"


def test_a_missing_executable_is_reported(tmp_path):
    done = generate("--check", binary=tmp_path / "apus")
    assert done.returncode == 1
    assert done.stderr.startswith(f"cannot run {tmp_path / 'apus'}")


@pytest.mark.parametrize("command", ["start", "topic create", "sim run", "elections compare"])
def test_the_cli_reference_has_the_options_that_help_shows(command):
    shown = subprocess.run([BINARY, *command.split(), "--help"], capture_output=True, text=True, timeout=20, check=True).stdout
    options = set(re.findall(r"^  (?:-\w, )?(--[\w-]+)", shown.split("OPTIONS:", 1)[1], re.MULTILINE)) - {"--help", "--version"}
    section = (ROOT / "Docs/cli.md").read_text().split(f"# apus {command}\n")[1].split("\n##")[0]
    assert options
    assert options <= set(re.findall(r"^\| `(?:-\w, )?(--[\w-]+)", section, re.MULTILINE))


@pytest.mark.parametrize(
    ("heading", "text"),
    [
        ("Broker keys", "| `broker.session.timeout.ms` | int | `700` | at least 1 | no |"),
        ("Broker keys", "| `flush.policy` | string | `fsync` | fsync, os | yes |"),
        ("Topic keys", "| `segment.ms` | long | `604800000` | at least 1 | `log.roll.ms`, `log.roll.hours` |"),
        ("Group keys", "| `consumer.session.timeout.ms` | int | `45000` | at least 1 |"),
        ("Keys only Apus has", "| `flush.policy` | broker, topic |"),
        ("Keys only Apus has", "| `log.wal.bytes` | broker |"),
        ("Keys accepted and ignored", "`num.io.threads`"),
        ("Keys accepted and ignored", "`preallocate`"),
        ("Unsupported keys", "`create.topic.policy.class.name`"),
    ],
)
def test_keys_are_in_their_section(heading, text):
    assert text in (ROOT / "Docs/configuration.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
