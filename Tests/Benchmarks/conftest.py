import shutil
import subprocess

import pytest

from Harness.apus_process import ROOT


@pytest.fixture(scope="session")
def programs(tmp_path_factory):
    """The load generator and its sink, compiled as the matrix does it but for warnings of the sanitizers."""
    directory = tmp_path_factory.mktemp("load")
    compiler = shutil.which("cc") or shutil.which("clang")
    for name, parts in {"load": ["main", "run", "lane", "nats", "rabbitmq"], "sink": ["sink", "lane"]}.items():
        sources = [ROOT / f"Benchmarks/Load/{part}.c" for part in parts]
        subprocess.run([compiler, "-O2", "-Wall", "-Wextra", "-Werror", *sources, "-o", directory / name], check=True)
    return directory
