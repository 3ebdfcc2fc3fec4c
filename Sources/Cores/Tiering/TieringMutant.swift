/// Deliberate bugs, for tests that have to find them.
public enum TieringMutant: String, Hashable, Sendable, CaseIterable {
  /// Local retention does not wait for the upload.
  case deletesBeforeUpload
  /// Records of open transactions are uploaded, so the index lacks their aborts.
  case uploadsOpenTransactions
  /// The manifest is written without a condition.
  case overwritesManifest
  /// A write of the manifest that got no response counts as not made.
  case trustsFailedCommit
  /// A leader deletes the objects of later leaders as orphans.
  case sweepsLaterEpochs
  /// Abandoned uploads are never deleted.
  case keepsOrphans
  /// A leader does not compare the remote log's epochs with its own.
  case ignoresRemoteDivergence
  /// A broker with older metadata than the catalog's replaces it.
  case trustsStaleMetadata
  /// A leader that is elected uncleanly keeps its shorter log, although the store has the rest.
  case ignoresUploadedRecords
  /// The backup of a compacted log is continued, although compaction may have removed tombstones that it lacks.
  case missesTombstones
  /// The cluster ID alone proves who owns a prefix, and a topic that the metadata lacks counts as deleted.
  case deletesUnknownTopics
  /// A copy of a cluster's disks passes for the cluster.
  case ignoresCopiedDisks
  /// A copy passes for a cluster that is stopped, although it runs elsewhere.
  case trustsMovedDisks
  /// A cluster on old disks takes uploads for its own if they have the same offsets and leader epochs.
  case trustsReusedEpochs
  /// Compacted topics are not backed up.
  case skipsCompactedBackup
  /// A restored log gets no markers for the transactions that are open at its end.
  case restoresOpenTransactions
}

extension TieringMutant? {
  /// Always false in a release build.
  public func `is`(_ mutant: TieringMutant) -> Bool {
    #if APUS_MUTANTS
      self == mutant
    #else
      false
    #endif
  }
}
