import Base
import Model
import NIOCore
import Raft
import Records
import Wire

/// Builds the contents of a snapshot file (KIP-630).
enum SnapshotEncoder {
  private static let recordsPerBatch: Int = 1024

  static func contents(
    _ id: LogEnd, _ voters: VoterSet, _ version: KRaftVersion, _ records: [ByteBuffer], now: Timestamp
  ) throws(RecordError) -> ByteBuffer {
    let epoch = LeaderEpoch(id.term.rawValue)
    let workspace = RecordWorkspace()
    var offset = Offset.zero
    var contents = ByteBuffer()
    func add(_ values: ArraySlice<(key: ByteBuffer?, value: ByteBuffer)>, isControl: Bool) throws(RecordError) {
      var builder = RecordBatchBuilder(.init(baseOffset: offset, leaderEpoch: epoch, isControl: isControl))
      for value in values { try builder.append(timestamp: now, key: value.key, value: value.value) }
      var batch = try builder.finish(using: workspace.compressor)
      contents.writeBuffer(&batch)
      offset = offset + Int64(values.count)
    }
    func add(_ records: [ControlRecord]) throws(RecordError) {
      try add(records.map { ($0.key, $0.encodedValue) }[...], isControl: true)
    }
    var head: [ControlRecord] = [.snapshotHeader(SnapshotHeaderRecord(version: 0, lastContainedLogTimestamp: now.rawValue))]
    // Voters from the configuration are the configuration's to tell.
    if version >= .dynamicVoters {
      head += [ControlEntry.kraftVersion(version).record, ControlEntry.voters(voters).record]
    }
    try add(head)
    var rest = records.map { (key: nil as ByteBuffer?, value: $0) }[...]
    while !rest.isEmpty {
      try add(rest.prefix(Self.recordsPerBatch), isControl: false)
      rest = rest.dropFirst(Self.recordsPerBatch)
    }
    try add([.snapshotFooter(SnapshotFooterRecord(version: 0))])
    return contents
  }
}
