#!/usr/bin/env python3
"""Measures how long a producer cannot write after a fault, and checks that no acknowledged record is lost.

Three brokers, a topic of 12 partitions with three replicas, and a producer that writes to each every 5 ms with acks=all. Each round waits
for full ISRs and preferred leaders, injects the fault, waits until every partition accepts records, and repairs the fault. The pause is
the longest time between two acknowledgements of a partition. At the end every acknowledged record must be readable, exactly once and in
order if the producer is idempotent.

  Benchmarks/run producer-failover --rounds 30 --json failover.json
  Benchmarks/run producer-failover --single          one broker, killed and started again
"""

import argparse
import contextlib
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from Benchmarks import conditions
from Harness.apus_process import Apus, apus
from Harness.cluster import Cluster
from Harness.lab import Lab, unavailable
from Harness.probe import CLIENTS, INTERVAL, PYTHON_CLIENTS, Probe, check

TOPIC = "failover"


def percentile(values, share):
    """The smallest value that `share` of all do not exceed."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, max(0, -(-len(ordered) * share // 100) - 1))]


def summary(values):
    milliseconds = [value * 1000 for value in values]
    return {"count": len(values), **{name: round(percentile(milliseconds, share), 1) for name, share in [("p50", 50), ("p99", 99)]},
            "max": round(max(milliseconds), 1)} if values else {"count": 0}


class Setting:
    """A cluster with its topic, in the state in which each round begins."""

    def __init__(self, cluster, partitions, others=0, lab=None):
        """partitions: how many the topic has. others: how many there are of other topics, which nobody writes to."""
        self.cluster, self.partitions, self.lab = cluster, partitions, lab
        self.generator = random.Random(7)
        # No request may change more than 10,000 records of metadata.
        self.others = {f"other-{first}": min(5000, others - first) for first in range(0, others, 5000)}

    def create_topics(self):
        for topic, count in {TOPIC: self.partitions, **self.others}.items():
            self.cluster.apus("topic", "create", topic, "--partitions", count, "--replication-factor", 3, "--config", "min.insync.replicas=2")

    def settle(self):
        """Every replica in sync, and every partition led by its preferred leader: each node leads as many as the others."""
        self.cluster.wait_healthy()
        for topic in (TOPIC, *self.others):
            self.cluster.wait_replicated(topic)
            self.cluster.wait_until(lambda topic=topic: self.is_even(topic), "every preferred leader leads", interval=0.3)

    def is_even(self, topic):
        self.cluster.apus("cluster", "elect", "--preferred", "--topic", topic, check=False)
        return all(each["leader"] == each["replicas"][0] for each in self.cluster.partitions(topic).values())

    def roles(self):
        """The active controller, and {node: partitions it leads}, as they are now."""
        led = {node: [] for node in self.cluster.nodes}
        for number, each in self.cluster.partitions(TOPIC).items():
            led[each["leader"]].append(number)
        return self.cluster.controller(), led


class Fault:
    """What is done to a node, and how it is undone. `partitions` are those whose unavailability is measured."""

    name = ""
    description = ""
    # Which node: the active controller, or another one.
    hits_controller = False
    # Whose clients are measured: of the partitions that the node led, followed, or all.
    concerns = "led"
    needs_lab = False

    def do(self, setting, node):
        setting.cluster.nodes[node].process.kill()

    def undo(self, setting, node):
        process = setting.cluster.nodes[node]
        process.process.wait()
        process.start()


class Nothing(Fault):
    """What the machine itself does to the clients: no other figure can be less than this one."""

    name, description = "none", "no fault; all partitions"
    concerns = "all"

    def do(self, setting, node):
        time.sleep(0.2)

    def undo(self, setting, node):
        pass


class KillLeader(Fault):
    name, description = "kill-leader", "kill -9 of a leader that is not the active controller"


class KillFollower(Fault):
    name, description = "kill-follower", "kill -9 of a follower in the ISR that is not the active controller"
    concerns = "followed"


class KillController(Fault):
    name, description = "kill-controller", "kill -9 of the active controller, seen by partitions that it does not lead"
    hits_controller, concerns = True, "followed"


class KillBoth(Fault):
    name, description = "kill-leader-and-controller", "kill -9 of the active controller, seen by the partitions that it leads"
    hits_controller = True


class Stop(Fault):
    name, description = "sigstop", "SIGSTOP of a leader for 5 s"

    def do(self, setting, node):
        process = setting.cluster.nodes[node]
        process.pause()
        # Whether the clients have come back by then or not: some wait for an answer of the stopped node for a minute.
        self.timer = threading.Timer(5, process.resume)
        self.timer.start()

    def undo(self, setting, node):
        self.timer.join()


class Terminate(Fault):
    name, description = "sigterm", "SIGTERM of a node, the active controller in every third round; all partitions"
    concerns = "all"

    def do(self, setting, node):
        process = setting.cluster.nodes[node]
        assert process.stop() == 0, f"it did not stop cleanly:\n{process.log_text()[-4000:]}"


class Cut(Fault):
    name, description = "cut", "all packets to and from a leader are dropped"
    needs_lab = True

    def do(self, setting, node):
        setting.lab.cut(node)

    def undo(self, setting, node):
        setting.lab.heal(node)


class CutBoth(Cut):
    name, description = "cut-leader-and-controller", "all packets to and from a leader that is the active controller are dropped"
    hits_controller = True


FAULTS = {each.name: each for each in [Nothing, KillLeader, KillFollower, KillController, KillBoth, Stop, Terminate, Cut, CutBoth]}


def run_round(setting, probe, fault, number):
    """One round; {partition: seconds} of the fault, and of the time in which it was repaired."""
    setting.settle()
    # A client may still wait before it connects again to what came back: that belongs to the round before.
    probe.wait_recovered(time.monotonic())
    controller, led = setting.roles()
    others = sorted(node for node in setting.cluster.nodes if node != controller)
    wants_controller = fault.hits_controller or (fault.name == "sigterm" and number % 3 == 2)
    node = controller if wants_controller else others[number % len(others)]
    concerned = {
        "led": led[node], "followed": [each for other, many in led.items() if other != node for each in many],
        "all": list(probe.partitions),
    }[fault.concerns]
    concerned = [each for each in concerned if each in probe.partitions]
    resent = [probe.resent()]
    # So that rounds do not fall in step with anything in the cluster.
    time.sleep(0.5 + setting.generator.random())
    began = time.monotonic()
    fault.do(setting, node)
    probe.wait_recovered(time.monotonic())
    time.sleep(1)
    repair = time.monotonic()
    # Counting holds the clients back for half a second. Without an acknowledgement in between, that gap would be taken for the fault's.
    probe.wait_recovered(repair)
    resent.append(probe.resent())
    repaired = time.monotonic()
    fault.undo(setting, node)
    setting.settle()
    probe.wait_recovered(time.monotonic())
    done = time.monotonic()
    # Only now, for it takes time from the clients.
    gaps = {each: probe.partitions[each].longest_gap(began, repair) for each in concerned}
    returning = {number: each.longest_gap(repaired, done) for number, each in probe.partitions.items()}
    resent.append(probe.resent())
    return {"node": node, "controller": controller, "unavailable": gaps, "during return": returning,
            "resent": difference(resent[1], resent[0]), "resent during return": difference(resent[2], resent[1])}


@contextlib.contextmanager
def data_directory(options):
    """For the brokers' data, which stay if something went wrong."""
    directory = tempfile.mkdtemp(prefix="apus-failover-", dir=options.directory)
    try:
        yield directory
    except BaseException:
        print(f"the brokers' data are left in {directory}", file=sys.stderr)
        raise
    shutil.rmtree(directory)


