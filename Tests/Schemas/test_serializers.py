"""confluent-kafka's serializers and deserializers against the built-in registry."""

import uuid

import pytest
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
    record_subject_name_strategy,
)
from confluent_kafka.schema_registry.error import SchemaRegistryError

from serializers import FORMATS, serde

each_format = pytest.mark.parametrize("schema_format", FORMATS)


def latest(url, subject="orders-value"):
    return SchemaRegistryClient({"url": url}).get_latest_version(subject)


@each_format
@pytest.mark.parametrize("normalize", [False, True])
def test_round_trip_with_a_reference(registry_url, schema_format, normalize):
    orders = serde(schema_format, registry_url, {"normalize.schemas": normalize})
    value, headers = orders.write("orders", 7)
    stored = latest(registry_url)
    assert (value[:5], headers) == (b"\0" + stored.schema_id.to_bytes(4), [])
    assert (stored.schema.schema_type, len(stored.schema.references)) == (schema_format, 1)
    assert orders.read("orders", value) == orders.order(7)
    for settings in ({}, {"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}):
        assert serde(schema_format, registry_url, {"normalize.schemas": normalize, **settings}).write("orders", 7)[0] == value
    assert latest(registry_url).version == 1


@each_format
def test_guid_in_a_header(registry_url, schema_format):
    orders = serde(schema_format, registry_url, {"schema.id.serializer": header_schema_id_serializer})
    value, headers = orders.write("orders", 7)
    assert dict(headers)["__value_schema_id"][:17] == b"\1" + uuid.UUID(latest(registry_url).guid).bytes
    assert orders.read("orders", value, headers) == orders.order(7)


@each_format
def test_evolution(registry_url, schema_format):
    for revision in range(3):
        orders = serde(schema_format, registry_url, revision=revision)
        assert orders.read("orders", *orders.write("orders", 1)) == orders.order(1)
    rule = {"AVRO": "TYPE_MISMATCH", "JSON": "TYPE_CHANGED", "PROTOBUF": "FIELD_SCALAR_KIND_CHANGED"}[schema_format]
    with pytest.raises(SchemaRegistryError, match=rf"{rule}.*\bid\b") as rejected:
        serde(schema_format, registry_url, revision=2, id_type=str).write("orders", 1)
    assert (rejected.value.http_status_code, rejected.value.error_code) == (409, 40901)
    with pytest.raises(SchemaRegistryError, match="40403"):
        serde(schema_format, registry_url, {"auto.register.schemas": False}, revision=3).write("orders", 1)
    assert latest(registry_url).version == 3


@each_format
def test_subjects_share_an_id_that_outlives_soft_deletion(registry_url, schema_format):
    orders = serde(schema_format, registry_url)
    value, _ = orders.write("orders", 1)
    assert serde(schema_format, registry_url, {"subject.name.strategy": record_subject_name_strategy}).write("orders", 1)[0] == value
    for subject in ("orders-value", "shop.Order"):
        assert SchemaRegistryClient({"url": registry_url}).delete_subject(subject) == [1]
    assert orders.read("orders", value) == orders.order(1)


def test_protobuf_with_well_known_types_as_references(registry_url):
    orders = serde("PROTOBUF", registry_url, {"skip.known.types": False})
    assert orders.read("orders", *orders.write("orders", 1)) == orders.order(1)
    assert "message Timestamp" in latest(registry_url, "google/protobuf/timestamp.proto").schema.schema_str


def test_protobuf_serializer_finds_schemas_registered_as_source(registry_url):
    client = SchemaRegistryClient({"url": registry_url})
    start = 'syntax = "proto3"; package shop;'
    client.register_schema("shop/customer.proto", Schema(start + "message Customer { string name = 1; }", "PROTOBUF"))
    order = """import "google/protobuf/timestamp.proto"; import "shop/customer.proto"; message Refund {}
        message Order { int64 id = 1; Customer customer = 2; google.protobuf.Timestamp placed = 3; }"""
    references = [SchemaReference("shop/customer.proto", "shop/customer.proto", 1)]
    schema_id = client.register_schema("orders-value", Schema(start + order, "PROTOBUF", references))
    orders = serde("PROTOBUF", registry_url, {"auto.register.schemas": False})
    value, _ = orders.write("orders", 1)
    assert (int.from_bytes(value[:5]), orders.read("orders", value)) == (schema_id, orders.order(1))
