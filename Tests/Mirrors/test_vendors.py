"""Mirrors of mocks of Redpanda, Amazon MSK, Confluent Cloud and Kafka 2.4, and what any source may do."""

import json
import os
import time

import pytest
from confluent_kafka import Producer
from kafka.protocol import admin, metadata

from Harness.mirror import Mirror
from Harness.secure_cluster import SecureCluster
from Harness.waiting import wait_until
from sites import SMALL, assert_copied, caught_up, client, commit, committed, configs, create, ranges, site, values, write
from vendors import MSK, NEVER, ConfluentCloud, Kafka24, Redpanda, Vendor

EAGER = {"log.retention.check.interval.ms": 100}


@pytest.fixture
def mirror(tmp_path):
    with site(tmp_path / "a") as source, site(tmp_path / "b", **EAGER) as copy:
        yield Mirror(source, copy)


@pytest.fixture
def secure(tmp_path):
    options = {"settings": SMALL, "protocol": "SASL_PLAINTEXT"}
    lenient = options | {"settings": SMALL | {"allow.everyone.if.no.acl.found": "true"}}
    with SecureCluster(tmp_path / "a", **options) as source, SecureCluster(tmp_path / "b", **lenient) as copy:
        yield Mirror(source, copy)


def write_dated(cluster, topic, timestamps):
    producer = Producer(client(cluster) | {"linger.ms": 5_000})
    producer.list_topics(topic, 30)
    for timestamp in timestamps:
        producer.produce(topic, "v", f"{timestamp}", timestamp=timestamp)
    assert producer.flush(60) == 0


def wait_for_gaps(mirror, *texts):
    wait_until(lambda: all(text in str(mirror.status()["notCarried"]) for text in texts), f"{texts} are named", 60)


@pytest.mark.parametrize("product, expected, gaps", [
    (Redpanda, {"delete.retention.ms": NEVER, "segment.ms": NEVER, "segment.bytes": "2147483647", "compression.type": "producer"},
     {"users": "no API", "quotas": "client-id-prefix=shop-"}),
    (Kafka24, {"message.timestamp.after.max.ms": "86400000", "max.message.bytes": "1000012"}, {"users": "no API", "quotas": "no API"}),
    (MSK, {}, {"acls": "IAM policies"}),
    (ConfluentCloud, {"max.message.bytes": "2097164"},
     {"users": "", "quotas": "", "acls": "role bindings", "schemas": "", "topic-configs": "has confluent.value.schema.validation, which"}),
], ids=["redpanda", "kafka-2.4", "msk", "confluent-cloud"])
def test_an_application_moves(mirror, product, expected, gaps):
    source = mirror.source
    for topic in "t", "__amazon_msk_canary" if product is MSK else "__other":
        create(source, topic)
    write(source, "t", "abc")
    commit(source, "g", "t", 2)
    source.apus("quota", "set", "--client-id", "shop-", "producer_byte_rate=1000000")
    with product(source) as vendor:
        preview = json.loads(mirror.run("create", "--source", vendor.address, "--topics", ".*", "--preview", "--json").stdout)["findings"]
        assert {each["kind"] for each in preview if each["result"] == "not-carried"} == set(gaps)
        assert {"t", "g"} <= {each["name"] for each in preview if each["result"] == "copied"}
        assert_copied(mirror.create(".*", "--source", vendor.address), "t")
        assert expected.items() <= configs(mirror.copy, "t").items()
        wait_for_gaps(mirror, *gaps.values())
        assert "begins with __" in mirror.run("status").stdout
        assert f"--accept {','.join(sorted(gaps))}" in mirror.promote(check=False).stderr
        mirror.promote("--accept", ",".join(gaps))
    assert committed(mirror.copy, "g", "t").offset == 2


def test_old_timestamps_from_redpanda_outlive_a_forced_promotion(mirror):
    create(mirror.source, "t", "retention.ms=-1")
    write_dated(mirror.source, "t", range(1, 1001))
    with Redpanda(mirror.source) as vendor:
        assert_copied(mirror.create("t", "--source", vendor.address), "t")
    mirror.run("promote", "--force")
    mirror.copy.end()
    mirror.copy.start()
    time.sleep(1)
    assert ranges(mirror.copy, "t") == [(0, 1000)]
    mirror.copy.apus("topic", "alter", "t", "--config", "retention.from.arrival=false")
    wait_until(lambda: ranges(mirror.copy, "t") == [(1000, 1000)], "only that key kept them")


def test_redpandas_compaction_is_no_divergence(mirror):
    create(mirror.source, "t", "cleanup.policy=compact")
    write_dated(mirror.source, "t", [1_000, 1_007, 1_020])
    with Redpanda(mirror.source) as vendor:
        assert_copied(mirror.create("t", "--source", vendor.address), "t")
        vendor.compact(shift=7)
        mirror.copy.end()
        mirror.copy.start()
        write_dated(mirror.source, "t", [2_000])
        caught_up(mirror, "t")
        assert [(row["equal"], row["onlyHere"]) for row in json.loads(mirror.run("verify", "--json").stdout)] == [(3, 1)]


