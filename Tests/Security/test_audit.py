"""The audit log, and `apus audit`."""

import base64
import fcntl
import json
import shutil
import signal
import struct

import pytest
import requests

from console_http import basic, https_settings, request
from Harness.apus_process import apus
from Harness.cluster import STEADY, Cluster
from Harness.ports import free_ports
from Harness.raw import header, produce_v3, string
from Harness.registry import with_registry
from Harness.secure_cluster import SecureCluster

ON = STEADY | {"audit.log.enable": "true", "console.writes.enable": "true", "offsets.topic.num.partitions": 1}
CONSOLE = {"X-Apus-Console": "1"}


def audit(cluster, keys, *arguments, code=0):
    done = cluster.apus("audit", "--json", *arguments, check=False)
    assert done.returncode == code, done.stderr
    return [tuple(line.get(key) for key in keys.split()) for line in json.loads(done.stdout)["lines"]]


def ask(connection, *frames):
    with connection:
        for frame in frames:
            connection.send(frame)
            connection.receive()


def deletion(*names):
    return header(20, 1) + struct.pack(">i", len(names)) + b"".join(map(string, names)) + struct.pack(">i", 30_000)


def text_of(node):
    return "".join(path.read_text() for path in node.data.glob("audit-*.jsonl"))


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    settings = ON | https_settings() | {"audit.log.topic.access.enable": "true"}
    with with_registry(SecureCluster(tmp_path_factory.mktemp("audit"), 1, settings)) as cluster:
        yield cluster


def test_each_topic_has_its_own_result(secure):
    secure.apus("topic", "create", "mine", "theirs")
    secure.apus("acl", "add", "--allow-principal", "User:alice", "--operation", "delete", "--topic", "mine")
    ((details,),) = audit(secure, "details", "--topic", "theirs")
    by_id = header(20, 6) + b"\0\2\0" + base64.urlsafe_b64decode(details[-1][3:] + "==") + struct.pack(">bib", 0, 30_000, 0)
    ask(secure.connect(secure.nodes[1], "alice"), deletion("mine", "theirs"), by_id)
    ask(secure.connect(secure.nodes[1]), by_id)
    keys = "principal operation result"
    assert audit(secure, keys, "--topic", "mine")[1:] == [("User:admin", "CreateAcls", "ok"), ("User:alice", "DeleteTopics", "ok")]
    expected = [("User:alice", "DeleteTopics", "denied")] * 2 + [("User:admin", "DeleteTopics", "ok")]
    assert audit(secure, keys, "--topic", "theirs", "--operation", "delete") == expected
    assert "topic:mine" in secure.apus("audit", "--principal", "alice", "--since", "-1h").stdout
    denied = secure.apus("audit", user="alice", check=False)
    assert (denied.returncode, denied.stdout) == (1, "") and "ALTER" in denied.stderr


def test_logins_and_changes_hold_no_secret(secure):
    secure.apus("topic", "list", user="bob", password="wrong-secret", check=False)
    secure.apus("topic", "list", user="misplaced-secret", check=False)
    secure.apus("topic", "create", "typo", "--config", "pasword=config-secret", "--config", "retention.ms=5", check=False)
    secure.apus("topic", "create", "colon", "--config", "password:colon-secret==", check=False)
    secure.apus("topic", "create", "whole", "--config", "whole-secret==", check=False)
    assert audit(secure, "details", "--topic", "whole") == [(["[unknown key]"],)]
    assert request(secure, "/api/topics", basic("bob", "wrong-secret")).status == 401
    assert request(secure, "/api/users", basic("admin") | CONSOLE, {"name": "carol", "password": "carol-secret"}).status == 200
    failures = set(audit(secure, "principal via", "--kind", "logins", "--result", "denied"))
    assert failures == {("User:bob", "kafka"), ("User:bob", "console"), (None, "kafka")}
    assert ("ok",) in audit(secure, "result", "--kind", "logins", "--principal", "admin")
    assert ("AlterUserScramCredentials",) in audit(secure, "operation", "--resource", "carol")
    assert "retention.ms=5" in text_of(secure.nodes[1]) and "-secret" not in text_of(secure.nodes[1])


def test_the_console_and_the_registry_name_their_user(secure):
    for user in ("bob", "admin"):
        request(secure, "/api/topics", basic(user) | CONSOLE, {"name": "web"}, source="127.0.0.2")
        url, trusted = secure.registry + "/subjects/web-value/versions", str(secure.authority.certificate)
        requests.post(url, json={"schema": '"int"'}, headers=basic(user), verify=trusted, timeout=60)
    request(secure, "/api/topics/delete", basic("admin") | CONSOLE, {"name": "web", "topic": "decoy"}, source="127.0.0.2")
    expected = [("User:bob", "denied"), ("User:admin", "ok")]
    assert audit(secure, "principal result", "--topic", "web", "--address", "127.0.0.2") == [*expected, ("User:admin", "ok")]
    assert audit(secure, "principal result", "--resource", "web-value") == expected


