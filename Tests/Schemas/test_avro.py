"""Compares Avro records with fastavro, and compatibility with Apache Avro's checker."""

import collections
import decimal
import io
import itertools
import json
import random
import re

import avro.compatibility
import avro.errors
import avro.schema
import fastavro
import pytest

from avro_cases import PRIMITIVES, Case, changed

RULES = {rule.name.upper() for rule in avro.compatibility.SchemaIncompatibilityType}


def write(schema, value):
    output = io.BytesIO()
    fastavro.schemaless_writer(output, schema, value)
    return output.getvalue()


def read(schema, payload):
    return fastavro.schemaless_reader(io.BytesIO(payload), schema, return_named_type=True)


@pytest.mark.parametrize("seed", range(60))
def test_records_match_fastavro(codec, seed):
    case = Case(random.Random(seed))
    text, parsed = json.dumps(case.schema), fastavro.parse_schema(case.schema)
    values = [case.value(case.schema) for _ in range(100)]
    payloads = [write(parsed, value) for value, _ in values]
    *lines, truncated = codec.decode("AVRO", text, [*payloads, payloads[0][:-1]])
    assert isinstance(truncated, codec.Rejected) and "truncated" in str(truncated)
    for (_, shown), line in zip(values, lines, strict=True):
        assert shown == json.loads(line, parse_float=decimal.Decimal)
    for payload, encoded in zip(payloads, codec.encode("AVRO", text, lines), strict=True):
        # fastavro writes a decimal such as -128 with one byte more than it needs.
        assert encoded == payload or (len(encoded) < len(payload) and read(parsed, encoded) == read(parsed, payload))


def test_references_and_defaults_match_fastavro(codec):
    money = {"type": "record", "name": "x.Money", "fields": [{"name": "cents", "type": "long", "default": 7}]}
    order = {"type": "record", "name": "x.Order", "fields": [{"name": "price", "type": "Money", "default": {}}]}
    references, named = [("x.Money", json.dumps(money))], {}
    fastavro.parse_schema(money, named)
    payload = write(fastavro.parse_schema(order, named), {})
    assert codec.encode("AVRO", json.dumps(order), ["{}"], references=references) == [payload]
    assert json.loads(codec.decode("AVRO", json.dumps(order), [payload], references=references)[0]) == {"price": {"cents": 7}}


def schema_pairs(count):
    yield from itertools.product(PRIMITIVES, repeat=2)
    for seed in range(count):
        rng = random.Random(seed)
        old = Case(rng, logical=False).schema
        yield from itertools.permutations([old, changed(rng, old)])


def test_compatibility_matches_apache_avro(codec):
    seen = collections.Counter()
    for pair in schema_pairs(450):
        reader, writer = map(json.dumps, pair)
        try:
            parsed = avro.schema.parse(reader), avro.schema.parse(writer)
        except avro.errors.SchemaParseException:
            continue
        result = avro.compatibility.ReaderWriterCompatibilityChecker().get_compatibility(*parsed)
        expected = {rule.name.upper() for rule in result.incompatibilities}
        reasons = codec.incompatibilities("AVRO", reader, writer)
        assert bool(reasons) == bool(expected), (reader, writer)
        assert RULES.intersection(re.findall(r"\w+", " ".join(reasons))) == expected, (reader, writer)
        seen.update(expected or ["compatible"])
    assert all(seen[outcome] >= 5 for outcome in [*RULES, "compatible"]), seen


def test_a_uuid_that_fastavro_could_not_read_is_rejected(codec):
    with pytest.raises(codec.Rejected, match="a UUID"):
        codec.encode("AVRO", '{"type": "string", "logicalType": "uuid"}', ['"no"'])
