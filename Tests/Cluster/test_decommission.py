"""`apus cluster decommission` and `unregister`, and `cordoned.log.dirs`."""

import json
import subprocess
from contextlib import contextmanager

import pytest

from Harness.apus_process import BINARY, apus
from Harness.cluster import STEADY, Cluster

RECORDS = "".join(f"{number}\n" for number in range(100))


@pytest.fixture
def brokers(tmp_path):
    """Starts a cluster in which only node 1 is a controller."""
    started = []

    def start(count, per_node=None):
        cluster = Cluster(tmp_path / "cluster", count, STEADY, per_node)
        for number, node in cluster.nodes.items():
            node.settings["controller.quorum.voters"] = cluster.voters.split(",")[0]
            if number > 1:
                node.settings |= {"process.roles": "broker", "listeners": f"PLAINTEXT://{node.address}"}
        started.append(cluster)
        return cluster.start()

    yield start
    for cluster in started:
        cluster.end()


def create(cluster, topic, assignment, records=RECORDS):
    cluster.apus("topic", "create", topic, "--replica-assignment", assignment)
    cluster.apus("produce", topic, "--partition", 0, input=records)
    cluster.wait_replicated(topic)


def replicas(cluster, topic):
    cluster.wait_for_metadata()
    return [sorted(each["replicas"]) for each in cluster.partitions(topic).values()]


def broker(cluster, node):
    return next((each for each in cluster.status().get("brokers", []) if each["id"] == node), {})


def kill(cluster, node):
    cluster.nodes[node].kill()
    cluster.wait_until(lambda: broker(cluster, node).get("fenced"), f"broker {node} is fenced")
    cluster.wait_for_metadata()


