"""Share groups: membership, sessions, acknowledgements, offsets and the share coordinator."""

import admin_requests as admin
import client_requests as clients
from batches import batch
from cases_client_rights import grant, rights
from client_requests import UNKNOWN_ID, Producer, described, write
from differential import case
from setups import Setup
from share_requests import (
    ACCEPT,
    GAP,
    REJECT,
    RELEASE,
    RENEW,
    SHORT_WAIT_MS,
    Worker,
    assigned,
    brief,
    call,
    configure,
    delete_offsets,
    describe,
    heartbeat,
    id_text,
    offsets,
    position,
    prepare_share_coordinator,
    queue,
    reset,
    state,
)

SETTINGS = clients.SETTINGS | {
    "share.coordinator.state.topic.num.partitions": 1, "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1, "group.share.min.record.lock.duration.ms": 1000,
    "group.share.partition.max.record.locks": 100, "group.share.max.size": 3, "group.share.max.share.sessions": 20,
    # A fetch ends with its segment, and a transaction marker is years newer than the records.
    "log.roll.ms": 2**62,
}
SHARES, SECURED = Setup(settings=SETTINGS), Setup(secure=True, settings=SETTINGS)
STRICT = {"ShareAcquireMode": 1}
RENEWAL = {"IsRenewAck": True, "MaxWaitMs": 0, "MinBytes": 0, "MaxBytes": 0, "MaxRecords": 0}
STATE_ACTIONS = ["Initialize", "Read", "Write", "Summary", "Delete"]


# Membership


@case(SHARES)
def lifecycle(s):
    s.topic(partitions=2)
    return {
        "join": heartbeat(s, RackId="rack"), "assigned": assigned(s, epoch=1, partitions=2), "steady": heartbeat(s, epoch=2),
        "stable": describe(s, IncludeAuthorizedOperations=True), "listed": clients.listed(s, TypesFilter=["share"]),
        "listed as another type": clients.listed(s, TypesFilter=["consumer"]), "leave": heartbeat(s, epoch=-1), "empty": describe(s),
        "delete": call(s, "DeleteGroups", GroupsNames=[s.name]), "deleted": describe(s), "state": state(s, "Summary"),
    }


@case(SHARES)
def heartbeat_interval(s):
    def interval(epoch):
        return heartbeat(s, epoch=epoch, keeps_interval=True)["HeartbeatIntervalMs"]

    s.topic()
    steps = {"joining": interval(0), "assigned": interval(epoch := assigned(s, epoch=1)["MemberEpoch"])}
    configure(s, {"share.heartbeat.interval.ms": 7000})
    return steps | {"configured": interval(epoch)}


@case(SHARES, rows={
    "no_group_id": {"GroupId": ""}, "blank_group_id": {"GroupId": " "}, "no_member_id": {"MemberId": ""}, "empty_rack": {"RackId": ""},
    "short_member_id": {"MemberId": "x"}, "long_member_id": {"MemberId": "x" * 37}, "null_topics": {"SubscribedTopicNames": None},
    "no_topics": {"SubscribedTopicNames": []}, "missing_topic": {}, "static_leave": {"MemberEpoch": -2}, "leave": {"MemberEpoch": -1},
    "later_epoch": {"MemberEpoch": 1},
})
def first_heartbeat(s, fields):
    return heartbeat(s, **fields)


@case(SHARES, rows={
    "rejoin": ("a", 0), "previous_epoch": ("a", 1), "future_epoch": ("a", 9), "stranger": ("b", 2), "stranger_leaves": ("b", -1),
    "second_member": ("b", 0),
})
def later_heartbeat(s, member, epoch):
    queue(s)
    return {"response": heartbeat(s, member, epoch), "group": describe(s)}


@case(SHARES)
def full_group(s):
    queue(s)
    return [heartbeat(s, member)["ErrorCode"] for member in "bcda"]


@case(SHARES)
def changing_topics(s):
    queue(s)
    admin.create_partitions(s, (s.name, 2, None))
    grown = assigned(s, epoch=2, partitions=2)
    moved = assigned(s, epoch=grown["MemberEpoch"], partitions=3, SubscribedTopicNames=[s.topic("-b", partitions=3)])
    return {"grown": grown, "moved": moved, "offsets": offsets(s, None)}


