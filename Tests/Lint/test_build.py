""".ci/build with a small package and the real compiler: it compiles what a change requires, and nothing twice."""

import os
import re
import shutil
import signal
import subprocess

import pytest

from Harness.apus_process import ROOT
from Harness.waiting import wait_until
from test_lint import Repository

SWIFT = shutil.which("swift")
pytestmark = pytest.mark.skipif(not SWIFT, reason="needs Swift")
PACKAGE = {
    "Package.swift": """// swift-tools-version: 6.2
import PackageDescription
let kind: [SwiftSetting] = Context.environment["APUS_BUILD"] == "test" ? [.define("FLAG")] : []
let package = Package(name: "apus", targets: [
  .systemLibrary(name: "CValue"), .target(name: "Library", dependencies: ["CValue"]),
  .executableTarget(name: "apus", dependencies: ["Library"], swiftSettings: kind)])
""",
    "Sources/CValue/module.modulemap": 'module CValue [system] { header "value.h" }\n',
    "Sources/CValue/value.h": "static inline int value(void) { return 1; }\n",
    "Sources/Library/Library.swift": "import CValue\npublic func header() -> Int32 { value() }\n",
    "Sources/apus/Overload.swift": 'func pick(_: Int) -> String { "kept" }\n',
    "Sources/apus/main.swift": 'import Library\nfunc pick(_: Double) -> String { "deleted" }\nprint("old", header(), pick(0))\n'
                               '#if FLAG\nprint("flag")\n#endif\n',
}
ALL = {"Library", "apus"}


