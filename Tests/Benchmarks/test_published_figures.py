"""The comparisons in the README and the manual repeat the committed reports, and call overlapping ranges a tie."""

import re

import pytest

from Benchmarks.conditions import RESULTS, ROOT

PAGES = ["README.md", "Docs/benchmarks.md"]
RANGE = r"[\d.,]+ \(([\d.,]+)-([\d.,]+)\)"


@pytest.mark.parametrize("page", PAGES)
def test_figures_are_in_a_report(page):
    reports = "".join(path.read_text() for path in RESULTS.rglob("*.md"))
    figures = [match[0] for match in re.finditer(RANGE, (ROOT / page).read_text())]
    assert figures
    assert not [figure for figure in figures if f"| {figure} |" not in reports]


@pytest.mark.parametrize("page", PAGES)
def test_a_tie_is_an_overlap(page):
    comparisons = re.findall(rf"{RANGE} \| {RANGE} \| \**(\w+)", (ROOT / page).read_text())
    assert comparisons
    for *bounds, verdict in comparisons:
        low, high, other_low, other_high = (float(bound.replace(",", "")) for bound in bounds)
        assert (verdict == "Tie") == (low <= other_high and other_low <= high), bounds
