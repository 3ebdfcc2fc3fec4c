"""Times each test file, and starts the slowest first, so that no worker is left alone with a long one at the end.

A parallel run writes .build/durations.tsv. Copy it to this directory to change the order."""

from collections import Counter
from pathlib import Path

RECORDED = Path(__file__).with_suffix(".tsv")
measured = Counter()


def file_of(test):
    return test.nodeid.split("::")[0]


def pytest_collection_modifyitems(config, items):
    if hasattr(config, "workerinput"):
        seconds = {file: float(time) for time, file in map(str.split, RECORDED.read_text().splitlines())}
        items.sort(key=lambda test: -seconds.get(file_of(test), float("inf")))


def pytest_runtest_logreport(report):
    measured[file_of(report)] += report.duration


def pytest_terminal_summary(terminalreporter, config):
    lines = [f"{seconds:.0f}\t{file}\n" for file, seconds in measured.most_common()]
    if len(lines) > 1:
        terminalreporter.section("slowest files, in seconds")
        terminalreporter.write("".join(lines[:20]))
    if config.pluginmanager.hasplugin("dsession"):
        (config.rootpath.parent / ".build/durations.tsv").write_text("".join(lines))
