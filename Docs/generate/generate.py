#!/usr/bin/env python3
"""Generates Docs/cli.md, Docs/configuration.md, Docs/application-state.md and the man page Packaging/apus.1 from the built executables."""

import argparse
import difflib
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import cli_page
import commands
import configuration_page
import man_page
import state_page

ROOT = Path(__file__).resolve().parents[2]


def query(binary: Path, *arguments: str) -> dict[str, Any]:
    try:
        done = subprocess.run([binary, *arguments], capture_output=True, encoding="utf-8", check=True)
    except OSError as error:
        sys.exit(f"cannot run {binary}: {error.strerror}; run `make build`")
    except subprocess.CalledProcessError as error:
        sys.exit(f"`{binary} {arguments[0]}` failed; run `make build`\n{error.stderr}")
    result: dict[str, Any] = json.loads(done.stdout)
    return result


def help_dump(binary: Path) -> dict[str, Any]:
    """The command tree. `apus` forwards `sim` and `elections` to `apus-lab`, so only that executable knows their options."""
    root: dict[str, Any] = query(binary, "--experimental-dump-help")["command"]
    lab = binary.with_name("apus-lab")
    for index, command in enumerate(root["subcommands"]):
        name = command["commandName"]
        if name in ("sim", "elections") and (lab.exists() or not command.get("subcommands")):
            lab_commands = query(lab, "--experimental-dump-help")["command"]["subcommands"]
            root["subcommands"][index] = next(each for each in lab_commands if each["commandName"] == name)
    return root


def render(binary: Path) -> dict[str, str]:
    root = commands.parse(help_dump(binary))
    return {
        "Docs/cli.md": cli_page.render(root),
        "Docs/configuration.md": configuration_page.render(query(binary, "config-reference")),
        "Docs/application-state.md": state_page.render(query(binary, "config-reference", "--state")),
        "Packaging/apus.1": man_page.render(root),
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; exit with 1 if a file is out of date")
    default_binary = os.environ.get("BROKER_BINARY", ROOT / ".build/release/apus")
    parser.add_argument("--binary", type=Path, default=default_binary, help="default: BROKER_BINARY, or the release build")
    parser.add_argument("--output", type=Path, default=ROOT, help="the directory that holds Docs and Packaging; default: the checkout")
    options = parser.parse_args()

    status = 0
    for name, text in render(options.binary.resolve()).items():
        path = options.output / name
        current = path.read_text(encoding="utf-8") if path.exists() else ""
        if current == text:
            continue
        if options.check:
            print(*difflib.unified_diff(current.splitlines(), text.splitlines(), name, "generated", n=0, lineterm=""), sep="\n")
            print(f"{name} is out of date: run `make docs`", file=sys.stderr)
            status = 1
        else:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
            print(f"wrote {name}")
    return status


if __name__ == "__main__":
    sys.exit(main())
