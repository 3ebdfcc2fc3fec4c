"""`--json` of commands for groups and topics that show what they set, or would."""

import json

from Harness.apus_process import apus


def test_offsets_that_are_set(broker, topic):
    at = ("--bootstrap", broker.address)
    apus("topic", "create", topic, "--partitions", 1, *at)
    apus("produce", topic, *at, input="one\ntwo\n")
    command = ("group", "reset-offsets", topic, "--topic", topic, "--json", *at)
    entry = {"topic": topic, "partition": 0, "from": None, "to": 2, "outcome": "planned", "error": None}
    assert json.loads(apus(*command, "--to-latest", "--dry-run").stdout) == [entry]
    assert json.loads(apus(*command, "--to-latest").stdout) == [{**entry, "outcome": "set"}]
    assert json.loads(apus(*command, "--to-earliest").stdout) == [{**entry, "from": 2, "to": 0, "outcome": "set"}]


def test_what_a_shorter_retention_would_delete(broker, topic):
    at = ("--bootstrap", broker.address)
    apus("topic", "create", topic, "--partitions", 1, *at)
    apus("produce", topic, *at, input="one\ntwo\n")
    found = json.loads(apus("topic", "alter", topic, "--config", "retention.bytes=0", "--dry-run", "--json", *at).stdout)
    assert (found["topic"], found["retentionBytes"], found["records"]) == (topic, 0, 2)
    partition = found["partitions"][0]
    assert (partition["startOffset"], partition["endOffset"], partition["keptFrom"], partition["records"]) == (0, 2, 2, 2)
