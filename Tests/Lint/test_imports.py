"""Python code edits no `sys.path`, and imports in one direction: Tests, then Benchmarks and the test bed, then Harness."""

import ast
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from Harness.apus_process import ROOT

# The names that each directory may not import, besides those of Tests.
FORBIDDEN = {"Harness": {"Benchmarks", "Docker", "bed"}, "Benchmarks": {"Docker", "bed"}, "Docker": {"Benchmarks"}}


def python_files():
    listing = subprocess.check_output(["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"], cwd=ROOT, text=True)
    for name in listing.split("\0"):
        path = ROOT / name
        if path.is_symlink() or not path.is_file():
            continue
        if path.suffix == ".py" or (not path.suffix and re.match(rb"#!.*\bpython", path.read_bytes())):
            yield Path(name)


@pytest.fixture(scope="module")
def sources():
    found = {path: (ROOT / path).read_text() for path in python_files()}
    assert {Path("Benchmarks/run"), Path("Docker/bed/local.py"), Path("Harness/cluster.py"), Path("Tests/conftest.py")} <= set(found)
    return found


def imports(source):
    """The absolute names that the source imports, such as `sys` and `sys.path`."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def touches_search_path(source):
    if not re.search(r"\bsys\b|addsitedir|syspath_prepend", source):
        return False
    attributes = {ast.unparse(node) for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Attribute)}
    return any(name == "sys.path" or name.endswith((".addsitedir", ".syspath_prepend")) for name in attributes | set(imports(source)))


def forbidden_imports(sources):
    # pytest also makes the files in Tests importable by their bare names.
    of_tests = {"Tests"} | {path.stem for path in sources if path.parts[0] == "Tests"}
    return [
        f"{path}: {name}"
        for path, source in sources.items()
        if path.parts[0] in FORBIDDEN
        for name in imports(source)
        if name.partition(".")[0] in of_tests | FORBIDDEN[path.parts[0]]
    ]


def test_no_file_touches_the_search_path(sources):
    assert [str(path) for path, source in sources.items() if touches_search_path(source)] == []


def test_imports_point_one_way(sources):
    assert forbidden_imports(sources) == []


@pytest.mark.parametrize(
    "source",
    ["sys.path.insert(0, a)", "sys.path[:0] = [a]", "sys.path += [a]", "from sys import path", "site.addsitedir(a)", "m.syspath_prepend()"],
)
def test_an_edit_of_the_search_path_is_found(source):
    assert touches_search_path(source)


@pytest.mark.parametrize(
    ("path", "source", "name"),
    [
        ("Benchmarks/a.py", "from test_groups import SETTINGS", "test_groups.SETTINGS"),
        ("Docker/bed/a.py", "import Tests.Cluster.test_groups", "Tests.Cluster.test_groups"),
        ("Harness/a.py", "def f():\n    import test_groups", "test_groups"),
        ("Harness/a.py", "from Benchmarks import conditions", "Benchmarks.conditions"),
    ],
)
def test_a_forbidden_import_is_found(path, source, name):
    sources = {Path("Tests/Cluster/test_groups.py"): "import Benchmarks", Path(path): f"import Harness\n{source}"}
    assert forbidden_imports(sources) == [f"{path}: {name}"]


def test_the_test_bed_needs_only_the_standard_library(tmp_path):
    python = tmp_path / "python3"
    # -S leaves out all installed packages.
    python.write_text(f'#!/bin/sh\nexec "{sys.executable}" -S "$@"\n')
    python.chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    output = subprocess.check_output([ROOT / "Docker/chaos", "--help"], cwd=tmp_path, env=environment, text=True)
    assert output.startswith("usage: Docker/chaos")
