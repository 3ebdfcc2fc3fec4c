import Environment
import LogCore
import Metadata
import Model
import Raft
import Records
import Storage

/// One node's copy of the metadata log, as a candidate for a quorum recovery.
public struct MetadataCopy: Sendable {
  /// The log directory that holds it.
  public let path: String
  public let identity: MetaProperties
  /// Includes the records that are not known to be committed, as a new leader's would.
  public let image: MetadataImage
  /// Of two copies of one log, the one with the greater end has everything committed that the other has.
  public private(set) var end: LogEnd
  public private(set) var lastRecordTime: Timestamp?
  /// The latest voters that the log names. A snapshot of a static quorum names none.
  public private(set) var voters: [NodeID] = []
  public private(set) var isDynamic: Bool = false
  /// Why the log ends early, if it does.
  public let damage: String?
  /// The latest epoch that the node took part in.
  let latestTerm: Term
  private let committed: LogEnd
  private var terms: [TermStart] = []
  private var stamps: [TermStamp] = []

  /// Nil if the directory has no metadata. Only reads. Blocks.
  public init?(logDirectory path: String, on disk: any DiskPort) throws {
    let files = MetadataFiles(path, on: disk)
    let (replay, damage) = try files.replay()
    guard replay.image.metadataVersion > 0 else { return nil }
    guard let identity = try MetaProperties.read(in: path, on: disk) else { throw MetadataLogError("meta.properties is missing") }
    let snapshot: LogEnd = try files.snapshots.list().last ?? .zero
    (self.path, self.identity, self.image, self.end) = (path, identity, replay.image, snapshot)
    self.damage = damage?.description
    self.latestTerm = try QuorumStateFile(disk: disk, directory: files.directory).read()?.term ?? .zero
    self.committed = max(snapshot, CommittedOffsetFile(disk: disk, logDirectory: path).read() ?? .zero)
    if snapshot != .zero {
      let summary: SnapshotSummary = try files.snapshots.summary(of: snapshot)
      (self.voters, self.isDynamic) = (summary.voters?.voters.map { $0.key.node } ?? [], summary.version >= .dynamicVoters)
      self.lastRecordTime = try files.snapshots.timestamp(of: snapshot)
    }
    let generation: Int64 = RecoveryGap.generation(of: snapshot.index)
    for base in try files.segments() where RecoveryGap.generation(of: LogIndex(base.rawValue)) == generation {
      _ = try files.forEachBatch(in: files.path(base)) { if $0.header.nextOffset <= replay.endOffset { try self.add($0) } }
    }
  }

  private mutating func add(_ batch: RecordBatchView) throws {
    let run: EntryRun = try EntryScan.run(in: batch.bytes) { _ in PayloadID(rawValue: 0) }
    for start in run.terms where start.term != self.terms.last?.term { self.terms.append(start) }
    self.stamps += run.stamps
    let isAfterSnapshot: Bool = run.end > self.end.index
    for control in run.controls where isAfterSnapshot || !self.isDynamic {
      switch control.entry {
      case .leaderChange(_, let voters, _): self.voters = voters.map { $0.node }
      case .voters(let set): self.voters = set.voters.map { $0.key.node }
      case .kraftVersion(let version): self.isDynamic = version >= .dynamicVoters
      }
    }
    guard isAfterSnapshot else { return }
    self.end = LogEnd(term: Term(batch.header.partitionLeaderEpoch.rawValue), index: run.end)
    self.lastRecordTime = batch.header.maxTimestamp
  }

  /// Whether the two were written by different quorums, as after a start with an empty disk. Their ends then say nothing about which is
  /// the right one.
  public func conflicts(with other: MetadataCopy) -> Bool {
    let (older, newer) = self.end < other.end ? (self, other) : (other, self)
    guard RecoveryGap.generation(of: older.end.index) == RecoveryGap.generation(of: newer.end.index) else { return false }
    if older.stamps.contains(where: { stamp in newer.stamps.contains { $0.term == stamp.term && $0 != stamp } }) { return true }
    guard older.committed <= older.end else { return false }
    if older.committed.index > newer.end.index { return true }
    return newer.terms.last { $0.index < older.committed.index }.map { $0.term != older.committed.term } ?? false
  }
}