class Checkout:
    def __init__(self, path, cache):
        self.path, self.cache = path, cache
        shutil.copytree(ROOT / ".ci", path / ".ci")
        for name, text in PACKAGE.items():
            (path / name).parent.mkdir(parents=True, exist_ok=True)
            (path / name).write_text(text)

    def edit(self, name, old, new):
        """Keeps the modification time, so that only the content shows the change."""
        file = self.path / name
        before = file.stat()
        file.write_text(file.read_text().replace(old, new))
        os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))

    def start(self, kind="release", **variables):
        environment = os.environ | {"XDG_CACHE_HOME": str(self.cache)} | variables
        return subprocess.Popen([self.path / ".ci/build", kind, "apus"], env=environment, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def finish(self, build, status=0):
        """Returns the targets that were compiled."""
        self.log = build.communicate()[0]
        assert build.returncode == status, self.log
        return set(re.findall(r"Compiling (\w+) ", self.log))

    def build(self, kind="release", **variables):
        return self.finish(self.start(kind, **variables))

    def output(self, kind="release"):
        return " ".join(subprocess.check_output([self.path / ".build" / kind / "apus"], text=True).split())


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    first = Checkout(tmp_path_factory.mktemp("first"), tmp_path_factory.mktemp("cache"))
    assert first.build() == ALL
    shutil.copytree(first.cache, first.path / "saved", symlinks=True)
    return first


@pytest.fixture
def checkout(first, tmp_path):
    """A new checkout, with the cache that the first one left."""
    shutil.rmtree(first.cache)
    shutil.copytree(first.path / "saved", first.cache, symlinks=True)
    return Checkout(tmp_path / "a checkout", first.cache)


def test_a_new_checkout_compiles_nothing(checkout):
    assert (checkout.build(), checkout.output()) == (set(), "old 1 kept")


def test_an_edit_compiles_its_target_and_leaves_other_checkouts_alone(checkout, first):
    checkout.edit("Sources/apus/main.swift", "old", "new")
    assert (checkout.build(), checkout.output(), first.output()) == ({"apus"}, "new 1 kept", "old 1 kept")


def test_a_compiler_that_outlived_its_build_does_not_block_the_next(checkout):
    (next(checkout.cache.glob("apus/builds/*")) / "apus/.build").mkdir(parents=True)
    assert (checkout.build(), checkout.output()) == (set(), "old 1 kept")


def test_a_deleted_file(checkout):
    (checkout.path / "Sources/apus/Overload.swift").unlink()
    assert (checkout.build(), checkout.output()) == ({"apus"}, "old 1 deleted")


def test_a_deleted_target_cannot_be_imported(checkout):
    shutil.rmtree(checkout.path / "Sources/Library")
    checkout.edit("Package.swift", '.target(name: "Library", dependencies: ["CValue"]),', "")
    checkout.edit("Package.swift", "Library\"]", "CValue\"]")
    checkout.finish(checkout.start(), status=1)
    assert re.search(r"^Sources/apus/main.swift:1:8: error: no such module 'Library'", checkout.log, re.MULTILINE), checkout.log
    assert not (checkout.path / ".build/release/apus").exists()


def test_a_changed_header(checkout):
    checkout.edit("Sources/CValue/value.h", "1", "2")
    assert (checkout.build(), checkout.output()) == (ALL, "old 2 kept")


def test_a_changed_flag(checkout):
    assert (checkout.build(SWIFT_FLAGS="-Xswiftc -DFLAG"), checkout.output()) == (ALL, "old 1 kept flag")
    assert (checkout.build(), checkout.output()) == (set(), "old 1 kept")


def test_a_changed_toolchain(checkout, tmp_path):
    (tmp_path / "swift").write_text(f'#!/bin/sh\n[ "$1" != --version ] || echo newer\nexec "{SWIFT}" "$@"\n')
    (tmp_path / "swift").chmod(0o755)
    assert checkout.build(PATH=f"{tmp_path}:{os.environ['PATH']}") == ALL


def test_the_kinds_share_what_has_the_same_flags(checkout):
    # Only the release build lacks exclusivity checks, also in its libraries.
    assert (checkout.build("test"), checkout.output("test")) == (ALL, "old 1 kept flag")
    assert (checkout.build("released"), checkout.output("released")) == ({"apus"}, "old 1 kept")
    assert (checkout.build(), checkout.output()) == (set(), "old 1 kept")


def test_a_new_commit_reaches_the_executable(checkout):
    shutil.copytree(ROOT / "Sources/Tools/CommitPlugin", checkout.path / "Sources/Commit")
    shutil.copy(ROOT / "Sources/Tools/BuildInfo/write-commit.sh", checkout.path / "Sources/apus")
    plugin = '.plugin(name: "Commit", capability: .buildTool(), path: "Sources/Commit")'
    checkout.edit("Package.swift", ": kind)", f': kind, plugins: ["Commit"]), {plugin}')
    checkout.edit("Sources/apus/main.swift", '"old"', "sourceCommit()")
    repository = Repository(checkout.path)
    repository.git("init")
    repository.write(".gitignore", ".build/\n")
    for _ in range(3):
        commit = repository.commit()
        assert "Library" not in checkout.build(SOURCE_COMMIT="") and checkout.output() == f"{commit[:12]} 1 kept"


def test_two_checkouts_at_once(checkout, tmp_path):
    other = Checkout(tmp_path / "other", checkout.cache)
    other.edit("Sources/apus/main.swift", "old", "new")
    for each, build in [(checkout, checkout.start()), (other, other.start())]:
        each.finish(build)
    assert (checkout.output(), other.output()) == ("old 1 kept", "new 1 kept")


def test_a_killed_build_is_continued(checkout):
    checkout.edit("Sources/apus/main.swift", "old", "new")
    with checkout.start() as build:
        wait_until(lambda: any(checkout.cache.glob("apus/builds/*/apus")), "the build to start")
        os.killpg(build.pid, signal.SIGKILL)
    assert checkout.build() <= {"apus"} and checkout.output() == "new 1 kept"


def test_a_cache_that_was_deleted_during_a_build(checkout):
    [builds] = checkout.cache.glob("apus/builds/*")
    shutil.rmtree(builds)
    (builds / "apus/.build").mkdir(parents=True)
    assert checkout.build() == ALL


def test_pinned_versions_go_with_their_file(checkout):
    (checkout.path / "Package.resolved").write_text("{")
    checkout.finish(checkout.start(), status=1)
    (checkout.path / "Package.resolved").unlink()
    assert checkout.build() == set()


def test_a_link_to_a_file_that_is_not_copied_is_an_error(checkout):
    (checkout.path / "outside.swift").touch()
    (checkout.path / "Sources/apus/Link.swift").symlink_to("../../outside.swift")
    checkout.finish(checkout.start(), status=1)
    assert "Sources/apus/Link.swift must not link" in checkout.log


def test_debug_information_has_paths_of_the_checkout(checkout):
    checkout.build(DEBUG_INFO="dwarf")
    lines = subprocess.check_output(["readelf", "--debug-dump=rawline", checkout.path / ".build/release/apus"], text=True)
    assert "Sources/apus" in lines and "/apus/Sources" not in lines


def test_damaged_objects_are_replaced(checkout):
    [damaged] = (checkout.cache / "apus/builds").rglob("Library.swift.o")
    damaged.write_bytes(damaged.read_bytes()[:100])
    assert "Library" in checkout.build() and checkout.output() == "old 1 kept"


def test_an_unwritable_cache_only_warns(checkout, tmp_path):
    (tmp_path / "file").touch()
    assert checkout.build(XDG_CACHE_HOME=str(tmp_path / "file")) == ALL and "cannot write" in checkout.log


@pytest.mark.parametrize("flags", [[], ["-enable-testing"]], ids=["release", "test"])
def test_a_new_commit_does_not_change_the_module_that_others_import(flags, tmp_path):
    target, modules = ROOT / "Sources/Tools/BuildInfo", set()
    for commit in "aaaa", "bbbb":
        (tmp_path / "COMMIT").write_text(commit)
        subprocess.run(["sh", target / "write-commit.sh", tmp_path, tmp_path], env=os.environ | {"SOURCE_COMMIT": ""}, check=True)
        assert commit in (tmp_path / "SourceCommit.swift").read_text()
        options = ["-O", "-wmo", "-cross-module-optimization", "-package-name", "apus", "-module-name", "BuildInfo", "-emit-module", "-c"]
        subprocess.run(["swiftc", *options, *flags, target / "BuildInfo.swift", "SourceCommit.swift"], cwd=tmp_path, check=True)
        modules.add((tmp_path / "BuildInfo.swiftmodule").read_bytes())
    assert len(modules) == 1
