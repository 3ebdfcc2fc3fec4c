"""The command tree, read from swift-argument-parser's `--experimental-dump-help`."""

import itertools
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

COMMON_OPTIONS = "Every command accepts `--help` and `--version`."


@dataclass(frozen=True)
class Argument:
    label: str
    description: str


@dataclass(frozen=True)
class Block:
    """A paragraph, or consecutive indented lines whose layout matters."""

    text: str
    is_literal: bool


@dataclass(frozen=True)
class Command:
    name: str
    abstract: str
    usage: str
    discussion: list[Block]
    arguments: list[Argument]
    subcommands: list["Command"]
    # The same for every command that connects, so the pages list them once.
    security_options: list[Argument]

    def descendants(self) -> Iterator["Command"]:
        for command in self.subcommands:
            yield command
            yield from command.descendants()

    def all_security_options(self) -> list[Argument]:
        return list(dict.fromkeys(option for command in self.descendants() for option in command.security_options))


def parse(dump: dict[str, Any], parent: str = "") -> Command:
    """Omits hidden commands and options, and those that the parser adds to every command."""
    name = f"{parent} {dump['commandName']}".strip()
    arguments = [each for each in dump.get("arguments", []) if each["shouldDisplay"] and not is_common(each)]
    children = [each for each in dump.get("subcommands", []) if each.get("shouldDisplay", True) and each["commandName"] != "help"]
    discussion = list(blocks(dump.get("discussion", "")))
    if default := dump.get("defaultSubcommand"):
        discussion.append(Block(f"The default subcommand is `{default}`.", is_literal=False))
    security = [each for each in arguments if each.get("sectionTitle") == "Security"]
    return Command(
        name=name,
        abstract=dump.get("abstract", ""),
        usage=usage(name, arguments) + (" <subcommand>" if children else ""),
        discussion=discussion,
        arguments=[Argument(label(each), description(each)) for each in arguments if each not in security],
        subcommands=[parse(each, name) for each in children],
        security_options=[Argument(label(each), description(each)) for each in security],
    )


def is_common(argument: dict[str, Any]) -> bool:
    return argument["kind"] == "flag" and argument["preferredName"]["name"] in ("help", "version")


def label(argument: dict[str, Any]) -> str:
    names = ", ".join(("--" if name["kind"] == "long" else "-") + name["name"] for name in argument.get("names", []))
    if argument["kind"] == "flag":
        return names
    return f"{names} <{argument['valueName']}>{' ...' if argument['isRepeating'] else ''}".strip()


def usage(name: str, arguments: list[dict[str, Any]]) -> str:
    options = [each for each in arguments if each["kind"] != "positional"]
    words = [name, "[options]"] if any(each["isOptional"] for each in options) else [name]
    words += [label({**each, "names": [each["preferredName"]]}) for each in options if not each["isOptional"]]
    words += [f"[{label(each)}]" if each["isOptional"] else label(each) for each in arguments if each["kind"] == "positional"]
    return " ".join(words)


def description(argument: dict[str, Any]) -> str:
    parts = [argument.get("abstract", ""), argument.get("discussion", "")]
    if values := argument.get("allValues"):
        parts.append("Values: " + ", ".join(f"`{value}`" for value in values) + ".")
    if default := argument.get("defaultValue"):
        parts.append(f"Default: `{default}`.")
    return " ".join(" ".join(parts).split())


def blocks(text: str) -> Iterator[Block]:
    for is_indented, lines in itertools.groupby(text.splitlines(), key=lambda line: line.startswith(" ")):
        if is_indented:
            yield Block(textwrap.dedent("\n".join(lines)), is_literal=True)
        else:
            yield from (Block(line, is_literal=False) for line in lines if line)
