"""Renders Docs/configuration.md from the output of `apus config-reference`."""

from collections.abc import Iterator
from typing import TypedDict

from markup import escape, page, table


class Key(TypedDict):
    name: str
    type: str
    default: str | None
    validValues: str
    dynamic: bool
    apusOnly: bool
    status: str
    reason: str
    synonyms: list[str]
    description: str


INTRODUCTION = """\
# Configuration reference

Apus reads Kafka's `server.properties`, with Kafka's key names and units. Most defaults are Kafka's too; session, heartbeat and election
timeouts are shorter. `apus start` also runs without any configuration.

This page lists [broker keys](#broker-keys), [topic keys](#topic-keys), [group keys](#group-keys),
[keys only Apus has](#keys-only-apus-has), [keys accepted and ignored](#keys-accepted-and-ignored) and
[unsupported keys](#unsupported-keys).

## Sources and precedence

The first source that sets a broker key wins:

1. A dynamic config for this broker.
2. A dynamic config for all brokers.
3. `--data` (for `log.dirs`) and `--listen` (for `listeners`).
4. `--set KEY=VALUE`. The last one for a key wins.
5. An environment variable: `APUS_`, then the key in capitals with `_` for `.`.
6. The Java properties file named by `--config`.
7. The `KAFKA_` variables of Kafka's container images.
8. The default.

```sh example
APUS_LOG_RETENTION_HOURS=24 apus start --config server.properties --set num.partitions=6
```

Dynamic configs are set with IncrementalAlterConfigs, as by `kafka-configs.sh`, and stored in the metadata log. Keys that are not
dynamic need a restart. Topic and group keys are all dynamic, and override their broker keys.

- An invalid value stops the node at startup with exit code 78. Some values that Kafka accepts are
  [adjusted](migration/configuration.md#values-that-apus-adjusts) instead, with a warning.
- An unknown key in `--set` or in an `APUS_` variable also stops the node. The error suggests the closest known key. The exceptions are
  `APUS_LOG_LEVEL`, the variables of the client commands, and the variables that Kubernetes sets for services.
- An unknown key in the file or in a `KAFKA_` variable gives a warning. It stops the node only if ignoring it would
  [weaken security or durability](migration/configuration.md#what-stops-a-start).
- If the file sets a key twice, the last line counts.
- An empty value restores the default, except that an empty `http.listener` disables HTTP.
- If `http.listener` is not set and its default port is in use, the node starts without HTTP.
- If `node.id` is not set, an existing data directory supplies it.
- `num.network.threads`, `socket.receive.buffer.bytes` and `socket.send.buffer.bytes` report Kafka's defaults but apply only when set.
  Otherwise Apus uses one thread per CPU and the operating system's buffer sizes."""


def code_list(names: list[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def key_table(keys: list[Key], *, is_broker: bool) -> str:
    def row(key: Key) -> list[str]:
        default = {None: "not set", "": "empty"}.get(key["default"], f"`{key['default']}`")
        scope = ("yes" if key["dynamic"] else "no") if is_broker else code_list(key["synonyms"])
        return [f"`{key['name']}`", key["type"], default, escape(key["validValues"]), scope, escape(key["description"])]

    titles = ["Key", "Type", "Default", "Valid values", "Dynamic" if is_broker else "Broker key", "Description"]
    return table(titles, (row(key) for key in keys if key["status"] == "used"))


def reason_table(reference: dict[str, list[Key]], status: str) -> str:
    groups: dict[tuple[str, str], list[str]] = {}
    for scope, keys in reference.items():
        for key in keys:
            if key["status"] == status:
                groups.setdefault((scope, key["reason"]), []).append(key["name"])
    return table(["Scope", "Reason", "Keys"], ([scope, escape(reason), code_list(names)] for (scope, reason), names in groups.items()))


def apus_only_rows(reference: dict[str, list[Key]]) -> Iterator[list[str]]:
    scopes: dict[str, list[str]] = {}
    for scope, keys in reference.items():
        for key in keys:
            if key["apusOnly"]:
                scopes.setdefault(key["name"], []).append(scope)
    for name in sorted(scopes):
        yield [f"`{name}`", ", ".join(scopes[name])]


def topic_keys(reference: dict[str, list[Key]]) -> Iterator[Key]:
    """A topic key has no effect if its broker key has none."""
    ignored = {key["name"]: key["reason"] for key in reference["broker"] if key["status"] == "ignored"}
    for key in reference["topic"]:
        reason = ignored.get(next(iter(key["synonyms"]), ""))
        yield {**key, "status": "ignored", "reason": reason} if reason else key


def render(reference: dict[str, list[Key]]) -> str:
    reference = {**reference, "topic": list(topic_keys(reference))}
    return page(
        [
            INTRODUCTION,
            "## Broker keys",
            key_table(reference["broker"], is_broker=True),
            "## Topic keys",
            "Set these with `apus topic create` or `apus topic alter`. Without an override, the first broker key that is set applies.",
            key_table(reference["topic"], is_broker=False),
            "## Group keys",
            "These apply to share groups and to `group.protocol=consumer`. A heartbeat interval must be less than its session timeout.",
            key_table(reference["group"], is_broker=False),
            "## Keys only Apus has",
            "The tables above describe these keys.",
            table(["Key", "Scope"], apus_only_rows(reference)),
            "## Keys accepted and ignored",
            "A file written for Kafka may contain these keys. At startup the node logs a warning for each ignored broker key that is set.",
            reason_table(reference, "ignored"),
            "## Unsupported keys",
            "These broker and topic keys accept only their default. These group keys cannot be set.",
            reason_table(reference, "unsupported"),
        ]
    )
