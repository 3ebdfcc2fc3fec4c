"""Helpers that install Apus and use the result away from the checkout."""

import json
import os
import re
import subprocess
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

from Harness.apus_process import BINARY, ROOT
from Harness.cluster import free_ports
from Harness.waiting import wait_until

[VERSION] = re.findall(r'let version: String = "(.+)"', (ROOT / "Sources/Tools/BuildInfo/BuildInfo.swift").read_text())
# No toolchain, and no variables of the test run or of an outer make.
PLAIN_ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}


def run(*command, cwd="/", env=PLAIN_ENVIRONMENT, status=0, timeout=120, **options):
    """Runs a command and checks its exit status, unless `status` is None."""
    done = subprocess.run(list(map(str, command)), cwd=cwd, env=env, capture_output=True, text=True, timeout=timeout, **options)
    assert status in (None, done.returncode), f"{command}: exit {done.returncode}\n{done.stdout[-4000:]}\n{done.stderr[-4000:]}"
    return done


def make(*arguments, **options):
    """Runs a target on the binary under test, without building."""
    # HOME holds git's list of trusted checkouts.
    environment = {**PLAIN_ENVIRONMENT, "HOME": str(Path.home())}
    return run("make", f"BROKER_BINARY={BINARY.resolve()}", *arguments, cwd=ROOT, env=environment, **options)


def build_environment():
    return {key: value for key, value in os.environ.items() if key not in ("BROKER_BINARY", "MAKEFLAGS", "SUDO_USER", "DESTDIR")}


def publish(directory):
    """Returns the URL of a new repository whose main branch is the checkout's HEAD."""
    repository = directory / "apus.git"
    run("git", "init", "--bare", "--initial-branch=main", repository)
    run("git", "fetch", "--update-shallow", ROOT.as_uri(), "HEAD:refs/heads/main", cwd=repository, env=build_environment())
    return repository.as_uri()


def code_blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / "Docs" / page).read_text(), re.S | re.M)


@contextmanager
def background(*command, **options):
    with subprocess.Popen(command, cwd="/", env=PLAIN_ENVIRONMENT, stdout=subprocess.PIPE, text=True, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_for_success(*command):
    deadline = time.monotonic() + 30
    while (done := run(*command, status=None)).returncode != 0:
        assert time.monotonic() < deadline, done.stdout + done.stderr
        time.sleep(0.1)
    return done


def write_cluster_configuration(directory):
    """Writes the configuration in Docs/install.md for three nodes on free ports. Returns the bootstrap servers."""
    [template] = code_blocks("install.md", "properties")
    names = [f"node{node}:{port}" for port in (9092, 9093) for node in (1, 2, 3)]
    addresses = {name: f"127.0.0.1:{port}" for name, port in zip(names, free_ports(6), strict=True)}
    for node in (1, 2, 3):
        text = template.replace("node.id=1", f"node.id={node}").replace("//node1", f"//node{node}")
        for old, new in {"127.0.0.1:9644": "", "/var/lib/apus/data": f"{directory}/data-{node}", **addresses}.items():
            assert old in text or old.endswith(":9092")
            text = text.replace(old, new)
        (directory / f"{node}.properties").write_text(text)
    return ",".join(addresses[name] for name in names[:3])


def check_file_survives_leader_kill(apus, directory):
    servers = write_cluster_configuration(directory)

    def leader():
        done = wait_for_success(apus, "cluster", "leaders", "--topic", "files", "--brief", "--json", "--bootstrap", servers)
        return json.loads(done.stdout)[0]["leader"]

    with ExitStack() as stack:
        nodes = {n: stack.enter_context(background(apus, "start", "--config", directory / f"{n}.properties")) for n in (1, 2, 3)}
        for number, node in nodes.items():
            assert node.stdout.readline().startswith(f"apus ready node={number} ")
        wait_for_success(apus, "cluster", "status", "--bootstrap", servers)
        run(apus, "topic", "create", "files", "--partitions", 1, "--bootstrap", servers)
        for server in servers.split(","):
            wait_for_success(apus, "topic", "describe", "files", "--bootstrap", server)
        files = [ROOT / "LICENSE", Path("/usr/bin/make")]
        run("kcat", "-P", "-b", servers, "-t", "files", *files)
        killed = leader()
        nodes[killed].kill()
        nodes[killed].wait()
        wait_until(lambda: leader() in nodes.keys() - {killed}, "another leader")
        # The high watermark of a new leader can lag, and `kcat -e` would stop there.
        run("kcat", "-C", "-b", servers, "-t", "files", "-c", len(files), "-f", "%o")
        received = subprocess.check_output(["kcat", "-C", "-b", servers, "-t", "files", "-e", "-f", "%s"], timeout=60)
        assert received == b"".join(file.read_bytes() for file in files)


def check_lab_commands(apus):
    assert "2 seeds" in run(apus, "sim", "run", "--seed", 1, "--seeds", 2, "--seconds", 20).stdout
    done = run(apus, "elections", "compare", "--algorithms", "bully", "--scenarios", "leader-crash", "--seeds", 1)
    assert "leader-crash, 5 nodes" in done.stdout
