"""The registry's REST API, through confluent-kafka's client and as consoles and build plug-ins call it."""

import hashlib
import json
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient


class Api:
    def __init__(self, url):
        self.url = url

    def __call__(self, line, **body):
        """Returns the JSON of the response, or `error N`."""
        method, target = line.split()
        response = requests.request(method, self.url + target, json=body or None, timeout=30)
        if response.ok:
            return response.json()
        error = response.json()
        assert str(error["error_code"]).startswith(str(response.status_code)) and error["message"]
        return f"error {error['error_code']}"

    def register(self, subject, schema, query="", **more):
        response = self(f"POST /subjects/{subject}/versions{query}", schema=schema, **more)
        return response if isinstance(response, str) else response["id"]

    def expect(self, *steps):
        for line, expected in steps:
            assert self(line) == expected, line


@pytest.fixture
def api(registry_url):
    return Api(registry_url)


@pytest.fixture
def client(registry_url):
    return SchemaRegistryClient({"url": registry_url})


def record(*optional, name="R", **required):
    fields = [{"name": field, "type": "int", "default": 0} for field in optional]
    fields += [{"name": field, "type": kind} for field, kind in required.items()]
    return json.dumps({"type": "record", "name": name, "fields": fields})


def reference(name, version=1):
    return {"name": name, "subject": name, "version": version}


def guid(data):
    return str(uuid.UUID(bytes=hashlib.md5(data).digest()))


def test_client_registers_and_reads(client):
    subject = "a/b c+é%"
    first, second = Schema(record("a")), Schema(record("a", "b"))
    assert [client.register_schema(name, schema) for name, schema in [(subject, first), (subject, second), ("t", first)]] == [1, 2, 1]
    client.clear_caches()
    assert json.loads(client.get_schema(2).schema_str) == json.loads(second.schema_str)
    assert client.lookup_schema(subject, first).version == 1
    assert client.get_latest_version(subject).schema_id == 2
    assert client.get_versions(subject) == [1, 2]
    assert client.get_subjects() == client.get_subjects_by_schema_id(1) == [subject, "t"]
    assert client.get_subjects(subject_prefix="a/b c+") == [subject]
    assert [(entry.subject, entry.version) for entry in client.get_schema_versions(2)] == [(subject, 2)]
    assert client.get_schema_types() == ["AVRO", "JSON", "PROTOBUF"]
    assert client.delete_subject("t") == [1]
    assert client.get_subjects(deleted_only=True) == ["t"]


def test_listings(api):
    for subject, field in ["aa", "ab", "bc", "cd"]:
        api.register(subject, record(field))
    api("DELETE /subjects/c")
    queries = {"": [1, 2, 3], "latestOnly=true": [2, 3], "deleted=true&offset=2": [3, 4], "subjectPrefix=b": [3], "limit=1": [1]}
    assert {query: [entry["id"] for entry in api(f"GET /schemas?{query}")] for query in queries} == queries
    assert api("GET /schemas/ids/1?fetchMaxId=true")["maxId"] == 4
    api.expect(
        ("GET /", {}),
        ("GET /subjects?limit=0", ["a", "b"]),
        ("GET /schemas/ids/1/schema?format=other", json.loads(record("a"))),
        ("GET /subjects/?offset=1&limit=5", ["b"]),
        ("GET /subjects?subjectPrefix=:*:&deleted=true", ["a", "b", "c"]),
        ("GET /subjects/a/versions/-1/schema", json.loads(record("b"))),
        ("GET /schemas/ids/1/schema", json.loads(record("a"))),
    )


