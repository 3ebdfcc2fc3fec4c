"""What nodes and their operators ask of nodes, encoded by hand from Kafka's message definitions: so that anybody can ask anything.

A form is a list of fields: (name, type), or (tag, name, type) for a tagged one. A type is a word below, a form for an array of structures,
("struct", form) for one, or ("array", type). All versions here are flexible ones (KIP-482).
"""

import base64
import struct

NUMBERS = {"i8": ">b", "i16": ">h", "u16": ">H", "i32": ">i", "i64": ">q", "bool": ">?"}
ZERO_ID = bytes(16)


def uuid(text):
    """Kafka's text of an id, as status commands show it, as bytes."""
    return base64.urlsafe_b64decode(text + "==")


def endpoints(extra=()):
    return [("Name", "str"), ("Host", "str"), ("Port", "u16"), *extra]


LEADER = [("PartitionIndex", "i32"), ("ErrorCode", "i16"), ("LeaderId", "i32"), ("LeaderEpoch", "i32")]
PLAIN = [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16"), ("ErrorMessage", "str")]
FEATURES = [("Name", "str"), ("Min", "i16"), ("Max", "i16")]
SNAPSHOT = ("struct", [("EndOffset", "i64"), ("Epoch", "i32")])


def topics(partition):
    return ("Topics", [("TopicName", "str"), ("Partitions", partition)])


# {name: (key, version, request, response)}
FORMS = {
    "Vote": (52, 2, [("ClusterId", "str"), ("VoterId", "i32"), topics([
        ("PartitionIndex", "i32"), ("ReplicaEpoch", "i32"), ("ReplicaId", "i32"), ("ReplicaDirectoryId", "uuid"),
        ("VoterDirectoryId", "uuid"), ("LastOffsetEpoch", "i32"), ("LastOffset", "i64"), ("PreVote", "bool")])],
        [("ErrorCode", "i16"), topics([*LEADER, ("VoteGranted", "bool")])]),
    "BeginQuorumEpoch": (53, 1, [("ClusterId", "str"), ("VoterId", "i32"), topics([
        ("PartitionIndex", "i32"), ("VoterDirectoryId", "uuid"), ("LeaderId", "i32"), ("LeaderEpoch", "i32")]),
        ("LeaderEndpoints", endpoints())], [("ErrorCode", "i16"), topics(LEADER)]),
    "EndQuorumEpoch": (54, 1, [("ClusterId", "str"), topics([
        ("PartitionIndex", "i32"), ("LeaderId", "i32"), ("LeaderEpoch", "i32"),
        ("PreferredCandidates", [("CandidateId", "i32"), ("CandidateDirectoryId", "uuid")])]),
        ("LeaderEndpoints", endpoints())], [("ErrorCode", "i16"), topics(LEADER)]),
    "Fetch": (1, 17, [
        (0, "ClusterId", "str"), (1, "ReplicaState", ("struct", [("ReplicaId", "i32"), ("ReplicaEpoch", "i64")])), ("MaxWaitMs", "i32"),
        ("MinBytes", "i32"), ("MaxBytes", "i32"), ("IsolationLevel", "i8"), ("SessionId", "i32"), ("SessionEpoch", "i32"),
        ("Topics", [("TopicId", "uuid"), ("Partitions", [
            ("Partition", "i32"), ("CurrentLeaderEpoch", "i32"), ("FetchOffset", "i64"), ("LastFetchedEpoch", "i32"),
            ("LogStartOffset", "i64"), ("PartitionMaxBytes", "i32"), (0, "ReplicaDirectoryId", "uuid")])]),
        ("ForgottenTopicsData", [("TopicId", "uuid"), ("Partitions", ("array", "i32"))]), ("RackId", "str")],
        [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16"), ("SessionId", "i32"), ("Topics", [("TopicId", "uuid"), ("Partitions", [
            ("PartitionIndex", "i32"), ("ErrorCode", "i16"), ("HighWatermark", "i64"), ("LastStableOffset", "i64"),
            ("LogStartOffset", "i64"), ("AbortedTransactions", [("ProducerId", "i64"), ("FirstOffset", "i64")]),
            ("PreferredReadReplica", "i32"), ("Records", "bytes")])])]),
    "FetchSnapshot": (59, 1, [(0, "ClusterId", "str"), ("ReplicaId", "i32"), ("MaxBytes", "i32"), topics([
        ("Partition", "i32"), ("CurrentLeaderEpoch", "i32"), ("SnapshotId", SNAPSHOT), ("Position", "i64"),
        (0, "ReplicaDirectoryId", "uuid")])],
        [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16"), topics([
            ("Index", "i32"), ("ErrorCode", "i16"), ("SnapshotId", SNAPSHOT), ("Size", "i64"), ("Position", "i64"),
            ("Records", "bytes")])]),
    "AddRaftVoter": (80, 0, [("ClusterId", "str"), ("TimeoutMs", "i32"), ("VoterId", "i32"), ("VoterDirectoryId", "uuid"),
                             ("Listeners", endpoints())], PLAIN),
    "RemoveRaftVoter": (81, 0, [("ClusterId", "str"), ("VoterId", "i32"), ("VoterDirectoryId", "uuid")], PLAIN),
    "UpdateRaftVoter": (82, 0, [
        ("ClusterId", "str"), ("CurrentLeaderEpoch", "i32"), ("VoterId", "i32"), ("VoterDirectoryId", "uuid"), ("Listeners", endpoints()),
        ("KRaftVersionFeature", ("struct", [("Min", "i16"), ("Max", "i16")]))], [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16")]),
    "BrokerRegistration": (62, 4, [
        ("BrokerId", "i32"), ("ClusterId", "str"), ("IncarnationId", "uuid"), ("Listeners", endpoints([("SecurityProtocol", "i16")])),
        ("Features", FEATURES), ("Rack", "str"), ("IsMigratingZkBroker", "bool"), ("LogDirs", ("array", "uuid")),
        ("PreviousBrokerEpoch", "i64")], [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16"), ("BrokerEpoch", "i64")]),
    "BrokerHeartbeat": (63, 1, [
        ("BrokerId", "i32"), ("BrokerEpoch", "i64"), ("CurrentMetadataOffset", "i64"), ("WantFence", "bool"), ("WantShutDown", "bool"),
        (0, "OfflineLogDirs", ("array", "uuid"))],
        [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16"), ("IsCaughtUp", "bool"), ("IsFenced", "bool"), ("ShouldShutDown", "bool")]),
    "UnregisterBroker": (64, 0, [("BrokerId", "i32")], PLAIN),
    "AlterPartition": (56, 3, [("BrokerId", "i32"), ("BrokerEpoch", "i64"), ("Topics", [("TopicId", "uuid"), ("Partitions", [
        ("PartitionIndex", "i32"), ("LeaderEpoch", "i32"), ("NewIsrWithEpochs", [("BrokerId", "i32"), ("BrokerEpoch", "i64")]),
        ("LeaderRecoveryState", "i8"), ("PartitionEpoch", "i32")])])],
        [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16"), ("Topics", [("TopicId", "uuid"), ("Partitions", [
            *LEADER, ("Isr", ("array", "i32")), ("LeaderRecoveryState", "i8"), ("PartitionEpoch", "i32")])])]),
    "ControllerRegistration": (70, 0, [
        ("ControllerId", "i32"), ("IncarnationId", "uuid"), ("ZkMigrationReady", "bool"),
        ("Listeners", endpoints([("SecurityProtocol", "i16")])), ("Features", FEATURES)], PLAIN),
    "UpdateFeatures": (57, 1, [("TimeoutMs", "i32"), ("FeatureUpdates", [("Feature", "str"), ("Level", "i16"), ("UpgradeType", "i8")]),
                               ("ValidateOnly", "bool")],
                       [*PLAIN, ("Results", [("Feature", "str"), ("ErrorCode", "i16"), ("ErrorMessage", "str")])]),
    "AlterReplicaLogDirs": (34, 2, [("Dirs", [("Path", "str"), ("Topics", [("Name", "str"), ("Partitions", ("array", "i32"))])])],
                            [("ThrottleTimeMs", "i32"), ("Results", [
                                ("TopicName", "str"), ("Partitions", [("PartitionIndex", "i32"), ("ErrorCode", "i16")])])]),
    "DescribeCluster": (60, 1, [("IncludeClusterAuthorizedOperations", "bool"), ("EndpointType", "i8")],
                        [("ThrottleTimeMs", "i32"), ("ErrorCode", "i16"), ("ErrorMessage", "str"), ("EndpointType", "i8"),
                         ("ClusterId", "str"), ("ControllerId", "i32"), ("Brokers", [
                             ("BrokerId", "i32"), ("Host", "str"), ("Port", "i32"), ("Rack", "str")]), ("Operations", "i32")]),
}


def varint(value):
    out = b""
    while value >= 0x80:
        out += bytes([value & 0x7F | 0x80])
        value >>= 7
    return out + bytes([value])


def encode(kind, value):
    if isinstance(kind, list) or kind[0] == "array":
        element = ("struct", kind) if isinstance(kind, list) else kind[1]
        return varint(0) if value is None else varint(len(value) + 1) + b"".join(encode(element, each) for each in value)
    if kind[0] == "struct":
        body, tagged = b"", {}
        for field in kind[1]:
            if len(field) == 2:
                body += encode(field[1], value[field[0]])
            elif field[1] in value:
                tagged[field[0]] = encode(field[2], value[field[1]])
        return body + varint(len(tagged)) + b"".join(varint(tag) + varint(len(data)) + data for tag, data in sorted(tagged.items()))
    if kind in NUMBERS:
        return struct.pack(NUMBERS[kind], value)
    if kind == "uuid":
        return value
    data = value.encode() if isinstance(value, str) else value
    return varint(0) if data is None else varint(len(data) + 1) + data


class Decoder:
    def __init__(self, data):
        self.data, self.place = data, 0

    def take(self, count):
        piece = self.data[self.place:self.place + count]
        if len(piece) < count:
            raise EOFError(f"the answer ends within {count} bytes at {self.place}")
        self.place += count
        return piece

    def varint(self):
        value = shift = 0
        while True:
            byte = self.take(1)[0]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
            shift += 7

    def tags(self):
        """{tag: bytes}"""
        return dict((self.varint(), self.take(self.varint())) for _ in range(self.varint()))

    def value(self, kind):
        if isinstance(kind, list) or kind[0] == "array":
            element = ("struct", kind) if isinstance(kind, list) else kind[1]
            return [self.value(element) for _ in range(max(0, self.varint() - 1))]
        if kind[0] == "struct":
            found = {field[0]: self.value(field[1]) for field in kind[1] if len(field) == 2}
            tagged = self.tags()
            return found | {field[1]: Decoder(tagged[field[0]]).value(field[2]) for field in kind[1] if field[0] in tagged}
        if kind in NUMBERS:
            return struct.unpack(NUMBERS[kind], self.take(struct.calcsize(NUMBERS[kind])))[0]
        if kind == "uuid":
            return self.take(16)
        length = self.varint()
        data = None if length == 0 else self.take(length - 1)
        return data.decode() if kind == "str" and data is not None else data


def header(name, correlation=1):
    """Of version 2: that of flexible requests."""
    key, version, _, _ = FORMS[name]
    return struct.pack(">hhih", key, version, correlation, 3) + b"raw" + b"\0"


def request(name, value):
    """The frame's content: the header and the body."""
    return header(name) + encode(("struct", FORMS[name][2]), value)


def ask(connection, name, value):
    """Sends a request over a `raw.Connection` and returns the answer as a dictionary."""
    connection.send(request(name, value))
    decoder = Decoder(connection.receive()[1])
    decoder.tags()
    return decoder.value(("struct", FORMS[name][3]))
