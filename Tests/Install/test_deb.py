"""`make deb`: the package's content, and its installation, upgrade and removal by dpkg."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from Harness.apus_process import ROOT
from installation import PLAIN_ENVIRONMENT, background, check_file_survives_leader_kill, check_lab_commands, make, run

UNIT = "usr/lib/systemd/system/apus.service"
CONFIGURATION = "/etc/apus/server.properties"

# Copying the executables delays the fsync calls of other clusters.
pytestmark = pytest.mark.serial


def require(program):
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed")


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    require("dpkg")
    directory = tmp_path_factory.mktemp("deb")
    make("deb", f"DEB_OUTPUT={directory}", "DEB_COMPRESSION=none")
    [path] = directory.iterdir()
    yield path
    shutil.rmtree(directory)


@pytest.fixture(scope="module")
def unpacked(package):
    run("dpkg-deb", "--extract", package, package.parent / "unpacked")
    return package.parent / "unpacked"


@pytest.fixture
def inside(tmp_path):
    """The prefix of a command that runs in a disposable copy of this system."""
    if os.geteuid() != 0:
        pytest.skip("dpkg in a mount namespace needs root")
    if Path("/var/lib/apus").exists():
        pytest.skip("this machine has an Apus installation")
    with background(Path(__file__).with_name("private-system"), tmp_path, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as holder:
        if holder.stdout.readline() != "ready\n":
            pytest.skip(f"no mount namespace with overlays: {holder.stderr.read()}")
        yield ["nsenter", f"--target={holder.pid}", "--mount", "--net"]
    assert not Path("/var/lib/apus").exists()


def test_a_file_survives_the_leader(unpacked, tmp_path):
    check_file_survives_leader_kill(unpacked / "usr/bin/apus", tmp_path)


def test_sim_and_elections_work(unpacked):
    check_lab_commands(unpacked / "usr/bin/apus")


def test_the_libraries_are_dependencies(package):
    names = {entry.split()[0] for entry in run("dpkg-deb", "--field", package, "Depends").stdout.split(",")}
    assert {"libc6", "libisal2", "liblz4-1", "libsnappy1v5", "libzstd1", "zlib1g"} <= names


def test_systemd_accepts_the_unit(unpacked, tmp_path):
    require("systemd-analyze")
    unit = tmp_path / "apus.service"
    unit.write_text((unpacked / UNIT).read_text().replace("ExecStart=", f"ExecStart={unpacked}"))
    # Unknown keys and invalid values are only warnings.
    assert "apus.service" not in run("systemd-analyze", "verify", "--man=no", unit).stderr


def test_the_version_rises_with_each_commit(tmp_path):
    require("dpkg")

    def version(directory):
        return run(ROOT / "Packaging/deb-version", "0.1.0", cwd=directory).stdout.strip()

    def commit(day):
        run("git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "--allow-empty", "--message=Change",
            cwd=tmp_path, env={**PLAIN_ENVIRONMENT, "GIT_COMMITTER_DATE": f"{day}T00:00:00Z"})
        return version(tmp_path)

    versions = [version(tmp_path)]
    run("git", "init", tmp_path)
    versions += [commit("2025-01-01") for _ in range(4)]
    commit("2025-01-02")
    run("git", "clone", "--depth=1", tmp_path.as_uri(), tmp_path / "shallow")
    versions.append(version(tmp_path / "shallow"))
    for older, newer in zip(versions, [*versions[1:], "0.1.1"], strict=True):
        run("dpkg", "--compare-versions", older, "lt", newer)


def test_data_survives_upgrade_remove_and_purge(package, unpacked, inside):
    def shell(script):
        return run(*inside, "sh", "-ec", script).stdout

    def dpkg(*arguments):
        """Returns what the maintainer scripts did to the service."""
        shell(": >/run/systemctl.log")
        run(*inside, "dpkg", "--no-triggers", *arguments)
        return re.findall(r"\b(?:start|restart|stop|enable|preset)\b", shell("cat /run/systemctl.log"))

    unit = dict(re.findall(r"^(\w+)=(.*)$", (unpacked / UNIT).read_text(), re.M))
    service = [*inside, "setpriv", f"--reuid={unit['User']}", f"--regid={unit['Group']}", "--init-groups", *unit["ExecStart"].split()]
    enabled = "/etc/systemd/system/multi-user.target.wants/apus.service"

    assert dpkg("--install", package) == []
    assert shell("stat -c '%U:%G %a' /var/lib/apus") == "apus:apus 750\n"
    shell(f"mkdir -p $(dirname {enabled}); ln -s /{UNIT} {enabled}; echo num.partitions=2 >>{CONFIGURATION}")
    with background(*service) as broker:
        assert broker.stdout.readline().startswith("apus ready node=1 listen=127.0.0.1:9092 ")
        assert {line.split()[3] for line in shell("ss -Hltn").splitlines()} == {"127.0.0.1:9092", "127.0.0.1:9644"}
        # A reinstallation runs the same maintainer scripts as an upgrade.
        assert dpkg("--install", package) == []
        shell("apus topic create orders; echo kept | apus produce orders")
        broker.terminate()
        assert broker.wait(30) == 0

    assert dpkg("--remove", "apus") == ["stop"]
    assert shell(f"test ! -e /usr/bin/apus; tail -1 {CONFIGURATION}") == "num.partitions=2\n"
    dpkg("--purge", "apus")
    shell(f"test ! -e /etc/apus; test ! -L {enabled}; id apus")

    dpkg("--install", package)
    with background(*service) as broker:
        assert broker.stdout.readline().startswith("apus ready")
        assert shell("apus consume orders --from-beginning --exit-at-end") == "kept\n"


@pytest.mark.long
@pytest.mark.timeout(900)
def test_lintian_finds_no_error_or_warning(tmp_path):
    require("lintian")
    make("deb", f"DEB_OUTPUT={tmp_path}", timeout=400)
    [package] = tmp_path.iterdir()
    run("lintian", "--fail-on=error,warning", package, timeout=400)
