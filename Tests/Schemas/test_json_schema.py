"""Compares JSON Schema validation with the jsonschema package."""

import json
import random
from pathlib import Path

import jsonschema
import pytest

import json_schema_cases as cases
import pattern_cases


def assert_accepts(codec, schema, values, references=()):
    if values:
        encoded = codec.encode("JSON", json.dumps(schema), [json.dumps(value) for value in values], references=list(references))
        assert [json.loads(payload) for payload in encoded] == values


@pytest.mark.parametrize("seed", range(50))
def test_validation_agrees_with_jsonschema(codec, seed):
    rng = random.Random(seed)
    draft = list(cases.DRAFTS)[seed % len(cases.DRAFTS)]
    valid, invalid = [], []
    while not (valid and invalid):
        schema = {"$schema": cases.DRAFTS[draft], **cases.schema(rng, draft)}
        validator = jsonschema.validators.validator_for(schema)(schema)
        valid, invalid = [], []
        for _ in range(150):
            value = cases.value(rng)
            (valid if validator.is_valid(value) else invalid).append(value)
    assert_accepts(codec, schema, valid)
    # Encoding stops at the first invalid value, so the negated schema checks them all in one call.
    assert_accepts(codec, {"not": {"$ref": "case.json"}}, invalid, [("case.json", json.dumps(schema))])


@pytest.mark.parametrize("engine", ["node", "python"])
@pytest.mark.parametrize("seed", range(4))
def test_patterns_agree_with(codec, engine, seed):
    verdicts = pattern_cases.verdicts(random.Random(seed), engine, 250)
    properties, values = {}, []
    for number, (pattern, occurs) in enumerate(verdicts):
        properties |= {f"True{number}": {"pattern": pattern}, f"False{number}": {"not": {"pattern": pattern}}}
        values += [{f"{found}{number}": text} for text, found in occurs.items()]
    assert_accepts(codec, {"properties": properties}, values)


@pytest.mark.parametrize("name, valid, invalid", [("negated-class", ["name_1", "_"], ["1st", "-a", "é", ""]), ("lookahead", ["a"], [" "])])
def test_the_samples(codec, name, valid, invalid):
    schema = json.loads((Path(__file__).parent / f"Samples/{name}.schema.json").read_text())
    assert_accepts(codec, schema, valid)
    for value in invalid:
        with pytest.raises(codec.Rejected, match=r"\$: pattern"):
            assert_accepts(codec, schema, [value])


def test_registration_says_what_cannot_be_enforced(codec):
    schema = json.dumps({"pattern": r"(a)\1"})
    assert "backreferences" in codec.post("/subjects/twice/versions", "JSON", schema)["warnings"][0]
    for command in "check", "register":
        done = codec.cluster.apus("schema", command, "twice", "-", "--type=json", "--schema-registry", codec.cluster.registry, input=schema)
        assert "Warning" in done.stderr and "backreferences" in done.stderr


def test_an_error_names_the_field_and_the_keyword(codec):
    with pytest.raises(codec.Rejected, match=r"\$\.ids\[1\]: maximum"):
        assert_accepts(codec, {"properties": {"ids": {"items": {"maximum": 2**70}}}}, [{"ids": [2**70, 2**70 + 1]}])


def test_decoding_keeps_every_digit_and_does_not_validate(codec):
    good, bad = codec.decode("JSON", '{"type":"string"}', [b"[\n 123456789012345678901234567890,\n 0.1000000000000000000001\n]", b"[1,"])
    assert good == "[123456789012345678901234567890,0.1000000000000000000001]"
    assert isinstance(bad, codec.Rejected)
    assert "not valid JSON" in str(bad)


def test_an_unchanged_subschema_is_compatible(codec):
    rng = random.Random(2)
    for draft in list(cases.DRAFTS) * 40:
        writer = {"$schema": cases.DRAFTS[draft], "properties": {"kept": cases.schema(rng, draft)}, "additionalProperties": False}
        # With its own ID, the subschema is the target of its references to "#".
        writer["properties"]["kept"]["id" if draft == 4 else "$id"] = "kept.json"
        reader = {**writer, "properties": {**writer["properties"], "added": {"type": "string"}}}
        assert codec.incompatibilities("JSON", json.dumps(reader), json.dumps(writer)) == [], writer
