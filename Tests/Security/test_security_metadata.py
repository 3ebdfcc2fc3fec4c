"""The admin APIs for users, ACLs and quotas, and that what they store is durable."""

import hashlib
import hmac
import os
import shutil
import struct
from contextlib import closing

import kafka.admin as kp
import pytest
from confluent_kafka import KafkaError
from confluent_kafka import admin as rd
from kafka.protocol.admin import (
    AlterClientQuotasResponse,
    DescribeAclsResponse,
    DescribeClientQuotasResponse,
    DescribeUserScramCredentialsResponse,
)

from Harness.apus_process import BINARY, apus
from Harness.cluster import STEADY, Cluster
from Harness.raw import header, string
from Harness.secure_cluster import SecureCluster, password_of

SHA256 = rd.ScramMechanism.SCRAM_SHA_256
SALT = b"salt-marker"


def initial_users(*names):
    return {"sasl.scram.initial.users": ";".join(f"SCRAM-SHA-256=[name={name},password={password_of(name)}]" for name in names)}


def acl(name, pattern="LITERAL", principal="User:carol", kind=rd.AclBinding):
    return kind("TOPIC", name, pattern, principal, "*", "READ", "ALLOW")


def upsertion(user, iterations=4096):
    return rd.UserScramCredentialUpsertion(user, rd.ScramCredentialInfo(SHA256, iterations), password_of(user).encode(), SALT)


def results(futures):
    """Each future's value, or its error code."""
    return [error.args[0].code() if (error := future.exception(60)) else future.result() for future in futures.values()]


def ask(cluster, node, request):
    with cluster.connect(node) as connection:
        connection.send(request)
        return connection.receive()[1]


def set_quota(cluster, node, user, rate):
    """Neither client library has calls for quotas. A rate of None removes the quota."""
    one = struct.pack(">i", 1)
    entry = one + string("user") + string(user) + one + string("producer_byte_rate") + struct.pack(">d?", rate or 0, rate is None)
    return AlterClientQuotasResponse.decode(ask(cluster, node, header(49, 0) + one + entry + b"\0"), version=0).entries[0]


def quotas(cluster, node):
    response = DescribeClientQuotasResponse.decode(ask(cluster, node, header(48, 0) + bytes(5)), version=0)
    assert response.error_code == 0
    return {entry.entity[0].entity_name: entry.values[0].value for entry in response.entries}


def describe_acls(cluster, node):
    return DescribeAclsResponse.decode(ask(cluster, node, header(29, 1) + struct.pack(">bhbhhbb", 1, -1, 1, -1, -1, 1, 1)), version=1)


def acl_names(cluster, node):
    response = describe_acls(cluster, node)
    assert response.error_code == 0
    return {resource.resource_name for resource in response.resources}


def users(cluster, node):
    # DescribeUserScramCredentials has flexible headers, which end in a count of tagged fields.
    body = ask(cluster, node, header(50, 0) + bytes(3))[1:]
    return {result.user for result in DescribeUserScramCredentialsResponse.decode(body, version=0).results}


def logs_in(cluster, user):
    return bool(rd.AdminClient(cluster.librdkafka(user, "SCRAM-SHA-256")).list_topics(timeout=60).brokers)


@pytest.fixture(scope="module")
def single(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("metadata"), settings=STEADY, protocol="SASL_PLAINTEXT") as cluster:
        yield cluster


def test_acls_with_librdkafka(single):
    admin, node = rd.AdminClient(single.librdkafka()), single.nodes[1]
    matching = [acl("orders"), acl("ord", "PREFIXED"), acl("*")]
    created = admin.create_acls([*matching, acl("other"), acl("bad", principal="carol")])
    assert results(created) == [None] * 4 + [KafkaError.INVALID_REQUEST]
    assert results(admin.create_acls(matching)) == [None] * 3
    single.wait_until(lambda: "other" in acl_names(single, node), "the ACLs arrive")
    match = acl("orders", "MATCH", kind=rd.AclBindingFilter)
    assert sorted(admin.describe_acls(match).result(60)) == sorted(matching)
    assert sorted(results(admin.delete_acls([match]))[0]) == sorted(matching)
    everything = acl(None, "ANY", kind=rd.AclBindingFilter)
    single.wait_until(lambda: admin.describe_acls(everything).result(60) == [acl("other")], "only the other ACL is left")


