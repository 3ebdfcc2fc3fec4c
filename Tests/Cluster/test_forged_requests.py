"""Requests between nodes that no node sends: each is refused with Kafka's error, told once, and changes nothing."""

import contextlib
import random
import re
import time
from types import SimpleNamespace

import pytest

from Harness.cluster import STEADY, Cluster
from inter_node import ZERO_ID, ask, header, request, uuid
from Harness.raw import Connection
from test_voters import update_feature

ERRORS = {
    0: "NONE", 3: "UNKNOWN_TOPIC_OR_PARTITION", 6: "NOT_LEADER_OR_FOLLOWER", 7: "REQUEST_TIMED_OUT", 35: "UNSUPPORTED_VERSION",
    41: "NOT_CONTROLLER", 42: "INVALID_REQUEST", 74: "FENCED_LEADER_EPOCH", 75: "UNKNOWN_LEADER_EPOCH", 77: "STALE_BROKER_EPOCH",
    94: "INCONSISTENT_VOTER_SET", 95: "INVALID_UPDATE_VERSION", 98: "SNAPSHOT_NOT_FOUND", 100: "UNKNOWN_TOPIC_ID",
    101: "DUPLICATE_BROKER_REGISTRATION",
    102: "BROKER_ID_NOT_REGISTERED", 104: "INCONSISTENT_CLUSTER_ID", 107: "INELIGIBLE_REPLICA", 119: "INVALID_REGISTRATION",
    125: "INVALID_VOTER_KEY", 126: "DUPLICATE_VOTER", 127: "VOTER_NOT_FOUND",
}
METADATA, METADATA_ID, OTHER_ID = "__cluster_metadata", bytes(15) + b"\1", b"\7" * 16
# A node and a cluster that there are not.
NOBODY, OTHER_CLUSTER = 99, "otherClusterOtherClust"