@case(SHARES, rows={"none": [], "empty": [""], "missing": ["missing"]})
def describe_odd_groups(s, groups):
    return describe(s, GroupIds=groups)


@case(SHARES, rows=["only_offsets", "stable", "empty", "consumer", "empty_consumer"])
def id_of_a_consumer_group(s, kind):
    clients.group_in_state(s, kind)
    return {
        "describe": describe(s), "offsets": offsets(s, None), "reset": reset(s, ("", 0, 0)), "delete offsets": delete_offsets(s, ""),
        "join": heartbeat(s), "listed": clients.listed(s),
    }


@case(SHARES, rows=["stable", "empty"])
def id_of_a_share_group(s, kind):
    queue(s)
    if kind == "empty":
        heartbeat(s, epoch=-1)
    return {
        "classic join": clients.join(s)["ErrorCode"], "consumer join": clients.heartbeat(s), "commit": clients.commit(s),
        "committed": clients.committed(s), "delete offsets": clients.delete_offsets(s), "sync": clients.sync(s, "stranger")["ErrorCode"],
        "classic describe": call(s, "DescribeGroups", Groups=[s.name]), "describe": call(s, "ConsumerGroupDescribe", GroupIds=[s.name]),
        "listed": clients.listed(s), "delete": call(s, "DeleteGroups", GroupsNames=[s.name]),
    }


# Sessions


@case(SHARES, rows=[1, 2])
def whole_responses(s, version):
    worker = queue(s, 2, 1, version=version)
    return {
        "open": described(worker.start_fetch()()), "idle": described(worker.start_fetch(MaxWaitMs=SHORT_WAIT_MS, Topics=[])()),
        "fetch and accept": described(worker.start_fetch((0, 0, ACCEPT), MaxWaitMs=SHORT_WAIT_MS)()),
        "accept": worker.send("ShareAcknowledge", [(1, 1, ACCEPT)])(),
        "wrong epoch": worker.start_fetch(ShareSessionEpoch=9)(),
        "close": described(worker.start_fetch((2, 2, ACCEPT), ShareSessionEpoch=-1)()), "closed": worker.send("ShareAcknowledge", [])(),
    }


@case(SHARES)
def without_a_session(s):
    worker = queue(s, 3)
    steps = {f"fetch {epoch}": worker.poll(ShareSessionEpoch=epoch) for epoch in (-2, -1, 1)}
    steps |= {f"acknowledge {epoch}": worker.acknowledge(ShareSessionEpoch=epoch) for epoch in (-2, -1, 0, 1)}
    return steps | {"open with acknowledgements": worker.poll((0, 2, ACCEPT), ShareSessionEpoch=0), "open": worker.take()}


@case(SHARES)
def wrong_session_epochs(s):
    worker = queue(s, 3)
    worker.take()
    worker.poll()
    steps = {f"fetch {epoch}": worker.poll((0, 2, ACCEPT), ShareSessionEpoch=epoch) for epoch in (-2, 1, 3)}
    steps |= {f"acknowledge {epoch}": worker.acknowledge((0, 2, ACCEPT), ShareSessionEpoch=epoch) for epoch in (-2, 0, 1, 3)}
    return steps | {"release": worker.acknowledge((0, 2, RELEASE)), "again": worker.take()}


@case(SHARES, rows={
    "null_group": {"GroupId": None}, "null_member": {"MemberId": None}, "empty_member": {"MemberId": ""},
    "long_member": {"MemberId": "x" * 37}, "unknown_group": {"GroupId": "unknown"}, "unknown_topic": {"topic": "-missing"},
    "unknown_partition": {"partition": 7}, "no_topics": {"Topics": []},
})
def odd_session(s, fields):
    worker = queue(s, 3)
    return {"fetch": worker.take(**fields), "acknowledge": worker.acknowledge((0, 2, ACCEPT), **fields)}