def test_errors(api):
    api.register("s", record())
    api.expect(
        ("GET /subjects/t/versions", "error 40401"),
        ("GET /subjects/t/versions/latest", "error 40401"),
        ("GET /subjects/s/versions/2", "error 40402"),
        ("GET /subjects/s/versions/0", "error 42202"),
        ("GET /schemas/ids/2", "error 40403"),
        (f"GET /schemas/guids/{guid(b'')}", "error 40403"),
        ("GET /config/s", "error 40408"),
        ("GET /mode/s", "error 40409"),
        ("GET /exporters", "error 404"),
        ("PUT /subjects", "error 405"),
        ("POST /subjects/s/versions", "error 400"),
    )
    assert api("POST /subjects/t", schema=record()) == "error 40401"
    assert api("POST /subjects/s", schema=record("a")) == "error 40403"
    assert api("PUT /config", compatibility="SIDEWAYS") == "error 42203"
    assert api("PUT /mode", mode="FORWARD") == "error 42204"
    for schema_type in ("AVRO", "JSON", "PROTOBUF", "XML"):
        assert {api.register("t", text, schemaType=schema_type) for text in ("{", "", None)} == {"error 42201"}
    assert api.register("a%0Ab", record()) == "error 42208"
    assert api.register("t", record() + " " * 2**20) == "error 42209"
    assert api.register("t", record(), ruleSet={"domainRules": [{}]}) == "error 42210"
    assert api.register("s", "{}", schemaType="JSON") == "error 40901"


def test_unsupported_features_are_rejected(api):
    api.register("s", record())
    assert {
        api("PUT /config", compatibilty="NONE"),
        api("PUT /config", compatibilityPolicy="LOGICAL"),
        api("POST /associations", resourceName="orders"),
        api("POST /subjects/s/versions/1/tags", newVersion=2),
        api("GET /schemas/ids/1?findTags=PII"),
        api("GET /schemas/ids/1?format=logical"),
        api("GET /schemas?aliases=true"),
        api.register("s", record(), propagateSchemaTags=True),
        api.register("s", record(), metadata={"properties": {"a": "b"}, "sensitive": ["a"]}),
    } == {"error 42205"}


def test_deletion(api):
    assert [api.register("s", record(field)) for field in "abc"] == [1, 2, 3]
    api("PUT /config/s", compatibility="FULL")
    api.expect(
        ("DELETE /subjects/s/versions/3?permanent=true", "error 40407"),
        ("DELETE /subjects/s/versions/latest", 3),
        ("DELETE /subjects/s/versions/3", "error 40406"),
        ("GET /subjects/s/versions/3", "error 40402"),
        ("GET /subjects/s/versions/3/schema?deleted=true", json.loads(record("c"))),
        ("GET /subjects/s/versions?deletedAsNegative=true", [1, 2, -3]),
        ("GET /schemas/ids/3/versions", []),
        ("DELETE /subjects/s/versions/3?permanent=true", 3),
        ("GET /schemas/ids/3", "error 40403"),
        ("DELETE /subjects/s?permanent=true", "error 40405"),
        ("DELETE /subjects/s", [1, 2]),
        ("DELETE /subjects/s", "error 40404"),
    )
    assert api("POST /subjects/s?deleted=true", schema=record("a"))["version"] == 1
    assert api.register("s", record("a")) == 1
    api.expect(("DELETE /subjects/s", [3]), ("DELETE /subjects/s?permanent=true", [2, 3]), ("GET /config/s", "error 40408"))
    assert api.register("s", record("d")) == 4
    assert api("GET /subjects/s/versions") == [1]


@pytest.mark.parametrize(
    "level, accepted",
    [
        ("NONE", {"adds", "drops", "retypes"}),
        ("BACKWARD", {"drops", "retypes"}),
        ("BACKWARD_TRANSITIVE", {"drops"}),
        ("FORWARD", {"adds", "retypes"}),
        ("FORWARD_TRANSITIVE", {"adds"}),
        ("FULL", {"retypes"}),
        ("FULL_TRANSITIVE", set()),
    ],
)
def test_levels(api, client, level, accepted):
    for name, schema in {"adds": record(a="int", b="int"), "drops": record(), "retypes": record("old", a="int")}.items():
        api.register(name, record("old", a="int").replace('"int", "default": 0', '"string", "default": ""'))
        api.register(name, record(a="int"))
        client.set_compatibility(name, level)
        assert client.test_compatibility_all_versions(name, Schema(schema)) == (name in accepted), name
        assert (api.register(name, schema) != "error 40901") == (name in accepted), name


