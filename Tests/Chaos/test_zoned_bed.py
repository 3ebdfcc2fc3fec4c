"""The test bed in three zones."""

import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from beds import Bed, in_containers
from Harness.apus_process import BINARY
from Harness.lab import unavailable
from Harness.waiting import wait_until

pytestmark = [pytest.mark.timeout(900), pytest.mark.serial, pytest.mark.long]


@pytest.fixture(params=["local", "containers"])
def bed(request, tmp_path):
    is_local = request.param == "local"
    if is_local and (reason := unavailable()):
        pytest.skip(reason)
    settings = {"BED_DIRECTORY": str(tmp_path / "bed"), "COMPOSE_PROJECT_NAME": f"apus-none-{os.getpid()}"}
    found = Bed(settings) if is_local else in_containers(request.getfixturevalue("engine"))
    try:
        found.up("--zones", *["--local"] * is_local)
        yield found
    finally:
        found.chaos("down")


def leaders(bed):
    return {each["leader"] for each in json.loads(bed.run(BINARY, "cluster", "leaders", "--brief", "--json").stdout or "[]")}


def test_the_preferred_zone_is_lost_under_load(bed):
    wait_until(lambda: leaders(bed) == {1}, "all leaders in zone a")
    bed.apus("topic", "create", "ledger", "--partitions", 6)
    with ThreadPoolExecutor() as pool:
        verify = pool.submit(bed.apus, "verify", "ledger", "--duration", "15s", "--json")
        bed.apus("consume", "ledger", "--from-beginning", "--count", 100)
        bed.chaos("kill", "apus-1")
        report = json.loads(verify.result())
    assert report["acknowledged"] > 100 and (report["lost"], report["failed"]) == (0, 0)
    assert leaders(bed) == {2}
    bed.chaos("heal")
    wait_until(lambda: leaders(bed) == {1}, "the leaders return")
    assert min(bed.answers("apus-1", 3)) >= 0.002
