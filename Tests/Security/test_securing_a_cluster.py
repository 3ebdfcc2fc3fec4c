"""The steps of Docs/security/rolling-upgrade.md, under load."""

import pytest

from Harness.cluster import STEADY
from Harness.ports import free_ports
from Harness.secure_cluster import AUTHORIZER, SecureCluster, jaas, password_of
from node_observation import writing

SCRAM = "SCRAM-SHA-512"


def roll(cluster, changes):
    """`changes(number)` gives a node's new settings."""
    for number, node in cluster.nodes.items():
        assert node.stop() == 0
        for problem in ("TLS handshake failed", "TLS ClientHello", "cannot authenticate"):
            assert problem not in node.log_text()
        node.settings |= changes(number)
        cluster.start(number)


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("dynamic", [False, True], ids=["static", "dynamic"])
def test_a_plaintext_cluster_becomes_secure_by_rolling_restarts(tmp_path, dynamic):
    settings = STEADY | {"min.insync.replicas": 2, "controller.quorum.auto.join.enable": str(dynamic).lower()}
    cluster = SecureCluster(tmp_path, 3, settings, protocol="PLAINTEXT", authorizer=False, dynamic=dynamic)
    ports = iter(free_ports(6))
    clients, controllers = ({number: f"127.0.0.1:{next(ports)}" for number in cluster.nodes} for _ in range(2))
    secured = {number: f"SECURE://{clients[number]},QUORUM://{controllers[number]}" for number in cluster.nodes}
    added = cluster.truststore() | cluster.keystore("node") | {
        "listener.security.protocol.map": "CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL,QUORUM:SASL_SSL",
        "controller.listener.names": "CONTROLLER,QUORUM", "super.users": "User:admin;User:node;User:ANONYMOUS",
        "sasl.enabled.mechanisms": f"{SCRAM},PLAIN",
        "sasl.mechanism.inter.broker.protocol": SCRAM, "sasl.mechanism.controller.protocol": SCRAM,
        "listener.name.quorum.sasl.enabled.mechanisms": SCRAM,
        "listener.name.secure.scram-sha-512.sasl.jaas.config": jaas(SCRAM, "node"),
        "listener.name.quorum.scram-sha-512.sasl.jaas.config": jaas(SCRAM, "node"),
        # The fixture's own connections use PLAIN.
        "listener.name.secure.plain.sasl.jaas.config": jaas("PLAIN", "node", users=["admin", "alice"]),
    }
    switched = {"inter.broker.listener.name": "SECURE", "controller.listener.names": "QUORUM,CONTROLLER"}
    if dynamic:
        switched["controller.quorum.bootstrap.servers"] = ",".join(controllers.values())
    else:
        switched["controller.quorum.voters"] = ",".join(f"{number}@{address}" for number, address in controllers.items())
    closed = {"controller.listener.names": "QUORUM", "authorizer.class.name": AUTHORIZER, "super.users": "User:admin;User:node"}

    with cluster:
        cluster.wait_until(lambda: len(cluster.status()["quorum"]["voters"]) == 3, "three voters")
        for user in ("node", "admin"):
            cluster.apus("user", "create", user, "--new-password-file", "-", input=password_of(user))
        with writing(cluster, "before", cluster.librdkafka()):
            roll(cluster, lambda number: added | {"listeners": f"{cluster.nodes[number].settings['listeners']},{secured[number]}"})
            roll(cluster, lambda _: switched)
        cluster.protocol, cluster.uses_tls, cluster.uses_sasl = "SASL_SSL", True, True
        for number, node in cluster.nodes.items():
            node.address = clients[number]
        with writing(cluster, "after", cluster.librdkafka(mechanism=SCRAM)):
            roll(cluster, lambda number: closed | {"listeners": secured[number]})
        for number, node in cluster.nodes.items():
            assert f" listen={clients[number]} " in node.ready_line
        assert "before" in cluster.apus("topic", "list").stdout
        assert "before" not in cluster.apus("topic", "list", user="alice").stdout
