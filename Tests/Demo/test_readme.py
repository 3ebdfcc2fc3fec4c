"""Runs the demo and the manual's `sh` blocks, and checks the manual's links, lengths, make targets and API table."""

import os
import re
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from Harness.apus_process import BINARY, ROOT
from Harness.cluster import Cluster, free_ports
from Harness.raw import Connection, api_versions
from manual import PAGES, anchors, blocks, check_output, code, links, read, script

GENERATED = {"Docs/cli.md", "Docs/configuration.md"}
# The broker for these pages has the page's first `properties` block, with these changes.
CONFIGURED = {"Docs/kafka-metrics.md": {}, "Docs/security/acls.md": {"super.users": "User:ANONYMOUS"}, "Docs/security/sasl.md": {}}
# The pages that may have `console` blocks, and why.
NOT_RUN_AS_WRITTEN = {
    "README.md": "builds; Tests/Install runs the commands for the tarball",
    "Docs/benchmarks.md": "builds and benchmarks",
    "Docs/client-failover.md": "benchmarks",
    "Docs/install.md": "installs on the system; Tests/Install does that in a directory",
    "Docs/internals/controller.md": "searches the source",
    "Docs/kubernetes.md": "Tests/Kubernetes follows it",
    "Docs/load-balancers.md": "a health check on another machine",
    "Docs/migration/README.md": "needs Kafka; Tests/Migration has the steps",
    "Docs/migration/containers.md": "needs a container engine",
    "Docs/migration/testcontainers.md": "needs a container engine",
    "Docs/procedures.md": "starts nodes on three machines",
    "Docs/security/kerberos.md": "needs the realm's administrator",
    "Docs/security/tls.md": "test_security_init.py runs it",
    "Docs/simulation.md": "builds",
    "Docs/swift-client.md": "test_example.py builds and runs it",
    "Docs/testbed.md": "needs a container engine",
}


