"""Seeded .proto files, and messages of Google's protobuf for them."""

import math
import struct

from google.protobuf.descriptor import FieldDescriptor as Field

KEYS = ["int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "string"]
SCALARS = [*KEYS, "float", "double", "bytes"]
WRAPPERS = [f"{name}Value" for name in ["Int32", "Int64", "UInt32", "UInt64", "Float", "Double", "Bool", "String", "Bytes"]]
WELL_KNOWN = ["Any", "Duration", "Empty", "FieldMask", "Struct", "Value", "ListValue", "Timestamp", *WRAPPERS]
IMPORTS = ["any", "duration", "empty", "field_mask", "struct", "timestamp", "wrappers"]
COMMON = 'syntax = "proto3"; package common; message Shared { sint64 shared_id = 1; repeated string tags = 2; }'
RANGES = {
    Field.CPPTYPE_INT32: (-(2**31), 2**31 - 1),
    Field.CPPTYPE_INT64: (-(2**63), 2**63 - 1),
    Field.CPPTYPE_UINT32: (0, 2**32 - 1),
    Field.CPPTYPE_UINT64: (0, 2**64 - 1),
}


def field_text(rng, syntax, number, in_oneof=False):
    messages = ["Root", "Root.Inner", "common.Shared"]
    kind = rng.choice(rng.choice([SCALARS, [*SCALARS, *["Color"] * 5], messages, [f"google.protobuf.{name}" for name in WELL_KNOWN]]))
    labels = {"proto2": ["optional"] * 2, "proto3": ["", "optional"], "2023": [""] * 2}[syntax]
    label = "" if in_oneof else rng.choice([*labels, "repeated", "map"])
    options = [f'json_name = "j{number}"'] if rng.random() < 0.1 else []
    if label == "map":
        label, kind = "", f"map<{rng.choice(KEYS)}, {kind}>"
    elif rng.random() < 0.4:
        if label == "repeated" and kind in SCALARS and kind not in ("string", "bytes"):
            options.append({"proto2": "packed = true", "proto3": "packed = false"}.get(syntax, "features.repeated_field_encoding=EXPANDED"))
        elif syntax == "proto2" and kind in messages:
            return f"{label} group Group{number} = {number} {{ optional {kind} member = 1; required bool flag = 2; }}"
        elif syntax == "2023" and kind in messages:
            options.append("features.message_encoding = DELIMITED")
        elif syntax == "2023" and kind in SCALARS and not label and not in_oneof:
            options.append("features.field_presence = IMPLICIT")
    return f"{label} {kind} field_n{number} = {number} {'[' + ', '.join(options) + ']' if options else ''};"


def schema(rng, package):
    syntax = rng.choice(["proto2", "proto3", "proto3", "2023"])

    def body():
        numbers = rng.sample([*range(1, 20), 2047, 2048, 2**29 - 1], rng.randint(5, 16))
        members = " ".join(field_text(rng, syntax, number, in_oneof=True) for number in numbers[:3])
        return "\n".join([f"oneof choice {{ {members} }}", *(field_text(rng, syntax, number) for number in numbers[3:])])

    extension = "" if syntax == "proto3" else "extensions 100 to 199; extend Root { repeated sint32 extra = 100; }"
    return f"""{"edition" if syntax == "2023" else "syntax"} = "{syntax}";
        package {package};
        import "common.proto"; {" ".join(f'import "google/protobuf/{name}.proto";' for name in IMPORTS)}
        enum Color {{ NONE = 0; RED = 1; COLD = -5; HOT = 2147483647; }}
        message Root {{ {body()} message Inner {{ {body()} }} {extension} }}"""


def text(rng):
    return "".join(rng.choices('ab"\\\n\x01é€😀', k=rng.randrange(5)))


def scalar(rng, field):
    if field.cpp_type in RANGES:
        low, high = RANGES[field.cpp_type]
        return rng.choice([0, 1, low, high, rng.randint(low, high) >> rng.randrange(64)])
    if field.type in (Field.TYPE_FLOAT, Field.TYPE_DOUBLE):
        (value,) = struct.unpack_from("<f" if field.type == Field.TYPE_FLOAT else "<d", rng.randbytes(8))
        return rng.choice([0.0, -0.0, 0.1, math.inf, -math.inf, math.nan, *[1.0 if math.isnan(value) else value] * 4])
    if field.enum_type:
        return rng.choice([value.number for value in field.enum_type.values] + ([] if field.enum_type.is_closed else [77]))
    return {Field.TYPE_BOOL: rng.random() < 0.5, Field.TYPE_STRING: text(rng), Field.TYPE_BYTES: rng.randbytes(rng.randrange(6))}[
        field.type
    ]


def fill(rng, message, packable, depth=0):
    """Sets random fields. An Any gets a message of a class in `packable`."""
    message.SetInParent()
    nanos = rng.choice([0, 5_000_000, 7_000, rng.randrange(10**9)])
    match message.DESCRIPTOR.name:
        case "Timestamp":
            message.seconds, message.nanos = rng.randint(-62_135_596_800, 253_402_300_799), nanos
        case "Duration":
            sign = rng.choice([1, -1])
            message.seconds, message.nanos = sign * rng.randint(1, 315_576_000_000), sign * max(nanos, 1)
        case "FieldMask":
            message.paths.extend(rng.sample(["a", "user.first_name", "b_c"], rng.randrange(3)))
        case "Any":
            inner = fill(rng, rng.choice(packable)(), packable, depth + 1)
            # Never empty, so that a merge replaces both fields.
            if inner.ByteSize():
                message.Pack(inner)
        case "Value":
            name, value = rng.choice([("null", 0), ("number", rng.random()), ("string", text(rng)), ("struct", None), ("list", None)])
            if value is None:
                fill(rng, getattr(message, f"{name}_value"), packable, depth + 1)
            else:
                setattr(message, f"{name}_value", value)
        case _:
            for field in [*message.DESCRIPTOR.fields, *message.DESCRIPTOR.extensions]:
                if field.is_required or rng.random() < 0.8 - 0.25 * depth:
                    fill_field(rng, message, field, packable, depth + 1)
    return message


def fill_field(rng, message, field, packable, depth):
    target = message.Extensions[field] if field.is_extension else getattr(message, field.name)
    for _ in range(rng.randint(1, 3) if field.is_repeated else 1):
        if field.message_type and field.message_type.GetOptions().map_entry:
            key, value = field.message_type.fields
            if value.message_type:
                fill(rng, target[scalar(rng, key)], packable, depth)
            else:
                target[scalar(rng, key)] = scalar(rng, value)
        elif field.message_type:
            fill(rng, target.add() if field.is_repeated else target, packable, depth)
        elif field.is_repeated:
            target.append(scalar(rng, field))
        else:
            setattr(message, field.name, scalar(rng, field))