@case(SHARES, rows=["fetch", "acknowledge", "disconnect"])
def closing_releases(s, how):
    worker = queue(s, 3)
    worker.take()
    close = {"fetch": lambda: worker.poll(ShareSessionEpoch=-1), "acknowledge": worker.close, "disconnect": worker.channel.connection.close}
    return [close[how](), Worker(s, "b").take()]


@case(SHARES)
def reopened_session(s):
    worker = queue(s, 3)
    worker.take()
    worker.epoch = 0
    return [worker.poll(), worker.acknowledge((0, 2, ACCEPT))]


@case(SHARES)
def forgotten_partition(s):
    worker = queue(s, 1)
    worker.take()
    write(s)
    steps = {"remembered": worker.take(Topics=[])}
    write(s)
    steps["forgotten"] = worker.poll(Topics=[], ForgottenTopicsData=[{"TopicId": s.topic_id(), "Partitions": [0]}])
    return steps | {"acknowledged": worker.acknowledge((0, 1, ACCEPT)), "added": worker.take()}


@case(SHARES)
def session_limit(s):
    queue(s)
    *workers, last = [Worker(s, str(number)) for number in range(21)]
    steps = {"opened": sorted({each.poll(Topics=[], MaxWaitMs=0) for each in workers}), "past the limit": last.poll(ShareSessionEpoch=0)}
    return steps | {"closed": sorted({each.close() for each in workers}), "afterwards": last.poll()}


# Acquiring


@case(SHARES, rows={
    "all": {}, "soft_1": {"MaxRecords": 1}, "soft_4": {"MaxRecords": 4}, "soft_5": {"MaxRecords": 5}, "batch_size": {"BatchSize": 4},
    "strict_1": STRICT | {"MaxRecords": 1}, "strict_5": STRICT | {"MaxRecords": 5}, "strict_batch_size": STRICT | {"BatchSize": 4},
    "one_byte": {"MaxBytes": 1},
})
def amount(s, fields):
    response = described(queue(s, 4, 4, 4).start_fetch(**fields)())
    sent = [each["batch"] for each in clients.only_partition(response)["Records"]]
    write(s)
    return {"acquired": brief(response), "sent": sent, "rest": Worker(s, "b").take()}


@case(SHARES, rows={"soft": {}, "strict": STRICT})
def lock_limit(s, fields):
    worker = queue(s, 60, 60, 60)
    return [worker.take(**fields), Worker(s, "b").poll(), worker.acknowledge((0, 99, ACCEPT)), worker.take(**fields)]


@case(SHARES, rows=["produce", "release"])
def waiting_fetch(s, event):
    worker = queue(s, 2)
    worker.take()
    receive = Worker(s, "b").start_fetch()
    write(s) if event == "produce" else worker.acknowledge((0, 1, RELEASE))
    return brief(receive())


@case(SHARES)
def expired_lock(s):
    worker = queue(s, 3, configs={"share.record.lock.duration.ms": 1000})
    return [worker.start_fetch()()["AcquisitionLockTimeoutMs"], Worker(s, "b").take(), worker.acknowledge((0, 2, ACCEPT))]


@case(SHARES, rows=["latest", "by_duration:P36500D"])
def first_offset(s, strategy):
    worker = queue(s, 3, configs={"share.auto.offset.reset": strategy})
    first = worker.take(MaxWaitMs=1000)
    write(s)
    return [first, worker.take()]


@case(SHARES, rows=["read_committed", "read_uncommitted"])
def transactions(s, level):
    """Offset 0 is aborted, 2 is committed, and 4 is open."""
    worker, producer = queue(s, configs={"share.isolation.level": level}), Producer(s, bumps=True)
    for commits in (False, True):
        producer.begin()
        producer.end(commits)
    producer.begin()
    return worker.take()


# Acknowledging


@case(SHARES, rows={
    "accept": [(0, 3, ACCEPT)], "release": [(0, 3, RELEASE)], "reject": [(0, 3, REJECT)], "gap": [(0, 3, GAP)],
    "each_offset": [(0, 3, ACCEPT, RELEASE, REJECT, GAP)], "ranges": [(0, 0, RELEASE), (2, 3, ACCEPT)],
})
def acknowledge(s, ranges):
    worker = queue(s, 4)
    worker.take()
    steps = {"first": worker.acknowledge(*ranges), "repeated": worker.acknowledge(*ranges), "lag": position(s)["Lag"]}
    write(s)
    return steps | {"next": Worker(s, "b").take()}


