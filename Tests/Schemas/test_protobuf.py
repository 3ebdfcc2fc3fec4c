"""Compares Protobuf schemas, decoding and encoding with protoc and Google's protobuf."""

import base64
import decimal
import json
import random
import struct
import subprocess
import sys

import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

import protobuf_cases as cases

SEEDS = range(40)
# Fields 50 to 54, one of each wire type.
UNKNOWN = bytes.fromhex("900301 99030000000000000000 a2030161 ab030801ac03 b50300000000")


@pytest.fixture(scope="module")
def compiled(tmp_path_factory):
    """A descriptor pool, and each file as text and as a base64 descriptor."""
    directory = tmp_path_factory.mktemp("protobuf")
    texts = {"common.proto": cases.COMMON} | {f"{seed}.proto": cases.schema(random.Random(seed), f"p{seed}") for seed in SEEDS}
    for name, text in texts.items():
        (directory / name).write_text(text)
    subprocess.run([sys.executable, "-m", "grpc_tools.protoc", "-I.", "--include_imports", "-oset", *texts], cwd=directory, check=True)
    pool, forms = descriptor_pool.DescriptorPool(), {}
    for file in descriptor_pb2.FileDescriptorSet.FromString((directory / "set").read_bytes()).file:
        pool.Add(file)
        forms[file.name] = (texts.get(file.name), base64.b64encode(file.SerializeToString()).decode())
    return pool, forms


def same(ours, theirs):
    if isinstance(theirs, dict):
        return ours.keys() == theirs.keys() and all(same(ours[key], theirs[key]) for key in theirs)
    if isinstance(theirs, list):
        return len(ours) == len(theirs) and all(map(same, ours, theirs))
    if isinstance(theirs, float) and ours != theirs:
        # Google's text of a 32-bit float is not always the shortest.
        return float(f"{theirs:.9g}") == theirs and struct.pack("f", ours) == struct.pack("f", theirs)
    return ours == theirs and isinstance(ours, bool) == isinstance(theirs, bool)


@pytest.mark.parametrize("seed", SEEDS)
def test_records_match_google(codec, compiled, seed):
    (pool, forms), rng = compiled, random.Random(seed)
    schema, references = forms[f"{seed}.proto"][seed % 2], [("common.proto", rng.choice(forms["common.proto"]))]
    names = [f"p{seed}.Root", f"p{seed}.Root.Inner", "common.Shared", "google.protobuf.Duration", "google.protobuf.Struct"]
    classes = [message_factory.GetMessageClass(pool.FindMessageTypeByName(name)) for name in names]
    kind, indexes = classes[0], [0]
    if seed % 4 == 1:
        kind, indexes = classes[1], [0, list(kind.DESCRIPTOR.nested_types).index(classes[1].DESCRIPTOR)]

    def as_json(payload, own_names=True):
        return json_format.MessageToDict(
            kind.FromString(payload),
            preserving_proto_field_name=own_names,
            always_print_fields_with_no_presence=own_names,
            descriptor_pool=pool,
        )

    plain = [cases.fill(rng, kind(), classes).SerializeToString() for _ in range(30)]
    payloads = plain + [UNKNOWN.join(rng.sample(plain, 3)) for _ in range(15)]
    decoded = codec.decode("PROTOBUF", schema, payloads, references=references, message=indexes)
    for payload, line in zip(payloads, decoded, strict=True):
        assert isinstance(line, str), line
        assert same(json.loads(line), as_json(payload))

    lines = decoded[: len(plain)] + [json.dumps(as_json(payload, own_names=False)) for payload in plain]
    encoded = codec.encode("PROTOBUF", schema, lines, references=references, message_name=kind.DESCRIPTOR.full_name)
    for ours, theirs in zip(encoded, plain * 2, strict=True):
        # The order of map entries is free. The length shows packing and presence.
        assert (as_json(ours), len(ours)) == (as_json(theirs), len(theirs))


def test_decimals_keep_every_digit(codec):
    schema = 'syntax = "proto3"; import "confluent/type/decimal.proto"; message M { confluent.type.Decimal d = 1; }'
    rng, payloads, numbers = random.Random(1), [], []
    for _ in range(200):
        value, scale = rng.randint(-(10**90), 10**90) >> rng.randrange(300), rng.randint(1, 100)
        raw = value.to_bytes(max(value, ~value).bit_length() // 8 + 1, signed=True)
        payloads.append(bytes([10, len(raw) + 6, 10, len(raw), *raw, 16, len(str(abs(value))), 24, scale]))
        numbers.append(decimal.Decimal(f"{value}e-{scale}").as_tuple())
    lines = codec.decode("PROTOBUF", schema, payloads)
    assert [json.loads(line, parse_float=decimal.Decimal)["d"].as_tuple() for line in lines] == numbers
    assert codec.encode("PROTOBUF", schema, lines) == payloads


def test_scalar_changes_follow_the_language_guide(codec):
    families = [{"int32", "int64", "uint32", "uint64", "bool"}, {"sint32", "sint64"}, {"string", "bytes"}, {"float"}, {"double"}]
    families += [{"fixed32", "sfixed32"}, {"fixed64", "sfixed64"}]
    for old in cases.SCALARS:
        for new in cases.SCALARS:
            found = codec.incompatibilities("PROTOBUF", *(f'syntax = "proto3"; message M {{ {kind} f = 1; }}' for kind in (new, old)))
            if any({old, new} <= family for family in families):
                assert not found
            else:
                assert any("FIELD_SCALAR_KIND_CHANGED" in reason and "M.f" in reason for reason in found)
