"""Log directories and a bucket of commit 6e3d95bb open whole. `third_release.py` writes them."""

import json
import subprocess

import pytest
from confluent_kafka import ShareConsumer

import third_release as old
from Harness.apus_process import apus
from Harness.mirror import Mirror
from Harness.tiering import EARLIEST, EARLIEST_LOCAL, offset
from Harness.waiting import wait_until
from test_strays import at_offsets, records
from Tests.Mirrors import sites
from Tests.Schemas.serializers import FORMATS, serde
from Tests.Shares.share_queue import ACCEPT, EXPLICIT, REJECT, deliveries, take
from token_logins import token_config


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    path = tmp_path_factory.mktemp("third-release")
    subprocess.run(["tar", "-xf", old.ARCHIVE, "-C", path], check=True)
    return path


@pytest.fixture(scope="module")
def state(directory):
    return json.loads((directory / "state.json").read_text())


@pytest.fixture(scope="module")
def opened(directory):
    assert list(directory.glob("main/node-1/__cluster_metadata-0/*.checkpoint"))
    cluster = old.main_on(directory)
    # It is degraded, because its mirror's source is not running.
    with cluster.nodes[1]:
        yield cluster
        assert cluster.nodes[1].stop() == 0
        assert not [line for line in cluster.nodes[1].log if any(word in line for word in ("corrupt", "stray", "offline"))]


def test_a_tiered_topic_is_read_from_its_bucket_and_uploads_again(opened):
    node = opened.nodes[1]
    assert [path.name for path in node.data.glob("tiered-0/*.log*")] == [f"{old.FIRST_LOCAL:020}.log"]
    assert records(node, "tiered") == at_offsets(old.TIERED)
    assert [offset(node, "tiered", query) for query in (EARLIEST, old.FIRST_TIMESTAMP + 40, EARLIEST_LOCAL)] == [0, 40, old.FIRST_LOCAL]
    old.append_tiered(opened, len(old.TIERED))
    assert records(node, "tiered") == at_offsets(old.TIERED * 2)


def test_a_queue_delivers_only_its_released_and_unread_records(opened):
    def lag():
        return [row["lag"] for row in json.loads(opened.apus("group", "describe", "jobs", "--json").stdout)["offsets"]]

    expected, last = [(at, 2) for at in old.RELEASED] + [(at, 1) for at in old.UNREAD], old.UNREAD[-1]
    wait_until(lambda: lag() == [len(expected)], "the lag counts the unfinished records")
    with ShareConsumer(sites.client(opened) | EXPLICIT | {"group.id": "jobs"}) as worker:
        worker.subscribe(["jobs"])
        taken = take(worker, len(expected), lambda message: REJECT if message.offset() == last else ACCEPT)
    assert deliveries(taken) == expected
    assert all(each.value().decode() == old.JOBS[each.offset()] for each in taken)
    wait_until(lambda: lag() == [0], "the queue is empty")
    assert sites.values(opened, "dlq.jobs") == [old.JOBS[at] for at in (*old.REJECTED, last)]


def test_a_mirror_resumes_copying(opened, directory):
    assert sites.values(opened, "mirrored") == old.COPIED
    assert sites.committed(opened, "billing", "mirrored").offset == old.COPIED_OFFSET
    assert sites.configs(opened, "mirrored")["max.message.bytes"] == "54321"
    assert "read-only copy of mirror 'm'" in opened.apus("produce", "mirrored", input="local\n", check=False).stderr
    with old.source_on(directory) as source:
        mirror = Mirror(source, opened)
        # The source has a new port in every run.
        mirror.run("alter", "--source", source.bootstrap)
        sites.assert_copied(mirror, "mirrored")
        wait_until(lambda: sites.committed(opened, "billing", "mirrored").offset == old.NOT_COPIED_OFFSET, "the group offset follows")
        mirror.promote()
    sites.write(opened, "mirrored", ["local"])
    assert records(opened.nodes[1], "mirrored") == at_offsets([*old.COPIED, *old.NOT_COPIED, "local"])


def test_schemas_keep_their_ids_and_decode_their_records(opened, state):
    assert old.schemas(opened) == state["schemas"]
    for topic in FORMATS:
        printed = opened.apus("consume", topic, "--from-beginning", "--exit-at-end", "--schema-registry", opened.registry).stdout
        for revision, (*_, value), line in zip(old.REVISIONS, sites.read(opened, topic), printed.splitlines(), strict=True):
            client = serde(topic, opened.registry, revision=revision)
            assert client.read(topic, value) == client.order(revision)
            assert client.write(topic, revision)[0] == value, "a known schema keeps its ID"
            assert json.loads(line)["customer"] == {"name": f"Zoë {revision}"}
    value, _ = serde("AVRO", opened.registry, revision=len(old.REVISIONS)).write("AVRO", 0)
    gap = int.from_bytes(value[1:5]) - max(each["id"] for each in state["schemas"])
    assert 100_000 < gap < 1_100_000, "a cluster with mirrored topics skips the IDs that their source may have given out"


def test_a_delegation_token_logs_in_as_its_owner(opened, state, tmp_path):
    assert old.as_alice(opened, "token", "list", "--show-hmac") == [state["token"]]
    login = ["--bootstrap", opened.nodes[1].sasl_address, "--command-config", token_config(tmp_path, state["token"])]
    assert apus("consume", "jobs", "--from-beginning", "--exit-at-end", *login).stdout.split() == old.JOBS
    assert "not authorized" in apus("topic", "create", "other", *login, check=False).stderr
