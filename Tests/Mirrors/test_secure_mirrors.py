"""Logins, permissions, secrets and ACLs of mirrors."""

import shutil

import pytest

from Harness.apus_process import apus
from Harness.mirror import Mirror
from Harness.secure_cluster import SecureCluster
from Harness.waiting import wait_until
from sites import SMALL, assert_copied, create, site, write

PASSWORD = "only-the-mirror-knows"


def test_login_permissions_secrets_and_acls(tmp_path):
    with SecureCluster(tmp_path / "a", settings=SMALL) as source, SecureCluster(tmp_path / "b", settings=SMALL) as copy:

        def set_password(verb, password):
            source.apus("user", verb, "mirror", "--new-password-file", "-", input=password)
            return source.command_config("mirror", "SCRAM-SHA-512", password)

        def acl(cluster, verb, user, operation, *resource):
            cluster.apus(
                "acl", verb, "--allow-principal", f"User:{user}", "--operation", operation, *resource, *["--yes"] * (verb != "add")
            )

        login, mirror = set_password("create", PASSWORD), Mirror(source, copy)
        create(source, "t")
        write(source, "t", "a")
        options = ["--source", source.bootstrap, "--topics", "t", "--source-config"]
        assert "CLUSTER_AUTHORIZATION_FAILED" in mirror.run("create", *options, login, user="alice", check=False).stderr
        assert "SASL login failed" in mirror.run("create", *options, source.command_config("alice", password="no"), check=False).stderr
        acl(source, "add", "mirror", "describe", "--topic", "t", "--cluster")
        mirror.create("t", "--source-config", login, "--acls").wait_for_problem("lacks DESCRIBE_CONFIGS on t")
        acl(source, "add", "mirror", "describe_configs", "--topic", "t")
        mirror.wait("t", "cause", ["not-authorized"])
        acl(source, "add", "mirror", "read", "--topic", "t")
        assert_copied(mirror, "t")

        acl(copy, "add", "bob", "read", "--topic", "t")
        acl(source, "add", "alice", "read", "--topic", "t", "--topic", "unmirrored")
        wait_until(lambda: "alice" in copy.apus("acl", "list").stdout, "the ACL follows")
        assert not {"unmirrored", "kafka-cluster"} & set(copy.apus("acl", "list").stdout.split())
        acl(source, "remove", "alice", "read", "--topic", "t")
        wait_until(lambda: "alice" not in copy.apus("acl", "list").stdout, "its removal follows")
        assert "bob" in copy.apus("acl", "list").stdout

        assert "credentials again" in mirror.run("alter", "--source", copy.bootstrap, check=False).stderr
        renewed = set_password("alter", "renewed")
        copy.end()
        copy.nodes[1].start()
        mirror.wait("t", "cause", ["login-rejected"])
        segment = next(copy.nodes[1].data.glob("__cluster_metadata-0/*.log"))
        dump = apus("log", "dump", segment).stdout
        assert "sasl.jaas.config" in dump and PASSWORD.encode() in segment.read_bytes()
        for text in dump, str(mirror.status()), copy.log_text():
            assert PASSWORD not in text and PASSWORD.encode().hex() not in text
        mirror.run("alter", "--source-config", renewed)
        write(source, "t", "b")
        assert_copied(mirror, "t")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_mutual_tls_needs_no_files_on_the_brokers(tmp_path, encoding):
    with SecureCluster(tmp_path / "a", protocol="SSL", settings=SMALL) as source, site(tmp_path / "b") as copy:
        create(source, "t")
        files = shutil.copytree(tmp_path / "a/certificates", tmp_path / "laptop")
        text = "".join(f"{key} = {value}\r\n\r\n" for key, value in source.librdkafka().items())
        (files / "source.properties").write_text(text.replace("a/certificates", "laptop"), encoding)
        mirror = Mirror(source, copy)
        mirror.run("create", "--topics", "t", "--source-config", files / "source.properties")
        shutil.rmtree(files)
        copy.end()
        write(source, "t", "a")
        copy.start()
        assert_copied(mirror, "t")