def test_check_names_the_field_and_the_rule(api, client):
    assert client.test_compatibility("s", Schema(record()))
    api.register("s", record())
    result = api("POST /compatibility/subjects/s/versions/1?verbose=true", schema=record(price="int"))
    assert not result["is_compatible"]
    assert "READER_FIELD_MISSING_DEFAULT_VALUE" in result["messages"][0] and "price" in result["messages"][0]
    assert api("POST /compatibility/subjects/s/versions/2", schema=record()) == "error 40402"
    assert api("POST /compatibility/subjects/s/versions", schema="{") == "error 42201"
    assert api.register("s", record(price="int"), "?force=true") == 2


def test_config(api, client):
    assert client.get_compatibility() == "BACKWARD"
    assert client.set_compatibility(level="full") == {"compatibility": "FULL"}
    assert api("GET /config/s?defaultToGlobal=true") == {"compatibilityLevel": "FULL"}
    client.set_compatibility("s", "NONE")
    api("PUT /config/s", normalize=True)
    assert api("DELETE /config/s") == {"compatibilityLevel": "NONE", "normalize": True}
    assert api("DELETE /config/s") == "error 40401"
    assert client.delete_config().compatibility_level.value == "FULL"
    assert client.get_compatibility() == "BACKWARD"


def test_new_avro_schemas_need_valid_defaults(api):
    schema = record("a").replace("0", "null")
    assert api.register("s", schema) == "error 42201"
    api("PUT /config/s", validateNewSchemas=False)
    assert api.register("s", schema) == 1


def test_normalization(api):
    first, second = '{"type": "string", "maxLength": 5}', '{"maxLength": 5, "type": "string"}'
    assert api.register("s", first, schemaType="JSON") == 1
    assert api("POST /subjects/s", schema=second, schemaType="JSON") == "error 40403"
    assert api.register("s", second, "?normalize=true", schemaType="JSON") == 1
    api("PUT /config", normalize=True)
    assert api("POST /subjects/s", schema=second, schemaType="JSON")["id"] == 1
    assert api.register("t", first, schemaType="JSON") == api.register("u", second, schemaType="JSON")


def test_references(api, client):
    outer, inner = record(part="Part"), record(name="Part")
    assert api.register("s", outer, references=[reference("Part")]) == "error 42201"
    api.register("Part", inner)
    assert api.register("s", outer, references=[reference("Part", -1)]) == 2
    stored = api("GET /schemas/ids/2")
    assert stored["references"] == [reference("Part")]
    assert stored["guid"] == guid(stored["schema"].encode() + b"PartPart\0\0\0\1")
    assert client.get_referenced_by("Part", 1) == [2]
    # Java's serializer sends the schema of a generated class, which has no references.
    resolved = record(part=json.loads(inner))
    assert api("POST /subjects/s", schema=resolved)["id"] == api.register("s", resolved) == 2
    api.expect(
        ("GET /schemas/ids/2/schema?format=resolved", json.loads(resolved)),
        ("DELETE /subjects/Part/versions/1", "error 42206"),
        ("DELETE /subjects/s", [1]),
        ("DELETE /subjects/Part", [1]),
        ("DELETE /subjects/Part?permanent=true", "error 42206"),
    )
    assert api.register("t", outer, references=[reference("Part")]) == "error 42201"


def test_references_count_toward_the_size_limit(api):
    names = [f"r{index}" for index in range(10)]
    for name in names:
        assert api.register(name, json.dumps({"description": "x" * 900_000}), schemaType="JSON") == 1
    assert api.register("s", "{}", schemaType="JSON", references=[reference(name) for name in names]) == "error 42209"


