"""The requests of share groups, with defaults that succeed. The group is `s.name`. Further keyword arguments go to `Session.call`."""

import base64
import uuid
import weakref

import batches
from admin_requests import GROUP, SET, alter_configs
from client_requests import UNKNOWN_ID, coordinated, name, reference, write

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
# A fetch that expects records waits long enough for a busy machine.
LONG_WAIT_MS, SHORT_WAIT_MS = 10_000, 50
_prepared = weakref.WeakSet()


def id_text(value):
    return base64.urlsafe_b64encode(value.bytes).decode().rstrip("=")


def member_id(s, label):
    return s.alias(id_text(uuid.uuid5(UNKNOWN_ID, label)), f"member {label}")


def prepare_share_coordinator(s):
    """Waits until the only partition of the state topic exists and is loaded."""
    def is_ready():
        found = s.channel().call("FindCoordinator", 6, KeyType=2, CoordinatorKeys=[f"any:{id_text(UNKNOWN_ID)}:0"])
        read = s.channel().call("ReadShareGroupStateSummary", GroupId="any", Topics=[{"TopicId": UNKNOWN_ID, "Partitions": [{}]}])
        return found["Coordinators"][0]["ErrorCode"] == "NONE" and "COORDINATOR" not in read["Results"][0]["Partitions"][0]["ErrorCode"]

    if s.cluster not in _prepared:
        assert s.until(is_ready, bool, seconds=60), "the share coordinator did not start"
        _prepared.add(s.cluster)


def call(s, api, version=None, **fields):
    prepare_share_coordinator(s)
    return coordinated(s, api, version, **fields)


def configure(s, configs):
    response = alter_configs(s, GROUP, s.name, *[(key, SET, str(value)) for key, value in configs.items()])
    assert response["Responses"][0]["ErrorCode"] == "NONE", response


def heartbeat(s, member="a", epoch=0, keeps_interval=False, **more):
    """The interval has a case of its own."""
    request = {"GroupId": s.name, "MemberId": member_id(s, member), "MemberEpoch": epoch}
    response = call(s, "ShareGroupHeartbeat", **request | ({"SubscribedTopicNames": [s.name]} if epoch == 0 else {}) | more)
    for topic in (response["Assignment"] or {}).get("TopicPartitions", ()):
        topic["Partitions"].sort()
    if response["HeartbeatIntervalMs"] > 0 and not keeps_interval:
        response["HeartbeatIntervalMs"] = "<positive>"
    return response


def assigned(s, member="a", epoch=0, partitions=1, **more):
    """Sends heartbeats until a response assigns that many partitions, and returns it."""
    def beat():
        nonlocal epoch
        response = heartbeat(s, member, epoch, **more)
        assert response["ErrorCode"] == "NONE", response
        epoch = response["MemberEpoch"]
        return response

    def is_complete(response):
        return response["Assignment"] and sum(len(each["Partitions"]) for each in response["Assignment"]["TopicPartitions"]) == partitions

    response = s.until(beat, is_complete)
    assert is_complete(response), response
    return response


def queue(s, *sizes, configs=None, partitions=1, **more):
    """Creates the topic with batches of these sizes, and a group that reads from its start. Returns the group's member."""
    s.topic(partitions=partitions)
    for size in sizes:
        write(s, batches.batch(size))
    configure(s, {"share.auto.offset.reset": "earliest"} | (configs or {}))
    assigned(s, partitions=partitions)
    return Worker(s, **more)


def describe(s, **more):
    response = call(s, "ShareGroupDescribe", **{"GroupIds": [s.name]} | more)
    for member in (each for group in response["Groups"] for each in group["Members"]):
        member["SubscribedTopicNames"].sort()
        for topic in member["Assignment"]["TopicPartitions"]:
            topic["Partitions"].sort()
    return response


def offsets(s, topics=(("", [0]),), version=None, group=None, **more):
    """`topics` is a list of (topic, partitions), or None for all."""
    wanted = None if topics is None else [{"TopicName": name(s, topic), "Partitions": partitions} for topic, partitions in topics]
    return call(s, "DescribeShareGroupOffsets", version, Groups=[{"GroupId": s.name if group is None else group, "Topics": wanted}], **more)


