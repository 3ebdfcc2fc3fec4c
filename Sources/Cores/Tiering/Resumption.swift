import LogCore
import Model

/// Brings an elected replica and its remote log into agreement before the replica leads: after a restore, an unclean election or a resync.
///
/// Only records below the last stable offset are uploaded, so every transaction in the store is decided. Its marker can lie after the
/// last upload, though. The missing markers are therefore added to the remote log, where one commit gives them to all replicas.
struct Resumption: Sendable {
  enum Step {
    case request(TieringMachine.Request)
    case commit(RemoteManifest)
  }

  let epoch: LeaderEpoch
  /// Where a resync cuts the remote log.
  private var cut: Offset?
  /// The cut removes uploads before the resync's offset. Followers may have dropped their copies of those.
  private var cutsTransaction: Bool = false
  /// Compaction can have removed the last records of a segment, so the log's end does not tell.
  private var downloadedEnd: Offset?

  /// Every record of the backup could be read.
  private var isVerified: Bool = false

  init(epoch: LeaderEpoch) { self.epoch = epoch }

  func next(_ stored: RemoteManifest, _ log: LocalLog, markerID: () -> UploadID, mutant: TieringMutant?) -> Step {
    if let offset = log.truncationOffset { return self.truncation(at: offset, stored, log) }
    let isEmpty: Bool = log.lineage.start == log.lineage.end
    // The disks were rolled back. The uploads are set aside, so that the records of both histories stay.
    let isForked: Bool = stored.trustedEnd != nil || stored.epochs.latestEpoch ?? .unknown > self.epoch
    let yieldsToStore: Bool = isEmpty && log.isUncleanChoice && !stored.isEmpty
    guard yieldsToStore || Self.isAhead(stored, of: log.lineage), isEmpty || !isForked && !mutant.is(.ignoresUploadedRecords) else {
      return .request(.lead(self.epoch, truncatingTo: nil))
    }
    if !stored.isEmpty {
      // DeleteRecords does not wait for the store, and the manifest's start is about to replace the log's.
      let sharesStart: Bool = !isForked && !yieldsToStore && (isEmpty || stored.matchingEnd(of: log.lineage) > log.lineage.start)
      if log.lineage.start > stored.startOffset, sharesStart, !log.isPartial {
        var wanted: RemoteManifest = stored
        wanted.advanceStart(to: log.lineage.start)
        wanted.diverged.removeAll { $0.endOffset <= log.lineage.start }
        return .commit(wanted)
      }
      guard let producers = stored.producers else { return .request(.findProducers(stored)) }
      if producers.firstOpenTransactionOffset != nil, !log.isCopy, !mutant.is(.restoresOpenTransactions) {
        return .request(.uploadMarkers(stored, markerID()))
      }
    }
    guard log.config.backup != nil || log.isPartial, !stored.isEmpty else {
      // After an unclean election, running producers are far ahead of the sequences that the store has.
      let isRestored: Bool =
        log.restoreSource != nil || log.config.tiering?.restoreSource != nil && log.config.restoredPartitionCount == 0
      let producers: ProducerTable? = log.isCopy || isRestored ? stored.producers : nil
      return .request(.resume(stored.summary, producers, self.epoch))
    }
    // Records that the log gives up may have replaced earlier values of their keys. And the backup may lack tombstones that it needs.
    let common: Offset = stored.matchingEnd(of: log.lineage)
    let isWhole: Bool = yieldsToStore || common < max(log.lineage.end, stored.removedTombstonesEnd)
    let start: Offset = isWhole ? stored.startOffset : max(stored.startOffset, common)
    if start < log.lineage.end, !isEmpty, !self.isVerified { return .request(.verify(stored)) }
    return .request(.download(stored, from: self.downloadedEnd ?? start, self.epoch))
  }

  /// As in an election: the later epoch wins, and then the longer log.
  private static func isAhead(_ stored: RemoteManifest, of log: LogLineage) -> Bool {
    guard let remote = stored.epochs.epoch(at: stored.endOffset + -1), log.start < log.end, let own = log.epochs.epoch(at: log.end + -1)
    else { return stored.endOffset > log.end }
    return (remote, stored.endOffset) > (own, log.end)
  }

  private func truncation(at offset: Offset, _ stored: RemoteManifest, _ log: LocalLog) -> Step {
    var wanted: RemoteManifest = stored
    _ = wanted.truncate(to: self.cut ?? offset)
    if self.cut == nil, !wanted.isEmpty { return .request(.findProducers(wanted)) }
    if wanted.isEmpty { wanted.startOffset = min(wanted.startOffset, offset) }
    if wanted != stored { return .commit(wanted) }
    let isWhole: Bool = log.lineage.start == log.lineage.localStart || stored.endOffset >= log.lineage.localStart
    // The mirror copies them again, for every replica. This one alone would have them until its next upload.
    let end: Offset = self.cutsTransaction && log.config.tiering != nil ? min(offset, self.cut ?? offset) : offset
    return .request(isWhole ? .lead(self.epoch, truncatingTo: end) : .resume(stored.summary, nil, self.epoch))
  }

  /// The indexes say how each transaction ended, and the source may end those that are open at the cut in another way.
  mutating func noteProducers(_ producers: ProducerTable, at end: Offset) {
    (self.cut, self.cutsTransaction) = (producers.firstOpenTransactionOffset ?? end, producers.firstOpenTransactionOffset != nil)
  }

  mutating func noteVerified() { self.isVerified = true }

  mutating func noteDownload(upTo end: Offset?) { self.downloadedEnd = end }
}
