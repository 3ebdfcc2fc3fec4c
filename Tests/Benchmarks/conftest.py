import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "Benchmarks/matrix"))
sys.path.append(str(ROOT / "Benchmarks/replicated"))


@pytest.fixture(scope="session")
def programs(tmp_path_factory):
    """The load generator and its sink, compiled as the matrix does it but for warnings of the sanitizers."""
    directory = tmp_path_factory.mktemp("load")
    compiler = shutil.which("cc") or shutil.which("clang")
    for name, parts in {"load": ["main", "run", "lane", "nats", "rabbitmq"], "sink": ["sink", "lane"]}.items():
        sources = [ROOT / f"Benchmarks/Load/{part}.c" for part in parts]
        subprocess.run([compiler, "-O2", "-Wall", "-Wextra", "-Werror", *sources, "-o", directory / name], check=True)
    return directory