def client_settings(options):
    settings = {**CLIENTS, **PYTHON_CLIENTS}[options.client]
    return {**settings, **dict(client_setting(pair) for pair in options.client_set)}


def client_setting(pair):
    """A key and its value; numbers, true and false become what they say, since kafka-python takes no words for them."""
    key, value = pair.split("=", 1)
    with contextlib.suppress(ValueError):
        value = json.loads(value)
    return key, value


def difference(after, before):
    return None if after is None else after - before


def total(counts):
    return None if None in counts else sum(counts)


def start_probe(options, bootstrap, numbers):
    return Probe(bootstrap, TOPIC, numbers, client_settings(options), options.clients, options.interval / 1000).start()


def audit(options, probe, bootstrap):
    """Of a probe that was stopped."""
    settings = client_settings(options)
    return check(probe, bootstrap, TOPIC, once=settings.get("enable.idempotence", settings.get("enable_idempotence", False)))


def run_fault(options, fault, lab=None):
    hosts, wrappers = None, None
    if lab:
        hosts = [lab.address(host) for host in (1, 2, 3)]
        wrappers = [lab.inside(host) for host in (1, 2, 3)]
    with data_directory(options) as directory:
        settings = dict(pair.split("=", 1) for pair in options.set)
        cluster = Cluster(directory, 3, settings, hosts=hosts, wrappers=wrappers)
        with cluster:
            setting = Setting(cluster, options.partitions, options.other_partitions, lab)
            setting.create_topics()
            setting.settle()
            probe = start_probe(options, cluster.bootstrap, range(options.partitions))
            rounds = []
            try:
                for number in range(options.rounds):
                    rounds.append(run_round(setting, probe, fault, number))
                    worst = max(rounds[-1]["unavailable"].values())
                    print(f"  {fault.name} {number + 1}/{options.rounds}: node {rounds[-1]['node']}, {worst * 1000:.0f} ms", flush=True)
                setting.settle()
                probe.stop()
                totals = audit(options, probe, cluster.bootstrap)
            except BaseException:
                print(cluster.logs(3000), file=sys.stderr)
                raise
    gaps = [value for each in rounds for value in each["unavailable"].values()]
    return {
        "fault": fault.name, "description": fault.description, "client": options.client, "rounds": len(rounds),
        "unavailable_ms": summary(gaps),
        "during_return_ms": summary([value for each in rounds for value in each["during return"].values()]),
        "resent": total([each["resent"] for each in rounds]),
        "resent_during_return": total([each["resent during return"] for each in rounds]),
        "records": totals, "errors": probe.errors()[:10],
        "late_ticks": probe.late, "details": rounds,
    }


