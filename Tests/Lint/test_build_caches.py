""".ci/cc and .ci/dependencies, which keep CI from compiling the same dependency twice."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

CI = Path(__file__).resolve().parents[2] / ".ci"
DEBUG = ["-O0", "-DDEBUG=1"]
RELEASE = ["-O2", "-ffunction-sections", "-fdata-sections"]
needs_compiler = pytest.mark.skipif(not (shutil.which("ccache") and shutil.which("swift")), reason="needs ccache and Swift's clang")


@pytest.fixture
def run(tmp_path):
    environment = os.environ | {"XDG_CACHE_HOME": str(tmp_path / "cache"), "CCACHE_DIR": str(tmp_path / "ccache")}
    return lambda *command: subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True, check=False)


def compile_in(run, directory, flags, value=1):
    """The object file and the list of its headers."""
    (directory / "include").mkdir(parents=True)
    (directory / "include/value.h").write_text(f"#define VALUE {value}\n")
    (directory / "a.c").write_text('#include "value.h"\nint value(void) { return VALUE; }\n')
    # ccache distrusts files that have just changed.
    for file in ("include/value.h", "a.c"):
        os.utime(directory / file, (1, 1))
    output, headers = directory / "a.o", directory / "a.d"
    done = run(CI / "cc", *flags, "-I", directory / "include", "-MD", "-MT", "all", "-MF", headers, "-c", directory / "a.c", "-o", output)
    assert done.returncode == 0, done.stderr
    return output.read_bytes(), headers.read_text()


@needs_compiler
def test_debug_and_release_builds_share_the_objects_of_a_dependency(run, tmp_path):
    release, _ = compile_in(run, tmp_path / ".build/checkouts/library", RELEASE)
    debug, headers = compile_in(run, tmp_path / ".build/tests/checkouts/library", DEBUG)
    assert debug == release
    assert "direct_cache_hit\t1\n" in run("ccache", "--print-stats").stdout
    assert str(tmp_path / ".build/tests/checkouts/library/include/value.h") in headers.split()
    assert compile_in(run, tmp_path / ".build/other/checkouts/library", RELEASE, value=2)[0] != release


@needs_compiler
def test_our_own_code_keeps_its_flags(run, tmp_path):
    assert compile_in(run, tmp_path / "Sources/A", DEBUG)[0] != compile_in(run, tmp_path / "Sources/B", RELEASE)[0]
    assert not (tmp_path / "ccache").exists()


@pytest.fixture
def clean_run(run, tmp_path):
    """Runs .ci/dependencies in a new checkout at the same path. The build prints whether it had to compile."""
    build = "test -e .build/checkouts/object || { mkdir -p .build/checkouts; touch .build/checkouts/object; echo compiled; }"

    def clean_run(build=build):
        shutil.rmtree(tmp_path / "checkout", ignore_errors=True)
        (tmp_path / "checkout/.ci").mkdir(parents=True)
        (tmp_path / "checkout/.build/venv").mkdir(parents=True)
        return run(shutil.copy(CI / "dependencies", tmp_path / "checkout/.ci"), "sh", "-c", build)

    return clean_run


def test_the_next_checkout_starts_with_the_dependencies_and_nothing_else(clean_run, run, tmp_path):
    built = tmp_path / "checkout/.build"
    assert clean_run().stdout == "compiled\n"
    modified = (built / "checkouts/object").stat().st_mtime_ns
    (built / "apus").touch()
    assert run(tmp_path / "checkout/.ci/dependencies", "true").returncode == 0

    done = clean_run()
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert (built / "checkouts/object").stat().st_mtime_ns == modified
    [cache] = (tmp_path / "cache/apus").iterdir()
    assert run("tar", "--list", "--file", cache).stdout.split() == [".build/checkouts/", ".build/checkouts/object"]


def test_a_damaged_cache_is_replaced(clean_run, tmp_path):
    clean_run()
    [cache] = (tmp_path / "cache/apus").iterdir()
    cache.write_bytes(cache.read_bytes()[:700])
    done = clean_run()
    assert (done.returncode, done.stdout) == (0, "compiled\n") and "starting again without it" in done.stderr
    assert (tmp_path / "checkout/.build/venv").exists()
    assert clean_run().stdout == ""


def test_a_failed_build_fails_and_is_not_kept(clean_run, tmp_path):
    assert clean_run("mkdir .build/checkouts; exit 3").returncode == 3
    assert not (tmp_path / "cache").exists()


def test_an_unwritable_cache_only_warns(clean_run, tmp_path):
    (tmp_path / "cache").touch()
    done = clean_run()
    assert (done.returncode, done.stdout) == (0, "compiled\n") and "cannot write" in done.stderr