def test_topic_access_is_one_line_for_each_connection(secure):
    secure.apus("topic", "create", "data")
    for user in ("bob", "admin"):
        ask(secure.connect(secure.nodes[1], user), *[produce_v3("data", b"")] * 5)
    assert audit(secure, "principal result", "--kind", "access", "--topic", "data") == [("User:bob", "denied"), ("User:admin", "ok")]
    secure.apus("produce", "data", input="record\n")
    secure.apus("consume", "data", "--from-beginning", "--count", 1)
    assert ("Fetch",) in audit(secure, "operation", "--kind", "access", "--topic", "data")


def test_filters_match_what_is_meant(secure):
    secure.apus("topic", "create", "read-1")
    secure.apus("group", "reset-offsets", "readers", "--topic", "read-1", "--to-earliest", "--execute")
    secure.apus("group", "delete-offsets", "readers", "--topic", "read-1", "--yes")
    filters = ("--topic", "read-1", "--address", "localhost", "--principal", "user:admin", "--result", "ok")
    assert audit(secure, "operation", *filters, "--operation", "reset") == [("OffsetCommit",)]
    assert audit(secure, "operation", *filters, "--operation", "delete-offsets") == [("OffsetDelete",)]
    assert audit(secure, "operation", "--topic", "read") == []
    for flag, advice in [("--operation", "DeleteTopics"), ("--address", "IP address")]:
        done = secure.apus("audit", flag, "nonsense", check=False)
        assert done.returncode == 64 and advice in done.stderr


def test_no_filter_is_silently_ignored(secure):
    secure.apus("topic", "create", "sized", "--partitions", 2, "--replication-factor", 1)
    ((details,),) = audit(secure, "details", "--resource", "topic:sized", "--operation", "CREATE_TOPICS")
    assert details[:2] == ["partitions=2", "replicationFactor=1"]
    assert audit(secure, "details", "--resource", "group:sized") == []
    assert set(audit(secure, "operation", "--operation", "login")) == {("Login",)}
    assert audit(secure, "operation", "--operation", "login", "--kind", "changes") == []
    assert "patterns are not supported" in secure.apus("audit", "--topic", "siz*").stderr
    for flags, advice in [(("--topic", "a", "--topic", "b"), "only once"), (("--user", "alice"), "--principal")]:
        done = secure.apus("audit", *flags, check=False)
        assert done.returncode == 64 and advice in done.stderr


def test_mirror_lines_name_the_action(secure):
    source = secure.nodes[1].address
    for action, *flags in [("create", "--source", source, "--topics", "orders?"), ("pause",), ("resume",)]:
        secure.apus("mirror", action, "copy", *flags, user="bob", check=False)
    expected = [(["create", f"bootstrap.servers={source}", "topics=orders?"],), (["pause"],), (["resume"],)]
    assert audit(secure, "details", "--resource", "copy") == expected


def test_removed_files_and_periods_without_auditing_are_reported(tmp_path):
    with Cluster(tmp_path, 1, ON) as cluster:
        node = cluster.nodes[1]
        cluster.apus("topic", "create", "first")
        assert "node 1 begins at" in cluster.apus("audit").stderr
        (node.data / "audit-changes.jsonl").write_text("")
        cluster.apus("topic", "create", "second", "third")
        assert sorted(audit(cluster, "resource", code=2)) == [("second",), ("third",)]
        assert audit(cluster, "resource", "--kind", "rejected") == []
        ask(cluster.connect(node), deletion("missing"))
        for enabled in ("false", "true"):
            node.stop()
            (node.data / "audit-rejected.jsonl").unlink(missing_ok=True)
            node.settings["audit.log.enable"] = enabled
            node.start()
        done = cluster.apus("audit", check=False)
        assert done.returncode == 2
        for gap in ("'changes' were deleted", "'rejected' were deleted", "auditing was off from"):
            assert done.stderr.count(gap) == 1, done.stderr


def test_drops_that_the_node_could_not_record_are_reported_after_a_restart(tmp_path):
    directory, moved = tmp_path / "audit", tmp_path / "moved"
    with Cluster(tmp_path, 1, ON | {"audit.log.dir": directory}) as cluster:
        cluster.apus("topic", "create", "victim")
        assert audit(cluster, "operation") == [("CreateTopics",)]
        directory.rename(moved)
        directory.touch()
        cluster.apus("topic", "delete", "victim", "--yes")
        cluster.nodes[1].stop()
        directory.unlink()
        moved.rename(directory)
        cluster.nodes[1].start()
        assert audit(cluster, "operation", code=2) == [("CreateTopics",)]
        assert "node 1: it crashed or could not write" in cluster.apus("audit", check=False).stderr


