""".ci/cc, which keeps CI from compiling the same dependency twice."""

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


@needs_compiler
@pytest.mark.parametrize(("first_line", "is_precompiled"), [("", True), ("#define _FILE_OFFSET_BITS 64", False)])
def test_precompiled_headers_do_not_change_an_object(run, tmp_path, first_line, is_precompiled):
    objects = []
    for directory in (tmp_path / ".build/checkouts/library", tmp_path / "Sources"):
        directory.mkdir(parents=True)
        code = '#include <algorithm>\n#include <stdio.h>\nFILE *f(char *a, char *b) { return fopen(std::min(a, b), "r"); }\n'
        (directory / "a.cc").write_text(f"{first_line}\n{code}")
        done = run(CI / "cc", *RELEASE, "-MD", "-MF", directory / "a.d", "-std=c++17", "-c", directory / "a.cc", "-o", directory / "a.o")
        assert (done.returncode, done.stderr) == (0, "")
        objects.append((directory / "a.o").read_bytes())
    assert objects[0] == objects[1]
    assert any(tmp_path.glob(".build/*.pch")) == is_precompiled
