"""Renders Docs/cli.md."""

from collections.abc import Iterator

from commands import COMMON_OPTIONS, Argument, Command
from markup import escape, literal, page, table


def argument_table(arguments: list[Argument]) -> str:
    return table(["Argument", "Description"], ([f"`{each.label}`", escape(each.description)] for each in arguments))


def section(command: Command) -> Iterator[str]:
    yield escape(command.abstract)
    yield literal(command.usage)
    for block in command.discussion:
        yield literal(block.text) if block.is_literal else escape(block.text)
    if command.arguments:
        yield argument_table(command.arguments)
    if command.security_options:
        yield "Also accepts the [security options](#security-options)."
    if command.subcommands:
        rows = ([f"[{each.name}](#{each.name.replace(' ', '-')})", escape(each.abstract)] for each in command.subcommands)
        yield table(["Command", "Description"], rows)


def render(root: Command) -> str:
    parts = ["# Command-line reference", *section(root), COMMON_OPTIONS]
    for command in root.descendants():
        parts += [f"{'#' * len(command.name.split())} {command.name}", *section(command)]
    return page([*parts, "## Security options", argument_table(root.all_security_options())])
