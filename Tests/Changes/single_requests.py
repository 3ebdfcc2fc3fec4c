"""Requests to one chosen broker, without retries. A client library could choose a broker that is paused or has late metadata."""

import struct
from types import SimpleNamespace

from kafka.errors import for_code
from kafka.protocol import admin, consumer, metadata, producer
from kafka.record import MemoryRecords
from kafka.record.default_records import DefaultRecordBatchBuilder

from Harness.raw import Connection

TOPIC = "orders"
GROUP, TRANSACTION = 0, 1
BROKER_RESOURCE = 4
TOPIC_RESOURCE = 2
TIMEOUT_MS = 30_000
# kafka-python has other names for these.
RENAMED = {6: "NOT_LEADER_OR_FOLLOWER", 39: "INVALID_REPLICA_ASSIGNMENT"}
# For `produce`: the first batch of a producer without transactions.
IDEMPOTENT = SimpleNamespace(name=None, producer_id=7_000, epoch=0, sequence=0)


def call(node, request):
    request.with_header(client_id="changes")
    with Connection(node, timeout=60) as connection:
        connection.send(request.encode(header=True))
        correlation, body = connection.receive()
    return request.header.get_response_class().decode(struct.pack(">i", correlation) + body, version=request.API_VERSION, header=True)


def error(code):
    """The name of an error code; None for success."""
    return (RENAMED.get(code) or for_code(code).message) if code else None


def unfenced_brokers(node):
    return {each.broker_id for each in call(node, admin.DescribeClusterRequest[0]()).brokers}


def describe(node):
    """Partition 0, or None."""
    (topic,) = call(node, admin.DescribeTopicPartitionsRequest[0](topics=[(TOPIC,)], response_partition_limit=1, cursor=None)).topics
    return topic.partitions[0] if topic.partitions else None


def create_topic(node, replicas, configs=None, name=TOPIC, timeout_ms=TIMEOUT_MS):
    topic = (name, -1, -1, [(0, replicas)], [(key, str(value)) for key, value in (configs or {}).items()])
    (result,) = call(node, admin.CreateTopicsRequest[4](topics=[topic], timeout_ms=timeout_ms)).topics
    return error(result.error_code), result.error_message


def delete_topic(node):
    return error(call(node, admin.DeleteTopicsRequest[3](topic_names=[TOPIC], timeout_ms=TIMEOUT_MS)).responses[0].error_code)


def set_config(node, key, value):
    request = admin.IncrementalAlterConfigsRequest[0](resources=[(TOPIC_RESOURCE, TOPIC, [(key, 0, str(value))])])
    return error(call(node, request).responses[0].error_code)


def set_own_config(node, number, key, value):
    """Of the broker with this number only."""
    request = admin.IncrementalAlterConfigsRequest[0](resources=[(BROKER_RESOURCE, str(number), [(key, 0, str(value))])])
    return error(call(node, request).responses[0].error_code)


def get_config(node, key):
    return call(node, admin.DescribeConfigsRequest[1](resources=[(TOPIC_RESOURCE, TOPIC, [key])])).results[0].configs[0].value


def reassign(node, replicas):
    """None cancels the reassignment."""
    response = call(node, admin.AlterPartitionReassignmentsRequest[0](timeout_ms=TIMEOUT_MS, topics=[(TOPIC, [(0, replicas)])]))
    return error(response.error_code or response.responses[0].partitions[0].error_code)


def delete_records(node, before, timeout_ms=TIMEOUT_MS):
    request = admin.DeleteRecordsRequest[1](topics=[(TOPIC, [(0, before)])], timeout_ms=timeout_ms)
    return error(call(node, request).topics[0].partitions[0].error_code)


def produce(node, records, timeout_ms=TIMEOUT_MS, transaction=None, timestamp=None, acks=-1, codec=0, version=3):
    """One batch, by default with acks=all. Each record is "KEY:VALUE", or only "KEY" for a tombstone."""
    producer_id, epoch, sequence = (transaction.producer_id, transaction.epoch, transaction.sequence) if transaction else (-1, -1, -1)
    builder = DefaultRecordBatchBuilder(2, codec, bool(transaction and transaction.name), producer_id, epoch, sequence, 1 << 20)
    for offset, record in enumerate(records):
        key, _, value = record.encode().partition(b":")
        builder.append(offset, timestamp, key, value or None, [])
    request = producer.ProduceRequest[version](
        transactional_id=transaction and transaction.name, acks=acks, timeout_ms=timeout_ms,
        topic_data=[(TOPIC, [(0, bytes(builder.build()))])])
    return error(call(node, request).responses[0].partition_responses[0].error_code)


def stored_records(node, offset=0):
    """The records in the leader's log, with tombstones and transaction markers."""
    while True:
        request = consumer.FetchRequest[4](replica_id=-1, max_bytes=1 << 20, topics=[(TOPIC, [(0, offset, 1 << 20)])])
        response = call(node, request).responses[0].partitions[0]
        assert error(response.error_code) is None
        if not response.records:
            return
        for batch in MemoryRecords(bytes(response.records)):
            offset = batch.next_offset
            for record in batch:
                yield batch, record


def find_coordinator(node, key, kind):
    response = call(node, metadata.FindCoordinatorRequest[1](key=key, key_type=kind))
    return None if response.error_code else response.node_id


def commit_offset(node, group, offset):
    request = consumer.OffsetCommitRequest[5](
        group_id=group, generation_id_or_member_epoch=-1, member_id="", topics=[(TOPIC, [(0, offset, "")])])
    return error(call(node, request).topics[0].partitions[0].error_code)


def committed_offset(node, group):
    """-1 if the group has none, and None after an error."""
    response = call(node, consumer.OffsetFetchRequest[3](group_id=group, topics=[(TOPIC, [0])]))
    return None if response.error_code else response.topics[0].partitions[0].committed_offset


class Transaction:
    """A transactional producer. Each step is repeated until it succeeds."""

    def __init__(self, cluster, name="payments"):
        self.cluster, self.name = cluster, name
        response = self.ask(producer.InitProducerIdRequest[1](transactional_id=self.name, transaction_timeout_ms=600_000))
        self.producer_id, self.epoch, self.sequence = response.producer_id, response.producer_epoch, 0

    def coordinator(self):
        return self.cluster.coordinator(self.name, TRANSACTION)

    def ask(self, request, code=lambda response: response.error_code):
        def attempt():
            response = call(self.cluster.nodes[self.coordinator()], request)
            return [] if code(response) else [response]

        return self.cluster.wait_for(attempt, f"{request.name} succeeds")[0]

    def write(self, records):
        request = producer.AddPartitionsToTxnRequest[1](
            v3_and_below_transactional_id=self.name, v3_and_below_producer_id=self.producer_id, v3_and_below_producer_epoch=self.epoch,
            v3_and_below_topics=[(TOPIC, [0])])
        self.ask(request, lambda response: response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code)
        self.cluster.write(records, transaction=self)
        self.sequence += len(records)

    def end(self, commit):
        self.ask(producer.EndTxnRequest[1](
            transactional_id=self.name, producer_id=self.producer_id, producer_epoch=self.epoch, committed=commit))
