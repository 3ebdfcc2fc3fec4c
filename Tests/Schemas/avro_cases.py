"""Seeded Avro schemas, values and schema changes."""

import base64
import copy
import datetime
import decimal
import struct
import uuid

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
TIMES = {"date": "int", "time-millis": "int", "time-micros": "long"} | {
    f"{zone}timestamp-{unit}": "long" for zone in ("", "local-") for unit in ("millis", "micros")
}
# Some are branch labels, so that an object can look like a union's wrapper.
KEYS = ["a", "b", "c", "d", "string", "map", "null"]


def label(schema):
    return schema if isinstance(schema, str) else schema.get("name", schema["type"])


class Float32(float):
    """Equals any number that rounds to the same 32 bits."""

    def __eq__(self, other):
        return struct.pack("<f", self) == struct.pack("<f", float(other))


class Case:
    """One random schema."""

    def __init__(self, rng, logical=True):
        self.rng, self.logical, self.named = rng, logical, {}
        self.schema = self.record(0)

    def define(self, kind, **attributes):
        name = f"{self.rng.choice(['x', 'x.y'])}.T{len(self.named)}"
        self.named[name] = {"type": kind, "name": name, **attributes}
        return self.named[name]

    def record(self, depth):
        record = self.define("record")
        names = self.rng.sample(KEYS, self.rng.randint(0, 3) if depth else 6)
        record["fields"] = [{"name": name, "type": self.type(depth + 1)} for name in names]
        return record

    def type(self, depth, in_union=False):
        rng = self.rng
        kinds = PRIMITIVES + ["enum", "fixed"] + ["time", "time", "decimal", "decimal", "uuid"] * self.logical
        if depth < 4:
            kinds += ["record", "array", "map"] * 2 + (["name"] * 2 if in_union else ["union"] * 8)
        match kind := rng.choice(kinds):
            case "record":
                return self.record(depth)
            case "union":
                return self.union(depth)
            case "name":
                return rng.choice(list(self.named))
            case "array" | "map":
                return {"type": kind, "items" if kind == "array" else "values": self.type(depth + 1)}
            case "enum":
                return self.define(kind, symbols=rng.sample(["A", "B", "C", "NaN"], 3))
            case "fixed":
                return self.define(kind, size=rng.randint(1, 5))
            case "uuid":
                return {"type": "string", "logicalType": kind}
            case "time":
                name = rng.choice(list(TIMES))
                return {"type": TIMES[name], "logicalType": name}
            case "decimal":
                precision = rng.choice([2, 9, 19, 38, 100])
                attributes = {"logicalType": kind, "precision": precision, "scale": rng.choice([0, 2, precision])}
                return {"type": "bytes", **attributes} if rng.random() < 0.5 else self.define("fixed", size=precision, **attributes)
        return kind

    def union(self, depth):
        branches = []
        for _ in range(self.rng.randint(1, 4)):
            before = dict(self.named)
            branch = self.type(depth + 1, in_union=True)
            if label(branch) in map(label, branches):
                self.named = before
            else:
                branches.append(branch)
        if "null" not in branches:
            branches.insert(self.rng.randint(0, len(branches)), "null")
        return branches

    def resolve(self, schema):
        return self.named.get(schema, {"type": schema}) if isinstance(schema, str) else schema

    def shape(self, schema):
        schema = self.resolve(schema)
        if "scale" in schema:
            return "double" if schema["scale"] else "long"
        if "logicalType" in schema or schema["type"] in ("bytes", "fixed", "enum"):
            return "string"
        return {"int": "long", "float": "double", "record": "map"}.get(schema["type"], schema["type"])

    def value(self, schema, depth=0):
        """Returns a value as fastavro takes it, and as Apus shows it."""
        rng, schema = self.rng, self.resolve(schema)
        if isinstance(schema, list):
            branch = rng.choice(schema) if depth < 5 else "null"
            value, shown = self.value(branch, depth)
            shares_shape = [self.shape(other) for other in schema].count(self.shape(branch)) > 1
            like_wrapper = isinstance(shown, dict) and len(shown) == 1 and next(iter(shown)) in map(label, schema)
            return (label(branch), value), {label(branch): shown} if shares_shape or like_wrapper else shown
        if "logicalType" in schema:
            return self.logical_value(schema)
        match schema["type"]:
            case "array":
                items = [self.value(schema["items"], depth + 1) for _ in range(rng.randint(0, 3))]
                return [value for value, _ in items], [shown for _, shown in items]
            case "map":
                members = {key: self.value(schema["values"], depth + 1) for key in rng.sample([*KEYS, 'é"'], rng.randint(0, 2))}
            case "record":
                members = {field["name"]: self.value(field["type"], depth + 1) for field in schema["fields"]}
            case _:
                return self.scalar(schema)
        return {key: pair[0] for key, pair in members.items()}, {key: pair[1] for key, pair in members.items()}

    def scalar(self, schema):
        rng, value = self.rng, None
        match kind := schema["type"]:
            case "boolean":
                value = rng.random() < 0.5
            case "int" | "long":
                limit = 1 << (31 if kind == "int" else 63)
                value = rng.choice([-limit, limit - 1, rng.randrange(-limit, limit)]) >> rng.choice([0, rng.randrange(64)])
            case "float":
                value = rng.uniform(-1, 1) * 10.0 ** rng.randint(-46, 38)
                return value, Float32(value)
            case "double":
                value = rng.uniform(-1, 1) * 10.0 ** rng.choice([rng.randint(-324, 308), rng.randint(0, 20)])
                return value, decimal.Decimal(repr(value))
            case "bytes" | "fixed":
                value = rng.randbytes(schema.get("size", rng.randint(0, 9)))
                return value, base64.b64encode(value).decode()
            case "enum":
                value = rng.choice(schema["symbols"])
            case "string":
                value = "".join(rng.choices('abc "\\\n\b\0\x1fé\u0301€😀', k=rng.randint(0, 20)))
        return value, value

    def logical_value(self, schema):
        rng, name = self.rng, schema["logicalType"]
        if name == "uuid":
            value = uuid.UUID(int=rng.getrandbits(128))
            return value, str(value)
        if name == "decimal":
            limit = 10 ** rng.randint(0, schema["precision"])
            value = decimal.Decimal(f"{rng.randrange(1 - limit, limit)}e-{schema['scale']}")
            return value, value
        unit = "milliseconds" if name.endswith("millis") else "microseconds"
        step = datetime.timedelta(**{unit: 1})
        moment = datetime.datetime.min + step * rng.randrange((datetime.datetime.max - datetime.datetime.min) // step)
        if name == "date":
            return moment.date(), moment.date().isoformat()
        if name.startswith("time-"):
            return moment.time(), moment.time().isoformat(unit)
        if name.startswith("local-"):
            return moment, moment.isoformat(timespec=unit)
        return moment.replace(tzinfo=datetime.UTC), moment.isoformat(timespec=unit) + "Z"


def parts(node):
    """Every field and every type that is an object or a union."""
    if isinstance(node, str):
        return
    yield node
    if isinstance(node, dict):
        node = node.get("fields", []) + [node[key] for key in ("type", "items", "values") if key in node]
    for child in node:
        yield from parts(child)


def changed(rng, schema):
    """A copy with a few changes. It may be invalid."""
    schema = copy.deepcopy(schema)
    for step in range(rng.randint(1, 3)):
        part = rng.choice(list(parts(schema)))
        careful = rng.random() < 0.5
        if isinstance(part, list):
            part.append(rng.choice(PRIMITIVES))
        elif "name" in part and rng.random() < 0.3:
            part["aliases"] = [part["name"]] if careful else []
            part["name"] = rng.choice([part["name"] + "_", part["name"].replace("x.", "z.")])
        elif "fields" in part:
            part["fields"].append({"name": f"new{step}", "type": "int"} | ({"default": 1} if careful else {}))
        elif "symbols" in part:
            part["symbols"][-1] = "NEW"
            part |= {"default": "NEW"} if careful else {}
        elif "size" in part:
            part["size"] += 1
        elif "default" not in part:
            key = next(key for key in ("items", "values", "type") if key in part)
            part[key] = [part[key], rng.choice(PRIMITIVES)] if careful else rng.choice(PRIMITIVES)
    return schema
