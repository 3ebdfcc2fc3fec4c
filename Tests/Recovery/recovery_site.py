"""A cluster with tiered storage and a registry, as its operator sees it."""

import json
import shutil
import subprocess
from contextlib import contextmanager

from confluent_kafka import KafkaException, ShareConsumer

from Harness.cluster import STEADY, Cluster
from Harness.registry import with_registry
from Harness.share_groups import ShareAdmin
from Harness.waiting import wait_until
from Tests.Mirrors import sites
from Tests.Schemas.serializers import serde
from Tests.Shares.share_queue import ACCEPT, EXPLICIT, RELEASE, take
from Tests.Tiering.tiered_topic import SETTINGS

TIERED, COMPACTED = "remote.storage.enable=true", "cleanup.policy=compact"
ONLY_REMOTE = (TIERED, "local.retention.ms=1", "file.delete.delay.ms=0")
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
QUICK = {"remote.log.upload.interval.ms": 0, "group.initial.rebalance.delay.ms": 0, "log.cleaner.backoff.ms": 100}


def numbers(*bounds):
    return [str(number) for number in range(*bounds)]


def register(cluster, revision):
    """Returns the ID of a new schema."""
    return int.from_bytes(serde("AVRO", cluster.registry, revision=revision).write(f"subject{revision}", 0)[0][1:5])


class Site(Cluster):
    def __init__(self, directory, count, settings):
        self.store = directory / "store"
        self.url = f"file://{self.store}"
        tiering = {"remote.log.storage.system.enable": "true", "remote.storage.url": self.url}
        super().__init__(directory, count, STEADY | SETTINGS | QUICK | tiering | settings)
        with_registry(self)

    def json(self, *arguments, **more):
        return json.loads(self.apus(*arguments, "--json", **more).stdout)

    def restart(self, settings=None):
        """Kills all nodes. They need not be healthy afterwards."""
        self.end()
        for node in self.nodes.values():
            node.settings |= settings or {}
            node.spawn()
        for node in self.nodes.values():
            node.wait_until_ready()

    @contextmanager
    def rolled_back(self):
        """The disk and the store of a single node lose what happens in the block."""
        directory = self.store.parent
        self.end()
        saved = shutil.copytree(directory, directory.with_suffix(".saved"))
        self.restart()
        yield
        self.end()
        # In place, as a snapshot is rolled back. A broker would notice new directories.
        subprocess.run(["rsync", "--archive", "--checksum", "--delete", f"{saved}/", directory], check=True)
        shutil.rmtree(saved)
        self.restart()

    def objects(self):
        return {path: path.stat().st_mtime_ns for path in self.store.glob("topics/*/*/*.zst")}

    def wait_for_upload(self, *topics, key="uploadedEndOffset"):
        def is_done():
            rows = [row for topic in self.json("topic", "describe", *topics) for row in topic["partitions"]]
            return all(row.get("tiering", {}).get(key, -1) == row["endOffset"] for row in rows)

        wait_until(is_done, f"the {key} of {topics} is the end offset", 60)

    def wait_for_leaders(self, topic):
        def respond():
            try:
                return sites.ranges(self, topic)
            except KafkaException:
                return None

        wait_until(respond, f"the leaders of {topic} report their offsets", 60)

    def wait_until_only_remote(self, topic):
        self.wait_for_upload(topic, key="localStartOffset")

    def wait_for_report(self, text):
        """Returns the exit code of `apus cluster status`."""
        self.wait_until(lambda: text in self.apus("cluster", "status", check=False).stdout, f"the status says {text!r}")
        return self.apus("cluster", "status", check=False).returncode

    def restore(self, source, *options, **more):
        return self.json("cluster", "restore", "--from", source.url, *options, **more)

    def configure(self, topic, *configs):
        self.apus("topic", "alter", topic, *(f"--config={each}" for each in configs))

    def configure_group(self, group, configs):
        ShareAdmin(sites.client(self)).configure(group, configs)

    def acl(self, verb, user, operation, *resource):
        self.apus("acl", verb, "--allow-principal", f"User:{user}", "--operation", operation, *resource)

    def put(self, topic, changes):
        """None deletes a key."""
        self.apus("produce", topic, "--json", input="".join(json.dumps({"key": key, "value": changes[key]}) + "\n" for key in changes))

    def table(self, topic):
        latest = {key: value for *_, key, _, value in sites.read(self, topic)}
        return {key.decode(): value.decode() for key, value in latest.items() if value is not None}

    def work(self, expected, leaving=()):
        """The share group `workers` must get exactly these values from `jobs`. It accepts them, except for those that it is `leaving`."""
        seen = set()
        with ShareConsumer(sites.client(self) | EXPLICIT | {"group.id": "workers"}) as worker:
            worker.subscribe(["jobs"])
            while seen < set(expected):
                taken = take(worker, 1, lambda job: RELEASE if job.value().decode() in leaving else ACCEPT)
                seen |= {job.value().decode() for job in taken}
        assert seen == set(expected)