def test_a_deleted_directory_is_created_again(tmp_path):
    with Cluster(tmp_path, 1, ON | {"audit.log.dir": tmp_path / "audit"}) as cluster:
        assert audit(cluster, "operation", "--kind", "node") == [("Start",)]
        shutil.rmtree(tmp_path / "audit")
        cluster.apus("topic", "create", "later")
        assert audit(cluster, "resource", code=2) == [("later",)]
        assert "dropped" not in cluster.apus("audit", check=False).stderr


def test_two_nodes_cannot_share_a_directory(tmp_path):
    shared = {"audit.log.dir": tmp_path / "audit"}
    with Cluster(tmp_path, 1, ON | shared) as cluster:
        listener = f"PLAINTEXT://127.0.0.1:{free_ports(1)[0]}"
        settings = shared | {"audit.log.enable": "true", "log.dirs": tmp_path / "other", "listeners": listener}
        done = apus("start", *[word for key, value in settings.items() for word in ("--set", f"{key}={value}")], check=False)
        assert done.returncode == 78 and "another node uses" in done.stderr
        assert audit(cluster, "operation", "--kind", "node") == [("Start",)]


def test_the_last_node_answers_without_a_quorum(tmp_path):
    with SecureCluster(tmp_path, 3, ON) as cluster:
        cluster.apus("topic", "create", "orders")
        cluster.wait_for_metadata()
        ask(cluster.connect(cluster.nodes[3]), deletion("orders"))
        for number in (1, 2):
            cluster.nodes[number].kill()
        options = ("-b", cluster.nodes[3].address, "--command-config", cluster.command_config(), "--timeout", "5s")
        done = apus("audit", "--operation", "delete", *options, check=False)
        assert done.returncode == 2 and "topic:orders" in done.stdout, done.stderr
        assert "node 1 could not be asked" in done.stderr and "node 2 could not be asked" in done.stderr


def test_across_nodes_without_an_authorizer(tmp_path):
    with SecureCluster(tmp_path, 3, ON, protocol="SASL_PLAINTEXT", authorizer=False) as cluster:
        cluster.apus("topic", "create", "t1", "t2", "t3")
        cluster.wait_for_metadata()
        for number, node in cluster.nodes.items():
            ask(cluster.connect(node, "alice"), deletion(f"t{number}"))
        expected = [(number, f"t{number}", "User:alice", "127.0.0.1", "ok") for number in cluster.nodes]
        keys = "node resource principal address result"
        assert audit(cluster, keys, "--operation", "delete") == expected
        controller = cluster.voters.split(",")[0][2:]
        login = ("--command-config", cluster.command_config())
        assert "topic:t3" in apus("audit", "--operation", "delete", "--bootstrap-controller", controller, *login).stdout

        # The controller still knows what a lost broker forwarded.
        number, node = next(each for each in cluster.nodes.items() if "forwardedBy" not in text_of(each[1]))
        node.stop()
        assert audit(cluster, "principal via", "--topic", f"t{number}", "--operation", "delete", code=2) == [("User:alice", "forwarded")]
        assert f"node {number} could not be asked" in cluster.apus("audit", check=False).stderr
        node.settings["audit.log.enable"] = "false"
        node.start()
        cluster.wait_until(lambda: f"node {number}: auditing is off" in cluster.apus("audit", check=False).stderr, "the warning")


def test_files_are_bounded_and_losses_reported(tmp_path):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with Cluster(tmp_path, 1, ON | {"http.listener": address, "audit.log.file.bytes": 4096, "audit.log.file.count": 2}) as cluster:
        node = cluster.nodes[1]
        requests.post(f"http://{address}/api/topics", json={"name": "kept"}, headers=CONSOLE, timeout=60).raise_for_status()
        assert ("console", "127.0.0.1") in audit(cluster, "via address", "--topic", "kept")
        forged = 'x","result":"ok"}\n{"time":"'
        ask(cluster.connect(node), deletion(forged))
        assert audit(cluster, "resource result", "--kind", "rejected") == [(forged, "failed")]

        # A lease blocks the node's open(), as a hung disk would.
        with (node.data / "audit-rejected.jsonl").open() as file:
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            ask(cluster.connect(node), deletion("first"))
            cluster.wait_until(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) == fcntl.F_UNLCK, "the blocked write")
            ask(cluster.connect(node), *[deletion("x" * 300) + bytes(100_000)] * 100)
            metrics = requests.get(f"http://{address}/metrics", timeout=60).text
            dropped = int(metrics.split("\napus_audit_dropped_lines_total ")[1].split()[0])
            assert 10 < dropped < 20
        node.stop()
        node.start()
        done = cluster.apus("audit", "--topic", "kept", check=False)
        assert done.returncode == 2 and "CreateTopics" in done.stdout
        assert f"dropped, at least {dropped}:" in done.stderr and "rotation may have deleted lines of kind 'rejected'" in done.stderr
        assert [path.stat().st_size <= 4096 for path in node.data.glob("audit-rejected*")] == [True, True]
        assert "deleted or truncated" not in done.stderr
