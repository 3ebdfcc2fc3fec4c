"""A cluster with TLS, SASL and an authorizer, and the matching settings for each client."""

import ssl
import struct
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from Harness.certificates import Authority
from Harness.cluster import Cluster, Node
from Harness.raw import Connection, header, string

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
# Static PLAIN users. `admin` and `node` are super users.
USERS = ("admin", "node", "alice", "bob")


def password_of(user: str) -> str:
    return f"{user}-secret"


def jaas(mechanism: str, user: str, password: str | None = None, users: Iterable[str] = ()) -> str:
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    options = {"username": user, "password": password or password_of(user), **{f"user_{each}": password_of(each) for each in users}}
    return f"org.apache.kafka.common.security.{module} required " + " ".join(f'{key}="{value}"' for key, value in options.items()) + ";"


class SecureCluster(Cluster):
    """Has the listeners CLIENT, which brokers also use, and CONTROLLER. `SSL` means mutual TLS, where CN=alice is User:alice.

    `mechanism` is what nodes log in with. A setting of None removes that key. Commands and clients act as `admin` by default.
    """

    def __init__(
        self,
        directory: str | Path,
        count: int = 1,
        settings: dict[str, Any] | None = None,
        per_node: dict[int, dict[str, Any]] | None = None,
        protocol: str = "SASL_SSL",
        mechanism: str = "PLAIN",
        authorizer: bool = True,
        **more: Any,
    ) -> None:
        self.directory, self.protocol = Path(directory), protocol
        self.uses_tls, self.uses_sasl = protocol.endswith("SSL"), protocol.startswith("SASL")
        self.authority = Authority(self.directory / "certificates")
        self.identities = {user: self.authority.issue(user) for user in USERS}
        base = {"listener.security.protocol.map": f"CLIENT:{protocol},CONTROLLER:{protocol}", "inter.broker.listener.name": "CLIENT"}
        if self.uses_tls:
            base |= self.truststore() | self.keystore("node")
        if protocol == "SSL":
            base |= {"ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=([^,]+)$/$1/,DEFAULT"}
        if self.uses_sasl:
            mechanisms = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
            base["sasl.enabled.mechanisms"] = ",".join(mechanisms)
            base["sasl.mechanism.inter.broker.protocol"] = base["sasl.mechanism.controller.protocol"] = mechanism
            for listener in ("client", "controller"):
                for each in mechanisms:
                    users = USERS if each == "PLAIN" else ()
                    base[f"listener.name.{listener}.{each.lower()}.sasl.jaas.config"] = jaas(each, "node", users=users)
        if authorizer:
            base |= {"authorizer.class.name": AUTHORIZER, "super.users": "User:admin;User:node"}
        super().__init__(directory, count, base | (settings or {}), per_node, **more)  # type: ignore[no-untyped-call]
        for node in self.nodes.values():
            node.settings = {key: value for key, value in node.settings.items() if value is not None}
            if node.settings["listeners"].startswith("PLAINTEXT://"):
                node.settings["listeners"] = node.settings["listeners"].replace("PLAINTEXT", "CLIENT", 1)

    def truststore(self) -> dict[str, str]:
        return {"ssl.truststore.type": "PEM", "ssl.truststore.location": str(self.authority.certificate)}

    def keystore(self, user: str) -> dict[str, str]:
        return {"ssl.keystore.type": "PEM", "ssl.keystore.location": str(self.identities[user].keystore)}

    def librdkafka(self, user: str = "admin", mechanism: str = "PLAIN", password: str | None = None) -> dict[str, str]:
        config = {"bootstrap.servers": self.bootstrap, "security.protocol": self.protocol}
        if self.uses_tls:
            config["ssl.ca.location"] = str(self.authority.certificate)
        if self.protocol == "SSL":
            identity = self.identities[user]
            config |= {"ssl.certificate.location": str(identity.certificate), "ssl.key.location": str(identity.key)}
        if self.uses_sasl:
            config |= {"sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password or password_of(user)}
        return config

    def kcat(self, *login: str, **more: str) -> list[str]:
        """The start of a kcat command line."""
        return ["kcat", *(f"-X{key}={value}" for key, value in self.librdkafka(*login, **more).items())]

    def kafka_python(self, *login: str, **more: str) -> dict[str, str]:
        names = {
            "ssl.ca.location": "ssl_cafile", "ssl.certificate.location": "ssl_certfile", "ssl.key.location": "ssl_keyfile",
            "sasl.username": "sasl_plain_username", "sasl.password": "sasl_plain_password",
        }
        return {names.get(key, key.replace(".", "_")): value for key, value in self.librdkafka(*login, **more).items()}

    def command_config(self, user: str = "admin", mechanism: str = "PLAIN", password: str | None = None) -> Path:
        """Writes a Java client properties file and returns its path."""
        config = {"security.protocol": self.protocol}
        if self.uses_tls:
            config |= self.truststore()
        if self.protocol == "SSL":
            config |= self.keystore(user)
        if self.uses_sasl:
            config |= {"sasl.mechanism": mechanism, "sasl.jaas.config": jaas(mechanism, user, password)}
        text = "".join(f"{key}={value}\n" for key, value in config.items())
        path = self.directory / f"client-{abs(hash(text))}.properties"
        if not path.exists():
            path.write_text(text)
        return path

    def apus(self, *arguments: object, user: str = "admin", mechanism: str = "PLAIN", password: str | None = None, **more: Any) -> Any:
        config = self.command_config(user, mechanism, password)
        return super().apus(*arguments, "--command-config", config, **more)  # type: ignore[no-untyped-call]

    def connect(self, node: Node, user: str | None = "admin") -> Connection:
        """A raw connection. With `user=None` it does not log in."""
        connection = Connection(node)
        if self.uses_tls:
            context = ssl.create_default_context(cafile=self.authority.certificate)
            if self.protocol == "SSL" and user:
                context.load_cert_chain(self.identities[user].keystore)
            connection.socket = context.wrap_socket(connection.socket, server_hostname=node.host_port[0])
        if self.uses_sasl and user:
            token = f"\0{user}\0{password_of(user)}".encode()
            for request in (header(17, 1) + string("PLAIN"), header(36, 1) + struct.pack(">i", len(token)) + token):
                connection.send(request)
                response = connection.receive()[1]
                assert response[:2] == b"\0\0", response
        return connection
