"""The monitoring, search and security documents of the made-up cluster."""

MARKUP = '<img src=x onerror="window.harmed = true"><script>window.harmed = true</script>'


def report(rows):
    return {"rows": list(rows), "warnings": []}


def rates(records):
    return {"recordsInPerSecond": records, "bytesInPerSecond": 1024 * records, "bytesOutPerSecond": 2048 * records}


class MadeUpViews:
    """A base class of `MadeUp`."""

    def get_lag(self, topic="orders", times=None):
        return report(
            group | {"members": 1, "topics": [topic], "lag": 750 * number, "lagMs": 1000 * number if times else None, "problem": None}
            for number, group in enumerate(self.get_groups(), 1))

    def get_usage(self):
        return report(each | rates(each["partitions"]) | {"size": each["partitions"] << 27} for each in self.get_topics())

    def get_history(self, **_):
        """Samples 100 to 119 have no lag and lack a broker. Samples 200 to 209 are missing."""
        points = [
            rates(900 + number * 7 % 90) | {
                "time": self.began + 15_000 * (number - 240), "produceP50Ms": 2.5, "produceP99Ms": 12 + number % 7,
                **({"brokers": 4, "lag": None} if 100 <= number < 120 else {"brokers": 5, "lag": 10 * number}),
            } for number in range(240) if not 200 <= number < 210]
        return {"intervalMs": 15_000, "points": points, "warnings": []}

    def get_search(self, topic, **_):
        return {"records": self.get_records(topic, 0)["records"], "searched": 9, "total": 9, "cursor": None, "skipped": [], "stall": None}

    def get_configs(self, **_):
        common = {"readOnly": False, "sensitive": False, "inherited": None, "documentation": MARKUP}
        return [
            common | {"key": "note", "value": MARKUP, "source": "default"},
            common | {"key": "retention.ms", "value": "86400000", "source": "dynamic-topic"},
        ]

    def get_disks(self):
        return report({
            "broker": broker, "path": MARKUP if broker == 5 else "/var/lib/apus", "state": "online", "totalBytes": 1000 << 30,
            "usableBytes": 80 * broker << 30, "replicas": 12, "size": 500 << 30, "largestTopics": [{"topic": "orders", "size": 300 << 30}],
        } for broker in range(1, 6))

    def get_moves(self):
        move = {"replicas": [1, 2, 4, 5], "adding": [4], "removing": [5], "copiedBytes": 1 << 28, "totalBytes": 1 << 30, "percent": 25}
        moves = [move | {"topic": each["topic"], "partition": each["partition"]} for each in self.partitions]
        return {"underWay": moves, "decommissioning": [{"broker": 5, "replicas": len(moves), "moving": len(moves)}]}

    def get_mirrors(self):
        """The last partition of `orders` has stopped."""
        copying = {"state": "copying", "endOffset": 90, "sourceEndOffset": 99, "cause": None, "message": None, "lagRecords": 9, "lagMs": 20}
        partitions = [copying | {"partition": each["partition"]} for each in self.partitions if each["topic"] == "orders"]
        lag = {"lagRecords": None, "lagMs": 4000}
        partitions[-1].update(lag, state="stopped", cause="diverged", message=MARKUP)
        return report([lag | {
            "name": "old", "source": "kafka.example.com:9092", "paused": False, "configs": {"topics": ".*"}, "problems": [MARKUP],
            "groupsWithOwnOffsets": ["billing"], "topics": [lag | {"topic": "orders", "state": "stopped", "partitions": partitions}],
        }])

    def get_subjects(self):
        return {"hasRegistry": True, "subjects": [f"topic-{number}-value" for number in range(1, 10 * len(self.partitions))] + [MARKUP]}

    def get_schema(self, subject, version=2, against=1):
        fields = [f"   string field_{number} = {number};" for number in range(1, 21)]
        difference = [" message Order {", *fields, "-  // A comment.", f"+  // {MARKUP}", " }"]
        return {
            "subject": subject, "version": int(version), "id": 7, "guid": None, "schemaType": "PROTOBUF", "versions": [1, 2],
            "references": [{"name": MARKUP, "subject": MARKUP, "version": 1}], "compatibility": "BACKWARD", "against": int(against),
            "text": "\n".join(line[1:] for line in difference if line[0] != "-"), "difference": difference,
        }

    def get_clients(self):
        common = {"instances": 3, "hosts": ["10.0.1.7"], "ageMs": 4000, "latencyMs": {"produce": {"avg": 4.25, "max": 31}}}
        return report([
            common | {"clientId": "checkout", "software": ["apache-kafka-java 4.1.0"], "events": {"record_error": 2, "record_retry": 0}},
            common | {"clientId": MARKUP, "software": [MARKUP], "events": {"connection": 3}},
        ])

    def get_subscriptions(self):
        return [{"name": MARKUP, "metrics": ["*"], "intervalMs": 30_000, "match": []}]

    def get_users(self):
        return [{"name": name, "mechanism": "SCRAM-SHA-512", "iterations": 4096} for name in self.groups]

    def get_acls(self):
        acl = {"permission": "ALLOW", "host": "*", "operation": "READ", "resourceType": "GROUP", "patternType": "LITERAL"}
        return [acl | {"principal": f"User:{name}", "name": name} for name in self.groups]

    def get_quotas(self):
        return [{"entity": {"user": name}, "quotas": {"producer_byte_rate": 10 << 20}} for name in self.groups]