def run_pauses(options):
    """Random pauses of 200 ms are no failures: nobody may be elected."""
    with data_directory(options) as directory:
        with Cluster(directory, 3, dict(pair.split("=", 1) for pair in options.set)) as cluster:
            setting = Setting(cluster, options.partitions, options.other_partitions)
            setting.create_topics()
            setting.settle()

            def epochs():
                return (cluster.status()["quorum"]["epoch"], {number: each["leaderEpoch"] for number, each in cluster.partitions(TOPIC).items()})

            probe = start_probe(options, cluster.bootstrap, range(options.partitions))
            before, pauses = epochs(), 0
            began = time.monotonic()
            while time.monotonic() - began < options.pause_seconds:
                node = cluster.nodes[setting.generator.choice(sorted(cluster.nodes))]
                node.pause()
                time.sleep(0.2)
                node.resume()
                pauses += 1
                time.sleep(setting.generator.random())
            after = epochs()
            gaps = [each.longest_gap(began, time.monotonic()) for each in probe.partitions.values()]
            probe.stop()
            totals = audit(options, probe, cluster.bootstrap)
            elections = sum(after[1][number] - before[1][number] for number in before[1])
            return {
                "fault": "pauses", "description": f"{pauses} pauses of 200 ms of random nodes in {options.pause_seconds} s",
                "client": options.client, "rounds": pauses, "unavailable_ms": summary(gaps), "partition_elections": elections,
                "quorum_elections": after[0] - before[0], "records": totals, "errors": probe.errors()[:10], "late_ticks": probe.late,
            }