def test_read_only_modes(api, client):
    api.register("s", record())
    assert client.update_global_mode("READONLY") == client.get_global_mode() == "READONLY"
    assert api.register("s", record()) == 1
    assert {api.register("s", record("a")), api("DELETE /subjects/s"), api("PUT /config/s", compatibility="NONE")} == {"error 42205"}
    client.update_mode("s", "READWRITE")
    assert api.register("s", record("a")) == 2
    client.update_global_mode("READONLY_OVERRIDE")
    assert api.register("s", record("b")) == "error 42205"
    assert client.delete_mode("s") == "READWRITE"


def test_import(api, client):
    api.register("old", record())
    assert api.register("s", record("a"), id=50) == api("PUT /mode", mode="IMPORT") == "error 42205"
    client.update_global_mode("IMPORT", force=True)
    assert [api.register("s", record("a"), id=50, version=7) for _ in range(2)] == [50, 50]
    assert api.register("s", '"int"', id=20, version=3) == 20
    assert api("GET /subjects/s/versions") == [3, 7]
    assert api("GET /schemas/ids/50")["guid"] == guid(record("a").encode())
    api.expect(("DELETE /subjects/old", [1]), ("DELETE /subjects/old?permanent=true", [1]))
    for taken in ({}, {"id": 50}, {"id": 1}, {"id": 60, "version": 7}):
        assert api.register("s", record("b"), **taken) == "error 42205", taken
    assert api.register("old", record(), id=1) == 1
    client.update_global_mode("READWRITE")
    assert api.register("s", record("b")) == 51


def test_metadata_and_rules(api, client):
    metadata = {"properties": {"owner": "ops", "major": "1"}, "tags": {"R.a": ["PII"]}}
    rules = {"domainRules": [{"name": "positive", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "a > 0"}]}
    api.register("s", record("a"), metadata=metadata, ruleSet=rules)
    assert [api.register("s", record(field)) for field in "ab"] == [1, 2]
    stored = api("GET /schemas/ids/2")
    assert (stored["metadata"], stored["ruleSet"]) == (metadata, rules)
    assert stored["guid"] == guid(stored["schema"].encode() + b"\1R.aPIImajor1ownerops\1positiveCONDITIONWRITECELa > 0")
    api("PUT /config/s", compatibilityGroup="major")
    assert api.register("s", '"int"') == "error 40901"
    assert api.register("s", '"int"', metadata={"properties": {"major": "2"}}) == 3
    assert client.get_latest_with_metadata("s", {"major": "1"}).version == 2
    assert api.register("s", '"long"', version=9) == "error 42201"
    assert api.register("s", '"long"', version=4) == api.register("s", '"long"') == 4


def test_contexts(api, client):
    assert [api.register(subject, record(name="Part")) for subject in ("s", ":.test:Part")] == [1, 2]
    assert api.register(":.test:s", record(part="Part"), references=[reference("Part")]) == 3
    assert client.get_contexts() == [".", ".test"]
    api.expect(
        ("GET /subjects?subjectPrefix=:.test:", [":.test:Part", ":.test:s"]),
        (f"GET /schemas/guids/{api('GET /schemas/ids/1')['guid']}/ids", [{"context": ".", "id": 1}, {"context": ".test", "id": 2}]),
        ("DELETE /contexts/.test", "error 42211"),
    )


def test_a_context_in_the_url(api):
    api.register("s", record())
    inner = Api(api.url + "/contexts/test")
    assert SchemaRegistryClient({"url": inner.url}).register_schema("Part", Schema(record(name="Part"))) == 2
    assert inner.register("s", record(part="Part"), references=[reference("Part")]) == 3
    assert inner("GET /schemas/ids/3?referenceFormat=qualified")["references"][0]["subject"] == ":.test:Part"
    for scope in "", "/s":
        inner(f"PUT /mode{scope}", mode="READONLY")
    inner.expect(("GET /subjects", [":.test:Part", ":.test:s"]), ("GET /schemas/ids/1", "error 40403"))
    assert inner("DELETE /subjects/s") == "error 42205" and api("GET /mode") == {"mode": "READWRITE"}
    api.expect(("GET /contexts/:.:/subjects", ["s"]), ("GET /contexts/:.test:/subjects/s/versions", [1]))
    inner.expect(("DELETE /mode?recursive=true", {"mode": "READONLY"}), ("DELETE /subjects/s", [1]))


