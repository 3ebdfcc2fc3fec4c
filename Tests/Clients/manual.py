"""Finds the manual's pages and extracts their code blocks, links and anchors for the documentation tests."""

import re
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGES = sorted(str(path.relative_to(ROOT)) for pattern in ["*.md", "Docs/**/*.md"] for path in ROOT.glob(pattern))
FENCE = re.compile(r"^ *```([^\n]*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
INLINE_CODE = re.compile(r"`([^`]+)`")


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