def run_single(options):
    """One broker that is killed and started again at once: what there is to compare with, and a test of the measurement itself."""
    with data_directory(options) as directory:
        with Apus(Path(directory) / "data", dict(pair.split("=", 1) for pair in options.set)) as broker:
            apus("topic", "create", TOPIC, "--partitions", options.partitions, "--bootstrap", broker.address)
            probe = start_probe(options, broker.address, range(options.partitions))
            generator, gaps, restarts = random.Random(7), [], []
            for _ in range(options.rounds):
                time.sleep(0.5 + generator.random())
                began = time.monotonic()
                broker.kill()
                broker.start()
                restarts.append(time.monotonic() - began)
                probe.wait_recovered(began)
                time.sleep(0.2)
                gaps += [each.longest_gap(began, time.monotonic()) for each in probe.partitions.values()]
            probe.stop()
            totals = audit(options, probe, broker.address)
            return {
                "fault": "single-restart", "description": "kill -9 of the only broker, started again at once", "client": options.client,
                "rounds": options.rounds, "unavailable_ms": summary(gaps), "restart_ms": summary(restarts), "records": totals,
                "errors": probe.errors()[:10], "late_ticks": probe.late,
            }


def words(count):
    return "" if count is None else count


def show(results):
    print(f"\n{'fault':<28}{'client':<12}{'rounds':>7}{'n':>6}{'p50 ms':>9}{'p99 ms':>9}{'max ms':>9}{'resent':>9}{'acked':>9}")
    for each in results:
        if "skipped" in each:
            print(f"{each['fault']:<28}skipped: {each['skipped']}")
            continue
        gaps = each["unavailable_ms"]
        print(f"{each['fault']:<28}{each['client']:<12}{each['rounds']:>7}{gaps['count']:>6}{gaps['p50']:>9}{gaps['p99']:>9}{gaps['max']:>9}"
              f"{words(each.get('resent')):>9}{each['records']['acknowledged']:>9}")
        if "partition_elections" in each:
            print(f"{'':<28}elections: {each['partition_elections']} of partition leaders, {each['quorum_elections']} of controllers")


def write_markdown(path, options, results):
    """The table, with what it was measured on."""
    settings = ", ".join(f"`{key}={str(value).lower() if isinstance(value, bool) else value}`"
                         for key, value in client_settings(options).items())
    library = "librdkafka" if options.client in CLIENTS else "kafka-python"
    layout = "One broker" if options.single else "Three brokers, three replicas, `min.insync.replicas=2`"
    lines = [
        *conditions.header("Failover", conditions.own_command(), options.directory),
        f"{layout}, {options.partitions} partitions, and {options.other_partitions} idle partitions in other topics.",
        f"A {library} producer writes to each partition every {options.interval:g} ms, with {settings}.", "",
        "Times are write pauses in milliseconds: the longest gap between two acknowledgements of one partition in one round.",
        "`none` is the baseline without a fault. `Benchmarks/README.md` explains the faults and the columns.", "",
        "| fault | rounds | p50 | p99 | max | retried | recovery p50 | p99 | max | retried | acknowledged and verified |",
        "|---|---|---|---|---|---|---|---|---|---|---|",
    ]
    for each in results:
        if "skipped" in each:
            lines.append(f"| {each['fault']} | skipped: {each['skipped']} |")
            continue
        gaps, repair = each["unavailable_ms"], each.get("during_return_ms", {})
        cells = [each["fault"], each["rounds"], *(gaps.get(name, "") for name in ("p50", "p99", "max")), words(each.get("resent")),
                 *(repair.get(name, "") for name in ("p50", "p99", "max")), words(each.get("resent_during_return")),
                 each["records"]["acknowledged"]]
        lines.append("| " + " | ".join(map(str, cells)) + " |")
    for each in results:
        if "partition_elections" in each:
            lines += ["", f"`pauses`: {each['description']}; elections: {each['partition_elections']} of partition leaders, "
                      f"{each['quorum_elections']} of controllers."]
    if not options.single and (pending := sorted(set(options.faults) - {each["fault"] for each in results})):
        lines += ["", f"**Incomplete run.** No result for: {', '.join(pending)}."]
    path.write_text("\n".join(lines) + "\n")


