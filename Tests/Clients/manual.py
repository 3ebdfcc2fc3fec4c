"""Finds the manual's pages and extracts their code blocks, links and anchors for the documentation tests."""

import re
from collections import Counter
from itertools import pairwise
from pathlib import Path
from textwrap import dedent

ROOT = Path(__file__).resolve().parents[2]
PAGES = sorted(str(path.relative_to(ROOT)) for pattern in ["*.md", "Docs/**/*.md"] for path in ROOT.glob(pattern))
FENCE = re.compile(r"^ *```([^\n]*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
INLINE_CODE = re.compile(r"`([^`]+)`")
SEPARATOR = "--- next block of the page ---"


def read(page: str | Path) -> str:
    return (ROOT / page).read_text(encoding="utf-8")


def blocks(page: str, marker: str) -> list[str]:
    """The fenced blocks with exactly this marker, in page order."""
    return [body for found, body in FENCE.findall(read(page)) if found == marker]


def section_blocks(page: str, heading: str, marker: str) -> list[str]:
    """The fenced blocks with exactly this marker under one second-level heading."""
    _, found, rest = read(page).partition(f"\n## {heading}\n")
    assert found, f"{page} has no section {heading!r}"
    return [body for kind, body in FENCE.findall(rest.partition("\n## ")[0]) if kind == marker]


def code(page: str) -> str:
    """All fenced and inline code, each piece starting on a new line."""
    text = read(page)
    return "\n".join([body for _, body in FENCE.findall(text)] + INLINE_CODE.findall(FENCE.sub("", text)))


def links(page: str) -> list[tuple[Path, str]]:
    """The absolute path and the anchor of every link and image that is not a URL."""
    prose = INLINE_CODE.sub("", FENCE.sub("", read(page)))
    targets = [target.partition("#") for target in re.findall(r"\]\(([^)\s]+)\)", prose) if "://" not in target]
    source = ROOT / page
    return [((source.parent / path).resolve() if path else source, anchor) for path, _, anchor in targets]


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub derives from the headings. Repeated headings get -1, -2 and so on."""
    headings = re.findall(r"^#+ (.+)$", FENCE.sub("", read(page)), re.MULTILINE)
    slugs = Counter(re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings)
    return {f"{slug}-{number}" if number else slug for slug, count in slugs.items() for number in range(count)}


def script(page: str, marker: str) -> str:
    """The blocks with this marker as one shell script, which prints a separator between them for `check_output`."""
    return f"echo '{SEPARATOR}'\n".join(blocks(page, marker))


def check_output(page: str, marker: str, output: str) -> None:
    """Each line of an `output` block must be among those that the block before it printed, in order.

    `...` matches any text, and the width of table columns is ignored.
    """
    for (commands, expected), text in zip(with_output(page, marker), output.split(SEPARATOR), strict=True):
        check_block(page, commands, expected, text)


def with_output(page: str, marker: str) -> list[tuple[str, str]]:
    """Each block with this marker, and the `output` block after it, if any."""
    return [
        (dedent(commands), expected if next_kind == "output" else "")
        for (kind, commands), (next_kind, expected) in pairwise([*FENCE.findall(read(page)), ("", "")])
        if kind == marker
    ]


def check_block(page: str, commands: str, expected: str, text: str) -> None:
    lines = (" ".join(line.split()) for line in text.splitlines())
    for wanted in expected.splitlines():
        pattern = ".*".join(map(re.escape, " ".join(wanted.split()).split("...")))
        assert any(re.fullmatch(pattern, line) for line in lines), f"{page}:\n{commands}did not print {wanted!r}, but:\n{text}"
