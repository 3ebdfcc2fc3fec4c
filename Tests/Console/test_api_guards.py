"""What the console's API must not show or do."""

import json

import pytest

from console_http import basic, https_settings, request
from Harness.secure_cluster import SecureCluster
from Harness.waiting import wait_until


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = https_settings() | {"console.writes.enable": "true", "console.history.interval.ms": 500, "offsets.topic.num.partitions": 1}
    with SecureCluster(tmp_path_factory.mktemp("guards"), settings=settings) as cluster:
        for topic in ("orders", "salaries"):
            cluster.apus("topic", "create", topic)
            cluster.apus("produce", topic, input="record\n" * 10)
        yield cluster


def call(cluster, path, body=None, user="admin", status=200):
    response = request(cluster, f"/api/{path}", basic(user) | {"X-Apus-Console": "1"}, body)
    assert response.status == status, response.text
    return json.loads(response.text)


def test_hidden_topics_stay_out_of_lags_and_rates(cluster):
    cluster.apus("acl", "add", "--allow-principal", "User:alice", "--consumer", "--topic", "orders", "--group", "billing")

    def plotted(user):
        return [point["lag"] for point in call(cluster, "history?group=billing", user=user)["points"][-1:]]

    for topic, lag, shown in (("orders", 10, 10), ("salaries", 20, None)):
        cluster.apus("group", "reset-offsets", "billing", "--topic", topic, "--to-earliest")
        wait_until(lambda lag=lag: plotted("admin") == [lag], "the sample", 30)
        assert plotted("alice") == [shown]
        assert [(row["lag"], row["topics"]) for row in call(cluster, "lag", user="alice")["rows"]] == [(10, ["orders"])]
    assert [row["topic"] for row in call(cluster, "usage", user="alice")["rows"]] == ["orders"]
    for path in ("history", "history?topic=salaries", "history?group=payroll", "clients", "disks", "search?topic=salaries"):
        call(cluster, path, user="alice", status=403)


def test_a_stale_preview_changes_nothing(cluster):
    def previewed(action, body):
        return action, body | call(cluster, f"preview/{action}", body)["pinned"]

    cluster.apus("group", "reset-offsets", "audit", "--topic", "orders", "--to-offset", 1)
    reset = previewed("groups/reset-offsets", {"name": "audit", "to": "offset", "value": 5})
    cluster.apus("group", "reset-offsets", "audit", "--to-offset", 9)
    assert "since the preview" in call(cluster, *reset, status=409)["error"]
    assert call(cluster, "group?id=audit")["offsets"][0]["committed"] == 9

    changes = [previewed(f"topics/{action}", {"name": "salaries"}) for action in ("empty", "delete")]
    changes.append(previewed("groups/reset-offsets", {"name": "audit", "topic": "salaries", "to": "latest"}))
    cluster.apus("topic", "delete", "salaries")
    cluster.apus("topic", "create", "salaries")
    cluster.apus("produce", "salaries", input="new\n" * 20)
    for change in changes:
        assert "since the preview" in call(cluster, *change, status=409)["error"]
    assert call(cluster, "search?topic=salaries")["total"] == 20
