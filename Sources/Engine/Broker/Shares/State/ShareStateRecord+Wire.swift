import Model
import NIOCore
import Shares
import Wire

/// The protocol declares this structure again in every message that has it.
protocol WireStateBatch: WireStruct {
  var firstOffset: Int64 { get set }
  var lastOffset: Int64 { get set }
  var deliveryState: Int8 { get set }
  var deliveryCount: Int16 { get set }
}

extension ShareSnapshotValue.StateBatch: WireStateBatch {}
extension ShareUpdateValue.StateBatch: WireStateBatch {}
extension ReadShareGroupStateResponse.StateBatch: WireStateBatch {}
extension WriteShareGroupStateRequest.StateBatch: WireStateBatch {}

extension Array where Element: WireStateBatch {
  init(encoding state: ShareState) {
    self = state.batches.map { batch in
      var wire: Element = Element()
      (wire.firstOffset, wire.lastOffset) = (batch.range.lowerBound.rawValue, batch.range.upperBound.rawValue - 1)
      (wire.deliveryState, wire.deliveryCount) = (batch.state.rawValue, batch.deliveryCount)
      return wire
    }
  }

  /// Without the invalid ones, whose records then count as available.
  var decoded: [StateBatch] {
    self.compactMap { wire in
      guard let range = Range<Offset>(first: wire.firstOffset, last: wire.lastOffset), let state = RecordState(rawValue: wire.deliveryState)
      else { return nil }
      return StateBatch(range, state, deliveryCount: wire.deliveryCount)
    }
  }
}

// Kafka's records in `__share_group_state`.
extension ShareStateRecord {
  var stored: (key: ByteBuffer, value: ByteBuffer?) {
    switch self {
    case .tombstone(let key):
      let stored: ShareSnapshotKey = .init(groupId: key.group, topicId: key.partition.topicID, partition: key.partition.partition.rawValue)
      return (stored.encodedVersionPrefixed(version: 0).buffer, nil)
    case .snapshot(let key, let epoch, let state, let time):
      let value: ShareSnapshotValue = ShareSnapshotValue(
        snapshotEpoch: epoch, stateEpoch: state.stateEpoch, leaderEpoch: state.leaderEpoch.rawValue,
        startOffset: state.startOffset.rawValue,
        deliveryCompleteCount: state.finishedCount, createTimestamp: time.rawValue, writeTimestamp: time.rawValue,
        stateBatches: .init(encoding: state),
        epochStarts: state.epochStarts.map { .init(epoch: $0.epoch.rawValue, startOffset: $0.offset.rawValue) },
        resetId: Int64(bitPattern: state.resetID))
      return (Self.tombstone(key).stored.key, value.encodedVersionPrefixed(version: 0).buffer)
    case .update(let key, let epoch, let state):
      let stored: ShareUpdateKey = .init(groupId: key.group, topicId: key.partition.topicID, partition: key.partition.partition.rawValue)
      let value: ShareUpdateValue = ShareUpdateValue(
        snapshotEpoch: epoch, leaderEpoch: state.leaderEpoch.rawValue, startOffset: state.startOffset.rawValue,
        deliveryCompleteCount: state.finishedCount, stateBatches: .init(encoding: state))
      return (stored.encodedVersionPrefixed(version: 1).buffer, value.encodedVersionPrefixed(version: 0).buffer)
    }
  }

  /// Nil for a record of an unknown type.
  init?(key: ByteBuffer, value: ByteBuffer?) throws(WireError) {
    var reader: WireReader = WireReader(key)
    let type: Int16 = try reader.readInteger("type of the record")
    guard type == 0 || type == 1 && value != nil else { return nil }
    // Both keys have the same fields.
    let fields: ShareSnapshotKey = try ShareSnapshotKey(from: &reader, version: 0)
    let key: SharePartitionKey = SharePartitionKey(group: fields.groupId, TopicIDPartition(fields.topicId, PartitionID(fields.partition)))
    if let value, type == 0 {
      let snapshot: ShareSnapshotValue = try ShareSnapshotValue(decodingVersionPrefixed: value)
      var state: ShareState = ShareState(
        stateEpoch: snapshot.stateEpoch, leaderEpoch: LeaderEpoch(snapshot.leaderEpoch), startOffset: Offset(snapshot.startOffset),
        finishedCount: snapshot.deliveryCompleteCount, batches: snapshot.stateBatches.decoded)
      state.epochStarts = snapshot.epochStarts.map { .init(LeaderEpoch($0.epoch), at: Offset($0.startOffset)) }
      state.resetID = UInt64(bitPattern: snapshot.resetId)
      self = .snapshot(key, snapshotEpoch: snapshot.snapshotEpoch, state, Timestamp(snapshot.writeTimestamp))
    } else if let value {
      let update: ShareUpdateValue = try ShareUpdateValue(decodingVersionPrefixed: value)
      let state: ShareState = ShareState(
        leaderEpoch: LeaderEpoch(update.leaderEpoch), startOffset: Offset(update.startOffset), finishedCount: update.deliveryCompleteCount,
        batches: update.stateBatches.decoded)
      self = .update(key, snapshotEpoch: update.snapshotEpoch, state)
    } else {
      self = .tombstone(key)
    }
  }
}
