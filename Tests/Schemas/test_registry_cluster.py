"""The registry through failures, beside another registry, on a mirror, and with security."""

import itertools
import json
import re
import struct
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest
import requests
from confluent_kafka import Producer

from Harness.cluster import STEADY, Cluster
from Harness.mirror import Mirror
from Harness.raw import Connection, header, string
from Harness.registry import with_registry
from Harness.secure_cluster import USERS, SecureCluster, jaas, password_of
from Harness.waiting import wait_until
from serializers import FORMATS, serde

# The client backs off for seconds on a dead URL before it tries the next one, in every request.
IMPATIENT = {"retries.wait.ms": 10}


def register(url, subject, name="A", **more):
    schema = json.dumps({"type": "fixed", "name": name, "size": 1})
    return requests.post(f"{url}/subjects/{subject}/versions", json={"schema": schema}, timeout=60, **more)


def get(url, path, **more):
    return requests.get(url + path, timeout=60, **more).json()


def names(url):
    return {each["id"]: json.loads(each["schema"])["name"] for each in get(url, "/schemas?limit=-1")}


def test_serializers_work_through_a_kill_of_each_node(tmp_path):
    with with_registry(Cluster(tmp_path)) as cluster:
        producer, written = Producer({"bootstrap.servers": cluster.bootstrap}), []
        for topic in FORMATS:
            cluster.apus("topic", "create", topic, "--partitions", 1)
        for node in range(4):
            if node:
                cluster.nodes[node].kill()
            for topic in FORMATS:
                each = serde(topic, cluster.registry, revision=node, client_settings=IMPATIENT)
                value, _ = each.write(topic, node)
                producer.produce(topic, value)
                written.append((topic, node, value))
            for topic, revision, value in written:
                each = serde(topic, cluster.registry, revision=revision, client_settings=IMPATIENT)
                assert each.read(topic, value) == each.order(revision)
            assert producer.flush(60) == 0
            for topic in FORMATS:
                done = cluster.apus("consume", topic, "--from-beginning", "--count", node + 1, "--schema-registry", cluster.registry)
                assert [json.loads(line)["customer"]["name"] for line in done.stdout.splitlines()] == [f"Zoë {n}" for n in range(node + 1)]
            if node:
                cluster.start(node)
        for node, topic in itertools.product(cluster.nodes.values(), FORMATS):
            assert get(node.registry, f"/subjects/{topic}-value/versions") == [1, 2, 3, 4]


def test_concurrent_registrations_get_distinct_ids_and_are_never_lost(tmp_path):
    acknowledged, numbers, stop = [], itertools.count(), threading.Event()

    def work(url):
        while not stop.wait(0.02):
            name = f"N{next(numbers)}"
            with suppress(requests.RequestException):
                if (response := register(url, name, name)).ok:
                    acknowledged.append((response.json()["id"], name))

    def progress():
        target = len(acknowledged) + 20
        wait_until(lambda: len(acknowledged) >= target, "registrations succeed", 90)

    with with_registry(Cluster(tmp_path)) as cluster, ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work, node.registry) for node in [*cluster.nodes.values()] * 2]
        try:
            progress()
            leader = cluster.nodes[cluster.leader("_schemas", 0)]
            leader.pause()
            progress()
            leader.resume()
            cluster.wait_healthy()
            for number, node in cluster.nodes.items():
                node.kill()
                progress()
                cluster.start(number)
        finally:
            stop.set()
            cluster.end()
        for worker in workers:
            worker.result()
        cluster.start()
        assert len(dict(acknowledged)) == len(acknowledged)
        for node, (number, name) in zip(itertools.cycle(cluster.nodes.values()), acknowledged):
            assert json.loads(get(node.registry, f"/schemas/ids/{number}")["schema"])["name"] == name