def position(s):
    partition = offsets(s)["Groups"][0]["Topics"][0]["Partitions"][0]
    return {key: partition[key] for key in ("ErrorCode", "StartOffset", "Lag")}


def reset(s, *partitions, **more):
    """Each partition is (topic, index, offset)."""
    topics = [
        {"TopicName": name(s, topic), "Partitions": [{"PartitionIndex": index, "StartOffset": offset}]}
        for topic, index, offset in partitions
    ]
    return call(s, "AlterShareGroupOffsets", **{"GroupId": s.name, "Topics": topics} | more)


def delete_offsets(s, *topics, **more):
    return call(s, "DeleteShareGroupOffsets", **{"GroupId": s.name, "Topics": [{"TopicName": name(s, each)} for each in topics]} | more)


def state(s, action, partition=None, version=None, topic="", **more):
    """One of the requests to the share coordinator, for one partition."""
    api = "ReadShareGroupStateSummary" if action == "Summary" else f"{action}ShareGroupState"
    topics = [{"TopicId": reference(s, topic)["TopicId"], "Partitions": [partition or {}]}]
    return call(s, api, version, **{"GroupId": s.name, "Topics": topics} | more)["Results"]


def brief(response):
    """A ShareFetch or ShareAcknowledge response as one line: its errors, and its acquired ranges with their delivery counts."""
    if isinstance(response, str) or response["ErrorCode"] != "NONE":
        return response if isinstance(response, str) else f"request: {response['ErrorCode']}"
    parts = []
    for partition in (each for topic in response["Responses"] for each in topic["Partitions"]):
        parts += [f"{key}: {partition[key]}" for key in ("ErrorCode", "AcknowledgeErrorCode") if partition.get(key, "NONE") != "NONE"]
        parts += ["{FirstOffset}-{LastOffset} x{DeliveryCount}".format(**each) for each in partition.get("AcquiredRecords", ())]
    return ", ".join(parts) or "NONE"


class Worker:
    """A share session on a connection of its own. An acknowledgement is (first offset, last offset, type, ...)."""

    def __init__(self, s, member="a", version=None, user="admin"):
        self.s, self.version, self.epoch = s, version, 0
        self.identity = {"GroupId": s.name, "MemberId": member_id(s, member)}
        self.channel = s.connect(user=user)

    def send(self, api, acknowledgements, topic="", partition=0, **more):
        """Returns a function that waits for the response. Only a request without an explicit epoch counts the epoch up."""
        ranges = [{"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types} for first, last, *types in acknowledgements]
        entry = {"PartitionIndex": partition, "AcknowledgementBatches": ranges}
        request = {"ShareSessionEpoch": self.epoch, "Topics": [{"TopicId": reference(self.s, topic)["TopicId"], "Partitions": [entry]}]}
        self.epoch += "ShareSessionEpoch" not in more
        return self.s.send(api, self.version, channel=self.channel, **self.identity | request | more)

    def start_fetch(self, *acknowledgements, **more):
        limits = {"MaxWaitMs": LONG_WAIT_MS, "MinBytes": 1, "MaxRecords": 500, "BatchSize": 500}
        return self.send("ShareFetch", acknowledgements, **limits | more)

    def take(self, *acknowledgements, **more):
        return brief(self.start_fetch(*acknowledgements, **more)())

    def poll(self, *acknowledgements, **more):
        """A fetch that may get no records."""
        return self.take(*acknowledgements, **{"MaxWaitMs": SHORT_WAIT_MS} | more)

    def acknowledge(self, *acknowledgements, **more):
        return brief(self.send("ShareAcknowledge", acknowledgements, **more)())

    def close(self, *acknowledgements):
        return self.acknowledge(*acknowledgements, ShareSessionEpoch=-1)

    def exit(self, *acknowledgements):
        """Kafka notices a reset only if all of the group's connections have closed."""
        assert self.close(*acknowledgements) == "NONE"
        self.channel.connection.close()
        self.s.settle()
