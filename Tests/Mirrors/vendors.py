"""Relays that give a one-node Apus the habits of another product. Docs/sources-and-stores.md names their evidence."""

import base64
import struct

from kafka.protocol import admin, consumer, metadata, sasl
from kafka.record.util import calc_crc32c

from Harness.frame_relay import FrameRelay

FETCH, LIST_OFFSETS, METADATA, OFFSET_FETCH, FIND_COORDINATOR, LIST_GROUPS, DESCRIBE_ACLS, DESCRIBE_CONFIGS = 1, 2, 3, 9, 10, 16, 29, 32
API_VERSIONS, TOPIC_CONFIG, DEFAULT_CONFIG = 18, 1, 5
NEVER = str(2**63 - 1)


class Vendor(FrameRelay):
    """Only the mirror goes through it. `configs` and `overrides` replace those of every topic, and None hides one."""

    cluster_id = None
    last_api = 70
    versions: dict = {}
    configs: dict = {}
    overrides: dict = {}

    def __init__(self, source):
        self.edits = {
            metadata.ApiVersionsResponse: self.edit_versions, metadata.MetadataResponse: self.edit_metadata,
            admin.DescribeConfigsResponse: self.edit_configs,
        }
        super().__init__(source.bootstrap, -1, bytes)

    def respond(self, request, response):
        key, version = struct.unpack_from(">hh", request, 4)
        assert version <= self.versions.get(key, version) and key <= self.last_api
        # To a version that it does not know, a broker answers with those that it does.
        if key == API_VERSIONS and version > 3:
            return struct.pack(">i4shihhh", 16, request[8:12], 35, 1, API_VERSIONS, 0, 3)
        for kind, edit in list(self.edits.items()):
            if key == kind.API_KEY:
                message = kind.decode(response, version=version, header=True, framed=True)
                edit(message)
                return bytes(message.encode(header=True, framed=True))
        return response

    def edit_versions(self, response):
        response.api_keys = [each for each in response.api_keys if each.api_key <= self.last_api]
        for each in response.api_keys:
            each.max_version = (self.versions | {API_VERSIONS: 3}).get(each.api_key, each.max_version)

    def edit_metadata(self, response):
        response.cluster_id = self.cluster_id or response.cluster_id
        for broker in response.brokers:
            broker.port = self.server_address[1]

    def edit_configs(self, response):
        for result in [each for each in response.results if each.configs]:
            kind, changed = type(result.configs[0]), self.configs | self.overrides
            result.configs = [each for each in result.configs if each.name not in changed] + [
                kind(name=name, value=value, config_source=TOPIC_CONFIG if name in self.overrides else DEFAULT_CONFIG, synonyms=[])
                for name, value in changed.items() if value is not None
            ]


class Kafka24(Vendor):
    last_api = 47
    versions = {
        FETCH: 11, LIST_OFFSETS: 5, METADATA: 9, OFFSET_FETCH: 6, FIND_COORDINATOR: 3, LIST_GROUPS: 3,
        DESCRIBE_ACLS: 1, DESCRIBE_CONFIGS: 2,
    }
    configs = {"message.timestamp.after.max.ms": None, "message.timestamp.before.max.ms": None, "max.message.bytes": "1000012"}
    overrides = {"message.format.version": "2.4-IV1", "message.timestamp.difference.max.ms": "86400000"}


class Redpanda(Vendor):
    cluster_id, last_api = "redpanda.3f1c2a", 49
    versions = Kafka24.versions | {LIST_OFFSETS: 4, METADATA: 8, OFFSET_FETCH: 7, DESCRIBE_CONFIGS: 4}
    configs = {
        "delete.retention.ms": "-1", "retention.ms": "604800000", "max.compaction.lag.ms": "9223372036854", "min.insync.replicas": None,
        "flush.bytes": "18446744073709551615", "redpanda.iceberg.mode": "disabled", "retention.local.target.ms": "86400000",
    }
    overrides = {"write.caching": "disabled", "segment.ms": "-1", "segment.bytes": str(1 << 32), "compression.type": "none"}

    def __init__(self, source):
        super().__init__(source)
        self.edits[admin.DescribeClientQuotasResponse] = self.edit_quotas

    def edit_quotas(self, response):
        for entity in [entity for entry in response.entries or [] for entity in entry.entity if entity.entity_name == "shop-"]:
            entity.entity_type = "client-id-prefix"

    def compact(self, shift):
        """Drops the first record of the first batch, and moves its first timestamp without changing the deltas."""

        def edit(response):
            for partition in [each for topic in response.responses for each in topic.partitions if each.records]:
                base, size = struct.unpack_from(">qi", partition.records)
                if base == 0:
                    batch = bytearray(partition.records[:12 + size])
                    del batch[61:62 + batch[61] // 2]
                    for layout, position, change in (">i", 8, len(batch) - 12 - size), (">q", 27, shift), (">i", 57, -1):
                        struct.pack_into(layout, batch, position, struct.unpack_from(layout, batch, position)[0] + change)
                    struct.pack_into(">I", batch, 17, calc_crc32c(bytes(batch[21:])))
                    partition.records = bytes(batch) + bytes(partition.records[12 + size:])

        self.edits[consumer.FetchResponse] = edit


class ConfluentCloud(Vendor):
    cluster_id, last_api = "lkc-x1y2z3", 47
    configs = {"max.message.bytes": "2097164"}
    overrides = {"confluent.tier.enable": "true", "confluent.value.schema.validation": "true", "confluent.key.schema.validation": "false"}


class MSK(Vendor):
    """Takes the IAM tokens that `is_valid` accepts, and logs in to the broker behind it as admin."""

    def __init__(self, source, is_valid=None):
        self.is_valid = is_valid
        super().__init__(source)

    def pass_on(self, request):
        key, version = struct.unpack_from(">hh", request, 4)
        # Before a login, a broker answers only one such request that it understands.
        if key == API_VERSIONS and version > 3:
            return request[:6] + struct.pack(">h", 999) + request[8:]
        if not (kind := {17: sasl.SaslHandshakeRequest, 36: sasl.SaslAuthenticateRequest}.get(key)):
            return request
        message = kind.decode(request, version=version, header=True, framed=True)
        if kind is sasl.SaslHandshakeRequest:
            assert message.mechanism == "OAUTHBEARER"
            message.mechanism = "PLAIN"
        else:
            token = bytes(message.auth_bytes).decode().split("auth=Bearer ")[1].split("\1")[0]
            message.auth_bytes = b"\0admin\0" + (b"admin-secret" if "=" not in token and self.is_valid(url_of(token)) else b"wrong")
        return bytes(message.encode(header=True, framed=True))


def url_of(token):
    return base64.urlsafe_b64decode(token + "==").decode()