def test_users_with_librdkafka(single):
    admin = rd.AdminClient(single.librdkafka())
    changes = [upsertion("carol", 8192), upsertion("weak", 100), rd.UserScramCredentialDeletion("absent", SHA256)]
    futures = admin.alter_user_scram_credentials(changes)
    assert dict(zip(futures, results(futures), strict=True)) == {
        "carol": None, "weak": KafkaError.UNACCEPTABLE_CREDENTIAL, "absent": KafkaError.RESOURCE_NOT_FOUND,
    }
    single.wait_until(lambda: "carol" in users(single, single.nodes[1]), "the user arrives")
    described = admin.describe_user_scram_credentials().result(60)
    assert [(info.mechanism, info.iterations) for info in described["carol"].scram_credential_infos] == [(SHA256, 8192)]
    assert results(admin.describe_user_scram_credentials(["weak"])) == [KafkaError.RESOURCE_NOT_FOUND]
    assert logs_in(single, "carol")


def test_acls_and_users_with_kafka_python(single):
    with closing(kp.KafkaAdminClient(**single.kafka_python())) as admin:
        rule = kp.ACL("User:dave", "::1", kp.ACLOperation.READ, kp.ACLPermissionType.DENY, kp.ResourcePattern(kp.ResourceType.GROUP, "g"))
        assert admin.create_acls([rule]) == {"succeeded": [rule], "failed": []}
        single.wait_until(lambda: admin.describe_acls(rule)[0] == [rule], "the ACL arrives")
        assert len(admin.delete_acls([rule])[0][1]) == 1
        single.wait_until(lambda: admin.describe_acls(rule)[0] == [], "the ACL is gone")

        upsert = kp.UserScramCredentialUpsertion("dave", "SCRAM-SHA-256", password_of("dave"))
        assert admin.alter_user_scram_credentials([upsert]) == {"dave": None}
        single.wait_until(lambda: "dave" in admin.describe_user_scram_credentials(), "the user arrives")
        assert logs_in(single, "dave")
        described = admin.describe_user_scram_credentials(["dave", "dave", ""])
        assert "more than once" in described["dave"]["error"] and "no SCRAM credential" in described[""]["error"]
        assert admin.alter_user_scram_credentials([kp.UserScramCredentialDeletion("dave", "SCRAM-SHA-256")]) == {"dave": None}
        single.wait_until(lambda: "dave" not in admin.describe_user_scram_credentials(), "the user is gone")


def token_errors(cluster):
    bodies = {38: bytes(12), 39: bytes(12), 40: bytes(12), 41: bytes(4)}
    return {struct.unpack_from(">h", ask(cluster, cluster.nodes[1], header(key, 1) + body))[0] for key, body in bodies.items()}


def test_delegation_tokens_are_disabled(single):
    assert token_errors(single) == {KafkaError.DELEGATION_TOKEN_AUTH_DISABLED}


def test_a_plaintext_node_stores_users_and_hides_their_keys(tmp_path):
    with Cluster(tmp_path, 1, STEADY | {"metadata.log.max.record.bytes.between.snapshots": 1}) as cluster:
        admin, node = rd.AdminClient({"bootstrap.servers": cluster.bootstrap}), cluster.nodes[1]
        assert token_errors(cluster) == {KafkaError.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED}
        assert results(admin.create_acls([acl("t")])) == [KafkaError.SECURITY_DISABLED]
        # librdkafka does not report this response's error.
        assert describe_acls(cluster, node).error_code == KafkaError.SECURITY_DISABLED
        assert results(admin.alter_user_scram_credentials([upsertion("carol")])) == [None]
        force_snapshots(cluster, node)
        assert node.stop() == 0

    salted = hashlib.pbkdf2_hmac("sha256", password_of("carol").encode(), SALT, 4096)
    secrets = [SALT, hmac.digest(salted, b"Server Key", "sha256"), hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()]
    segment, copy = min(node.data.glob("__cluster_metadata-0/*.log")), tmp_path / "copy.log"
    shutil.copy(segment, copy)
    for path in (segment, copy, max(snapshots(node))):
        assert all(secret in path.read_bytes() for secret in secrets) and salted not in path.read_bytes()
        for flags in ((), ("--json",)):
            text = apus("log", "dump", path, *flags).stdout
            assert "carol" in text and "[hidden]" in text
            assert SALT.decode() not in text and not any(secret.hex() in text for secret in secrets)


def snapshots(node):
    return set(node.data.glob("__cluster_metadata-0/*.checkpoint"))


