"""`make install` and `make uninstall`."""

import re
import shutil

import pytest

from Harness.apus_process import BINARY, ROOT
from installation import background, build_environment, check_file_survives_leader_kill, check_lab_commands, make, publish, run

MODES = {
    "bin/apus": 0o755,
    "libexec/apus/apus-lab": 0o755,
    "share/man/man1/apus.1": 0o644,
    "share/bash-completion/completions/apus": 0o644,
    "share/zsh/site-functions/_apus": 0o644,
    "share/fish/vendor_completions.d/apus.fish": 0o644,
} | {
    f"share/doc/apus/{path.relative_to(ROOT)}": 0o644 for path in ROOT.glob("Docs/**/*") if path.is_file() and "generate" not in path.parts
}

# Copying the executables delays the fsync calls of other clusters.
pytestmark = pytest.mark.serial


def file_modes(directory):
    return {str(path.relative_to(directory)): path.stat().st_mode & 0o777 for path in directory.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    path = tmp_path_factory.mktemp("install") / "a prefix"
    make("install", f"PREFIX={path}")
    yield path
    shutil.rmtree(path)


def test_a_file_survives_the_leader(prefix, tmp_path):
    check_file_survives_leader_kill(prefix / "bin/apus", tmp_path)


def test_sim_and_elections_work_through_a_symlink(prefix, tmp_path):
    (tmp_path / "apus").symlink_to(prefix / "bin/apus")
    check_lab_commands(tmp_path / "apus")


def test_the_installed_binary_is_at_most_64_mb(prefix):
    assert (prefix / "bin/apus").stat().st_size <= 64_000_000


def test_every_page_that_a_message_cites_is_installed(prefix):
    pages = {page.decode() for page in re.findall(rb"Docs/[\w/-]+\.md", (prefix / "bin/apus").read_bytes())}
    assert pages and [page for page in pages if not (prefix / "share/doc/apus" / page).exists()] == []


def test_completions_are_registered(prefix):
    share = prefix / "share"
    assert "-F _apus apus" in run("bash", "-c", 'source "$0" && complete -p apus', share / "bash-completion/completions/apus").stdout
    assert (share / "zsh/site-functions/_apus").read_text().startswith("#compdef apus")
    assert "complete -c 'apus'" in (share / "fish/vendor_completions.d/apus.fish").read_text()


def test_uninstall_leaves_only_what_was_there_also_after_an_upgrade(tmp_path):
    prefix = tmp_path / "prefix"
    (prefix / "bin").mkdir(parents=True)
    make("install", f"PREFIX={prefix}")
    with background(prefix / "bin/apus", "start", f"--data={tmp_path}/data", "--listen=127.0.0.1:0", "--set=http.listener=") as broker:
        assert broker.stdout.readline().startswith("apus ready")
        make("install", "PREFIX=~/prefix", f"HOME={tmp_path}")
        broker.terminate()
        assert broker.wait(30) == 0
    assert "Removed" in make("uninstall", "PREFIX=~/prefix", f"HOME={tmp_path}").stdout
    assert list(prefix.rglob("*")) == [prefix / "bin"]
    assert "not installed" in make("uninstall", f"PREFIX={prefix}").stdout


def test_install_to_destdir_without_swift_uses_the_existing_build(tmp_path):
    checkout, tools, staged = tmp_path / "checkout", tmp_path / "tools", tmp_path / "staged"
    shutil.copytree(ROOT / "Packaging", checkout / "Packaging")
    shutil.copytree(ROOT / "Docs", checkout / "Docs")
    shutil.copy(ROOT / "Makefile", checkout)
    tools.mkdir()
    for name in ("bash", "cp", "dirname", "install", "make", "mktemp", "mv", "realpath", "rm", "sed", "strip"):
        (tools / name).symlink_to(shutil.which(name))
    options = {"cwd": checkout, "env": {"PATH": str(tools)}, "umask": 0o077}
    assert "run `make build` first" in run("make", "install", f"DESTDIR={staged}", status=2, **options).stderr
    assert not staged.exists()

    (checkout / ".build").mkdir(exist_ok=True)
    (checkout / ".build/release").symlink_to(BINARY.resolve().parent)
    run("make", "install", f"DESTDIR={staged}", **options)
    assert file_modes(staged / "usr/local") == MODES
    make("uninstall", f"DESTDIR={staged}")
    assert file_modes(staged) == {}


def test_an_unusable_prefix_is_rejected(tmp_path):
    (tmp_path / "share").touch()
    assert "is not a writable directory" in make("install", f"PREFIX={tmp_path}", status=2).stderr
    assert list(tmp_path.iterdir()) == [tmp_path / "share"]


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_install_from_a_clone(tmp_path):
    clone, apus = tmp_path / "clone", tmp_path / "prefix/bin/apus"
    run("git", "clone", publish(tmp_path), clone)
    commit = run("git", "rev-parse", "HEAD", cwd=clone).stdout[:12]
    run("make", "install", f"PREFIX={tmp_path}/prefix", cwd=clone, env=build_environment(), timeout=3400)
    shutil.rmtree(clone)
    assert f"(commit {commit})" in run(apus, "--version").stdout
    check_file_survives_leader_kill(apus, tmp_path)
    check_lab_commands(apus)
