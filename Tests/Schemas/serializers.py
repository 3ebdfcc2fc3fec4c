"""confluent-kafka's serializers and deserializers for each format. Every order schema refers to a customer schema."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

FORMATS = ["AVRO", "JSON", "PROTOBUF"]


@dataclass
class Serde:
    """`order(n)` makes a value that `serializer` accepts and `deserializer` returns."""

    serializer: Callable
    deserializer: Callable
    order: Callable[[int], Any]

    def write(self, topic, number):
        """Returns the value and the headers of a record."""
        context = SerializationContext(topic, MessageField.VALUE, [])
        return self.serializer(self.order(number), context), context.headers

    def read(self, topic, value, headers=None):
        return self.deserializer(value, SerializationContext(topic, MessageField.VALUE, headers))


def serde(schema_format, url, settings=None, *, revision=0, id_type=int, client_settings=None):
    """`settings` are the serializer's. Each `revision` adds an optional field, and `id_type=str` is an incompatible change.

    The deserializer has its own client, so it fetches every schema from the registry. `url` may list several, with commas.
    """
    writer, reader = (SchemaRegistryClient({"url": url, **(client_settings or {})}) for _ in range(2))
    build = {"AVRO": _avro, "JSON": _json, "PROTOBUF": _protobuf}[schema_format]
    notes = [f"note{index}" for index in range(revision)]
    serializer, deserializer, make = build(writer, reader, settings or {}, notes, id_type)
    return Serde(serializer, deserializer, lambda n: make(id=id_type(n), customer={"name": f"Zoë {n}"}, **dict.fromkeys(notes, "text")))


def _referring(client, schema_format, order, name, customer):
    registered = client.register_schema_full_response(name, Schema(json.dumps(customer), schema_format))
    return Schema(json.dumps(order), schema_format, [SchemaReference(name, name, registered.version)])


def _avro(writer, reader, settings, notes, id_type):
    customer = {"type": "record", "name": "shop.Customer", "fields": [{"name": "name", "type": "string"}]}
    fields = [{"name": "id", "type": "long" if id_type is int else "string"}, {"name": "customer", "type": "shop.Customer"}]
    fields += [{"name": note, "type": "string", "default": ""} for note in notes]
    schema = _referring(writer, "AVRO", {"type": "record", "name": "shop.Order", "fields": fields}, "shop.Customer", customer)
    return AvroSerializer(writer, schema, conf=settings), AvroDeserializer(reader), dict


def _json(writer, reader, settings, notes, id_type):
    customer = {"type": "object", "properties": {"name": {"type": "string"}}, "required": ["name"]}
    properties = {"id": {"type": "integer" if id_type is int else "string"}, "customer": {"$ref": "customer.json"}}
    properties |= {note: {"type": "string"} for note in notes}
    order = {"title": "shop.Order", "type": "object", "properties": properties, "additionalProperties": False}
    schema = _referring(writer, "JSON", order, "customer.json", customer)
    return JSONSerializer(schema, writer, conf=settings), JSONDeserializer(None, schema_registry_client=reader), dict


def _protobuf(writer, reader, settings, notes, id_type):
    def field(name, number, kind):
        kind = f'TYPE_MESSAGE type_name: "{kind}"' if kind.startswith(".") else kind
        return f'field {{ name: "{name}" number: {number} label: LABEL_OPTIONAL type: {kind} }}'

    fields = [
        field("id", 1, "TYPE_INT64" if id_type is int else "TYPE_STRING"),
        field("customer", 2, ".shop.Customer"),
        field("placed", 3, ".google.protobuf.Timestamp"),
        *(field(note, number, "TYPE_STRING") for number, note in enumerate(notes, 4)),
    ]
    customer = f'name: "shop/customer.proto" message_type {{ name: "Customer" {field("name", 1, "TYPE_STRING")} }}'
    # Order is the second message, so records carry a message index.
    order = f"""name: "shop/order.proto" dependency: ["shop/customer.proto", "google/protobuf/timestamp.proto"]
        message_type {{ name: "Refund" }} message_type {{ name: "Order" {" ".join(fields)} }}"""
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    for text in (customer, order):
        pool.Add(text_format.Parse(f'syntax: "proto3" package: "shop" {text}', descriptor_pb2.FileDescriptorProto()))
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    return ProtobufSerializer(message, writer, settings), ProtobufDeserializer(message, schema_registry_client=reader), message
