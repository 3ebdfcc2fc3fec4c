"""`apus schema`, and schemas in `apus produce`, `apus consume`, contexts and the console's API."""

import base64
import json

import pytest
import requests
from confluent_kafka import Producer
from confluent_kafka.schema_registry import header_schema_id_serializer

from Harness.apus_process import apus
from Harness.ports import free_ports
from serializers import FORMATS, serde

ALL = "consume t --from-beginning --exit-at-end"


def order(*more):
    return json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, *more]}, indent=1)


@pytest.fixture
def run(site):
    def run(line, text=None, code=0):
        done = site.apus(*line.split(), input=text, check=False, environment={"APUS_SCHEMA_REGISTRY": site.registry})
        assert done.returncode == code, done
        return done

    run("topic create t --partitions 1")
    return run


def test_the_life_of_a_subject(run):
    assert "version 1, with ID 1" in run("schema register t-value -", order()).stdout
    note = {"name": "note", "type": "string"}
    for text in run("schema check t-value -", order(note), 2).stdout, run("schema register t-value -", order(note), 1).stderr:
        assert "READER_FIELD_MISSING_DEFAULT_VALUE" in text and "note" in text
    run("produce t", '{"id": 9223372036854775807}')
    run("schema register t-value -", order(note | {"default": ""}))
    assert run("schema list t-value").stdout.split() == ["1", "2"]
    assert json.loads(run("schema show --id 1").stdout) == json.loads(order())
    assert [line[0] for line in run("schema show t-value --diff").stdout.splitlines() if "note" in line] == ["+"]
    run("schema delete t-value --permanent --yes", code=1)
    run("schema delete t-value --yes")
    assert run("schema list").stdout == "" and run(ALL).stdout == '{"id":9223372036854775807}\n'
    run("schema delete t-value --permanent --yes")
    assert "not found" in json.loads(run(ALL + " --json").stdout)["payloadError"]


@pytest.mark.parametrize(("encoding", "newline"), [("utf-8-sig", "\r"), ("utf-16", "\r\n")])
def test_files_as_editors_save_them(run, tmp_path, encoding, newline):
    files = {"a.AVSC": order(), "a.Proto": 'syntax = "proto3"; // one\nmessage M {}', "a.json": '{\n"type": "object"}'}
    for name, text in files.items():
        (tmp_path / name).write_text(f"\n{text}\n\n", encoding, newline=newline)
        assert run(f"schema register {name} {tmp_path / name}").stdout == run(f"schema register {name} -", text).stdout


@pytest.mark.parametrize("schema_format", FORMATS)
def test_commands_and_serializers_read_each_other(site, run, schema_format):
    producer = Producer({"bootstrap.servers": site.bootstrap})
    for number, settings in enumerate([{}, {"schema.id.serializer": header_schema_id_serializer}], 1):
        each = serde(schema_format, site.registry, settings)
        value, headers = each.write("t", number)
        producer.produce("t", value, headers=headers)
    assert producer.flush(30) == 0
    run("produce t --json", run(ALL + " --json").stdout)
    run("produce t --json --schema-version 1", run(ALL + " --json").stdout.splitlines()[1])
    stored = [json.loads(line) | {"offset": 0} for line in run(ALL + " --json --no-schema").stdout.splitlines()]
    assert stored[2:4] == stored[:2]
    assert each.read("t", base64.b64decode(stored[4].get("payloadBase64", "")) or stored[4]["payload"].encode()) == each.order(2)
    assert run(ALL + " --field id=2 --grep customer --format %o,").stdout == "1,3,4,"
    assert run("consume t --share --group g --from-beginning --count 5").stdout == run(ALL).stdout


def test_a_copy_keeps_its_bytes_unless_it_was_edited(site, run):
    run("schema register t-value -", 'syntax = "proto3"; message M { int32 n = 1; }')
    # With a field that the schema lacks.
    run("produce t --no-schema", value := "\0\0\0\0\1\0\x08\1\x18\7")
    run("schema register t-value -", 'syntax = "proto3"; message M { int32 n = 1; bool b = 2; }')
    line = json.dumps(json.loads(run(ALL + " --json").stdout), indent=1)
    edited = line.replace('"n": 1', '"n": 2')
    run("produce t --json", line + "\n" + edited)
    site.apus("produce", "t", "--json", input=line)
    assert "was edited" in site.apus("produce", "t", "--json", input=edited, check=False).stderr
    assert run(ALL + " --no-schema").stdout.split("\n") == [value, value, "\0\0\0\0\2\0\x08\2", value, ""]
    run("topic create u --partitions 1")
    run(f"produce u --json --schema-registry {site.registry}", line)
    assert run("consume u --from-beginning --exit-at-end --no-schema").stdout == value + "\n"


