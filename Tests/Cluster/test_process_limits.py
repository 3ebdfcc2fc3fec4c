"""A node within the limits of a cgroup that is not the root one, as systemd sets them, and of RLIMIT_MEMLOCK."""

import json
import os
import re
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from Harness.apus_process import BINARY, Apus, apus
from Harness.cluster import Cluster
from Harness.control_group import ControlGroup

MIB = 1 << 20


@pytest.fixture
def group():
    with ExitStack() as stack:
        try:
            made = stack.enter_context(ControlGroup())
            made.files("cpu.max", "cpu.cfs_quota_us")[0].write_text("100000")
            made.files("memory.max", "memory.limit_in_bytes")[0].write_text(str(512 * MIB))
        except (OSError, IndexError) as error:
            pytest.skip(f"cannot limit a cgroup: {error}")
        yield made


def check(group, *settings):
    options = [f"--set={each}" for each in settings]
    report = json.loads(subprocess.check_output([*group.inside, BINARY, "config", "check", "--json", *options]))
    return {each["key"]: each for each in report["values"]}, " ".join(report["warnings"])


def test_the_defaults_follow_the_limits(group):
    values, warnings = check(group)
    fitted = [int(each["value"]) for each in values.values() if each["source"] == "memory limit of 512 MiB"]
    assert values["num.network.threads"]["value"] == "1"
    assert len(fitted) == 4 and 128 * MIB < sum(fitted) <= 192 * MIB and "memory" not in warnings


@pytest.mark.parametrize("key, value", [("segment.cache.bytes", 400 * MIB), ("queued.max.request.bytes", -1)])
def test_a_value_that_does_not_fit_stays_and_is_named(group, key, value):
    values, warnings = check(group, f"{key}={value}")
    assert values[key]["value"] == str(value) and f"lower {key} to " in warnings


def test_startup_names_it_too(group, tmp_path):
    node = Apus(tmp_path, {"segment.cache.bytes": 400 * MIB}, wrapper=group.inside).start()
    assert node.stop() == 0 and "lower segment.cache.bytes to " in node.log_text()


@pytest.mark.parametrize("limit", [0, 8 * MIB])
def test_a_low_limit_on_locked_pages_is_harmless(tmp_path, limit):
    cluster = Cluster(tmp_path, 2)
    # CAP_IPC_LOCK would lift the limit.
    powerless = ["setpriv", "--bounding-set=-ipc_lock", "--inh-caps=-ipc_lock"] if os.geteuid() == 0 else []
    for node in cluster.nodes.values():
        node.wrapper = [*powerless, "prlimit", f"--memlock={limit}"]
    with cluster:
        cluster.apus("topic", "create", "t")
        cluster.apus("produce", "t", input="a\n")
        assert apus("consume", "t", "--from-beginning", "--exit-at-end", "--bootstrap", cluster.bootstrap).stdout == "a\n"
        locked = re.search(r"VmLck:\s+(\d+)", Path(f"/proc/{cluster.nodes[1].process.pid}/status").read_text())
        assert int(locked[1]) * 1024 <= limit
