"""Clusters whose brokers are in racks, with a dedicated controller in the rack z."""

import json
import urllib.request

from Harness.cluster import STEADY, Cluster
from Harness.ports import free_ports

RECORDS = "".join(f"{number}\n" for number in range(100))


class Zones(Cluster):
    """Each letter of `racks` is a broker."""

    def __init__(self, directory, racks, settings=None):
        count = len(racks) + 1
        common = STEADY | {"leader.imbalance.check.interval.seconds": 1, "offsets.topic.num.partitions": 3} | (settings or {})
        super().__init__(directory, count, common)
        for (number, node), rack, port in zip(self.nodes.items(), racks + "z", free_ports(count), strict=True):
            node.settings |= {
                "broker.rack": rack, "controller.quorum.voters": self.voters.split(",")[-1], "http.listener": f"127.0.0.1:{port}",
                "process.roles": "controller" if number == count else "broker",
                "listeners": node.settings["listeners"].split(",")[number == count],
            }
        self.voter = self.nodes.pop(count)

    def __enter__(self):
        self.voter.spawn()
        return self.start()

    def end(self):
        super().end()
        self.voter.kill()

    def configure(self, *settings):
        self.apus("broker", "config", "--default", *[word for each in settings for word in ("--set", each)])

    def create(self, topic, assignment, *options, records=RECORDS):
        self.apus("topic", "create", topic, "--replica-assignment", assignment, *options)
        self.apus("produce", topic, "--partition", 0, input=records)
        self.wait_replicated(topic)

    def read(self, topic, *options):
        return self.apus("consume", topic, "--from-beginning", "--exit-at-end", *options).stdout

    def kill(self, *numbers):
        for number in numbers:
            self.nodes[number].kill()
        self.wait_until(lambda: {each["id"] for each in self.status().get("brokers", []) if each["fenced"]} >= set(numbers), "the fencing")
        self.wait_for_metadata()

    def refusal(self, *arguments, code=1, **more):
        done = self.apus(*arguments, check=False, **more)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def leaders(self):
        return {each["leader"] for each in json.loads(self.apus("cluster", "leaders", "--brief", "--json").stdout)}


def metric(node, name):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{node.settings['http.listener']}/metrics") as response:
        return next(float(line.split()[1]) for line in response if line.startswith(name.encode() + b" "))