def test_an_alias(api):
    api.register("s", record())
    api("PUT /config/t", alias="s")
    assert api.register("t", record("a")) == 2 and api("GET /subjects/t/versions/2")["subject"] == "s"
    api.expect(("DELETE /subjects/t", "error 40401"), ("GET /subjects", ["s"]))


def test_default_and_override_contracts(api):
    def rules(**expressions):
        return {"domainRules": [{"name": name, "type": "CEL", "expr": text} for name, text in expressions.items()]}

    api.register("s", record())
    api("PUT /config", defaultMetadata={"properties": {"a": "0", "b": "0"}}, overrideRuleSet=rules(x="2"), validateRules="true")
    assert [api.register("s", record()) for _ in range(2)] == [2, 2]
    stored = api("POST /subjects/s/versions", schema=record(), metadata={"properties": {"b": "1"}}, ruleSet=rules(x="1", y="1"))
    assert (stored["metadata"], stored["ruleSet"]) == ({"properties": {"a": "0", "b": "1"}}, rules(y="1", x="2"))
    assert [each["id"] for each in api("GET /schemas?ruleType=CEL")] == [2, 3]


def test_the_lenient_policy(api):
    def register(**types):
        return api.register("s", json.dumps({"properties": {name: {"type": kind} for name, kind in types.items()}}), schemaType="JSON")

    assert [register(a="string"), register(a="string", b="string")] == [1, "error 40901"]
    api("PUT /config", compatibilityPolicy="lenient")
    assert [register(a="string", b="string"), register(a="number")] == [2, "error 40901"]


def test_an_old_java_client_gets_only_the_members_that_it_knows(api):
    java = {"User-Agent": "Java/11.0.2", "Content-Type": "application/vnd.schemaregistry.v1+json"}
    version = {"subject", "version", "id", "schemaType", "schema"}
    known = {"POST /subjects/s/versions": {"id"}, "POST /subjects/s": version, "GET /subjects/s/versions/1": version}
    for line, members in (known | {"GET /schemas/ids/1": {"schemaType", "schema"}}).items():
        method, path = line.split()
        old, new = (
            requests.request(method, api.url + path, json={"schema": record()}, headers=java | more, timeout=30).json()
            for more in ({}, {"Confluent-Accept-Unknown-Properties": "true"})
        )
        assert old.keys() == members and new.keys() >= {"guid", "subject", "version"}
    # The serializers of version 8.0.0 send the same headers, and these requests.
    lookups = "POST /subjects/s?normalize=false", "GET /subjects/s/versions/latest", "GET /schemas/ids/1?subject=s"
    for method, path in map(str.split, ("POST /subjects/s/versions?normalize=false", *lookups)):
        assert "guid" in requests.request(method, api.url + path, json={"schema": record()}, headers=java, timeout=30).json()


def test_the_metadata_names_the_cluster(api, site):
    cluster = requests.get(site.console + "/healthz", timeout=30).json()["cluster"]
    assert api("GET /v1/metadata/id")["scope"]["clusters"]["kafka-cluster"] == cluster


def test_a_browser_needs_a_known_host(api):
    def status(headers):
        return requests.get(api.url + "/subjects", headers={"Host": "registry.example.com"} | headers, timeout=30).status_code

    assert status({"User-Agent": "Mozilla/5.0"}) == status({"Accept-Language": "*"}) == 421
    assert status({}) == status({"Accept-Language": "*", "Sec-Fetch-Mode": "cors"}) == status({"Accept-Language": "en", "Host": "a"}) == 200


def test_concurrent_registrations(api):
    schemas = [record(f"f{index % 12}") for index in range(24)]
    with ThreadPoolExecutor(4) as pool:
        ids = list(pool.map(lambda schema: api.register("s", schema), schemas))
    assert ids[:12] == ids[12:]
    assert sorted(ids[:12]) == api("GET /subjects/s/versions") == list(range(1, 13))