class Facts:
    """What is true of the cluster, and what a forger knows of it."""

    def __init__(self, cluster, topic):
        self.cluster, self.topic = cluster, topic
        self.refresh()

    def refresh(self):
        status = self.cluster.status()
        quorum = status["quorum"]
        self.leader, self.epoch, self.end = quorum["leader"], quorum["epoch"], quorum["highWatermark"]
        self.follower = next(node for node in self.cluster.nodes if node != self.leader)
        self.other = next(node for node in self.cluster.nodes if node not in (self.leader, self.follower))
        self.directories = {each["id"]: uuid(each["directoryId"]) for each in quorum["voters"] if each["directoryId"]}
        node = self.cluster.nodes[1]
        self.cluster_id = node.cluster
        self.broker_epochs = {number: int(re.findall(r"registered with the cluster.*?epoch=(\d+)", each.log_text())[-1])
                              for number, each in self.cluster.nodes.items()}
        self.log_directories = {number: uuid(re.search(r"directory\.id=(\S+)", (each.data / "meta.properties").read_text())[1])
                                for number, each in self.cluster.nodes.items()}
        (self.partition,) = self.cluster.partitions(self.topic).values()
        self.topic_id = uuid(re.search(r"topic_id: (\S+)", (node.data / f"{self.topic}-0" / "partition.metadata").read_text())[1])

    def state(self):
        """All that none of this may change."""
        status = self.cluster.status()
        quorum = status["quorum"]
        return {
            "quorum": (quorum["leader"], quorum["epoch"], quorum["highWatermark"]),
            "voters": sorted((each["id"], each["directoryId"]) for each in quorum["voters"]),
            "observers": sorted((each["id"], each["directoryId"]) for each in quorum["observers"]),
            "brokers": [(each["id"], each["address"], each["fenced"], each["inControlledShutdown"]) for each in status["brokers"]],
            "partitions": {number: [each[key] for key in ("leader", "leaderEpoch", "isr", "replicas")]
                           for number, each in self.cluster.partitions(self.topic).items()},
        }

    def controller(self, node):
        """A connection to the node's controller."""
        port = int(self.cluster.nodes[node].settings["listeners"].rsplit(":", 1)[1])
        return Connection(SimpleNamespace(host_port=("127.0.0.1", port)))

    # Requests as they should be, with what is changed in them

    def quorum(self, partition, changes, **top):
        top = {"ClusterId": self.cluster_id, **top}
        for key in list(changes):
            if key in ("ClusterId", "VoterId", "LeaderEndpoints", "ReplicaId@", "MaxBytes", "TopicName"):
                top[key.rstrip("@")] = changes.pop(key)
        name = top.pop("TopicName", METADATA)
        return {**top, "Topics": [{"TopicName": name, "Partitions": [{**partition, **changes}]}]}

    def vote(self, to, **changes):
        return self.quorum(
            {"PartitionIndex": 0, "ReplicaEpoch": self.epoch, "ReplicaId": self.other,
             "ReplicaDirectoryId": self.log_directories[self.other], "VoterDirectoryId": ZERO_ID,
             "LastOffsetEpoch": 0, "LastOffset": 0, "PreVote": False}, changes, VoterId=to)

    def begin(self, to, **changes):
        return self.quorum({"PartitionIndex": 0, "VoterDirectoryId": ZERO_ID, "LeaderId": self.other, "LeaderEpoch": self.epoch}, changes,
                           VoterId=to, LeaderEndpoints=[])

    def end_of(self, **changes):
        return self.quorum({"PartitionIndex": 0, "LeaderId": self.other, "LeaderEpoch": self.epoch, "PreferredCandidates": []}, changes,
                           LeaderEndpoints=[])

    def fetch(self, **changes):
        top = {"ClusterId": changes.pop("ClusterId", self.cluster_id), "MaxWaitMs": changes.pop("MaxWaitMs", 0)}
        replica, topic = changes.pop("ReplicaId", NOBODY), changes.pop("TopicId", METADATA_ID)
        partition = {"Partition": 0, "CurrentLeaderEpoch": self.epoch, "FetchOffset": self.end, "LastFetchedEpoch": self.epoch,
                     "LogStartOffset": 0, "PartitionMaxBytes": 1 << 20, "ReplicaDirectoryId": OTHER_ID, **changes}
        return {**top, "ReplicaState": {"ReplicaId": replica, "ReplicaEpoch": -1}, "MinBytes": 0, "MaxBytes": 1 << 20, "IsolationLevel": 0,
                "SessionId": 0, "SessionEpoch": -1, "Topics": [{"TopicId": topic, "Partitions": [partition]}],
                "ForgottenTopicsData": [], "RackId": ""}

    def fetch_snapshot(self, **changes):
        return self.quorum({"Partition": 0, "CurrentLeaderEpoch": self.epoch, "SnapshotId": {"EndOffset": 1 << 40, "Epoch": self.epoch},
                            "Position": 0}, changes, ReplicaId=NOBODY, MaxBytes=1 << 20)

    def add_voter(self, **changes):
        return {"ClusterId": self.cluster_id, "TimeoutMs": 5_000, "VoterId": NOBODY, "VoterDirectoryId": OTHER_ID,
                "Listeners": [{"Name": "CONTROLLER", "Host": "127.0.0.1", "Port": 1}], **changes}

    def remove_voter(self, **changes):
        return {"ClusterId": self.cluster_id, "VoterId": NOBODY, "VoterDirectoryId": OTHER_ID, **changes}

    def update_voter(self, **changes):
        return {"ClusterId": self.cluster_id, "CurrentLeaderEpoch": self.epoch, "VoterId": NOBODY, "VoterDirectoryId": OTHER_ID,
                "Listeners": [{"Name": "CONTROLLER", "Host": "127.0.0.1", "Port": 1}], "KRaftVersionFeature": {"Min": 0, "Max": 1},
                **changes}

    def registration(self, **changes):
        return {"BrokerId": NOBODY, "ClusterId": self.cluster_id, "IncarnationId": OTHER_ID,
                "Listeners": [{"Name": "PLAINTEXT", "Host": "127.0.0.1", "Port": 1, "SecurityProtocol": 0}],
                "Features": [{"Name": "metadata.version", "Min": 0, "Max": 1_000}], "Rack": None, "IsMigratingZkBroker": False,
                "LogDirs": [OTHER_ID], "PreviousBrokerEpoch": -1, **changes}

    def heartbeat(self, node, **changes):
        return {"BrokerId": node, "BrokerEpoch": self.broker_epochs.get(node, 0), "CurrentMetadataOffset": self.end, "WantFence": True,
                "WantShutDown": True, **changes}

    def alteration(self, **changes):
        """Of the ISR of the topic's partition, by its leader; it would be taken but for the changes."""
        leader = self.partition["leader"]
        top = {key: changes.pop(key) for key in ("BrokerId", "BrokerEpoch") if key in changes}
        topic = changes.pop("TopicId", self.topic_id)
        partition = {"PartitionIndex": 0, "LeaderEpoch": self.partition["leaderEpoch"], "LeaderRecoveryState": 0, "PartitionEpoch": 0,
                     "NewIsrWithEpochs": [{"BrokerId": leader, "BrokerEpoch": self.broker_epochs[leader]}], **changes}
        return {"BrokerId": leader, "BrokerEpoch": self.broker_epochs[leader], **top,
                "Topics": [{"TopicId": topic, "Partitions": [partition]}]}


