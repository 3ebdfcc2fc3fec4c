"""Security settings in the style of common Kafka distributions, and secret files in other encodings."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from Harness.apus_process import Apus, apus
from Harness.ports import free_ports
from Harness.secure_cluster import AUTHORIZER, jaas
from Harness.waiting import wait_until

STORES = Path(__file__).parent / "stores"
PROVIDERS = "org.apache.kafka.common.config.provider"
PASSWORD = "pässwörd"


def stores(prefix, kind, password):
    return {
        f"{prefix}ssl.{store}.{key}": value
        for store, file in [("keystore", "keytool"), ("truststore", "trust")]
        for key, value in [("location", STORES / f"{file}.{kind}"), ("password", password), ("type", "JKS" if kind == "jks" else "PKCS12")]
    }


def strimzi(directory):
    (directory / "password").write_text("changeit")
    names = SimpleNamespace(client="TLS-9093", internal="REPLICATION-9091", controller="CONTROLPLANE-9090")
    settings = {
        "listener.security.protocol.map": "CONTROLPLANE-9090:SSL,REPLICATION-9091:SSL,TLS-9093:SASL_SSL",
        "config.providers": "strimzienv,strimzidir",
        "config.providers.strimzienv.class": f"{PROVIDERS}.EnvVarConfigProvider",
        "config.providers.strimzienv.param.allowlist.pattern": ".*",
        "config.providers.strimzidir.class": f"{PROVIDERS}.DirectoryConfigProvider",
        "config.providers.strimzidir.param.allowed.paths": directory,
        "sasl.enabled.mechanisms": "", "ssl.endpoint.identification.algorithm": "HTTPS", "ssl.secure.random.implementation": "SHA1PRNG",
        "listener.name.controlplane-9090.ssl.client.auth": "required", "listener.name.replication-9091.ssl.client.auth": "required",
        "listener.name.tls-9093.sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.tls-9093.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
        "sasl.scram.initial.users": f"SCRAM-SHA-512=[name=admin,password={PASSWORD}]",
    }
    for name in vars(names).values():
        settings |= stores(f"listener.name.{name.lower()}.", "p12", f"${{strimzidir:{directory}:password}}")
    return names, "SCRAM-SHA-512", settings


def bitnami(directory):
    return SimpleNamespace(client="CLIENT", internal="INTERNAL", controller="CONTROLLER"), "PLAIN", stores("", "jks", "changeit") | {
        "listener.security.protocol.map": "CLIENT:SASL_SSL,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        "ssl.client.auth": "required", "ssl.key.password": "",
        **{f"listener.name.{name}.plain.sasl.jaas.config": jaas("PLAIN", "node", users=["node"]) for name in ("internal", "controller")},
        "listener.name.client.plain.sasl.jaas.config":
            f'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="{PASSWORD}";',
    }


def confluent(directory):
    module = jaas("PLAIN", "node", users=["node"]).replace(";", f'\n  user_admin="{PASSWORD}";')
    (directory / "jaas.conf").write_text(f"KafkaServer {{\n  {module}\n}};\nClient {{}};\n", "utf-8")
    return SimpleNamespace(client="SASL_SSL_HOST", internal="SASL_SSL", controller="CONTROLLER"), "PLAIN", stores("", "jks", "changeit") | {
        "listener.security.protocol.map": "SASL_SSL_HOST:SASL_SSL,SASL_SSL:SASL_SSL,CONTROLLER:SSL",
        "java.security.auth.login.config": directory / "jaas.conf", "ssl.key.password": "changeit", "ssl.client.auth": "requested",
        "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.kerberos.service.name": "kafka",
        "ssl.endpoint.identification.algorithm": " ", "ssl.enabled.protocols": "TLSv1.2,TLSv1.1,TLSv1", "ssl.protocol": "TLS",
    }


def logs_in(directory, port, password, *options):
    (directory / "login").write_text(password, "utf-8")
    login = ["--bootstrap", f"127.0.0.1:{port}", "--username", "admin", "--password-file", directory / "login"]
    return apus("user", "list", *login, *options, check=False).returncode == 0


@pytest.mark.parametrize("style", [strimzi, bitnami, confluent])
def test_a_distributions_settings_work(tmp_path, style):
    names, mechanism, settings = style(tmp_path)
    ports = dict(zip(vars(names).values(), free_ports(3), strict=True))
    settings |= {
        "node.id": 1, "process.roles": "broker,controller", "controller.quorum.voters": f"1@127.0.0.1:{ports[names.controller]}",
        "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items()),
        "controller.listener.names": names.controller, "inter.broker.listener.name": names.internal,
        "authorizer.class.name": AUTHORIZER, "super.users": "User:CN=ec;User:node;User:admin",
    }
    options = ["--sasl-mechanism", mechanism, "--tls-ca", STORES / "root.crt"]
    with Apus(tmp_path / "data", settings, listen=None):
        wait_until(lambda: logs_in(tmp_path, ports[names.client], PASSWORD, *options), "the admin logs in")
        assert not logs_in(tmp_path, ports[names.client], "wrong", *options)


@pytest.mark.parametrize("encoding", ["latin-1", "utf-16"])
def test_a_password_keeps_its_characters(tmp_path, encoding):
    (tmp_path / "users").write_text(f"SCRAM-SHA-512=[name=admin,password={PASSWORD}]\r\n", encoding)
    [port] = free_ports(1)
    settings = {
        "listeners": f"SASL_PLAINTEXT://127.0.0.1:{port}", "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "sasl.scram.initial.users.file": tmp_path / "users",
    }
    with Apus(tmp_path / "data", settings, listen=None):
        wait_until(lambda: logs_in(tmp_path, port, PASSWORD), "the admin logs in")