def run_in_lab(options, names):
    """The clients have to be on the nodes' network: the rest happens in a process on a fourth host."""
    with Lab(4) as lab, tempfile.NamedTemporaryFile(suffix=".json", dir=options.directory) as out:
        command = [*lab.inside(4), sys.executable, __file__, *sys.argv[1:], "--inside-lab", lab.prefix, "--json", out.name,
                   "--faults", *names]
        subprocess.run(command, check=True)
        return json.loads(Path(out.name).read_text())["results"]


def measured(options):
    """The results, one after the other."""
    if options.single:
        yield run_single(options)
        return
    if options.inside_lab:
        lab = Lab(4, options.inside_lab)
        yield from (run_fault(options, FAULTS[name](), lab) for name in options.faults)
        return
    yield from (run_fault(options, FAULTS[name]()) for name in options.faults if name != "pauses" and not FAULTS[name].needs_lab)
    if "pauses" in options.faults:
        yield run_pauses(options)
    in_lab = [name for name in options.faults if name != "pauses" and FAULTS[name].needs_lab]
    if in_lab and (reason := unavailable()):
        yield from ({"fault": name, "skipped": reason} for name in in_lab)
    elif in_lab:
        # One process per fault: the clusters share addresses, so a leftover producer would auto-create the next topic.
        for name in in_lab:
            yield from run_in_lab(options, [name])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--faults", nargs="+", choices=[*FAULTS, "pauses"], default=[*FAULTS, "pauses"])
    parser.add_argument("--partitions", type=int, default=12, help="partitions that the producer writes to")
    parser.add_argument("--other-partitions", type=int, default=0, metavar="COUNT", help="idle partitions in other topics")
    parser.add_argument("--interval", type=float, default=INTERVAL * 1000, metavar="MS", help="time between two records of a partition")
    parser.add_argument("--client", choices=[*CLIENTS, *PYTHON_CLIENTS], default="idempotent")
    parser.add_argument("--clients", type=int, default=1, help="producers, each for its share of the partitions; default: one")
    parser.add_argument("--client-set", action="append", default=[], metavar="KEY=VALUE",
                        help="a setting of every client; its log goes to stderr with debug=eos and log_level=7")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of every node")
    parser.add_argument("--pause-seconds", type=int, default=600)
    parser.add_argument("--single", action="store_true", help="one broker, killed and started again")
    parser.add_argument("--json", type=Path, help="where to write the results")
    parser.add_argument("--markdown", type=Path, help="report file to overwrite")
    parser.add_argument("--directory", help="directory for the brokers' data; default: .build in the checkout")
    parser.add_argument("--inside-lab", metavar="PREFIX", help=argparse.SUPPRESS)
    options = parser.parse_args()
    options.directory = conditions.data_root(options.directory, needs_disk=options.markdown is not None)

    results = []
    for each in measured(options):
        results.append(each)
        # At once: it takes long, and may be ended before the last.
        if options.json:
            document = {"client": options.client, "settings": client_settings(options), "interval_ms": options.interval,
                        "partitions": options.partitions, "other_partitions": options.other_partitions,
                        "node_settings": options.set, "processors": os.cpu_count(),
                        "file_system": conditions.file_system(options.directory), "results": results}
            options.json.write_text(json.dumps(document, indent=1) + "\n")
        if options.markdown and not options.inside_lab:
            write_markdown(options.markdown, options, results)
    if not options.inside_lab:
        show(results)


if __name__ == "__main__":
    main()