def test_start_offsets_are_compared(mirror):
    create(mirror.source, "t", "retention.ms=-1")
    write_dated(mirror.source, "t", [1, 2])
    with Vendor(mirror.source) as vendor:
        vendor.configs = {"retention.ms": "604800000"}
        caught_up(mirror.create("t", "--source", vendor.address), "t")
        time.sleep(1)
        assert_copied(mirror, "t")
        mirror.run("alter", "--config", "retention.ms=1d", "--yes")
        wait_until(lambda: ranges(mirror.copy, "t") == [(2, 2)], "the copy's own retention applies")
        assert mirror.run("verify", check=False).returncode == 2 and "has lost offsets" in mirror.run("status").stdout
        refused = mirror.promote(check=False)
        assert refused.returncode == 1 and "0 to 1 of partition 0" in refused.stderr
        mirror.promote("--accept", "records")


def test_an_override_outlasts_the_sources_changes(mirror):
    create(mirror.source, "t", "retention.ms=3600000")
    write(mirror.source, "t", "ab")
    caught_up(mirror.create("t", "--config", "retention.ms=-1"), "t")
    for pair, cause in {"retention.sm=1": "Unknown", "segment.ms=0": "at least 1", "cleanup.policy=delete": "single topic"}.items():
        assert cause in mirror.run("alter", "--config", pair, "--yes", check=False).stderr
    mirror.source.apus("topic", "delete-records", "t", "--all")
    mirror.source.apus("topic", "alter", "t", "--config", "retention.ms=7200000", "--config", "segment.ms=99999")
    write(mirror.source, "t", "c")
    mirror.wait("t", "endOffset", [3])
    wait_until(lambda: configs(mirror.copy, "t")["segment.ms"] == "99999", "other configs follow")
    assert configs(mirror.copy, "t")["retention.ms"] == "-1" and values(mirror.copy, "t") == list("abc")
    assert "pass --yes" in mirror.run("alter", "--config", "retention.ms=", check=False).stderr
    mirror.run("alter", "--config", "retention.ms=", "--yes")
    wait_until(lambda: configs(mirror.copy, "t")["retention.ms"] == "7200000", "the source's value returns")
    assert_copied(mirror, "t")


def test_an_override_shortens_no_reversed_topic(tmp_path):
    with site(tmp_path / "a", **EAGER) as first, site(tmp_path / "b") as second:
        create(first, "t", "retention.ms=-1")
        write_dated(first, "t", [1, 2])
        Mirror(first, second).create("t").promote()
        second.apus("topic", "alter", "t", "--config", "retention.ms=2d")
        back = Mirror(second, first).create("t", "--config", "retention.ms=1d", "--config", "segment.ms=99999")
        back.run("reverse")
        wait_until(lambda: configs(first, "t")["segment.ms"] == "99999", "the other override applies")
        back.run("alter", "--config", "retention.ms=", "--config", "segment.ms=", "--yes")
        wait_until(lambda: configs(first, "t")["segment.ms"] != "99999", "both end")
        assert configs(first, "t")["retention.ms"] == "-1"
        assert_copied(back, "t")


def test_a_topic_that_cannot_be_created_fails_every_check(mirror):
    create(mirror.source, "t")
    create(mirror.source, "table", "min.compaction.lag.ms=100")
    override = ["--config", "max.compaction.lag.ms=10"]
    preview = mirror.run("create", "--source", mirror.source.bootstrap, "--topics", ".*", *override, "--preview", check=False)
    assert preview.returncode == 2 and "blocked table" in " ".join(preview.stdout.split()) and "--config sets" in preview.stdout
    wait_for_gaps(mirror.create(".*", *override), "nothing was copied from table")
    assert mirror.run("verify", check=False).returncode == 2 and "--accept records" in mirror.promote(check=False).stderr


def test_no_topic_is_left_out_in_silence(mirror):
    for topic in "failing", "omitted", "leaderless", "t":
        create(mirror.source, topic)

    def edit_configs(response):
        response.results = [each for each in response.results if each.resource_name != "omitted"]
        for each in response.results:
            each.error_code, each.configs = 44 if each.resource_name == "failing" else 0, []

    def edit_metadata(response):
        vendor.edit_metadata(response)
        for each in response.topics:
            each.error_code = 5 if each.name == "leaderless" else 0

    with Vendor(mirror.source) as vendor:
        vendor.edits |= {admin.DescribeConfigsResponse: edit_configs, metadata.MetadataResponse: edit_metadata}
        mirror.create(".*", "--source", vendor.address)
        for text in "failing: POLICY_VIOLATION", "configs of omitted", "leaderless: the source describes it with LEADER_NOT_AVAILABLE":
            mirror.wait_for_problem(text)
        wait_for_gaps(mirror, "no known cleanup.policy")
        assert configs(mirror.copy, "t")["retention.ms"] == "-1"


