import ConfigCore
import Mirroring
import Mirrors
import Model
import NIOCore
import Records
import Wire

/// Compares a copy with its idle source, byte by byte and without the mirror's own comparison.
struct MirrorCheck {
  let source: SimSite
  let copy: SimSite
  let board: Board
  /// Where a reversed topic must still start, although its source starts later.
  var keptStart: Int64?
  /// The copy's replicas keep only its last batches on disk.
  var isTiered: Bool = false

  /// Waits until the copy is complete, and resyncs partitions that stopped for an `allowed` cause. Returns those causes.
  @discardableResult
  func settle(_ partitions: [TopicPartition], allowed: (String) -> [MirrorFault.Kind] = { _ in [] }) throws -> Set<MirrorFault.Kind> {
    let causes: Set<MirrorFault.Kind> = try self.catchUp(partitions, allowed: allowed, reaches: ==)
    for partition in partitions { try self.compare(partition) }
    return causes
  }

  /// - Parameter reaches: gets the end of a copy, and the end that its source had at first.
  @discardableResult
  func catchUp(_ partitions: [TopicPartition], allowed: (String) -> [MirrorFault.Kind], reaches: (Int64, Int64) -> Bool) throws -> Set<
    MirrorFault.Kind
  > {
    var causes: Set<MirrorFault.Kind> = []
    let ends: [Int64] = try partitions.map { try self.source.offset(of: $0) }
    try self.copy.status("catch up") { status in
      for topic in status.topics {
        for row in topic.partitions where row.resyncOffset >= 0 {
          guard let kind = MirrorFault.Kind(rawValue: row.fault), allowed(topic.name).contains(kind) else { return false }
          causes.insert(kind)
        }
      }
      if let table = status.resyncs().first(where: { $0.name == Application.table.topic }) { try self.copy.expectRefusal(.resync, table) }
      if !status.resyncs().isEmpty {
        try self.copy.alter(.resync, topics: status.resyncs(isPrepared: true))
        MirrorWorkload.disturb(self.copy.cluster)
      }
      return zip(partitions, ends).allSatisfy { name, end in
        status.progress.contains { $0.name == name && $0.problem == nil && reaches($0.end.rawValue, end) }
      }
    }
    for cause in causes { self.board.count(cause == .diverged ? .mirrorDiverged : .mirrorOutrun) }
    return causes
  }

  /// The source loses unsynced records of the drill's topic, and has written more than before when the mirror looks again.
  func rollBackSource(after preparation: () throws -> Void = {}) throws {
    try self.source.configure(SimSite.name, [Keys.topic.flushPolicy.name: "os", Keys.topic.uncleanLeaderElectionEnable.name: "true"])
    try self.source.write(6)
    try self.settle([SimSite.partition])
    try preparation()
    try self.copy.alter(.alter, [.paused: "true"])
    for node in self.source.cluster.nodes { node.cutPower() }
    for node in self.source.cluster.nodes { node.begin() }
    try self.source.write(7)
    try self.copy.alter(.alter, [.paused: nil])
    try self.settle([SimSite.partition]) { _ in [.diverged] }
  }

  func compare(_ name: TopicPartition) throws {
    var (theirs, ours): ([SeenBatch], [SeenBatch]) = try (self.source.batches(of: name), self.copy.batches(of: name))
    let sourceStart: Int64 = try self.source.offset(of: name, latest: false)
    let expires: Bool = self.source.cluster.plan.topics.contains { $0.name == name.topic && $0.hasRetention }
    let start: Int64 = try self.copy.eventually("\(name) does not start at \(self.keptStart ?? sourceStart)") {
      let start: Int64 = try self.copy.offset(of: name, latest: false)
      if let kept = self.keptStart { return start == kept ? sourceStart : nil }
      return start == sourceStart || start > sourceStart && (expires || self.source.cluster.mayHaveLostRecords(name)) ? start : nil
    }
    theirs.removeAll { $0.header.nextOffset.rawValue <= start }
    ours.removeAll { $0.header.nextOffset.rawValue <= start }
    if ours.count != theirs.count { throw SimSite.Failure(text: "\(name) has \(ours.count) batches, and \(theirs.count) on the source") }
    var producers: [ProducerID: ProducerID] = [.none: .none]
    for (own, other) in zip(ours, theirs) {
      let (id, sourceID): (ProducerID, ProducerID) = (own.header.producerID, other.header.producerID)
      var header: BatchHeader = own.header
      (header.producerID, header.crc, header.partitionLeaderEpoch) = (sourceID, other.header.crc, other.header.partitionLeaderEpoch)
      guard header == other.header, own.bytes.readableBytesView.dropFirst(61) == other.bytes.readableBytesView.dropFirst(61) else {
        throw SimSite.Failure(text: "\(name) differs from the source at offset \(header.baseOffset)")
      }
      guard producers.updateValue(id, forKey: sourceID) ?? id == id, id == .none || id != sourceID else {
        throw SimSite.Failure(text: "\(name) has producer ID \(id) for the source's \(sourceID)")
      }
    }
    self.board.count(.mirrorCompared, UInt64(ours.count))
    guard !expires else { return }
    try self.copy.eventually("the replicas of \(name) differ") { () -> Void? in
      let logs: [DiskLog] = self.copy.cluster.brokers.map { $0.logs.read(name, durable: false) }.filter { $0.endOffset > .zero }
      return logs.allSatisfy { log in
        log.batches.filter { $0.nextOffset.rawValue > start }
          == ours.map { $0.summary }.filter { !self.isTiered || $0.nextOffset > log.startOffset }
      } ? () : nil
    }
  }

  func compareOffsets(of group: String, _ name: TopicPartition) throws {
    let expected: Int64 = try min(self.source.committed(group, name), self.source.offset(of: name))
    guard expected >= 0 else { return }
    try self.copy.eventually("group \(group) is not at \(expected) in \(name)") {
      try self.copy.committed(group, name) == expected ? () : nil
    }
  }
}
