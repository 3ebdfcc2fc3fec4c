"""Decodes with `apus consume`, encodes with `apus produce`, and compares schemas in the registry."""

import base64
import io
import itertools
import json

import fastavro
import requests


class Codec:
    """`references` are pairs of a name and a schema, each after those that it needs."""

    class Rejected(Exception):
        pass

    def __init__(self, cluster):
        self.cluster, self.names, self.http, self.end = cluster, itertools.count(), requests.Session(), 0
        cluster.apus("topic", "create", "t", "--partitions", 1)

    def post(self, path, schema_format, schema, references=()):
        response = self.http.post(
            self.cluster.registry + path, json={"schemaType": schema_format, "schema": schema, "references": references}
        )
        assert response.ok, (response.text, schema)
        return response.json()

    def register(self, schema_format, schema, references=()):
        earlier = []
        for name, text in [*references, ("", schema)]:
            subject = f"s{next(self.names)}"
            number = self.post(f"/subjects/{subject}/versions", schema_format, text, earlier)["id"]
            earlier.append({"name": name, "subject": subject, "version": 1})
        return subject, number

    def new_records(self, *options):
        done = self.cluster.apus("consume", "t", "--offset", self.end, "--exit-at-end", "--json", *options)
        lines = done.stdout.split("\n")[:-1]
        self.end += len(lines)
        return lines

    def decode(self, schema_format, schema, payloads, references=(), message=(0,)):
        """Returns the JSON text of each payload, or a `Rejected`."""
        prefix = io.BytesIO()
        prefix.write(self.register(schema_format, schema, references)[1].to_bytes(5))
        for number in [len(message), *message] if schema_format == "PROTOBUF" else []:
            fastavro.schemaless_writer(prefix, "int", number)
        lines = [json.dumps({"payloadBase64": base64.b64encode(prefix.getvalue() + each).decode()}) for each in payloads]
        self.cluster.apus("produce", "t", "--json", input="\n".join(lines))
        return [
            self.Rejected(reason)
            if (reason := json.loads(line).get("payloadError"))
            else line.partition(',"payload":')[2].rpartition(',"payloadSchemaId":')[0]
            for line in self.new_records("--schema-registry", self.cluster.registry)
        ]

    def encode(self, schema_format, schema, lines, references=(), message_name=None):
        """Returns the payloads, without a schema ID."""
        options = ["--subject", self.register(schema_format, schema, references)[0], *(["--message", message_name] if message_name else [])]
        done = self.cluster.apus(
            "produce", "t", "--schema-registry", self.cluster.registry, "--schema-header", *options, input="\n".join(lines), check=False
        )
        records = [json.loads(line) for line in self.new_records()]
        if done.returncode:
            raise self.Rejected(done.stderr)
        return [base64.b64decode(each["payloadBase64"]) if "payloadBase64" in each else each["payload"].encode() for each in records]

    def incompatibilities(self, schema_format, reader, writer):
        subject, _ = self.register(schema_format, writer)
        return self.post(f"/compatibility/subjects/{subject}/versions/1?verbose=true", schema_format, reader)["messages"]
