"""Names the failed tests at the end of `.ci/run`, and finds the files that only ran out of time or lost the network beside other tests.

With --slow-files, it writes those there, for a second run on their own. Any other failure leaves that file empty."""

import os
import re
from pathlib import Path

import pytest

TIMEOUT = re.compile(r"(AssertionError: not within [\d.]+ s|Failed: Timeout|subprocess\.TimeoutExpired|TimeoutError)")
# Chromium drops its requests, also those to loopback, when any interface of the machine changes.
NETWORK_CHANGED = "net::ERR_NETWORK_CHANGED"
SLOW_FILES_MAX = 2


def pytest_addoption(parser):
    parser.addoption("--slow-files", type=Path)


def pytest_terminal_summary(terminalreporter, exitstatus, config):
    reports = terminalreporter.stats.get("failed", []) + terminalreporter.stats.get("error", [])
    causes = [(each.nodeid, getattr(getattr(each.longrepr, "reprcrash", None), "message", "")) for each in reports]
    with open(os.environ.get("PHASE_LOG", os.devnull), "a") as log:
        log.writelines(f"FAILED {test}: {cause[:300]!r}\n" for test, cause in causes[:15])
    files = {str(config.rootpath / test.split("::")[0]) for test, _ in causes}
    interrupted = {test for test, cause in causes if NETWORK_CHANGED in cause}
    are_slow = exitstatus == pytest.ExitCode.TESTS_FAILED and all(TIMEOUT.match(cause) or test in interrupted for test, cause in causes)
    if config.option.slow_files:
        config.option.slow_files.write_text("\n".join(sorted(files)) if are_slow and len(files) <= SLOW_FILES_MAX else "")
