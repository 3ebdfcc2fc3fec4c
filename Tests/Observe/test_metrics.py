"""Docs/metrics.md against what three nodes say of themselves."""

import re
import subprocess

from Harness.apus_process import ROOT
from watching import Scraped

ROW = re.compile(r"^\| `(\w+)` \| (\w+) \| ([^|]+) \|([^|]*)\| ([^|]+) \|$", re.MULTILINE)
ON_REQUEST = re.compile(r"apus_(broker|topic|partition|share)_(?!unavailable)")
CORE_MAX = 60


def documented():
    rows = ROW.findall((ROOT / "Docs/metrics.md").read_text())
    names = [row[0] for row in rows]
    assert len(names) == len(set(names))
    return {name: (kind, unit.strip(), set(re.findall(r"`(\w+)`", labels))) for name, kind, unit, labels, _ in rows}


def test_each_series_is_documented_as_it_is(watched):
    scraped = Scraped(*(text for texts in watched.scrapes.values() for text in texts))
    found = {name: (kind, scraped.labels[name]) for name, kind in scraped.types.items()}
    assert found == {name: (kind, labels) for name, (kind, _, labels) in documented().items()}


def test_names_say_the_unit():
    for name, (kind, unit, _) in documented().items():
        words = name.removesuffix("_total").split("_")
        assert (words[-1] == "seconds") == (unit == "seconds"), name
        assert (words[-1] == "bytes") == (unit == "bytes"), name
        assert (kind == "counter") == name.endswith("_total"), name


def test_core_series_are_few(watched):
    core = Scraped(*watched.scrapes["cluster"]).types
    assert not any(ON_REQUEST.match(name) for name in core)
    # Tests/Tiering checks that a broker without tiered storage has none of its series.
    assert len([name for name in core if not name.startswith("apus_remote_")]) <= CORE_MAX


def test_promtool_finds_nothing_to_complain_about(watched, tools):
    for texts in watched.scrapes.values():
        for text in texts:
            checked = subprocess.run([f"{tools}/promtool", "check", "metrics"], input=text, capture_output=True, text=True)
            assert checked.returncode == 0, checked.stdout + checked.stderr
