"""Records of nested Protobuf messages, from confluent-kafka's serializer with Google's descriptors."""

import base64
import itertools
import json
import random
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

LEDGER = (Path(__file__).parent / "Samples/map-before-messages.proto").read_text()
MAP = "map<string, string> labels = 1;"


def seeded(seed):
    """All messages have the same field, so only their indexes tell them apart."""
    rng = random.Random(seed)
    numbers = iter(rng.sample(range(2, 9_000), 2_000))

    def declaration(kind, depth):
        number = next(numbers)
        inner = "optional int64 cents = 1; " + ("" if kind == "map" else body(depth + 1))
        group = f"group G{number} = {number} {{ {inner} }}"
        return {
            "map": f"map<string, int32> m{number} = {number};",
            "message": f"message M{number} {{ {inner} }}",
            "group": f"optional {group}",
            "oneof": f"oneof o{number} {{ group H{number} = {number + 9_000} {{ optional int64 cents = 1; }} {group} }}",
            "extend": f"extend .p{seed}.Base {{ optional {group} optional bool b{number} = {number + 9_000}; }}",
        }[kind]

    def body(depth):
        kinds = ["message", "extend", *(["message", "map", "map", "group", "oneof"] if depth else [])]
        return " ".join(declaration(rng.choice(kinds), depth) for _ in range([2, rng.randint(2, 5), rng.randint(0, 2), 0][depth]))

    return f'syntax = "proto2"; package p{seed}; message Base {{ optional int64 cents = 1; extensions 2 to max; }} {body(0)}'


TEXTS = {f"seed{seed}": seeded(seed) for seed in range(20)} | {
    "sample": LEDGER,
    "last": LEDGER.replace(MAP, "").replace("}\n}", f"}} {MAP} }}"),
    "unlike": LEDGER.replace("Credit { int64 cents = 1", "Credit { int64 cents = 2"),
    "single": LEDGER.replace("message Credit { int64 cents = 1; }", ""),
}


def compiled(directory, name):
    (directory / "a.proto").write_text(TEXTS[name])
    subprocess.run([sys.executable, "-m", "grpc_tools.protoc", "-I.", "-oset", "a.proto"], cwd=directory, check=True)
    return descriptor_pb2.FileDescriptorSet.FromString((directory / "set").read_bytes()).file[0]


def indexes(messages, path=(), prefix=""):
    for index, message in enumerate(messages):
        if not message.options.map_entry:
            yield prefix + message.name, (*path, index)
            yield from indexes(message.nested_type, (*path, index), f"{prefix}{message.name}.")


def write(codec, name, file, settings, uses_id_of_text=False):
    """Registers the text, and then writes each message. Returns their names, and what `apus consume` makes of the records."""
    topic, pool, client = f"n{next(codec.names)}", descriptor_pool.DescriptorPool(), SchemaRegistryClient({"url": codec.cluster.registry})
    prefix = codec.post(f"/subjects/{topic}-value/versions", "PROTOBUF", TEXTS[name])["id"].to_bytes(5) * uses_id_of_text
    pool.Add(file)
    types = [pool.FindMessageTypeByName(f"{file.package}.{each}".lstrip(".")) for each, _ in indexes(file.message_type)]
    classes = [message_factory.GetMessageClass(each) for each in types if "cents" in each.fields_by_name]
    context = SerializationContext(topic, MessageField.VALUE)
    values = [prefix + ProtobufSerializer(each, client, settings)(each(cents=5), context)[len(prefix) :] for each in classes]
    lines = [json.dumps({"payloadBase64": base64.b64encode(value).decode()}) for value in values]
    codec.cluster.apus("produce", "t", "--json", input="\n".join(lines))
    records = [json.loads(line) for line in codec.new_records("--schema-registry", codec.cluster.registry)]
    return [each.DESCRIPTOR.full_name for each in classes], records


@pytest.mark.parametrize("name", TEXTS)
def test_a_record_is_decoded_as_its_message_or_stays_raw(codec, tmp_path, name):
    file = compiled(tmp_path, name)
    for normalizes in False, True:
        names, records = write(codec, name, file, {"normalize.schemas": normalizes})
        assert [record.get("payloadMessage") for record in records] == names
        served = codec.http.get(f"{codec.cluster.registry}/schemas/ids/{records[0]['payloadSchemaId']}/schema?format=serialized")
        assert [*indexes(type(file).FromString(base64.b64decode(served.text)).message_type)] == [*indexes(file.message_type)]
    names, records = write(codec, name, file, {}, uses_id_of_text=True)
    for message, record in itertools.zip_longest(names, records):
        assert record.get("payloadMessage") == message or message in record["payloadError"] and name not in ("last", "single")


def test_a_field_that_only_its_sibling_declares_does_not_rename_a_record(codec, tmp_path):
    file = compiled(tmp_path, "unlike")
    debit = next(each for each in file.message_type[0].nested_type if each.name == "Debit")
    debit.field[0].number = 2
    codec.http.put(f"{codec.cluster.registry}/config", json={"compatibility": "NONE"})
    try:
        names, records = write(codec, "unlike", file, {}, uses_id_of_text=True)
    finally:
        codec.http.delete(f"{codec.cluster.registry}/config")
    (record,) = (record for name, record in zip(names, records, strict=True) if name.endswith("Debit"))
    assert "Debit" in record["payloadError"] and "payloadMessage" not in record


def test_a_lookup_finds_no_id_under_which_a_message_is_another(codec, tmp_path):
    settings = {"auto.register.schemas": False}
    with pytest.raises(SchemaRegistryError, match="numbers its nested messages differently"):
        write(codec, "sample", compiled(tmp_path, "sample"), settings)
    for name in "last", "single":
        names, records = write(codec, name, compiled(tmp_path, name), settings)
        assert [record["payloadMessage"] for record in records] == names


def test_registration_warns_until_the_map_is_last(codec):
    first, second = (codec.post("/subjects/ledger/versions", "PROTOBUF", TEXTS[name]) for name in ("sample", "last"))
    assert "declare the map after them" in first["warnings"][0] and "warnings" not in second and second["version"] == 2
