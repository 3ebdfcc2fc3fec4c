"""The examples of the manual's pages on security."""

import json
import re
import shutil
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import pkcs12

from examples import Examples, skip_if_in_use
from Harness.apus_process import apus
from Harness.cluster import STEADY
from Harness.secure_cluster import SecureCluster
from identity_provider import IdentityProvider, SigningKey
from kerberos_realm import KerberosCluster, Realm, needs_kdc
from token_logins import KEY, SECRET


@pytest.fixture
def cluster(tmp_path):
    settings = STEADY | {KEY: SECRET, "audit.log.enable": "true", "config.providers": "file"}
    with SecureCluster(tmp_path, settings=settings) as running:
        shutil.copy(running.authority.certificate, tmp_path / "ca.pem")
        running.apus("topic", "create", "orders")
        yield running


def as_admin(page, cluster, names=None):
    return Examples(page, cluster.directory, cluster.bootstrap, names, APUS_COMMAND_CONFIG=cluster.command_config())


@pytest.mark.serial
def test_a_new_cluster(tmp_path):
    skip_if_in_use(9092, 9093, 9094, 9644)
    prompted = {"| apus produce": "| APUS_PASSWORD=typed apus produce"}
    with Examples("Docs/security/README.md", tmp_path, names=prompted, APUS_NEW_PASSWORD="typed") as page:
        page.run()
        admin = tmp_path / "secure/client.properties"
        assert apus("consume", "orders", "--from-beginning", "--count", 1, "--command-config", admin).stdout == "hello\n"
        page.directory = tmp_path / "three"
        page.directory.mkdir()
        page.run()
    assert "/etc/apus/node-3/keystore.pem" in (tmp_path / "three/secure/node-3/server.properties").read_text()


def test_clients_and_users(cluster, tmp_path):
    names = {name: cluster.bootstrap for name in ("kafka-1:9093", "shop-1:9093", "a:9092", "a:9094")} | {"/etc/apus": tmp_path}
    with Examples("Docs/security/rolling-upgrade.md", tmp_path, names=names) as page:
        page.run(APUS_COMMAND_CONFIG=cluster.command_config(), APUS_NEW_PASSWORD="typed")
        page.run(APUS_PASSWORD="typed")
    cluster.apus("user", "create", "alice", environment={"APUS_NEW_PASSWORD": "typed"})
    cluster.apus("acl", "add", "--allow-principal", "User:alice", "--producer", "--topic", "orders")
    shutil.copy(cluster.command_config("alice"), tmp_path / "client.properties")
    (tmp_path / ".shop-password").write_text("typed\n")
    with Examples("Docs/security/clients.md", tmp_path, names=names) as page:
        assert page.run(APUS_PASSWORD="typed").count("orders") == 2
        page.run()
    with as_admin("Docs/security/acls.md", cluster) as page:
        page.run()
    assert "2001:db8::/32" in cluster.apus("acl", "list").stdout


def test_tokens(cluster, tmp_path):
    with as_admin("Docs/security/tokens.md", cluster) as page:
        page.run()
        assert json.loads((tmp_path / "token.json").read_text())["renewers"] == ["User:scheduler"]
        page.run()


def test_the_audit_log(cluster):
    for user, operation in ("alice", "all"), ("bob", "describe"):
        cluster.apus("acl", "add", "--allow-principal", f"User:{user}", "--operation", operation, "--topic", "orders")
    for user in "bob", "alice":
        cluster.apus("topic", "delete", "orders", "--yes", user=user, check=user == "alice")
    cluster.apus("topic", "list", user="bob", password="guessed", check=False)
    with as_admin("Docs/security/audit.md", cluster) as page:
        page.run()
        assert re.search(r"User:alice .* DeleteTopics .*User:bob .* denied", page.run(), re.DOTALL)


def test_a_new_key_store(tmp_path):
    def write_store(path, identity, password):
        key = serialization.load_pem_private_key(identity.key.read_bytes(), None)
        certificate = x509.load_pem_x509_certificate(identity.certificate.read_bytes())
        encryption = serialization.BestAvailableEncryption(password)
        path.write_bytes(pkcs12.serialize_key_and_certificates(b"node", key, certificate, None, encryption))

    settings = {"ssl.keystore.type": "PKCS12", "ssl.keystore.location": tmp_path / "old.p12", "ssl.keystore.password": "old"}
    cluster = SecureCluster(tmp_path, settings=STEADY | settings | {"config.providers": "file"})
    new = cluster.authority.issue("new", "CN=node")
    write_store(tmp_path / "old.p12", cluster.identities["node"], b"old")
    write_store(tmp_path / "2027.p12", new, b"new")
    (tmp_path / "secrets").write_text("keystore=new\n")
    with cluster, as_admin("Docs/dynamic-configs.md", cluster, {"/etc/apus": tmp_path, ".internal.": ".client."}) as page:
        page.run()
        cluster.wait_until(lambda: ssl.get_server_certificate(cluster.nodes[1].host_port) == new.certificate.read_text(), "it is used")


def test_oauth(tmp_path):
    key = SigningKey("RS256")
    with IdentityProvider([key]) as provider:
        settings = {
            "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": f"{provider.url}/keys",
            "sasl.oauthbearer.expected.issuer": "issuer", "sasl.oauthbearer.expected.audience": "kafka",
        }
        with SecureCluster(tmp_path, settings=STEADY | settings) as cluster:
            cluster.apus("topic", "create", "orders")
            shutil.copy(cluster.authority.certificate, tmp_path / "ca.pem")
            (tmp_path / "token.jwt").write_text(key.token("admin") + "\n")
            with Examples("Docs/security/oauth.md", tmp_path, names={"kafka-1:9093": cluster.bootstrap}) as page:
                assert "orders" in page.run()


@needs_kdc
def test_kerberos(tmp_path):
    with Realm(tmp_path / "realm") as realm, KerberosCluster(tmp_path, realm) as cluster:
        cluster.apus("topic", "create", "orders")
        names = {"kafka-1.example.com:9092": cluster.named_bootstrap, "kinit alice": f"kinit -k -t {realm.alice_keytab} alice"}
        with Examples("Docs/security/kerberos.md", tmp_path, names=names, KRB5_CONFIG=realm.config) as page:
            assert page.run().count("orders") == 2