def test_every_node_sees_a_write_at_once_and_the_last_one_still_serves_it(tmp_path):
    with with_registry(Cluster(tmp_path, settings=STEADY)) as cluster:
        for number, (writer, reader) in enumerate(itertools.permutations(cluster.nodes.values(), 2), 1):
            assert register(writer.registry, number, f"N{number}").json()["id"] == number
            assert names(reader.registry)[number] == f"N{number}"
        for node in set(cluster.nodes.values()) - {reader}:
            node.kill()
        assert register(reader.registry, 1, "N1").json()["id"] == 1
        assert register(reader.registry, "new", "New").status_code == 500


def test_it_reads_another_registrys_records_and_writes_only_after_that_one_stops(site):
    site.apus("topic", "create", "_schemas", "--partitions", 1)
    value = {"subject": "old", "version": 3, "id": 41, "schema": '{"type":"fixed","name":"Old","size":1}', "deleted": False}
    lines = f"garbage\t\n{json.dumps({'keytype': 'SCHEMA', 'subject': 'old', 'version': 3, 'magic': 1})}\t{json.dumps(value)}\n"
    subprocess.run(["kcat", "-PZ", "-b", site.bootstrap, "-t", "_schemas", "-K", "\t"], input=lines, text=True, check=True)
    assert "cleanup.policy=compact" in register(site.registry, "new").text
    site.apus("topic", "alter", "_schemas", "--config", "cleanup.policy=compact")
    site.apus("consume", "_schemas", "--group", "creates-the-coordinator", "--from-beginning", "--count", 1)
    with Connection(site.nodes[1]) as other:
        group = string("schema-registry")
        other.send(header(11, 0) + group + struct.pack(">ih", 120_000, 0) + string("sr") + struct.pack(">i", 1) + string("v0") + bytes(4))
        _, joined = other.receive()
        assert joined[:2] == bytes(2)
        assert "Another schema registry is active in group 'schema-registry'" in register(site.registry, "new").text
        key = json.dumps({"keytype": "SCHEMA", "subject": "gone", "version": 1, "magic": 1})
        for line in f"{key}\t{json.dumps({'id': 7, 'schema': json.dumps('int'), 'deleted': True})}\n", f"{key}\t\n":
            subprocess.run(["kcat", "-PZ", "-b", site.bootstrap, "-t", "_schemas", "-K", "\t"], input=line, text=True, check=True)
        assert get(site.registry, "/subjects?deleted=true") == ["old"], "that registry may delete permanently"
        assert register(site.registry, "old", "Old").json()["id"] == 41
        other.send(header(13, 0) + group + joined[10 : 12 + int.from_bytes(joined[10:12])])
        assert other.receive()[1] == bytes(2)
    assert register(site.registry, "new").json()["id"] == 42


def test_a_mirror_keeps_schemas_and_ids(site, tmp_path):
    register(site.registry, "a")
    with with_registry(Cluster(tmp_path / "copy", 1, STEADY)) as copy:
        assert names(copy.registry) == {}
        mirror = Mirror(site, copy).create("_schemas")
        register(site.registry, "b", "B")
        wait_until(lambda: names(copy.registry) == {1: "A", 2: "B"}, "the schemas arrive")
        rejected = register(copy.registry, "c", "C").json()
        assert rejected["error_code"] == 42205 and "mirror" in rejected["message"]
        mirror.promote()
        assert 100_002 < register(copy.registry, "c", "C").json()["id"] < 1_100_000, "the IDs that the source may use next are skipped"


