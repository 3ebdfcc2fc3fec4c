import shutil
import subprocess

import pytest

from changing_cluster import ChangingCluster
from Harness.apus_process import ROOT


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if report.when == "call" and report.failed and hasattr(item, "cluster"):
        report.sections.append(("logs of the cluster", item.cluster.logs()))


@pytest.fixture(scope="session")
def fault_library(tmp_path_factory):
    library = tmp_path_factory.mktemp("faults") / "faults.so"
    sources = [ROOT / "Tests/Changes/wall_clock.c", ROOT / "Tests/Changes/slow_load.c", ROOT / "Tests/Cluster/sync_trace.c"]
    subprocess.run([shutil.which("cc") or "clang", "-shared", "-fPIC", "-o", library, *sources], check=True)
    return library


@pytest.fixture
def brokers(tmp_path, request, fault_library):
    """Starts the test's cluster, and ends it after the test."""

    def start(count, settings=None, **more):
        request.node.cluster = ChangingCluster(tmp_path, count, fault_library, settings, **more)
        # Pytest keeps every test's node. With the cluster's descriptors, a worker would soon have too many for `select`.
        request.addfinalizer(lambda: vars(request.node).pop("cluster", None))
        request.addfinalizer(request.node.cluster.end)
        return request.node.cluster.__enter__()

    return start
