"""Store formats, bad stores, handshakes and mutual TLS on real nodes. make-stores.sh writes the stores."""

import socket
import ssl
import subprocess
from pathlib import Path
from types import SimpleNamespace

import kafka
import pytest
from confluent_kafka import Producer
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519

from Harness.apus_process import Apus, apus
from Harness.certificates import Authority
from Harness.ports import free_ports
from Harness.raw import Connection, api_versions, header
from Harness.secure_cluster import SecureCluster
from Harness.waiting import wait_until

STORES = Path(__file__).parent / "stores"
EC, RSA = (SimpleNamespace(certificate=STORES / f"{name}.crt", key=STORES / f"{name}.key") for name in ("ec", "rsa"))


def keystore(name, password="changeit"):
    return {"keystore.location": STORES / name, "keystore.password": password}


def key_files(key, certificate="ec.crt"):
    return {"key.location": STORES / key, "certificate.location": STORES / certificate, "key.password": "changeit"}


def truststore(name, password="changeit"):
    return key_files("ec.key") | {"truststore.location": STORES / name, "truststore.password": password, "client.auth": "required"}


def inline(name):
    return (STORES / name).read_text().replace("\n", " ")


KEYSTORES = {
    **{name: keystore(name) for name in ["keytool.jks", "keytool.p12", "keytool-legacy.p12", "openssl.p12", "openssl-legacy.p12"]},
    **{name: keystore(name, "") for name in ["empty-password.p12", "unencrypted.p12"]},
    **{name: key_files(name) for name in ["ec.key", "ec-sec1.key", "ec-sec1-aes.key", "ec-aes.key", "ec-3des.key"]},
    **{name: key_files(name, "rsa.crt") for name in ["rsa.key", "rsa-pkcs1.key"]},
    "unicode": keystore("unicode-password.p12", "pässwörd"),
    "key password": keystore("key-password.jks") | {"key.password": "other-password"},
    "inline key": {"keystore.type": "PEM", "keystore.key": inline("ec.key"), "keystore.certificate.chain": inline("ec.crt")},
}
TRUSTSTORES = {
    **{name: truststore(name) for name in ["trust.jks", "trust.p12", "trust-legacy.p12", "trust-openssl.p12"]},
    **{name: truststore(name) for name in ["combined.jks", "combined.p12"]},
    **{name: truststore(name, "") for name in ["root.crt", "issuer.crt", "trust-legacy-empty-password.p12"]},
    "JKS without password": truststore("trust.jks", ""),
    "inline trust": key_files("ec.key") | {"truststore.certificates": inline("root.crt"), "client.auth": "required"},
}
OPTIONS = {
    "pinned": truststore("keytool.jks"),
    "requested": truststore("trust.jks") | {"client.auth": "requested"},
    "1.3 only": key_files("ec.key") | {"enabled.protocols": "TLSv1.3"},
    "one suite": key_files("ec.key") | {"cipher.suites": "TLS_DHE_RSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"},
}


@pytest.fixture(scope="module")
def other(tmp_path_factory):
    """A CA that the stores do not trust."""
    return Authority(tmp_path_factory.mktemp("other"), "other")


@pytest.fixture(scope="module")
def node(tmp_path_factory, other):
    """One node with a TLS listener for each case."""
    pinned_and_ca = other.directory / "mixed.crt"
    pinned_and_ca.write_text(EC.certificate.read_text().partition("-----\n-----")[0] + "-----\n" + other.certificate.read_text())
    cases = KEYSTORES | TRUSTSTORES | OPTIONS | {
        "other": truststore(other.certificate, ""), "pinned and other": truststore(pinned_and_ca, ""),
        "address only": keystore(other.issue("address", hosts=["127.0.0.1"]).keystore),
        "name only": keystore(other.issue("name", hosts=["localhost"]).keystore),
    }
    ports = dict(zip(cases, free_ports(len(cases)), strict=True))
    settings = {
        "listeners": ",".join(f"L{port}://127.0.0.1:{port}" for port in ports.values()),
        "listener.security.protocol.map": ",".join(f"L{port}:SSL" for port in ports.values()),
        "inter.broker.listener.name": f"L{ports['root.crt']}",
        **{f"listener.name.l{ports[name]}.ssl.{key}": value for name, case in cases.items() for key, value in case.items()},
    }
    with Apus(tmp_path_factory.mktemp("data"), settings, listen=None) as node:
        node.ports = ports
        yield node