def test_a_quota_is_named_and_outlasted(tmp_path):
    with site(tmp_path / "a", **{"quota.window.num": 2}) as source, site(tmp_path / "b") as copy:
        create(source, "t")
        producer = Producer(client(source) | {"batch.size": 20_000})
        for _ in range(100):
            producer.produce("t", os.urandom(10_000))
        assert producer.flush(60) == 0
        source.apus("quota", "set", "--client-id", "apus-mirror-m", "consumer_byte_rate=200000")
        mirror = Mirror(source, copy).create("t")
        wait_until(lambda: "throttles the mirror" in str(mirror.status()["notes"]), "the quota is named", 60)
        caught_up(mirror, "t")
        assert json.loads(mirror.run("verify", "--json").stdout)[0]["equal"] == 100
        mirror.promote()


def test_a_denial_for_a_role_widens_nothing(secure):
    def may_write(topic):
        return secure.copy.apus("produce", topic, input="a\n", user="bob", check=False).returncode == 0

    create(secure.source, "payments")
    prefix = ["--topic", "pay", "--resource-pattern-type", "prefixed"]
    secure.source.apus("acl", "add", "--allow-principal", "User:alice", "--operation", "write", *prefix)
    for topic in "payroll", "news":
        create(secure.source, topic)
        secure.source.apus("acl", "add", "--allow-principal", "User:*", "--operation", "write", "--topic", topic)
    with Redpanda(secure.source) as vendor:
        secure.create(".*", "--source", vendor.address, "--source-config", secure.source.command_config(), "--acls")
        wait_until(lambda: "payroll" in secure.copy.apus("acl", "list").stdout, "the ACLs follow")
        secure.source.apus("acl", "add", "--deny-principal", "RedpandaRole:contractors", "--operation", "all", "--topic", "payroll")
        wait_for_gaps(secure, "DENY RedpandaRole:contractors", "ALLOW User:*")
        secure.promote("--accept", "acls,users")
    assert (may_write("payroll"), may_write("payments"), may_write("news")) == (False, False, True)


def test_a_wildcard_is_withheld_for_a_denial_on_a_topic_of_another_mirror(secure):
    create(secure.source, "news")
    secure.source.apus("acl", "add", "--allow-principal", "User:*", "--operation", "write", "--topic", "*")
    secure.source.apus("acl", "add", "--deny-principal", "RedpandaRole:contractors", "--operation", "all", "--topic", "payroll")
    wait_for_gaps(secure.create("news", "--source-config", secure.source.command_config(), "--acls"), "withheld")
    wait_until(lambda: "Withheld:*" in secure.copy.apus("acl", "list").stdout, "the ACLs follow")
    assert "User:*" not in secure.copy.apus("acl", "list").stdout


def test_a_denial_after_a_partial_promotion_stops_the_next(secure):
    for topic in "news", "payroll":
        create(secure.source, topic)
    secure.source.apus("acl", "add", "--allow-principal", "User:*", "--operation", "write", "--topic", "*")
    secure.create(".*", "--source-config", secure.source.command_config(), "--acls").promote("news")
    secure.source.apus("acl", "add", "--deny-principal", "RedpandaRole:contractors", "--operation", "all", "--topic", "payroll")
    wait_for_gaps(secure, "admit users here whom the source denies")
    assert "--accept acls" in secure.promote(check=False).stderr


def test_the_preview_names_missing_rights_and_a_denied_group_stops_no_other(secure):
    source = secure.source
    for topic, rights in {"t": ["read", "describe_configs"], "closed": ["describe"], "other": ["describe"]}.items():
        create(source, topic)
        source.apus("acl", "add", "--allow-principal", "User:alice", *(f"--operation={each}" for each in rights), "--topic", topic)
    source.apus("acl", "add", "--allow-principal", "User:alice", "--operation", "describe", "--cluster", "--group", "open")
    write(source, "t", "ab")
    for group in "open", "hidden":
        commit(source, group, "t", 1)
    login = ["--source-config", source.command_config("alice")]
    done = secure.run("create", "--source", source.bootstrap, "--topics", "t|closed", *login, "--acls", "--preview", check=False)
    text = " ".join(done.stdout.split())
    for line in [
        "records copied t: 1 partition", "records excluded other",
        "closed: the mirror's user lacks READ; the mirror's user lacks DESCRIBE_CONFIGS",
        "copied open", "blocked hidden: the mirror's user lacks DESCRIBE", "acls copied ALLOW User:alice",
        "DESCRIBE_CONFIGS on the source cluster",
    ]:
        assert line in text
    assert done.returncode == 2 and secure.copy.apus("topic", "list").stdout == "" and "alice" not in secure.copy.apus("acl", "list").stdout
    secure.create("t", *login, "--acls")
    assert "DESCRIBE on the groups hidden" in secure.promote(check=False).stderr
    secure.promote("--accept", "consumer-offsets,quotas")
    assert committed(secure.copy, "open", "t").offset == 1