@case(SHARES, rows={
    "reversed": [(2, 1, ACCEPT)], "descending": [(2, 3, ACCEPT), (0, 1, ACCEPT)], "overlapping": [(0, 2, ACCEPT), (1, 3, ACCEPT)],
    "touching": [(0, 1, ACCEPT), (1, 3, ACCEPT)], "no_types": [(0, 3)], "too_few_types": [(0, 3, ACCEPT, ACCEPT)],
    "too_many_types": [(0, 0, ACCEPT, ACCEPT)], "unknown_type": [(0, 3, 5)], "negative_type": [(0, 3, -1)],
    "undeclared_renewal": [(0, 3, RENEW)], "negative": [(-5, -2, ACCEPT)], "past_the_end": [(0, 9, ACCEPT)],
    "largest_offset": [(0, 2**63 - 1, ACCEPT)], "never_fetched": [(0, 1, ACCEPT), (20, 21, ACCEPT)], "of_another": [(0, 5, ACCEPT)],
})
def malformed_ranges(s, ranges):
    """The release succeeds only if the worker still holds all of its records."""
    worker = queue(s, 4, 2)
    worker.take(MaxRecords=4)
    Worker(s, "b").take()
    return {"alone": worker.acknowledge(*ranges), "in a fetch": worker.poll(*ranges), "release": worker.acknowledge((0, 3, RELEASE)),
            "lag": position(s)["Lag"]}


@case(SHARES)
def renew(s):
    worker = queue(s, 3)
    worker.take()
    write(s)
    steps = {"alone": worker.acknowledge((0, 2, RENEW), IsRenewAck=True), "in a fetch": worker.take((0, 1, RENEW, ACCEPT), **RENEWAL)}
    steps |= {"accepted record": worker.acknowledge((1, 1, RENEW), IsRenewAck=True), "accept": worker.acknowledge((0, 0, ACCEPT))}
    return steps | {"with limits": worker.poll((2, 2, RENEW), IsRenewAck=True)}


@case(SHARES)
def renew_in_version_1(s):
    worker = queue(s, 3, version=1)
    return [worker.take(), worker.acknowledge((0, 2, RENEW))]


@case(SHARES, rows=[1, 8])
def delivery_limit(s, size):
    worker, deliveries = queue(s, size), []
    while position(s)["Lag"] != 0 and len(deliveries) < 50:
        response = worker.start_fetch()()
        ranges = clients.only_partition(response)["AcquiredRecords"]
        deliveries.append(" ".join(
            f"{offset}x{each['DeliveryCount']}" for each in ranges for offset in range(each["FirstOffset"], each["LastOffset"] + 1)
        ))
        assert worker.acknowledge(*[(each["FirstOffset"], each["LastOffset"], RELEASE) for each in ranges]) == "NONE"
    return [*deliveries, worker.poll()]


@case(SHARES, rows=["unread", "held", "released"])
def deleted_records(s, kind):
    worker = queue(s, 3, 3, 3)
    if kind != "unread":
        worker.take(MaxRecords=3)
    if kind == "released":
        worker.acknowledge((0, 2, RELEASE))
    admin.delete_records(s, (s.name, 0, 6))
    return [s.until(worker.poll, "NONE".__ne__, seconds=10), worker.acknowledge((0, 2, ACCEPT))]


@case(SHARES)
def deleted_topic(s):
    worker = queue(s, 3)
    worker.take()
    admin.delete_topics(s, s.name)
    steps = {"acknowledge": worker.acknowledge((0, 2, ACCEPT)), "fetch": worker.poll(), "heartbeat": assigned(s, epoch=2, partitions=0)}
    steps["offsets"] = offsets(s, None)
    s.topic()
    write(s)
    assigned(s, epoch=steps["heartbeat"]["MemberEpoch"])
    return steps | {"created again": Worker(s, "b").take()}


# Offsets and configs