def test_a_copy_from_another_registry_is_encoded_again(run):
    run("schema register other - --type avro", '"long"')
    run("schema register t-value -", order())
    run("produce t --json", json.dumps({"payload": {"id": 1}, "payloadSchemaId": 1, "payloadEncoded": "AAAAAAEC"}))
    undecoded = json.dumps({"payloadBase64": "AAAAAAEC", "payloadError": "the registry is down"})
    assert "may be another schema's" in run("produce t --json", undecoded, 1).stderr
    assert run(ALL + " --no-schema").stdout == "\0\0\0\0\2\2\n"


def test_a_shown_schema_can_be_registered_again(run):
    text = "👩\u200d💻\u2028\u202e\U000e0067\x9b"
    schemas = {"avro": order({"name": "a", "type": "int", "doc": text}), "protobuf": f'option go_package = "{text}"; message M {{}}'}
    for kind, schema in schemas.items():
        first, shown = run(f"schema register {kind} - --type {kind}", schema).stdout, run(f"schema show {kind}").stdout
        assert "\u202e" not in shown and run(f"schema register {kind} - --type {kind}", shown).stdout == first


def test_broken_json_is_no_string_of_a_union(run):
    run("schema register t-value - --type avro", f'["string", {order()}]')
    for line in ' {"id": 1', '\t{"id": "x"}', '\u00a0{"id": 1}', " [1":
        run("produce t", line, 1)
    run("produce t", ' a\n {"id": 1}')
    assert run(ALL).stdout == '" a"\n{"id":1}\n'


def test_timestamps_as_databases_print_them(run):
    run("schema register t-value - --type avro", '{"type": "long", "logicalType": "timestamp-millis"}')
    times = [" 10:20:30Z", "T10:20:30+0000", " 11:20:30+01", " 04:50:30.000 -0530", " 10:20:30 UTC"]
    run("produce t", "\n".join(f"2024-03-04{time}" for time in times))
    assert run(ALL).stdout == '"2024-03-04T10:20:30.000Z"\n' * len(times)
    run("produce t", "2024-03-04 10:20:30", 1)


def test_keys_and_records_that_do_not_fit(site, run):
    assert "'t-value' does not exist" in run(f"produce t --schema-registry {site.registry}", "x", 1).stderr
    run("produce t", "plain")
    run("schema register t-value -", order())
    run("schema register t-key - --type avro", '"string"')
    assert "does not fit version 1 of subject 't-value'" in run("produce t", '{"id": "x"}', 1).stderr
    run("produce t --json", '{"key": "k", "payload": {"id": 1}}\n{"key": "k", "payload": null}')
    run("produce t --no-schema", "\0\0\0\0\1")
    assert run(ALL + " --raw-keys --format %K,").stdout == "-1,7,7,-1,"
    done = run(ALL + " --json")
    records = [json.loads(line) for line in done.stdout.splitlines()]
    assert [(each["key"], each["payload"]) for each in records] == [(None, "plain"), ("k", {"id": 1}), ("k", None), (None, "\0\0\0\0\1")]
    assert "truncated" in records[3]["payloadError"] and "offset 3" in done.stderr
    down = run(f"{ALL} --json --schema-registry http://me:hidden@127.0.0.1:{free_ports(1)[0]}")
    assert down.stdout.count("\n") == 4 and "cannot use the schema registry" in down.stderr and "hidden" not in down.stdout + down.stderr


def test_a_search_or_a_group_stops_without_its_registry(run):
    run("schema register t-value -", 'syntax = "proto3"; message M { bool ok = 1; }')
    run("produce t", "{}")
    for line in ALL + " --field ok=false", "consume t --from-beginning --count 1 --group g":
        assert "cannot use the schema registry" in run(f"{line} --schema-registry 127.0.0.1:{free_ports(1)[0]}", code=1).stderr
        assert run(line).stdout == '{"ok":false}\n'


def test_a_context_and_the_console_decode(site, run, tmp_path):
    run("schema register t-value -", order())
    run("produce t", '{"id": 1}\n{"id": 2}')
    home = {"XDG_CONFIG_HOME": str(tmp_path)}
    site.apus("context", "add", "c", "--schema-registry", site.registry, environment=home)
    assert apus(*ALL.split(), "--context", "c", environment=home).stdout == '{"id":1}\n{"id":2}\n'
    page = requests.get(site.console + "/api/records?topic=t&partition=0", timeout=30).json()
    assert [(each["payload"], each["payloadSchemaId"]) for each in page["records"]] == [('{"id":1}', "1"), ('{"id":2}', "1")]