def rejected(cluster, *arguments, code=1):
    done = cluster.apus(*arguments, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def assert_gets_no_replicas(cluster, node, topic, reason):
    others = len(cluster.nodes) - 1
    cluster.apus("topic", "create", topic, "--partitions", 3, "--replication-factor", others)
    cluster.wait_for_metadata()
    cluster.apus("topic", "alter", topic, "--partitions", 6)
    assert [node in each for each in replicas(cluster, topic)] == [False] * 6
    assert reason in rejected(cluster, "topic", "create", "wide", "--replication-factor", others + 1)
    assert reason in rejected(cluster, "topic", "create", "explicit", "--replica-assignment", node)
    plan = json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": [node]}]})
    assert reason in cluster.apus("cluster", "reassign", "apply", "-", input=plan, check=False).stderr
    cluster.wait_replicated(topic)
    for command in (["reassign", "plan"], ["balance", "--sample", "0s"]):
        planned = json.loads(cluster.apus("cluster", *command, "--json").stdout)["partitions"]
        assert not [each for each in planned if each["topic"] == topic and node in each["replicas"]]


def test_a_decommissioned_broker_stays_empty_across_restarts(brokers):
    cluster = brokers(3)
    create(cluster, "orders", "3:1,2:3,1:2")
    report = json.loads(cluster.apus("cluster", "decommission", 3, "--json").stdout)
    assert (report["outcome"], report["canStop"], report["left"], len(report["moves"])) == ("completed", True, 0, 2)
    assert replicas(cluster, "orders") == [[1, 2]] * 3
    assert cluster.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout == RECORDS

    cluster.nodes[3].stop()
    cluster.wait_until(lambda: "fix: apus cluster unregister 3" in cluster.apus("cluster", "status", check=False).stdout, "a repair")
    cluster.nodes[1].stop()
    cluster.start(1, 3)
    assert broker(cluster, 3)["decommissioning"] and "alive, decommissioning" in cluster.apus("cluster", "status").stdout
    assert_gets_no_replicas(cluster, 3, "later", "Broker 3 is being decommissioned")
    assert "can stop" in cluster.apus("cluster", "decommission", 3).stdout

    cluster.apus("cluster", "decommission", 3, "--cancel")
    cluster.apus("topic", "create", "wide", "--replication-factor", 3)


@pytest.mark.long
def test_the_command_can_be_cancelled_and_resumed(brokers):
    cluster = brokers(2)
    records = "".join(f"{number:01000d}\n" for number in range(5_000))
    create(cluster, "orders", "2", records)

    @contextmanager
    def slow_decommission():
        command = [BINARY, "cluster", "decommission", "2", "--throttle", "10KB", "--bootstrap", cluster.bootstrap]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            try:
                assert any("1 replica left; 1 in progress" in line for line in process.stdout)
                yield process
            finally:
                process.kill()

    def is_throttled():
        cluster.wait_for_metadata()
        return "0:2" in cluster.apus("topic", "config", "orders").stdout

    with slow_decommission() as process:
        cluster.apus("cluster", "decommission", 2, "--cancel")
        assert "is not being decommissioned" in process.communicate(timeout=60)[0] and process.returncode == 1
    assert replicas(cluster, "orders") == [[2]] and not is_throttled() and not broker(cluster, 2)["decommissioning"]

    with slow_decommission() as process:
        cluster.apus("cluster", "reassign", "cancel", "--all")
        assert "orders-0: the reassignment was rejected or cancelled" in process.communicate(timeout=60)[0] and process.returncode == 1

    with slow_decommission():
        assert is_throttled()
    assert "can stop" in cluster.apus("cluster", "decommission", 2, "--throttle", "1GB").stdout
    assert replicas(cluster, "orders") == [[1]] and not is_throttled()
    assert cluster.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout == records


@pytest.mark.long
def test_nothing_changes_when_no_target_fits(brokers):
    cluster = brokers(4, {node: {"broker.rack": rack} for node, rack in enumerate("aabc", 1)})
    cluster.nodes[3].stop()
    cluster.nodes[3].settings["disk.reserve.bytes"] = 1 << 49
    cluster.nodes[3].start()
    cluster.wait_for_metadata()
    cluster.apus("topic", "create", "everywhere", "--replica-assignment", "1:2:3:4")
    cluster.apus("topic", "create", "racks", "--replica-assignment", "1:3:4")
    cluster.apus("topic", "create", "space", "--replica-assignment", "1:2:4")
    cluster.apus("topic", "create", "fine", "--replica-assignment", "4")
    cluster.wait_for_metadata()
    for flags in (["--preview"], []):
        done = cluster.apus("cluster", "decommission", 4, "--json", *flags, check=False)
        causes = {each["topic"]: each["cause"] for each in json.loads(done.stdout)["blocked"]}
        assert done.returncode == 1 and causes == {"everywhere": "replicationFactor", "racks": "racks", "space": "diskSpace"}
    assert replicas(cluster, "fine") == [[4]] and not broker(cluster, 4)["decommissioning"]
    cluster.apus("topic", "delete", "everywhere", "space")
    cluster.wait_for_metadata()
    cluster.apus("cluster", "decommission", 4, "--allow-fewer-racks")
    assert replicas(cluster, "racks") == [[1, 2, 3]]
    assert "no broker 9" in rejected(cluster, "cluster", "decommission", 9)


@pytest.mark.long
def test_a_voter_may_not_stop(brokers):
    cluster = brokers(2)
    create(cluster, "orders", "1")
    assert "voter of a static quorum" in rejected(cluster, "cluster", "decommission", 1, code=2)
    assert replicas(cluster, "orders") == [[2]]


@pytest.mark.long_except("decommission")
@pytest.mark.parametrize("command", ["decommission", "drain"])
def test_replicas_on_a_lost_broker_are_named_and_repaired(brokers, command):
    cluster = brokers(3)
    create(cluster, "orders", "3:1")
    kill(cluster, 3)
    if command == "drain":
        done = apus("cluster", "unregister", 3, "--bootstrap-controller", cluster.voters.split(",")[0][2:])
        assert "still assigned 1 replica; move them with `apus cluster decommission 3`" in done.stderr
    else:
        done = cluster.apus("cluster", "unregister", 3, "--json")
        assert "1 replica (orders-0); move them with `apus cluster decommission 3`" in done.stderr
        assert json.loads(done.stdout)["replicasLeft"] == [{"topic": "orders", "partition": 0}]
    cluster.wait_for_metadata()
    (repair,) = cluster.status()["repairs"]
    assert "broker 3 is not registered, but is still assigned 1 replica (orders-0)" in repair["problem"]
    assert repair["command"].startswith("apus cluster decommission 3")

    cluster.apus("cluster", command, 3, "--throttle", "100MB")
    assert replicas(cluster, "orders") == [[1, 2]] and cluster.status()["health"] == "healthy"
    assert cluster.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout == RECORDS


@pytest.mark.long
def test_an_only_copy_on_a_dead_broker_is_given_up_only_on_request(brokers):
    cluster = brokers(3)
    create(cluster, "single", "3")
    create(cluster, "double", "3:1")
    kill(cluster, 3)
    output = rejected(cluster, "cluster", "decommission", 3)
    assert "cannot move single-0: the only copy is on broker 3" in output
    assert replicas(cluster, "single") == [[3]] and replicas(cluster, "double") == [[1, 2]]
    assert "including the only copy of single-0" in cluster.apus("cluster", "unregister", 3).stderr

    (line,) = [line for line in output.splitlines() if "cannot move" in line]
    for command in line.split("`")[1::2]:
        environment = {"PATH": BINARY.parent, "APUS_BOOTSTRAP": cluster.others(3)}
        subprocess.run(["/bin/bash", "-eo", "pipefail", "-c", command], env=environment, check=True, timeout=120)
        cluster.wait_for_metadata()
    assert "no reassignment" in cluster.apus("cluster", "reassign", "status").stdout
    cluster.apus("produce", "single", input="after\n")
    assert replicas(cluster, "single") != [[3]] and cluster.status()["health"] == "healthy"


def test_cordoned_log_directories(brokers, tmp_path):
    first, second = str(tmp_path / "first"), str(tmp_path / "second")
    cluster = brokers(2, {2: {"log.dirs": f"{first},{second}", "cordoned.log.dirs": first}})

    def directories(key):
        return [each[key] for each in json.loads(cluster.apus("broker", "log-dirs", 2, "--json").stdout)]

    create(cluster, "orders", "2,2,2")
    assert directories("cordoned") == [True, False] and directories("replicas") == [0, 3] and not broker(cluster, 2)["cordoned"]
    assert "INVALID_REPLICA_ASSIGNMENT" in rejected(cluster, "broker", "move-replicas", 2, "orders", "--to", first)
    for scope, value, reason in [(2, "/elsewhere", "not in log.dirs"), (2, f"*,{first}", "combined"), ("--default", "*", "broker id")]:
        assert reason in rejected(cluster, "broker", "config", scope, "--set", f"cordoned.log.dirs={value}")

    cluster.apus("broker", "config", 2, "--set", f"cordoned.log.dirs={first},{second}/")
    cluster.wait_until(lambda: broker(cluster, 2).get("cordoned"), "the controller knows of the cordon")
    cluster.nodes[2].stop()
    cluster.start(2)
    assert_gets_no_replicas(cluster, 2, "later", "All log directories of broker 2 are cordoned")
    assert cluster.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout == RECORDS

    cluster.apus("broker", "config", 2, "--set", f"cordoned.log.dirs={second}")
    cluster.wait_until(lambda: broker(cluster, 2).get("cordoned") is False, "the controller knows that a directory is open")
    cluster.apus("broker", "move-replicas", 2, "orders", "--to", first)
    assert directories("replicas") == [3, 0]


def test_an_unknown_cordoned_directory_stops_the_start(tmp_path):
    done = apus("start", "--data", tmp_path / "data", "--listen", "127.0.0.1:0", "--set", "cordoned.log.dirs=/elsewhere", check=False)
    assert done.returncode == 78 and "/elsewhere is not in log.dirs" in done.stderr and not list(tmp_path.iterdir())