@case(SHARES)
def lag(s):
    worker = queue(s, 10)
    steps = {"unread": position(s)}
    worker.take()
    for label, ranges in {"middle": (4, 5, ACCEPT), "released": (9, 9, RELEASE), "head": (0, 3, REJECT)}.items():
        worker.acknowledge(ranges)
        steps[label] = position(s)
    return steps


@case(SHARES, rows={
    "version_0": {"version": 0}, "all": {"topics": None}, "none": {"topics": []}, "missing_topic": {"topics": [("-missing", [0])]},
    "missing_partition": {"topics": [("", [0, 7])]}, "missing_group": {"group": "missing"}, "empty_group_id": {"group": ""},
    "all_of_a_missing_group": {"group": "missing", "topics": None},
})
def describe_offsets(s, arguments):
    worker = queue(s, 5, partitions=2)
    worker.take()
    worker.acknowledge((1, 2, ACCEPT))
    return offsets(s, **arguments)


@case(SHARES)
def reset_offsets(s):
    worker = queue(s, 2, 3)
    worker.take()
    worker.exit((0, 4, ACCEPT))
    steps = {"with a member": reset(s, ("", 0, 2))}
    heartbeat(s, epoch=-1)
    steps |= {"empty": reset(s, ("", 0, 2)), "position": position(s), "epoch": describe(s)["Groups"][0]["GroupEpoch"]}
    assigned(s)
    return steps | {"again": Worker(s).take()}


@case(SHARES, rows={
    "valid": [("", 0, 2)], "nothing": [], "missing_topic": [("-missing", 0, 0), ("", 0, 1)], "missing_partition": [("", 7, 0)],
    "past_the_end": [("", 0, 99)], "unset": [("", 0, -1)],
})
def reset_a_new_group(s, partitions):
    s.topic()
    write(s, batch(5))
    return {"response": reset(s, *partitions), "position": position(s), "listed": clients.listed(s)}


@case(SHARES)
def deleted_offsets(s):
    steps = {"missing group": delete_offsets(s, ""), "no group id": delete_offsets(s, "", GroupId="")}
    worker = queue(s, 3)
    s.topic("-unread")
    worker.take()
    worker.exit((0, 2, ACCEPT))
    steps["with a member"] = delete_offsets(s, "")
    heartbeat(s, epoch=-1)
    steps |= {"nothing": delete_offsets(s), "empty": delete_offsets(s, "", "-unread", "-missing"), "offsets": offsets(s, None)}
    assigned(s)
    return steps | {"again": Worker(s).take()}


@case(SHARES, rows={key: (f"share.{key}", values) for key, values in {
    "auto.offset.reset": ["earliest", "EARLIEST", "none", "by_duration", "by_duration:", "by_duration:PT1H", "by_duration:P1DT2.5S",
                          "by_duration:-PT1H", "by_duration:P1M", "by_duration:1h"],
    "isolation.level": ["read_committed", "READ_COMMITTED", "other"], "record.lock.duration.ms": ["999", "1000", "60000", "60001"],
    "session.timeout.ms": ["44999", "45000", "60001"], "heartbeat.interval.ms": ["4999", "15000", "15001"],
}.items()})
def group_config(s, key, values):
    return {each: admin.alter_configs(s, admin.GROUP, s.name, (key, admin.SET, each))["Responses"][0]["ErrorCode"] for each in values}


# Rights


@case(SECURED, rows=rights("", "DESCRIBE:GROUP", "READ:GROUP", "READ:GROUP DESCRIBE:TOPIC", "READ:GROUP READ:TOPIC"))
def member_rights(s, granted):
    user = grant(s, granted)
    worker = queue(s, 3, **user)
    return {
        "describe": describe(s, IncludeAuthorizedOperations=True, **user), "offsets": offsets(s, **user),
        "all offsets": offsets(s, None, **user), "join": heartbeat(s, "b", **user), "fetch": worker.take(),
        "fetch and accept": worker.poll((0, 0, ACCEPT)), "accept": worker.acknowledge((1, 2, ACCEPT)),
    }