def errors_of(answer):
    """The names of the errors in an answer: the one for all, and the one of the partition, if there is one."""
    def name(holder):
        return ERRORS.get(holder["ErrorCode"], holder["ErrorCode"])
    inner = [name(partition) for topic in answer.get("Topics", []) for partition in topic["Partitions"]]
    return (name(answer), *inner)


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("forged") / "cluster", settings=STEADY) as cluster:
        # So that there are epochs that are over.
        for _ in range(2):
            controller = cluster.controller()
            assert cluster.nodes[controller].stop() == 0
            cluster.start(controller)
        cluster.apus("topic", "create", "steady", "--partitions", 1, "--replication-factor", 3)
        cluster.wait_replicated("steady")
        yield Facts(cluster, "steady")


@contextlib.contextmanager
def unchanged(three):
    three.refresh()
    before = three.state()
    yield three
    assert all(node.is_running for node in three.cluster.nodes.values())
    after = three.state()
    assert after == before, f"{before}\n{after}"


@pytest.fixture
def facts(three, request):
    """The cluster, which must be at the test's end as it was."""
    request.node.clusters = [three.cluster]
    with unchanged(three):
        yield three


TOP, PART = (lambda error: (error,)), (lambda error: ("NONE", error))

# (what it is, the API, what is sent by what is known, whether to the leader, what is answered)
TO_FOLLOWER = [
    ("of another cluster", "Vote", lambda f: f.vote(f.follower, ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("for another topic", "Vote", lambda f: f.vote(f.follower, TopicName="steady"), TOP("INVALID_REQUEST")),
    ("of an earlier epoch", "Vote", lambda f: f.vote(f.follower, ReplicaEpoch=f.epoch - 1), PART("FENCED_LEADER_EPOCH")),
    ("with a log that ends nowhere", "Vote", lambda f: f.vote(f.follower, LastOffset=-1), PART("INVALID_REQUEST")),
    ("with entries of its own epoch", "Vote", lambda f: f.vote(f.follower, ReplicaEpoch=f.epoch + 1, LastOffsetEpoch=f.epoch + 1),
     PART("INVALID_REQUEST")),
    ("for nobody", "Vote", lambda f: f.vote(f.follower, ReplicaId=-1), PART("INVALID_REQUEST")),
    ("for a stranger in a far epoch", "Vote", lambda f: f.vote(f.follower, ReplicaId=NOBODY, ReplicaEpoch=f.epoch + 1_000),
     PART("INCONSISTENT_VOTER_SET")),
    ("for the very node asked", "Vote", lambda f: f.vote(f.follower, ReplicaId=f.follower, ReplicaEpoch=f.epoch + 1),
     PART("INVALID_REQUEST")),
    ("meant for another node", "Vote", lambda f: f.vote(f.other, ReplicaEpoch=f.epoch + 1), PART("INVALID_VOTER_KEY")),
    ("meant for another directory", "Vote", lambda f: f.vote(f.follower, ReplicaEpoch=f.epoch + 1, VoterDirectoryId=OTHER_ID),
     PART("INVALID_VOTER_KEY")),
    ("where there is a leader", "Vote", lambda f: f.vote(f.follower), PART("NONE")),
    ("that only asks", "Vote", lambda f: f.vote(f.follower, PreVote=True, LastOffset=f.end, LastOffsetEpoch=f.epoch), PART("NONE")),
    ("of another cluster", "BeginQuorumEpoch", lambda f: f.begin(f.follower, ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("of an earlier epoch", "BeginQuorumEpoch", lambda f: f.begin(f.follower, LeaderEpoch=f.epoch - 1), PART("FENCED_LEADER_EPOCH")),
    ("by another leader of this epoch", "BeginQuorumEpoch", lambda f: f.begin(f.follower), PART("INVALID_REQUEST")),
    ("by nobody", "BeginQuorumEpoch", lambda f: f.begin(f.follower, LeaderId=-1), PART("INVALID_REQUEST")),
    ("by a stranger", "BeginQuorumEpoch", lambda f: f.begin(f.follower, LeaderId=NOBODY, LeaderEpoch=f.epoch + 1),
     PART("INCONSISTENT_VOTER_SET")),
    ("meant for another directory", "BeginQuorumEpoch",
     lambda f: f.begin(f.follower, LeaderEpoch=f.epoch + 1, VoterDirectoryId=OTHER_ID), PART("INVALID_VOTER_KEY")),
    ("of another cluster", "EndQuorumEpoch", lambda f: f.end_of(ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("of an earlier epoch", "EndQuorumEpoch", lambda f: f.end_of(LeaderId=f.leader, LeaderEpoch=f.epoch - 1), PART("FENCED_LEADER_EPOCH")),
    ("by one that does not lead", "EndQuorumEpoch", lambda f: f.end_of(), PART("INVALID_REQUEST")),
    ("by a stranger", "EndQuorumEpoch", lambda f: f.end_of(LeaderId=NOBODY, LeaderEpoch=f.epoch + 1), PART("INCONSISTENT_VOTER_SET")),
    ("sent to a follower", "Fetch", lambda f: f.fetch(), PART("NOT_LEADER_OR_FOLLOWER")),
    ("sent to a follower", "FetchSnapshot", lambda f: f.fetch_snapshot(), PART("NOT_LEADER_OR_FOLLOWER")),
    ("sent to a follower", "AddRaftVoter", lambda f: f.add_voter(), TOP("NOT_LEADER_OR_FOLLOWER")),
    ("sent to a follower", "RemoveRaftVoter", lambda f: f.remove_voter(VoterId=f.other), TOP("NOT_LEADER_OR_FOLLOWER")),
    ("sent to a follower", "UpdateRaftVoter", lambda f: f.update_voter(), TOP("NOT_LEADER_OR_FOLLOWER")),
    ("sent to a follower", "BrokerRegistration", lambda f: f.registration(), TOP("NOT_CONTROLLER")),
    ("sent to a follower", "BrokerHeartbeat", lambda f: f.heartbeat(f.other), TOP("NOT_CONTROLLER")),
    ("sent to a follower", "AlterPartition", lambda f: f.alteration(), TOP("NOT_CONTROLLER")),
    ("sent to a follower", "UnregisterBroker", lambda f: {"BrokerId": f.other}, TOP("NOT_CONTROLLER")),
]
TO_LEADER = [
    ("of another cluster", "Fetch", lambda f: f.fetch(ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("of another topic", "Fetch", lambda f: f.fetch(TopicId=OTHER_ID), TOP("INVALID_REQUEST")),
    ("of an earlier epoch", "Fetch", lambda f: f.fetch(CurrentLeaderEpoch=f.epoch - 1, LastFetchedEpoch=f.epoch - 1),
     PART("FENCED_LEADER_EPOCH")),
    ("of an epoch to come", "Fetch", lambda f: f.fetch(CurrentLeaderEpoch=f.epoch + 1), PART("UNKNOWN_LEADER_EPOCH")),
    ("before the log", "Fetch", lambda f: f.fetch(FetchOffset=-1), PART("INVALID_REQUEST")),
    ("with an epoch from nowhere", "Fetch", lambda f: f.fetch(LastFetchedEpoch=f.epoch + 1), PART("INVALID_REQUEST")),
    ("that waits for less than nothing", "Fetch", lambda f: f.fetch(MaxWaitMs=-1), PART("INVALID_REQUEST")),
    ("by the leader itself", "Fetch", lambda f: f.fetch(ReplicaId=f.leader), PART("INVALID_REQUEST")),
    ("beyond what there is of this epoch", "Fetch", lambda f: f.fetch(ReplicaId=f.follower, FetchOffset=f.end + 1_000),
     PART("INVALID_REQUEST")),
    ("of another cluster", "FetchSnapshot", lambda f: f.fetch_snapshot(ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("of another topic", "FetchSnapshot", lambda f: f.fetch_snapshot(TopicName="steady"), PART("UNKNOWN_TOPIC_OR_PARTITION")),
    ("of an earlier epoch", "FetchSnapshot", lambda f: f.fetch_snapshot(CurrentLeaderEpoch=f.epoch - 1), PART("FENCED_LEADER_EPOCH")),
    ("of an epoch to come", "FetchSnapshot", lambda f: f.fetch_snapshot(CurrentLeaderEpoch=f.epoch + 1), PART("UNKNOWN_LEADER_EPOCH")),
    ("of a snapshot that there is not", "FetchSnapshot", lambda f: f.fetch_snapshot(), PART("SNAPSHOT_NOT_FOUND")),
    ("of another cluster", "AddRaftVoter", lambda f: f.add_voter(ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("to voters of the configuration", "AddRaftVoter", lambda f: f.add_voter(), TOP("UNSUPPORTED_VERSION")),
    ("of another cluster", "RemoveRaftVoter", lambda f: f.remove_voter(ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("from voters of the configuration", "RemoveRaftVoter",
     lambda f: f.remove_voter(VoterId=f.other, VoterDirectoryId=f.log_directories[f.other]), TOP("UNSUPPORTED_VERSION")),
    ("of another cluster", "UpdateRaftVoter", lambda f: f.update_voter(ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("of an earlier epoch", "UpdateRaftVoter", lambda f: f.update_voter(CurrentLeaderEpoch=f.epoch - 1), TOP("FENCED_LEADER_EPOCH")),
    ("of an epoch to come", "UpdateRaftVoter", lambda f: f.update_voter(CurrentLeaderEpoch=f.epoch + 1), TOP("UNKNOWN_LEADER_EPOCH")),
    ("without a directory", "UpdateRaftVoter", lambda f: f.update_voter(VoterDirectoryId=ZERO_ID), TOP("INVALID_REQUEST")),
    ("of another cluster", "BrokerRegistration", lambda f: f.registration(ClusterId=OTHER_CLUSTER), TOP("INCONSISTENT_CLUSTER_ID")),
    ("of a broker that lives", "BrokerRegistration", lambda f: f.registration(BrokerId=f.other), TOP("DUPLICATE_BROKER_REGISTRATION")),
    ("without listeners", "BrokerRegistration", lambda f: f.registration(Listeners=[]), TOP("INVALID_REGISTRATION")),
    ("with a listener of no known kind", "BrokerRegistration", lambda f: f.registration(
        Listeners=[{"Name": "PLAINTEXT", "Host": "127.0.0.1", "Port": 1, "SecurityProtocol": 77}]), TOP("INVALID_REGISTRATION")),
    ("without a directory", "BrokerRegistration", lambda f: f.registration(LogDirs=[]), TOP("INVALID_REGISTRATION")),
    ("with another's directory", "BrokerRegistration", lambda f: f.registration(LogDirs=[f.log_directories[f.other]]),
     TOP("INVALID_REGISTRATION")),
    ("with a directory of Kafka's own", "BrokerRegistration", lambda f: f.registration(LogDirs=[METADATA_ID]),
     TOP("INVALID_REGISTRATION")),
    ("from before this metadata.version", "BrokerRegistration",
     lambda f: f.registration(Features=[{"Name": "metadata.version", "Min": 1, "Max": 2}]), TOP("UNSUPPORTED_VERSION")),
    ("of a broker that there is not", "BrokerHeartbeat", lambda f: f.heartbeat(NOBODY), TOP("STALE_BROKER_EPOCH")),
    ("of an earlier incarnation", "BrokerHeartbeat", lambda f: f.heartbeat(f.other, BrokerEpoch=f.broker_epochs[f.other] - 1),
     TOP("STALE_BROKER_EPOCH")),
    ("of an incarnation to come", "BrokerHeartbeat", lambda f: f.heartbeat(f.other, BrokerEpoch=1 << 40), TOP("STALE_BROKER_EPOCH")),
    ("of a broker that there is not", "UnregisterBroker", lambda f: {"BrokerId": NOBODY}, TOP("BROKER_ID_NOT_REGISTERED")),
    ("of a broker that lives", "UnregisterBroker", lambda f: {"BrokerId": f.other}, TOP("INVALID_REQUEST")),
    ("by a broker that there is not", "AlterPartition", lambda f: f.alteration(BrokerId=NOBODY, BrokerEpoch=1), TOP("STALE_BROKER_EPOCH")),
    ("by an earlier incarnation", "AlterPartition", lambda f: f.alteration(BrokerEpoch=0), TOP("STALE_BROKER_EPOCH")),
    ("of a topic that there is not", "AlterPartition", lambda f: f.alteration(TopicId=OTHER_ID), PART("UNKNOWN_TOPIC_ID")),
    ("of a partition that there is not", "AlterPartition", lambda f: f.alteration(PartitionIndex=7), PART("UNKNOWN_TOPIC_OR_PARTITION")),
    ("of an earlier epoch", "AlterPartition", lambda f: f.alteration(LeaderEpoch=-1), PART("FENCED_LEADER_EPOCH")),
    ("of an epoch to come", "AlterPartition", lambda f: f.alteration(LeaderEpoch=1_000), PART("NOT_CONTROLLER")),
    ("of a partition epoch to come", "AlterPartition", lambda f: f.alteration(PartitionEpoch=1_000), PART("NOT_CONTROLLER")),
    ("of a partition epoch that is over", "AlterPartition", lambda f: f.alteration(PartitionEpoch=-1), PART("INVALID_UPDATE_VERSION")),
    ("by one that does not lead", "AlterPartition", lambda f: f.alteration(
        BrokerId=f.partition["replicas"][1], BrokerEpoch=f.broker_epochs[f.partition["replicas"][1]]), PART("INVALID_REQUEST")),
    ("with a stranger in sync", "AlterPartition", lambda f: f.alteration(NewIsrWithEpochs=[
        {"BrokerId": node, "BrokerEpoch": -1} for node in (f.partition["leader"], NOBODY)]), PART("INVALID_REQUEST")),
    ("with nobody in sync", "AlterPartition", lambda f: f.alteration(NewIsrWithEpochs=[]), PART("INVALID_REQUEST")),
    ("with another incarnation in sync", "AlterPartition", lambda f: f.alteration(NewIsrWithEpochs=[
        {"BrokerId": f.partition["leader"], "BrokerEpoch": 1 << 40}]), PART("INELIGIBLE_REPLICA")),
]


# The same where voters may change (KIP-853).
OF_VOTERS = [
    ("of a voter that there is", "AddRaftVoter", lambda f: f.add_voter(VoterId=f.other), TOP("DUPLICATE_VOTER")),
    ("without a directory", "AddRaftVoter", lambda f: f.add_voter(VoterDirectoryId=ZERO_ID), TOP("INVALID_REQUEST")),
    ("of nobody", "AddRaftVoter", lambda f: f.add_voter(VoterId=-1), TOP("INVALID_REQUEST")),
    ("that is not reached", "AddRaftVoter", lambda f: f.add_voter(), TOP("REQUEST_TIMED_OUT")),
    ("with another listener", "AddRaftVoter",
     lambda f: f.add_voter(Listeners=[{"Name": "OTHER", "Host": "127.0.0.1", "Port": 1}]), TOP("INVALID_REQUEST")),
    ("of a node that is none", "RemoveRaftVoter", lambda f: f.remove_voter(), TOP("VOTER_NOT_FOUND")),
    ("of another directory", "RemoveRaftVoter", lambda f: f.remove_voter(VoterId=f.other), TOP("VOTER_NOT_FOUND")),
    ("of another cluster", "RemoveRaftVoter",
     lambda f: f.remove_voter(VoterId=f.other, VoterDirectoryId=f.directories[f.other], ClusterId=OTHER_CLUSTER),
     TOP("INCONSISTENT_CLUSTER_ID")),
    ("of a node that is none", "UpdateRaftVoter", lambda f: f.update_voter(), TOP("VOTER_NOT_FOUND")),
    ("of a version that is not in force", "UpdateRaftVoter",
     lambda f: f.update_voter(VoterId=f.other, VoterDirectoryId=f.directories[f.other], KRaftVersionFeature={"Min": 5, "Max": 6}),
     TOP("INVALID_REQUEST")),
    ("of an earlier epoch", "UpdateRaftVoter",
     lambda f: f.update_voter(VoterId=f.other, VoterDirectoryId=f.directories[f.other], CurrentLeaderEpoch=f.epoch - 1),
     TOP("FENCED_LEADER_EPOCH")),
]


def listen(cluster):
    """A function that gives the lines of warnings and worse, of all nodes, from now on."""
    marks = [(node, len(node.log)) for node in cluster.nodes.values()]
    return lambda: [line for node, mark in marks for line in node.log[mark:] if re.search(r"Z (WARN|ERROR|CRIT)", line)]


def check(facts, node, cases):
    wrong = []
    with facts.controller(node) as connection:
        for what, api, make, expected in cases:
            answer = ask(connection, api, make(facts))
            if errors_of(answer) != expected:
                wrong.append(f"{api} {what}: {errors_of(answer)}, not {expected}")
            if api == "Vote" and any(partition["VoteGranted"] for topic in answer["Topics"] for partition in topic["Partitions"]):
                wrong.append(f"{api} {what}: granted")
    assert not wrong, "\n".join(wrong)


def test_a_follower_answers_as_kafka_does(facts):
    check(facts, facts.follower, TO_FOLLOWER)


def test_the_leader_answers_as_kafka_does(facts):
    check(facts, facts.leader, TO_LEADER)


def test_the_leader_of_another_cluster_is_told_of_once_and_by_its_name(facts):
    """Meanwhile the true leader sends the same request, and is not refused."""
    told = listen(facts.cluster)
    with facts.controller(facts.other) as connection:
        for _ in range(20):
            ask(connection, "BeginQuorumEpoch", facts.begin(facts.other, ClusterId=OTHER_CLUSTER, LeaderId=4711))
            time.sleep(0.05)
    (line,) = [each for each in told() if "BeginQuorumEpoch" in each]
    assert "4711" in line


def test_a_follower_that_changes_the_isr_is_told_of_once(facts):
    """Only the partition is refused, not the request. No test before this one speaks in that broker's name."""
    told, broker = listen(facts.cluster), facts.partition["replicas"][2]
    with facts.controller(facts.leader) as connection:
        for _ in range(20):
            ask(connection, "AlterPartition", facts.alteration(BrokerId=broker, BrokerEpoch=facts.broker_epochs[broker]))
    facts.cluster.wait_until(lambda: "AlterPartition" in "".join(told()), "the refusal is logged")
    time.sleep(0.1)
    (line,) = [each for each in told() if "AlterPartition" in each]
    assert "INVALID_REQUEST" in line and f"node={broker}" in line


def test_a_flood_is_told_once(facts):
    """The same refusals again and again, two in turn, and each for a node of another name."""
    told = listen(facts.cluster)
    with facts.controller(facts.leader) as connection:
        for number in range(200):
            ask(connection, "BrokerHeartbeat", facts.heartbeat(NOBODY))
            ask(connection, "BrokerRegistration", facts.registration(ClusterId=OTHER_CLUSTER))
            ask(connection, "BrokerRegistration", facts.registration(Listeners=[]))
            ask(connection, "Fetch", facts.fetch(ClusterId=OTHER_CLUSTER))
        time.sleep(0.1)
        lines = told()
        assert len(lines) <= 4, "".join(lines)
        for number in range(1_000, 3_000):
            ask(connection, "BrokerHeartbeat", facts.heartbeat(number))
    time.sleep(0.1)
    lines = told()
    assert 4 < len(lines) <= 150, f"{len(lines)} lines, such as\n" + "".join(lines[-3:])


def test_bodies_that_are_cut_short_close_the_connection(facts):
    values = {
        "Vote": facts.vote(facts.leader), "BeginQuorumEpoch": facts.begin(facts.leader), "EndQuorumEpoch": facts.end_of(),
        "Fetch": facts.fetch(), "FetchSnapshot": facts.fetch_snapshot(), "AddRaftVoter": facts.add_voter(),
        "RemoveRaftVoter": facts.remove_voter(), "UpdateRaftVoter": facts.update_voter(), "BrokerRegistration": facts.registration(),
        "BrokerHeartbeat": facts.heartbeat(facts.other), "AlterPartition": facts.alteration(),
    }
    generator = random.Random(7)
    told = listen(facts.cluster)
    for api, value in values.items():
        whole, begin = request(api, value), len(header(api))
        for length in sorted({begin, len(whole) - 1, *(generator.randrange(begin, len(whole)) for _ in range(4))}):
            with facts.controller(facts.leader) as connection:
                connection.send(whole[:length])
                assert connection.is_closed_by_peer(), f"{api} cut at {length} of {len(whole)}"
    # A count that promises more than any frame could hold must not be believed either.
    for api in values:
        with facts.controller(facts.leader) as connection:
            connection.send(header(api) + b"\xff" * 40)
            assert connection.is_closed_by_peer(), api
    time.sleep(0.1)
    lines = told()
    assert 1 <= len(lines) <= 2 * len(values), f"{len(lines)} lines:\n" + "".join(lines)


def test_changes_of_voters_are_answered_as_kafka_does(three, request):
    """The last: the cluster's voters are in its log from here on."""
    request.node.clusters = [three.cluster]
    assert update_feature(three.cluster, "kraft.version", 1) == (0, None)
    three.cluster.wait_until(lambda: all(each["directoryId"] for each in three.cluster.status()["quorum"]["voters"]), "directories")
    with unchanged(three):
        check(three, three.leader, OF_VOTERS)
