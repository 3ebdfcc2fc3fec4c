"""`apus cluster status`, `apus doctor` and the console name the cause of every fault that the test bed can inject."""

import json
import os
import re
import sys
import time

import pytest

from bed.faults import FAULTS
from beds import Bed
from Harness.apus_process import BINARY
from Harness.lab import unavailable

# Fault: its arguments, the kinds of diagnosis that count, and what their text must say. {victim} is never the active controller.
CAUSES = {
    "kill": (["{victim}"], ["notRunning"], r"broker {id} is not running"),
    "pause": (["{victim}"], ["unresponsive"], r"broker {id} does not respond .* frozen"),
    "isolate": (["{victim}"], ["unresponsive"], r"broker {id} does not respond .* cut off from the network"),
    "partition": (["{victim}", "{other}"], ["noPeerContact"], r"brokers {id} and {other_id} are running, but a connection between them"),
    "partition from the controller": (["{victim}", "{controller}"], ["noControllerContact"], r"is running, but has no contact with"),
    "partition of all": (["apus-1", "apus-2", "apus-3"], ["noControllerContact"], r"controllers 1,2,3 are running, but elect no leader"),
    "unreachable": (["{victim}"], ["notReachable"], r"node {id} is running, but nodes [\d,]+ cannot connect to it"),
    "delay": (["{victim}"], ["slowNetwork"], r"broker {id} has a slow or lossy network"),
    "loss": (["{victim}"], ["slowNetwork"], r"broker {id} has a slow or lossy network"),
    "slow-disk": (["{victim}"], ["slowDisk"], r"broker {id} has a slow disk under \S+/{victim}:"),
    "fill-disk": (["{victim}"], ["diskFull"], r"log directory \S+/{victim} of broker {id} is full"),
    "clock": (["{victim}"], ["clockSkew"], r"the clock of broker {id} is 10 min ahead"),
}
# Each node serves its console on its own loopback interface.
CONSOLE = """
import sys
from bed.menu import find
fetch = "import urllib.request as web; print(web.build_opener(web.ProxyHandler({})).open('http://127.0.0.1:9644/api/status').read().decode())"
print(find().nodes[sys.argv[1]].shell('python3 -c "$@"', fetch))
"""


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    if reason := unavailable():
        pytest.skip(reason)
    found = Bed({"BED_DIRECTORY": str(tmp_path_factory.mktemp("bed") / "bed"), "COMPOSE_PROJECT_NAME": f"apus-none-{os.getpid()}"})
    try:
        found.up("--local")
        yield found
    finally:
        found.chaos("down")


def test_every_fault_has_a_case():
    assert {name.split()[0] for name in CAUSES} == set(FAULTS)


def eventually(read, is_right):
    deadline = time.monotonic() + 120
    while not is_right(found := read()):
        assert time.monotonic() < deadline, found
        time.sleep(0.3)
    return found


@pytest.mark.long
@pytest.mark.serial
@pytest.mark.timeout(900)
@pytest.mark.parametrize("fault", CAUSES)
def test_the_cause_is_named(bed, fault):
    def status(*flags):
        return bed.run(BINARY, "cluster", "status", *flags).stdout

    def diagnoses(text):
        report = json.loads(text or "{}")
        return report.get("causes", []) + report.get("warnings", [])

    def names_it(text):
        return any(each["kind"] in kinds and re.search(pattern, each["problem"]) for each in diagnoses(text))

    def is_settled(text):
        report = json.loads(text)
        return report["health"] == "healthy" and not report["partitions"]["notPreferred"]

    before = eventually(lambda: status("--json"), is_settled)
    controller = json.loads(before)["quorum"]["leader"]
    victim, other = sorted({1, 2, 3} - {controller})
    names = {"victim": f"apus-{victim}", "other": f"apus-{other}", "controller": f"apus-{controller}", "id": victim, "other_id": other}
    arguments, kinds, pattern = CAUSES[fault]
    pattern = pattern.format(**names)
    eventually(lambda: status("--json"), lambda text: not names_it(text))
    try:
        bed.chaos(fault.split()[0], *(each.format(**names) for each in arguments))
        eventually(lambda: status("--json"), names_it)
        print(eventually(status, lambda text: re.search(pattern, text)))
        eventually(lambda: bed.run(BINARY, "doctor").stdout, lambda text: re.search(pattern, text))
        observer = names["other" if fault == "partition from the controller" else "controller"]
        if fault == "partition of all":
            # A node's console has that node's view, in which the others are gone.
            kinds, pattern = ["unresponsive"], rf"broker {victim} does not respond .* cut off from the network"
        eventually(lambda: bed.run(sys.executable, "-c", CONSOLE, observer).stdout, names_it)
    finally:
        bed.chaos("heal")