@case(SECURED, rows=rights("", "ALL:GROUP", "ALL:GROUP DESCRIBE:TOPIC", "READ:GROUP READ:TOPIC", "DELETE:GROUP READ:TOPIC"))
def admin_rights(s, granted):
    s.topic()
    write(s, batch(5))
    reset(s, ("", 0, 1))
    user = grant(s, granted)
    return {"reset": reset(s, ("", 0, 2), **user), "delete": delete_offsets(s, "", **user), "position": position(s)}


@case(SECURED, rows=rights("ALL:GROUP ALL:TOPIC", "CLUSTER_ACTION:CLUSTER"))
def state_rights(s, granted):
    s.topic()
    user = grant(s, granted)
    return {action: state(s, action, **user) for action in STATE_ACTIONS}


# The share coordinator


@case(SHARES, rows={
    "valid": (6, "g:{}:0"), "colon_in_group": (6, "a:b:{}:0"), "version_5": (5, "g:{}:0"), "only_group": (6, "g"), "no_group": (6, ":{}:0"),
    "bad_topic_id": (6, "g:t:0"), "bad_partition": (6, "g:{}:x"),
})
def find_coordinator(s, version, key):
    return call(s, "FindCoordinator", version, KeyType=2, CoordinatorKeys=[key.format(id_text(UNKNOWN_ID))])


@case(SHARES)
def state_topic(s):
    prepare_share_coordinator(s)
    topic = "__share_group_state"
    configs = admin.describe_configs(s, admin.TOPIC, topic, None)["Results"][0]["Configs"]
    return {
        "configs": {each["Name"]: each["Value"] for each in configs if each["ConfigSource"] == 1},
        "internal": admin.describe_topics(s, topic)["Topics"][0]["IsInternal"], "produce": clients.produce(s, version=9, topic=topic),
    }


def update(start, *ranges, **more):
    """Each range is (first offset, last offset, state, delivery count)."""
    stored = [dict(zip(("FirstOffset", "LastOffset", "DeliveryState", "DeliveryCount"), each, strict=True)) for each in ranges]
    return {"StateEpoch": 5, "LeaderEpoch": 3, "StartOffset": start, "DeliveryCompleteCount": 2, "StateBatches": stored} | more


@case(SHARES, rows=[0, 1])
def stored_state(s, version):
    s.topic()
    steps = {"initialize": state(s, "Initialize", {"StateEpoch": 5, "StartOffset": 10}), "new": state(s, "Summary", version=version)}
    for label, change in {
        "first": update(10, (10, 19, 0, 1)), "split": update(10, (13, 14, 2, 1)), "merged": update(-1, (20, 22, 0, 1)),
        "advanced": update(12, (15, 16, 0, 2)),
    }.items():
        steps[label] = {"write": state(s, "Write", change, version), "read": state(s, "Read", {"LeaderEpoch": 3})}
    return steps | {"summary": state(s, "Summary", version=version), "delete": state(s, "Delete"), "deleted": state(s, "Summary")}


@case(SHARES, rows={
    "initialize_older": ("Initialize", {"StateEpoch": 4}), "initialize_newer": ("Initialize", {"StateEpoch": 6}),
    "read_older_leader": ("Read", {"LeaderEpoch": 2}), "read_newer_leader": ("Read", {"LeaderEpoch": 4}),
    "write_older_leader": ("Write", update(20, LeaderEpoch=2)), "write_older_state": ("Write", update(20, StateEpoch=4)),
})
def state_epochs(s, action, partition):
    s.topic()
    state(s, "Initialize", {"StateEpoch": 5, "StartOffset": 10})
    state(s, "Read", {"LeaderEpoch": 3})
    return {"response": state(s, action, partition), "summary": state(s, "Summary"), "write": state(s, "Write", update(11))}


@case(SHARES, rows=STATE_ACTIONS)
def odd_state(s, action):
    s.topic()
    return {
        "unknown topic": state(s, action, topic="-missing"), "unknown partition": state(s, action, {"Partition": 7}),
        "negative partition": state(s, action, {"Partition": -1}), "no group": state(s, action, GroupId=""),
        "no topics": state(s, action, Topics=[]), "uninitialized": state(s, action),
    }