def force_snapshots(cluster, *nodes):
    """Writes until each node has three new snapshots, so that its log need not reach back to earlier changes."""
    before, seen = [snapshots(node) for node in nodes], [set() for _ in nodes]

    def write():
        assert [set_quota(cluster, nodes[0], "filler", rate).error_code for rate in (1, None)] == [0, 0]
        for node, paths in zip(nodes, seen, strict=True):
            paths |= snapshots(node)
        return all(len(new - old) >= 3 for old, new in zip(before, seen, strict=True))

    cluster.wait_until(write, "new snapshots", interval=0.01)


def test_everything_survives_failover_snapshots_and_restarts(tmp_path):
    settings = {"metadata.log.max.record.bytes.between.snapshots": 2000, "metadata.max.retention.bytes": 1}
    settings |= {"metadata.log.segment.bytes": 2000} | initial_users("first", "deleted")
    with SecureCluster(tmp_path, 3, settings, protocol="SASL_PLAINTEXT") as cluster:
        def expect(*state):
            running = [node for node in cluster.nodes.values() if node.is_running]
            cluster.wait_until(
                lambda: all((users(cluster, node), acl_names(cluster, node), quotas(cluster, node)) == state for node in running), state)

        admin = rd.AdminClient(cluster.librdkafka())
        assert results(admin.alter_user_scram_credentials([upsertion("carol")])) == [None]
        assert results(admin.create_acls([acl("kept"), acl("revoked")])) == [None, None]
        assert set_quota(cluster, cluster.nodes[1], "carol", 1000).error_code == 0
        expect({"first", "deleted", "carol"}, {"kept", "revoked"}, {"carol": 1000})

        while (dead := cluster.controller()) is None:
            cluster.wait_healthy()
        cluster.nodes[dead].kill()
        cluster.wait_healthy()
        survivors = [node for node in cluster.nodes.values() if node.is_running]
        assert set_quota(cluster, survivors[0], "first", 2000).error_code == 0
        admin = rd.AdminClient(cluster.librdkafka() | {"bootstrap.servers": cluster.others(dead)})
        assert results(admin.delete_acls([acl("revoked", kind=rd.AclBindingFilter)])) == [[acl("revoked")]]
        assert results(admin.alter_user_scram_credentials([rd.UserScramCredentialDeletion("deleted", SHA256)])) == [None]
        final = ({"first", "carol"}, {"kept"}, {"carol": 1000, "first": 2000})

        force_snapshots(cluster, *survivors)
        assert not any(list(node.data.glob(f"__cluster_metadata-0/{0:020}.log")) for node in survivors)
        cluster.start(dead)
        expect(*final)

        cluster.end()
        cluster.start()
        expect(*final)
        assert logs_in(cluster, "carol") and logs_in(cluster, "first")


def roll(cluster, number):
    node = cluster.nodes[number]
    assert node.stop() == 0
    node.binary = BINARY
    node.settings |= initial_users("first")
    cluster.start(number)


def test_a_rolling_restart_creates_initial_users(tmp_path):
    with Cluster(tmp_path) as cluster:
        assert users(cluster, cluster.nodes[1]) == set()
        for number in cluster.nodes:
            roll(cluster, number)
        cluster.wait_until(lambda: all(users(cluster, node) == {"first"} for node in cluster.nodes.values()), "the user arrives")


@pytest.mark.long
def test_nothing_is_stored_until_the_last_old_node_is_upgraded(tmp_path):
    assert "OLD_BROKER_BINARY" in os.environ, "set OLD_BROKER_BINARY to the path that `.ci/released 309f17b` prints"
    # The old binary rejects keys that it does not know.
    cluster = Cluster(tmp_path, settings={key: value for key, value in STEADY.items() if not key.startswith("slow.broker.")})
    for node in cluster.nodes.values():
        node.binary = os.environ["OLD_BROKER_BINARY"]
    with cluster:
        roll(cluster, 1)
        roll(cluster, 2)
        while cluster.controller() == 3:
            assert cluster.nodes[3].stop() == 0
            cluster.start(3)
        result = set_quota(cluster, cluster.nodes[1], "carol", 1000)
        assert result.error_code == KafkaError.UNSUPPORTED_VERSION and "broker 3" in result.error_message
        assert users(cluster, cluster.nodes[1]) == set()
        roll(cluster, 3)
        cluster.wait_until(lambda: users(cluster, cluster.nodes[3]) == {"first"}, "the initial user arrives")
        assert set_quota(cluster, cluster.nodes[1], "carol", 1000).error_code == 0
