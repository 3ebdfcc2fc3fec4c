"""The test bed with floating addresses."""

import re

import pytest

from beds import in_containers
from Harness.waiting import wait_until

pytestmark = [pytest.mark.timeout(900), pytest.mark.serial]


def test_an_unprivileged_broker_takes_over_a_paused_ones_address(engine):
    if not engine.inside:
        pytest.skip("addresses move only in the tests' own network namespaces: set PRIVATE_ENGINE=1")
    bed = in_containers(engine)
    try:
        bed.up("--floating")
        node = engine.docker("ps", "--quiet", "--filter", "label=com.docker.compose.service=apus-2").stdout.strip()
        process = engine.docker("exec", node, "sh", "-c", "cat /proc/$(cut -d ' ' -f 1 /proc/1/task/1/children)/status").stdout
        assert re.search(r"Name:\tapus\n.*Uid:\t[1-9].*CapEff:\t0+3000\n", process, re.DOTALL), process
        bed.chaos("pause", "apus-1")
        wait_until(lambda: "resetting a lost broker's connections" in engine.docker("logs", node).stderr, "the heir resets the client", 60)
        bed.chaos("heal")
        bed.wait_until_healthy()
        assert "of broker 1 is held by broker 2" in bed.apus("cluster", "explain", "orders", 0)
    finally:
        bed.chaos("down")