def request(port, identity=None, version=ssl.TLSVersion.TLSv1_3, ca=STORES / "root.crt"):
    """The cipher suite and version if the node responds to a request, else None."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(ca)
    context.maximum_version = version
    if identity:
        context.load_cert_chain(identity.certificate, identity.key)
    connection = Connection(SimpleNamespace(host_port=("127.0.0.1", port)))
    try:
        with context.wrap_socket(connection.socket, server_hostname="localhost") as connection.socket:
            assert 18 in api_versions(connection)
            return connection.socket.cipher()[:2]
    except ssl.SSLCertVerificationError:
        raise
    except (ssl.SSLError, ConnectionError, EOFError):
        return None


def assert_rejected(node, attempt, message):
    """Repeats the attempt, because the log limits the rate of such lines."""
    def is_logged():
        assert not attempt()
        return message in node.log_text()
    wait_until(is_logged, f"the log has {message!r}", 60)


@pytest.mark.parametrize("name", KEYSTORES)
def test_keystore(node, name):
    assert request(node.ports[name])[1] == "TLSv1.3"
    assert request(node.ports[name], version=ssl.TLSVersion.TLSv1_2)[1] == "TLSv1.2"


@pytest.mark.parametrize("name", TRUSTSTORES)
def test_truststore(node, other, name):
    assert request(node.ports[name], RSA)
    assert not request(node.ports[name], other.issue("stranger"))
    assert not request(node.ports[name])


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_keystore_trusts_its_certificate_but_not_its_ca(node, version):
    assert request(node.ports["pinned"], EC, version)
    assert not request(node.ports["pinned"], RSA, version)
    assert not request(node.ports["pinned"], None, version)


@pytest.mark.parametrize("name", ["other", "pinned and other"])
def test_client_certificates_are_verified(node, other, name, tmp_path):
    port = node.ports[name]
    for key in [ec.generate_private_key(ec.SECP521R1()), ed25519.Ed25519PrivateKey.generate()]:
        assert request(port, other.issue("valid", key=key))
    assert not request(port, other.issue("expired", days=-1))
    assert not request(port, Authority(tmp_path, "other").issue("same-ca-name"))
    leaf, signer = other.issue("leaf"), Authority(tmp_path, "leaf")
    signer.key = serialization.load_pem_private_key(leaf.key.read_bytes(), None)
    signed_by_leaf = signer.issue("admin")
    signed_by_leaf.certificate.write_bytes(signed_by_leaf.certificate.read_bytes() + leaf.certificate.read_bytes())
    assert not request(port, signed_by_leaf)


@pytest.mark.parametrize("is_self_signed", [True, False])
def test_a_trusted_peer_cannot_issue_certificates(other, tmp_path, is_self_signed):
    peer = Authority(tmp_path / "peer", "peer")
    own = (peer if is_self_signed else other).issue("own", "CN=peer", key=peer.key)
    trust = tmp_path / "trust.crt"
    trust.write_text(own.certificate.read_text() + ("" if is_self_signed else other.certificate.read_text()))
    [port] = free_ports(1)
    settings = {"listeners": f"SSL://127.0.0.1:{port}"} | {f"ssl.{key}": value for key, value in truststore(trust, "").items()}
    with Apus(tmp_path / "data", settings, listen=None):
        assert request(port, own)
        assert not request(port, peer.issue("admin"))
        assert not request(port)


def test_a_requested_certificate_is_optional_but_verified(node, other):
    assert request(node.ports["requested"]) and request(node.ports["requested"], RSA)
    assert not request(node.ports["requested"], other.issue("stranger"))


def test_versions_and_cipher_suites(node):
    assert request(node.ports["1.3 only"]) and not request(node.ports["1.3 only"], version=ssl.TLSVersion.TLSv1_2)
    assert request(node.ports["one suite"]) == ("ECDHE-ECDSA-AES256-GCM-SHA384", "TLSv1.2")


@pytest.mark.parametrize("name, host, settings, error", [
    ("address only", "127.0.0.1", "", None),
    ("address only", "localhost", "", "does not match the host name 'localhost'"),
    ("name only", "127.0.0.1", "", "does not match the host name '127.0.0.1': it is for [DNS:localhost]"),
    ("name only", "127.0.0.1", "ssl.endpoint.identification.algorithm=", None),
    ("ec.key", "127.0.0.1", "ssl.endpoint.identification.algorithm=", "certificate 'CN=ec' is not trusted"),
    ("ec.key", "127.0.0.1", "enable.ssl.certificate.verification=false", None),
    ("ec.key", "127.0.0.1", "ssl.ca.location={stores}/keytool.jks", None),
    ("rsa.key", "127.0.0.1", "ssl.ca.location={stores}/keytool.jks", "certificate 'CN=rsa' is not trusted"),
])
def test_the_client_verifies_the_server(node, other, tmp_path, name, host, settings, error):
    config = tmp_path / "client.properties"
    trust = "" if "ssl.ca.location" in settings else f"ssl.ca.location={other.certificate}"
    config.write_text(f"security.protocol=SSL\n{trust}\n{settings.format(stores=STORES)}\n")
    done = apus("topic", "list", "--bootstrap", f"{host}:{node.ports[name]}", "--command-config", config, check=False)
    assert done.returncode == (1 if error else 0) and (error or "") in done.stderr, done.stderr


@pytest.mark.parametrize("settings, message", [
    (keystore("keytool.jks", "marker-secret"), "keytool.jks: wrong password (ssl.keystore.password)"),
    (keystore("keytool.p12", "marker-secret"), "keytool.p12: wrong password (ssl.keystore.password)"),
    (truststore("trust.p12", "marker-secret"), "trust.p12: wrong password (ssl.truststore.password)"),
    (keystore("trust.p12"), "no private key. Is it a truststore?"),
    (keystore("trust.jks"), "no private key. Is it a truststore?"),
    (keystore("missing.jks"), "missing.jks: No such file"),
    (key_files("rsa.key"), "the private key does not match the certificate"),
    ({}, "ssl.keystore.location"),
    ("expired", "certificate 'CN=old' expired on 20"),
])
def test_a_bad_store_stops_the_start(other, tmp_path, settings, message):
    if settings == "expired":
        settings = keystore(other.issue("old", days=-1).keystore)
    done = apus(
        "start", "--data", tmp_path, "--set=listeners=SSL://127.0.0.1:0", "--set=inter.broker.listener.name=SSL", "--set=http.listener=",
        *(f"--set=ssl.{key}={value}" for key, value in settings.items()), check=False)
    assert done.returncode == 78 and done.stderr.count(message) == 1, done.stderr
    assert "marker-secret" not in done.stderr and "changeit" not in done.stderr


@pytest.fixture(scope="module")
def mutual(tmp_path_factory):
    settings = {
        "ssl.principal.mapping.rules": r"RULE:^CN=([^,]+)$/$1/, RULE:^CN=(.*?),OU=(.*?),O=Acme\\, Inc\.$/$1@$2/L",
        "super.users": "User:admin;User:node;User:ann@ops",
    }
    with SecureCluster(tmp_path_factory.mktemp("mutual"), protocol="SSL", settings=settings) as cluster:
        for name, unit in [("ann", "Ops"), ("outsider", "Sales")]:
            cluster.identities[name] = cluster.authority.issue(name, rf"CN=Ann,OU={unit},O=Acme\, Inc.")
        yield cluster


def test_mutual_tls_with_three_clients(mutual):
    mutual.apus("topic", "create", "orders", "--partitions", 1)
    errors = []
    producer = Producer(mutual.librdkafka("ann"))
    producer.produce("orders", b"librdkafka", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0 and errors == [None]
    producer = kafka.KafkaProducer(**mutual.kafka_python("ann"))
    producer.send("orders", b"kafka-python").get(60)
    producer.close()
    kcat = [*mutual.kcat("ann"), "-t", "orders"]
    subprocess.run([*kcat, "-P"], input=b"kcat\n", check=True, timeout=60)
    assert subprocess.check_output([*kcat, "-C", "-c3"], timeout=60).split() == [b"librdkafka", b"kafka-python", b"kcat"]


def test_the_mapped_name_is_authorized(mutual):
    assert mutual.apus("topic", "create", "denied", user="outsider", check=False).returncode == 1
    wait_until(lambda: "User:ann@sales" in mutual.nodes[1].log_text(), "the denial is logged")


def test_a_resumed_session_keeps_its_principal(mutual):
    node = mutual.nodes[1]
    first = mutual.connect(node, "ann")
    with first.socket:
        api_versions(first)
        second = Connection(node)
        with first.socket.context.wrap_socket(second.socket, server_hostname="127.0.0.1", session=first.socket.session) as second.socket:
            assert second.socket.session_reused
            # DescribeAcls for everything, which only the super users may send.
            second.send(header(29, 1) + b"\1\xff\xff\1\xff\xff\xff\xff\1\1")
            assert second.receive()[1][4:6] == b"\0\0"


def test_failed_handshakes_are_explained(mutual, other):
    node, authority = mutual.nodes[1], mutual.authority
    for identity, message in [
        (None, "the client sent no certificate"),
        (authority.issue("old", days=-1), "certificate 'CN=old' expired on"),
        (other.issue("stranger"), "certificate 'CN=stranger' is not trusted"),
        (authority.issue("unmapped", "CN=admin,O=Else"), "no rule in ssl.principal.mapping.rules matches 'CN=admin,O=Else'"),
    ]:
        assert_rejected(node, lambda identity=identity: request(node.host_port[1], identity, ca=authority.certificate), message)

    def plaintext():
        with socket.create_connection(node.host_port, 20) as connection:
            connection.sendall(b"\0\0\0\x0a\0\x12\0\0\0\0\0\1\xff\xff")
            return connection.recv(1) == b"\0"
    assert_rejected(node, plaintext, "plaintext on a TLS listener")