def test_a_deleted_topic_is_restored_from_a_running_broker(site):
    register(site.registry, "a")
    site.apus("topic", "delete", "_schemas", "--yes")
    assert "_schemas was deleted" in register(site.registry, "b", "B").text
    site.apus("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
    assert "has lost schemas" in register(site.registry, "b", "B").text
    wait_until(lambda: "the schema registry fails" in site.apus("cluster", "status", check=False).stdout, "the status names it", 60)
    (saved,) = get(site.registry, "/schemas?deleted=true&limit=-1")
    key = {"keytype": "SCHEMA", "subject": "a", "version": 1, "magic": 1}
    site.apus("produce", "_schemas", "--json", input=json.dumps({"key": key, "payload": saved}))
    register(site.registry, "b", "B")
    site.apus("topic", "alter", "_schemas", "--partitions", 2)
    site.end()
    assert names(site.start().registry) == {1: "A", 100_002: "B"}, "the backup may have lacked the last IDs"


def doctor(cluster):
    return " ".join(cluster.apus("doctor", check=False).stdout.split())


def test_schemas_that_are_newer_than_the_backup_survive_a_restart(site):
    register(site.registry, "a")
    backup = site.apus("consume", "_schemas", "--from-beginning", "--exit-at-end", "--json", "--no-schema").stdout
    register(site.registry, "b", "B")
    site.apus("schema", "config", "--compatibility", "FULL", "--schema-registry", site.registry)
    site.apus("topic", "delete", "_schemas", "--yes")
    site.apus("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
    site.apus("produce", "_schemas", "--json", "--no-schema", input=backup)
    wait_until(lambda: "saved a copy" in doctor(site), "the copy is reported", 60)
    site.end()
    assert register(site.start().registry, "c", "C").json()["id"] == 100_003
    (copy,) = site.nodes[1].data.glob("lost-schemas-*.json")
    wait_until(lambda: f"subject 'b' and others; a broker saved a copy in {copy}" in doctor(site), "the report outlasts both", 60)
    site.apus("produce", "_schemas", "--json", "--no-schema", input=copy.read_text())
    assert names(site.registry) == {1: "A", 2: "B", 100_003: "C"} and get(site.registry, "/config")["compatibilityLevel"] == "FULL"
    wait_until(lambda: not copy.exists() and " _schemas" not in doctor(site), "the copy and its report end", 60)


def test_a_new_cluster_uses_no_id_that_the_source_of_its_backup_may_have_used(site, tmp_path):
    register(site.registry, "a")
    backup = site.apus("consume", "_schemas", "--from-beginning", "--exit-at-end", "--json", "--no-schema").stdout
    with with_registry(Cluster(tmp_path / "new", 1, STEADY)) as new:
        new.apus("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
        for is_first in True, False:
            assert ("skips at least" in new.apus("produce", "_schemas", "--json", "--no-schema", input=backup).stderr) == is_first
        assert register(new.registry, "b", "B").json()["id"] > 100_001 and names(new.registry)[1] == "A"


def test_the_copy_keeps_newer_deletions_and_settings(site):
    for name in "ABD":
        register(site.registry, name, name)
    backup = site.apus("consume", "_schemas", "--from-beginning", "--exit-at-end", "--json", "--no-schema").stdout
    register(site.registry, "C", "C")
    for path in "B", "C", "C?permanent=true", "D", "D?permanent=true":
        requests.delete(f"{site.registry}/subjects/{path}", timeout=60).raise_for_status()
    site.apus("schema", "config", "A", "--mode", "READONLY", "--schema-registry", site.registry)
    site.apus("topic", "delete", "_schemas", "--yes")
    site.apus("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
    site.apus("produce", "_schemas", "--json", "--no-schema", input=backup)
    wait_until(lambda: "lacks the deletion of version 1 of subject 'B' and others" in doctor(site), "they are reported", 60)
    (copy,) = site.nodes[1].data.glob("lost-schemas-*.json")
    refused = site.apus("produce", "_schemas", "--json", "--no-schema", input=copy.read_text(), check=False)
    assert "lacks, such as version 1 of subject 'D'" in refused.stderr
    for path in "D", "D?permanent=true":
        requests.delete(f"{site.registry}/subjects/{path}", timeout=60).raise_for_status()
    site.apus("produce", "_schemas", "--json", "--no-schema", input=copy.read_text())
    site.end()
    assert get(site.start().registry, "/subjects") == ["A"] and get(site.registry, "/mode/A")["mode"] == "READONLY"
    wait_until(lambda: not copy.exists(), "the copy is removed", 60)
    assert " _schemas" not in doctor(site), "a permanent deletion is no loss"


def test_deleting_the_copy_gives_its_schemas_up(site):
    register(site.registry, "a")
    site.apus("topic", "delete", "_schemas", "--yes")
    wait_until(lambda: "saved a copy" in doctor(site), "the copy is reported", 60)
    site.end()
    (copy,) = site.nodes[1].data.glob("lost-schemas-*.json")
    copy.write_text("damaged")
    site.nodes[1].start()
    wait_until(lambda: f"has lost schemas; a broker saved a copy in {copy}" in doctor(site), "a damaged copy is kept", 60)
    copy.unlink()
    wait_until(lambda: "saved a copy" not in doctor(site), "the report ends", 60)


def test_a_lost_topic_never_restarts_the_ids(site):
    used = [register(site.registry, name, name).json()["id"] for name in "AB"]
    for name in "CD":
        site.apus("topic", "delete", "_schemas", "--yes")
        site.end()
        site.nodes[1].start()
        wait_until(lambda: "_schemas has lost all" in doctor(site), "the loss is reported", 60)
        assert "Restore it, or give them up" in register(site.registry, name, name).text
        site.apus("schema", "config", "--mode", "READWRITE", "--schema-registry", site.registry)
        used.append(register(site.registry, name, name).json()["id"])
    assert used == [1, 2, 100_003, 200_004]


def test_a_late_restore_replaces_no_newer_schema(site):
    def add(subject, field, kind="long", **more):
        schema = json.dumps({"type": "record", "name": subject[0].upper(), "fields": [{"name": field, "type": kind}]})
        requests.post(f"{site.registry}/subjects/{subject}/versions", json={"schema": schema, **more}, timeout=60).raise_for_status()

    def consume(topic, *options):
        return site.apus("consume", topic, "--from-beginning", "--exit-at-end", *options).stdout

    add("money", "cents")
    add("o-value", "m", "M", references=[{"name": "M", "subject": "money", "version": 1}])
    add("gone", "old")
    for query in "", "?permanent=true":
        requests.delete(f"{site.registry}/subjects/gone{query}", timeout=60).raise_for_status()
    requests.put(f"{site.registry}/config", json={"compatibility": "NONE"}, timeout=60)
    site.apus("produce", "o", "--schema-registry", site.registry, input='{"m":{"cents":5}}')
    backup, old_guid = consume("_schemas", "--json"), get(site.registry, "/schemas/ids/2")["guid"]
    site.apus("produce", "_schemas", "--json", input=backup)
    site.apus("topic", "delete", "_schemas", "--yes")
    site.end()
    site.nodes[1].start()
    site.apus("schema", "config", "--mode", "READWRITE", "--compatibility", "FULL", "--schema-registry", site.registry)
    add("money", "dollars")
    add("gone", "new")
    before = consume("_schemas")
    clash = {"key": {"keytype": "SCHEMA", "subject": "x", "version": 1, "magic": 1}, "payload": {"id": 100_004, "schema": '"int"'}}
    for lines, cause in (
        (backup, "replace version 1 of subject 'money', change the global settings"),
        (next(line for line in backup.splitlines() if "DELETE_SUBJECT" in line), "would delete version 1 of subject 'gone'"),
        (json.dumps(clash), "would give the ID 100004"),
        (backup.splitlines()[1], "refer to the newer version 1 of subject 'money'"),
        ('{"payload": "x"}', "needs a key"),
    ):
        refused = site.apus("produce", "_schemas", "--json", input=lines, check=False)
        assert refused.returncode == 1 and cause in refused.stderr and consume("_schemas") == before
    (program,) = re.findall(r"'(def rename.*?)'", (Path(__file__).parents[2] / "Docs/schemas.md").read_text(), re.DOTALL)
    site.apus("produce", "_schemas", "--json", input=subprocess.check_output(["jq", "-c", program], input=backup, text=True))
    assert get(site.registry, "/subjects") == ["gone", "money", "money-old", "o-value-old"]
    assert json.loads(consume("o", "--schema-registry", site.registry)) == {"m": {"cents": 5}}
    assert "cents" not in get(site.registry, "/subjects/money/versions/latest")["schema"]
    assert get(site.registry, "/schemas/ids/2?subject=o-value")["references"][0]["subject"] == "money-old"
    # The same text now means another schema, so a record with the old GUID must not find it.
    for subject in "o-value", "other":
        add(subject, "m", "M", references=[{"name": "M", "subject": "money", "version": 1}])
    new, other = (get(site.registry, f"/subjects/{subject}/versions/1") for subject in ("o-value", "other"))
    assert new["id"] == other["id"] and requests.get(f"{site.registry}/schemas/guids/{old_guid}", timeout=60).status_code == 404
    key = {"keytype": "SCHEMA", "subject": "other", "version": 1, "magic": 1}
    site.apus("produce", "_schemas", "--json", input=json.dumps({"key": key, "payload": other}))
    assert get(site.registry, "/subjects/other/versions/1")["guid"] == new["guid"], "a backup from the REST API keeps it"


def test_doctor_names_a_skipped_record_until_it_is_replaced(site):
    register(site.registry, "a")
    key = {"keytype": "SCHEMA", "subject": "b", "version": 1, "magic": 1}
    producer = Producer({"bootstrap.servers": site.bootstrap, "client.id": "apus-schema-restore"})
    producer.produce("_schemas", json.dumps({"id": 1, "schema": '"int"'}), json.dumps(key, separators=(",", ":")))
    assert producer.flush(60) == 0
    wait_until(lambda: "skips offset 1 of _schemas: version 1 of subject 'b' has ID 1" in doctor(site), "it is reported", 60)
    site.apus("produce", "_schemas", "--json", input=json.dumps({"key": key, "payload": {"id": 2, "schema": '"int"'}}))
    wait_until(lambda: "skips" not in doctor(site), "the report ends", 60)
    assert get(site.registry, "/subjects") == ["a", "b"]
    producer.produce("_schemas", json.dumps({"id": 3, "schema": '"long"'}), json.dumps(key))
    assert producer.flush(60) == 0
    wait_until(lambda: "ID 2 was overwritten" in doctor(site), "that is reported too", 60)


@pytest.mark.parametrize("is_idempotent", [False, True])
def test_another_producer_cannot_overwrite_a_schema(site, is_idempotent):
    def write(subject, *values):
        """Each is a batch, and all are in flight together."""
        errors, key = [], json.dumps({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1})
        for value in values:
            producer.produce("_schemas", value and json.dumps(value), key, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0
        return [error and error.name() for error in errors]

    producer = Producer({"bootstrap.servers": site.bootstrap, "batch.num.messages": 1, "enable.idempotence": is_idempotent})
    register(site.registry, "a")
    for value in {"id": 2, "schema": '"int"'}, {"id": 1, "schema": '"int"'}, "no object", None:
        assert write("a", value) == ["INVALID_RECORD"]
    assert names(site.registry) == {1: "A"} and "it would replace version 1 of subject 'a'" in site.log_text()
    first = {"id": 2, "schema": '"int"'}
    assert write("b", first, first | {"deleted": True}, None, {"id": 200_000, "schema": '"long"'}) == [None] * 4
    assert get(site.registry, "/subjects/b/versions/1")["id"] == 200_000
    assert write("c", {"id": 3, "schema": '"B"', "references": [{"name": "B", "subject": "b", "version": 1}]}) == ["INVALID_RECORD"]


def test_an_old_backup_deletes_no_newer_schema_and_a_transaction_writes_none(site):
    def kcat(*options, **more):
        command = ["kcat", "-b", site.bootstrap, "-t", "_schemas", "-K", "\t", "-X", "batch.num.messages=1", *options]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, **more)

    register(site.registry, "a")
    for query in "", "?permanent=true":
        requests.delete(f"{site.registry}/subjects/a{query}", timeout=60).raise_for_status()
    backup = kcat("-C", "-e").stdout
    assert register(site.registry, "a", "B").json()["id"] == 2
    assert kcat("-P", "-Z", input=backup).returncode == 1 and "it would permanently delete version 1 of subject 'a'" in site.log_text()
    key = json.dumps({"keytype": "SCHEMA", "subject": "b", "version": 1, "magic": 1})
    in_transaction = ["-X", "transactional.id=t", "-X", "client.id=apus-schema-restore"]
    for number, options, cause in (2, [], "give the ID 2"), (3, in_transaction, "be part of a transaction"):
        assert kcat("-P", *options, input=f"{key}\t{json.dumps({'id': number, 'schema': json.dumps('int')})}\n").returncode == 1
        assert f"it would {cause}" in site.log_text()
    assert [each["id"] for each in get(site.registry, "/schemas")] == [2]


def test_a_restored_reference_to_a_lost_version_never_means_a_newer_one(site):
    def add(subject, *fields, **more):
        schema = json.dumps({"type": "record", "name": subject[0].upper(), "fields": [{"name": n, "type": t} for n, t in fields]})
        requests.post(f"{site.registry}/subjects/{subject}/versions", json={"schema": schema, **more}, timeout=60).raise_for_status()

    def consume(topic, *options):
        return site.apus("consume", topic, "--from-beginning", "--exit-at-end", *options)

    add("money", ("price", "long"), ("count", "long"))
    add("o-value", ("m", "M"), references=[{"name": "M", "subject": "money", "version": 1}])
    site.apus("produce", "o", "--schema-registry", site.registry, input='{"m":{"price":100,"count":2}}')
    money, order = consume("_schemas", "--json").stdout.splitlines()
    site.apus("topic", "delete", "_schemas", "--yes")
    site.end()
    site.nodes[1].start()
    site.apus("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
    site.apus("produce", "_schemas", "--json", input=order)
    key = {"keytype": "SCHEMA", "subject": "money", "version": 1, "magic": 1}
    newer = json.dumps({"key": key, "payload": {"id": 200_000, "schema": '"int"'}})
    assert "refer to the newer" in site.apus("produce", "_schemas", "--json", input=newer, check=False).stderr
    add("money", ("count", "long"), ("price", "long"))
    assert get(site.registry, "/subjects/money/versions") == [2]
    assert "cannot decode" in consume("o", "--schema-registry", site.registry, "--json").stderr
    wait_until(lambda: "refers to version 1 of subject 'money', which is missing" in doctor(site), "it is reported", 60)
    site.apus("produce", "_schemas", "--json", input=money)
    assert json.loads(consume("o", "--schema-registry", site.registry).stdout) == {"m": {"price": 100, "count": 2}}


def test_of_two_producers_that_race_for_a_version_one_is_rejected(site):
    register(site.registry, "a")
    producers = [Producer({"bootstrap.servers": site.bootstrap, "linger.ms": 0}) for _ in range(2)]
    for version in range(1, 21):
        results, key = {}, json.dumps({"keytype": "SCHEMA", "subject": "b", "version": version, "magic": 1})
        for number, producer in enumerate(producers, 2 * version):
            value = json.dumps({"id": number, "schema": json.dumps({"type": "fixed", "name": "B", "size": number})})
            producer.produce("_schemas", value, key, on_delivery=lambda error, _, n=number, to=results: to.update({n: error}))
        assert [producer.flush(60) for producer in producers] == [0, 0]
        assert [error.name() for error in results.values() if error] == ["INVALID_RECORD"]
        assert results[get(site.registry, f"/subjects/b/versions/{version}")["id"]] is None


def test_another_producer_restores_a_deleted_topic_beside_running_brokers(site):
    register(site.registry, "a")
    backup = site.apus("consume", "_schemas", "--from-beginning", "--exit-at-end", "--format", "%k\t%s\n").stdout
    site.apus("topic", "delete", "_schemas", "--yes")
    site.apus("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
    assert "has lost schemas" in register(site.registry, "b", "B").text
    subprocess.run(["kcat", "-P", "-b", site.bootstrap, "-t", "_schemas", "-K", "\t"], input=backup, text=True, check=True, timeout=60)
    assert register(site.registry, "b", "B").ok and names(site.registry) == {1: "A", 100_002: "B"}


def test_retention_deletes_no_schema(tmp_path):
    settings = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0, "log.retention.ms": 1}
    with with_registry(Cluster(tmp_path, 1, STEADY | settings)) as site:
        register(site.registry, "a")
        site.apus("topic", "alter", "_schemas", "--config", "cleanup.policy=delete")
        site.apus("topic", "create", "t")
        site.apus("produce", "t", input="a")
        wait_until(lambda: not site.apus("consume", "t", "--from-beginning", "--exit-at-end").stdout, "retention has run", 60)
        site.end()
        assert names(site.start().registry) == {1: "A"}


def test_a_broker_needs_only_cluster_action(tmp_path):
    login = {f"listener.name.{name}.plain.sasl.jaas.config": jaas("PLAIN", "bob", users=USERS) for name in ("client", "controller")}
    cluster = with_registry(SecureCluster(tmp_path, 2, STEADY, {2: login}, protocol="SASL_PLAINTEXT"))
    for node in cluster.nodes.values():
        node.settings["controller.quorum.voters"] = cluster.voters.split(",")[0]
    broker = cluster.nodes.pop(2)
    broker.settings |= {"process.roles": "broker", "listeners": broker.settings["listeners"].split(",")[0]}
    del cluster.nodes[1].settings["schema.registry.listener"]
    with cluster:
        cluster.apus("acl", "add", "--allow-principal", "User:bob", "--operation", "cluster-action", "--cluster")
        cluster.nodes[2] = broker
        cluster.start(2)
        assert register(broker.registry, "a", auth=("admin", password_of("admin"))).json()["id"] == 1
        assert "cannot note" not in cluster.log_text()
        for user, name in ("alice", "apus-schema-registry"), ("bob", "other"):
            errors, producer = [], Producer(cluster.librdkafka(user) | {"client.id": name})
            producer.produce("_schemas", key="k", on_delivery=lambda error, _, errors=errors: errors.append(error.name()))
            assert producer.flush(60) == 0 and errors == ["TOPIC_AUTHORIZATION_FAILED"]


def test_an_emptied_topic_does_not_restart_the_ids(site):
    register(site.registry, "a")
    site.apus("topic", "alter", "_schemas", "--config", "cleanup.policy=delete")
    site.apus("topic", "delete-records", "_schemas", "--all")
    site.apus("topic", "alter", "_schemas", "--config", "cleanup.policy=compact")
    wait_until(lambda: "has lost schemas" in site.log_text(), "a warning")
    assert names(site.registry) == {1: "A"}
    site.end()
    assert register(site.start().registry, "b", "B").json()["id"] == 2


def test_tls_users_and_acls(tmp_path):
    with with_registry(SecureCluster(tmp_path, settings=STEADY | {"http.ssl.enable": "true"})) as cluster:
        url, authority = cluster.registry, str(cluster.authority.certificate)
        alice, bob = ({"auth": (user, password_of(user)), "verify": authority} for user in ("alice", "bob"))
        with pytest.raises(requests.ConnectionError):
            get(url.replace("https", "http"), "/subjects")
        for login in None, ("alice", "wrong"):
            assert get(url, "/subjects", auth=login, verify=authority)["error_code"] == 401
        assert register(url, "orders-value", **alice).json()["error_code"] == 40301
        cluster.apus("acl", "add", "--allow-principal", "User:alice", "--operation", "write", "--topic", "orders")
        wait_until(lambda: register(url, "orders-value", **alice).ok, "the ACL applies")
        assert register(url, "orders-key", headers={"Origin": "https://example.com"}, **alice).status_code == 403
        assert get(url, "/subjects", **bob) == [] and "schema" not in get(url, "/schemas/ids/1", **bob)
        assert cluster.apus("schema", "list", "--schema-registry", url, user="alice").stdout == "orders-value\n"
        for command, permission in ("delete orders-value --yes", "DELETE"), ("config --compatibility none", "ALTER"):
            assert permission in cluster.apus("schema", *command.split(), "--schema-registry", url, user="alice", check=False).stderr
            cluster.apus("schema", *command.split(), "--schema-registry", url)
