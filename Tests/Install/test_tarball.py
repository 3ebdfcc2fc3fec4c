"""`make tarball`: the archive is checked, unpacked and used away from the checkout."""

import re
import shutil
import sys

import pytest

from examples import skip_if_in_use
from Harness.apus_process import ROOT
from installation import PLAIN_ENVIRONMENT, VERSION, build_environment, check_file_survives_leader_kill, make, run
from manual import blocks
from tutorial import follow_tutorial

# Copying the executables delays the fsync calls of other clusters, and the README's cluster has fixed ports.
pytestmark = pytest.mark.serial


@pytest.fixture(scope="module")
def archive(tmp_path_factory):
    directory = tmp_path_factory.mktemp("tarball") / "a download"
    make("tarball", "release-checksums", f"DIST={directory}", "TARBALL_LEVEL=1")
    [path] = directory.glob("*.tar.gz")
    assert run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=directory).stdout == f"{path.name}: OK\n"
    yield path
    shutil.rmtree(directory)


@pytest.fixture(scope="module")
def tree(archive):
    run("tar", "-xzf", archive, cwd=archive.parent)
    return archive.with_name(archive.name.removesuffix(".tar.gz"))


def test_the_name_and_the_programs_have_the_version_of_the_source(tree):
    assert tree.name == f"apus-{VERSION}-linux-{run('dpkg', '--print-architecture').stdout.strip()}"
    assert run(tree / "bin/apus", "--version").stdout.startswith(f"{VERSION} (commit ")


def test_a_file_survives_the_leader(tree, tmp_path):
    check_file_survives_leader_kill(tree / "bin/apus", tmp_path)


def test_the_tutorial(tree, tmp_path):
    follow_tutorial(tree / "bin/apus", tmp_path)


@pytest.mark.long
@pytest.mark.timeout(1_800)
def test_the_examples_of_the_manual(tree, tmp_path):
    tests = ["Tests/Demo/test_readme.py::test_commands_of", *ROOT.glob("Tests/*/test_*examples.py")]
    command = [sys.executable, "-m", "pytest", "-c", "Tests/pytest.ini", f"--basetemp={tmp_path}/examples", *tests]
    print(run(*command, cwd=ROOT, env=build_environment() | {"BROKER_BINARY": str(tree / "bin/apus")}, timeout=1_800).stdout)


def test_stopping_in_another_directory_says_that_nothing_was_stopped(tree, tmp_path):
    assert f"no node runs with its data in {tmp_path}/apus-cluster" in run(tree / "bin/apus-local-cluster", "down", cwd=tmp_path).stderr


def test_the_lab_is_found_through_a_symlink(tree, tmp_path):
    (tmp_path / "apus").symlink_to(tree / "bin/apus")
    assert "bully" in run(tmp_path / "apus", "elections", "list").stdout


@pytest.mark.parametrize("program", ["bin/apus", "libexec/apus/apus-lab"])
def test_only_the_c_and_cpp_runtimes_come_from_the_system(tree, program):
    # Unlike ldd, this finds the run path as a real start does.
    trace = run(tree / program, env={"LD_TRACE_LOADED_OBJECTS": "1"}).stdout
    loaded = dict(re.findall(r"^\s*(\S+)\.so\S* => (.+)$", trace, re.MULTILINE))
    assert {name for name, path in loaded.items() if not path.startswith(f"{tree}/")} == {"libc", "libm", "libstdc++", "libgcc_s"}


def test_the_licenses_are_included(tree):
    doc = tree / "share/doc/apus"
    assert (doc / "LICENSE").read_text() == (ROOT / "LICENSE").read_text()
    notices = " ".join(path.name for path in (doc / "notices").iterdir())
    assert not [library for library in ("isal", "lz4", "snappy", "zlib", "zstd") if library not in notices]


def test_the_commands_of_the_readme(archive, tmp_path):
    skip_if_in_use(*range(9092, 9098), *range(9644, 9647), *range(8081, 8084))
    [script] = re.findall(r"^```console\n(mkdir apus .*?)^```$", (ROOT / "README.md").read_text(), re.DOTALL | re.MULTILINE)
    (tmp_path / archive.name).symlink_to(archive)
    try:
        output = run("bash", "-euo", "pipefail", "-c", script, cwd=tmp_path, env={**PLAIN_ENVIRONMENT, "HOME": str(tmp_path)}).stdout
        assert not list(tmp_path.glob("apus-cluster/*.pid"))
        example = blocks("Docs/schemas.md", "sh example")[0]
        script = f"PATH={tmp_path}/apus/bin:$PATH; apus-local-cluster up; {example}"
        assert '{"id":7}' in run("bash", "-euc", script, cwd=tmp_path, env={**PLAIN_ENVIRONMENT, "HOME": str(tmp_path)}).stdout
    finally:
        run(tmp_path / "apus/bin/apus-local-cluster", "down", cwd=tmp_path)
        shutil.rmtree(tmp_path / "apus")
    assert ": healthy" in output and "world" in output.splitlines(), output
    assert "`apus-local-cluster down`" in output and "make cluster" not in output