def test_demo():
    done = subprocess.run([ROOT / "Tests/Demo/demo.sh"], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "came back as they were sent" in done.stdout and done.stdout.count("exit 0") == 3
    for fault in ["Crashed process", "Lost host"]:
        leader, writer, failover = re.search(rf"^{fault}.*\n(.*)\n(.*)\n(.*)", done.stdout, re.MULTILINE).groups()
        old, new = re.search(r"Leader: +node (\d).* failed, node (\d) took over", leader).groups()
        assert old != new
        assert re.search(r"longest pause [1-9]\d* ms; [1-9]\d* records acknowledged, 0 lost, 0 duplicated, 0 reordered", writer), writer
        assert re.search(r"Failover: +[1-9]\d* ms", failover), failover
    assert not Path(re.search(r"Data directory: (.+) \(", done.stdout)[1]).exists()


@pytest.mark.parametrize("document", [page for page in PAGES if blocks(page, "sh")])
def test_commands_of(document, start, tmp_path):
    """Runs a page's `sh` blocks in order, in one shell, against one broker; every command must succeed."""
    settings = {"offsets.topic.replication.factor": "1", "http.listener": ""}
    if document in CONFIGURED:
        settings |= dict(line.split("=", 1) for line in blocks(document, "properties")[0].splitlines()) | CONFIGURED[document]
    commands = script(document, "sh")
    if "127.0.0.1:9644" in commands:
        settings["http.listener"] = f"127.0.0.1:{free_ports(1)[0]}"
    running = start(settings=settings)
    environment = {
        **os.environ,
        "APUS_BOOTSTRAP": running.address,
        "APUS_CONTEXTS": str(tmp_path / "contexts.json"),
        "PATH": f"{BINARY.parent}:{os.environ['PATH']}",
    }
    commands = commands.replace("127.0.0.1:9092", running.address).replace("127.0.0.1:9644", settings["http.listener"])
    done = subprocess.run(
        ["bash", "-euxo", "pipefail", "-c", commands], cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=240
    )
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
    check_output(document, "sh", done.stdout)


def test_examples_are_marked_so_that_they_run():
    assert blocks("Docs/usage.md", "sh") and blocks("Docs/operations.md", "sh cluster")
    own_markers = {"Docs/procedures.md": {"```sh procedure"}, "Docs/tutorial.md": {"```sh tutorial"}}
    for page in PAGES:
        markers = own_markers.get(page, {"```sh", "```sh cluster", "```sh example"})
        assert set(re.findall(r"^ *(```(?:sh|bash).*)", read(page), re.MULTILINE)) <= markers, page
    assert {page for page in PAGES if blocks(page, "console")} == set(NOT_RUN_AS_WRITTEN)
    tests = "".join(path.read_text() for path in ROOT.glob("Tests/*/test_*examples.py"))
    assert not [page for page in PAGES if blocks(page, "sh example") and f'"{page}"' not in tests]


@pytest.mark.parametrize("page", PAGES)
def test_links_and_anchors_resolve(page):
    broken = [
        f"{path}#{anchor}" for path, anchor in links(page)
        if not path.exists() or (anchor and path.suffix == ".md" and anchor not in anchors(path))
    ]
    assert not broken


def test_every_page_is_linked_from_the_readme_or_the_architecture():
    linked = {path for index in ["README.md", "ARCHITECTURE.md"] for path, _ in links(index)}
    assert not [page for page in PAGES if page != "README.md" and ROOT / page not in linked]


def test_the_changelog_has_a_section_for_each_release():
    headings = re.findall(r"^## (.+)$", read("CHANGELOG.md"), re.MULTILINE)
    assert headings[-4:] == ["0.3.0 (commit 7a15dc19)", "0.2.0 (commit 6e3d95bb)", "0.1.0 (commit 4534aab)", "0.1.0 (commit 309f17b)"]


@pytest.mark.parametrize(("file", "pattern"), [
    ("CHANGELOG.md", r"^## (.+)$"),
    ("Docker/helm/apus/Chart.yaml", r'^appVersion: "(.+)"$'),
    ("Sources/Edges/KafkaClient/Cluster/BrokerConnection.swift", r'clientSoftwareVersion: "(.+?)"'),
])
def test_every_copy_of_the_version_is_current(file, pattern):
    [version] = re.findall(r'let version: String = "(.+)"', read("Sources/Tools/BuildInfo/BuildInfo.swift"))
    assert re.search(pattern, read(file), re.MULTILINE)[1] == version


def test_make_targets_named_in_the_manual_exist():
    named = {page: set(re.findall(r"(?:^|\$ |sudo |&& )make ([a-z][a-z-]*)", code(page), re.MULTILINE)) for page in PAGES}
    assert {"demo", "test", "run", "bench"} <= named["README.md"]
    makefiles = ["Makefile", *re.findall(r"^-?include (\S+)", read("Makefile"), re.MULTILINE)]
    known = {target for file in makefiles for target in re.findall(r"^([a-z-]+):", read(file), re.MULTILINE)}
    # Help text is wrapped prose inside code blocks, where a line may begin with the verb "make".
    assert not {page: targets - known for page, targets in named.items() if page not in GENERATED and targets - known}


def test_api_table_matches_a_running_node(tmp_path):
    rows = re.findall(r"^\| (\d+) \| (\w+) \| (\S+) \| (\S+) \|$", read("Docs/compatibility.md"), re.MULTILINE)
    for key, name, *_ in rows:
        assert f"api {key} {name}" in read(f"Sources/Formats/Wire/Schemas/{name}.wire").splitlines()
    with Cluster(tmp_path, 1, {"http.listener": ""}) as cluster:
        controller = SimpleNamespace(host_port=("127.0.0.1", int(cluster.voters.rsplit(":", 1)[1])))
        for column, listener in [(2, cluster.nodes[1]), (3, controller)]:
            with Connection(listener) as connection:
                advertised = {key: f"{low}-{high}" if low < high else f"{low}" for key, (low, high) in api_versions(connection).items()}
            assert {int(row[0]): row[column] for row in rows if row[column] != "no"} == advertised


def test_help_of_every_command():
    top = subprocess.run([BINARY, "--help"], capture_output=True, text=True, timeout=20)
    assert top.returncode == 0
    for command in ["start", "topic", "group", "produce", "consume", "log", "bench", "explain", "doctor", "context", "console"]:
        assert re.search(rf"^  {command}\b", top.stdout, re.MULTILINE), command
        help = subprocess.run([BINARY, command, "--help"], capture_output=True, text=True, timeout=20)
        assert help.returncode == 0 and "USAGE:" in help.stdout and "OVERVIEW:" in help.stdout


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_scripts(shell):
    script = subprocess.run([BINARY, f"--generate-completion-script={shell}"], capture_output=True, text=True, timeout=20)
    assert script.returncode == 0 and "produce" in script.stdout
