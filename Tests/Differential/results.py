"""Makes the results of two runs comparable, and compares them."""

import json
import time
import uuid

from codec import ZERO_ID

MESSAGE_FIELDS = {"ErrorMessage", "BatchIndexErrorMessage", "AcknowledgeErrorMessage"}
# A positive value of these differs from run to run.
VARYING_FIELDS = {"TotalBytes", "UsableBytes", "FinalizedFeaturesEpoch", "SessionId"}
# An array whose elements have some of these fields is a set, and becomes a dict by their values. Other arrays keep their order.
KEY_FIELDS = (
    "ResourceType", "ResourceName", "PatternType", "Principal", "Host", "Operation", "PermissionType", "Name", "Topic", "TopicName",
    "PartitionIndex", "Partition", "PartitionId", "Index", "BrokerId", "NodeId", "ReplicaId", "ApiKey", "Feature", "LogDir", "User",
    "Mechanism", "Entity", "EntityType", "Key", "GroupId", "MemberId", "TransactionalId",
)
ORDERED_ARRAYS = {"Synonyms"}
# In a dict under this key, Apus may have more entries than Kafka.
AT_LEAST = "at least"
DAY_MS = 86_400_000
ABSENT = object()


class Normalizer:
    def __init__(self, session):
        cluster = session.cluster
        self.aliases = session.aliases
        self.ports = {node.host_port[1]: f"<port of {number}>" for number, node in cluster.nodes.items()}
        self.ports[int(cluster.controller_address.rpartition(":")[2])] = "<port of controller>"
        texts = {value: label for value, label in session.aliases.items() if isinstance(value, str) and value}
        texts |= {str(cluster.directory): "<dir>", session.name: "<case>"} | {f":{port}": f":{label}" for port, label in self.ports.items()}
        self.texts = sorted(texts.items(), key=lambda pair: -len(pair[0]))

    def value(self, value, field=None):
        match value:
            case dict():
                return {self.text(str(key)): self.value(each, key) for key, each in value.items() if key not in MESSAGE_FIELDS}
            case list() | tuple():
                elements = [self.value(each, field) for each in value]
                return elements if field in ORDERED_ARRAYS else keyed(elements)
            case uuid.UUID():
                return "<zero id>" if value == ZERO_ID else self.aliases.get(value, "<id>")
            case bytes():
                return "0x" + value.hex()
            case str():
                return self.text(value)
            case bool() | None:
                return value
            case float():
                return value if abs(value) < float("inf") else str(value)
        return self.number(value, field)

    def text(self, text):
        for old, new in self.texts:
            text = text.replace(old, new)
        return text

    def number(self, number, field):
        if field == "Port":
            return self.ports.get(number, number)
        if field == "ProducerId" and number >= 0:
            return "<producer id>"
        if field in VARYING_FIELDS and number > 0:
            return "<positive>"
        return "<now>" if abs(number - time.time() * 1000) < DAY_MS else number


def keyed(elements):
    if not elements or not all(isinstance(each, dict) for each in elements):
        return elements
    names = [name for name in KEY_FIELDS if all(name in each for each in elements) and (name != "Host" or "Principal" in elements[0])]
    if not names and all("TopicId" in each for each in elements):
        names = ["TopicId"]
    if not names:
        return elements
    pairs = [(" ".join(key_text(each[name]) for name in names), {k: v for k, v in each.items() if k not in names}) for each in elements]
    result = {}
    for key, rest in sorted(pairs, key=lambda pair: (pair[0], dump(pair[1]))):
        while key in result:
            key += " again"
        result[key] = rest
    return result


def key_text(value):
    if isinstance(value, dict):
        return ",".join(f"{key}={key_text(*each.values())}" for key, each in value.items())
    return value if isinstance(value, str) and value else dump(value)


def dump(value):
    return "absent" if value is ABSENT else json.dumps(value, ensure_ascii=False)


def pretty(value, indent="", used=0):
    """JSON in which a value takes one line if it fits."""
    line = dump(value)
    if len(line) + used < 140 or not isinstance(value, dict | list) or not value:
        return line
    inner = indent + " "
    if isinstance(value, list):
        return "[\n" + ",\n".join(inner + pretty(each, inner, len(inner)) for each in value) + f"\n{indent}]"
    heads = {f"{inner}{dump(key)}: ": each for key, each in value.items()}
    return "{\n" + ",\n".join(head + pretty(each, inner, len(head)) for head, each in heads.items()) + f"\n{indent}}}"


def differences(kafka, apus, path=()):
    """Yields `field | Kafka's value -> Apus's value`."""
    if kafka == [] and isinstance(apus, dict) or apus == [] and isinstance(kafka, dict):
        kafka, apus = kafka or {}, apus or {}
    if isinstance(kafka, dict) and isinstance(apus, dict):
        for key in kafka if path[-1:] == (AT_LEAST,) else kafka | apus:
            yield from differences(kafka.get(key, ABSENT), apus.get(key, ABSENT), (*path, key))
    elif isinstance(kafka, list) and isinstance(apus, list) and len(kafka) == len(apus) and any(isinstance(each, dict) for each in kafka):
        for index, pair in enumerate(zip(kafka, apus, strict=True)):
            yield from differences(*pair, (*path, str(index)))
    elif dump(kafka) != dump(apus):
        yield f"{'/'.join(path) or '.'} | {dump(kafka)} -> {dump(apus)}"
