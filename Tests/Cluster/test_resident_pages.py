"""A node keeps in memory what its control thread would otherwise have to read from a busy disk."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from Harness.cluster import STEADY, Cluster


def code(pid):
    """The size, resident size and flags of the executable's code."""
    mapping = re.search(r" r-xp .*?Size: +(\d+).*?Rss: +(\d+).*?VmFlags:([^\n]*)", Path(f"/proc/{pid}/smaps").read_text(), re.DOTALL)
    return int(mapping[1]), int(mapping[2]), mapping[3].split()


@pytest.mark.parametrize("may_lock", [True, False])
def test_all_code_is_resident(tmp_path, may_lock):
    capabilities = int(re.search(r"CapEff:\s+(\w+)", Path("/proc/self/status").read_text())[1], 16)
    is_privileged = capabilities >> 14 & 1
    if may_lock and not is_privileged:
        pytest.skip("needs CAP_IPC_LOCK")
    limited = ["prlimit", "--memlock=0", *(["setpriv", "--bounding-set=-ipc_lock", "--inh-caps=-ipc_lock"] if is_privileged else [])]
    with Cluster(tmp_path, count=2, settings=STEADY, wrappers=[[] if may_lock else limited] * 2) as cluster:
        pid = cluster.nodes[1].process.pid
        cluster.wait_until(lambda: code(pid)[0] == code(pid)[1], "all code in memory")
        assert ("lo" in code(pid)[2]) == may_lock


@pytest.mark.skipif(not shutil.which("fincore"), reason="needs fincore")
def test_the_end_of_the_metadata_log_returns_to_the_page_cache(tmp_path):
    with Cluster(tmp_path, count=2, settings=STEADY) as cluster:
        [segment] = tmp_path.glob("node-1/__cluster_metadata-0/*.log")
        with segment.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        cluster.wait_until(lambda: int(subprocess.check_output(["fincore", "-n", "-o", "PAGES", segment])) > 0, "a cached page")
