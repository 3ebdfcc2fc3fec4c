"""Which clients run in a round, and their settings."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product

from Harness.probe import CLIENTS

LIBRARIES = ("librdkafka", "java", "kafka-python", "aiokafka")
PRODUCER_ROLES = ("idempotent", "non-idempotent", "transactional")
# The group protocols, by their values of `group.protocol`, and share groups.
CONSUMER_ROLES = ("classic", "consumer", "share")
DEFAULT_ROLES = ("idempotent", "non-idempotent", "classic", "consumer")
PROFILES = ("default", "tuned")
# One partition that the failing node leads; one partition on each node; one partition that another node leads.
SCOPES = ("one", "all", "other")
COORDINATORS = ("lost", "alive")

Settings = dict[str, object]

PYTHON_TUNED: Settings = {"request_timeout_ms": 1000, "metadata_max_age_ms": 500, "retry_backoff_ms": 20}
TUNED: dict[str, Settings] = {
    "librdkafka": {key: value for key, value in CLIENTS["tuned"].items() if key not in ("acks", "enable.idempotence", "linger.ms")},
    "java": {
        "request.timeout.ms": 1000,
        "metadata.max.age.ms": 500,
        "retry.backoff.ms": 20,
        "retry.backoff.max.ms": 100,
        "socket.connection.setup.timeout.ms": 500,
        "socket.connection.setup.timeout.max.ms": 500,
    },
    "kafka-python": PYTHON_TUNED | {"socket_connection_setup_timeout_ms": 500, "socket_connection_setup_timeout_max_ms": 500},
    "aiokafka": PYTHON_TUNED,
}


@dataclass(frozen=True)
class Client:
    """One producer, or the only member of a group."""

    library: str
    profile: str
    role: str
    scope: str
    # Empty for a producer without transactions.
    coordinator: str = ""

    @property
    def is_producer(self) -> bool:
        return self.role in PRODUCER_ROLES

    @property
    def label(self) -> str:
        return "-".join(filter(None, (self.library, self.profile, self.role, self.scope, self.coordinator)))

    def tls_settings(self, ca: str) -> Settings:
        if self.library == "java":
            return {"security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": ca}
        if self.library == "librdkafka":
            return {"security.protocol": "SSL", "ssl.ca.location": ca}
        return {"security_protocol": "SSL", "ssl_cafile": ca}

    def settings(self, overrides: list[tuple[str, str, object]]) -> Settings:
        """What differs from the library's defaults. An override is a selector, a key and a value."""
        settings = dict(TUNED[self.library]) if self.profile == "tuned" else {}
        has_dotted_keys = self.library in ("librdkafka", "java")
        if self.is_producer:
            settings["enable.idempotence" if has_dotted_keys else "enable_idempotence"] = self.role != "non-idempotent"
        elif self.role == "consumer":
            settings["group.protocol"] = "consumer"
        selectors = ("", self.library, f"{self.library}/{self.role}")
        return settings | {key: value for selector, key, value in overrides if selector in selectors}


def combinations(libraries: list[str], profile: str, roles: list[str], scopes: list[str], coordinators: list[str]) -> Iterator[Client]:
    for library, role, scope in product(libraries, roles, scopes):
        if role in ("idempotent", "non-idempotent"):
            yield Client(library, profile, role, scope)
        elif role in ("classic", "transactional") or library in ("librdkafka", "java"):
            yield from (Client(library, profile, role, scope, coordinator) for coordinator in coordinators)
