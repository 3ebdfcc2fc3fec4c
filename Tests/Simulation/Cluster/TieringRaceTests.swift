import Base
import LogCore
import Model
import Testing
import Tiering

@Suite("Tiered storage, where cluster seeds seldom get")
struct TieringRaceTests {
  private var machine: TieringMachine = TieringMachine(seed: 1, pageSegmentCount: 4)
  private var manifest: RemoteManifest = RemoteManifest()
  private var log: LocalLog

  /// A leader in epoch 1. Offsets 0 to 99 are in remote segments of 1,000 bytes, and the local one has 900 of those from offset 90 on.
  init() {
    var (config, segment) = (LogConfig(retentionAge: nil), RemoteSegment(id: Self.id(1, 1), offsets: Offset(0)..<Offset(50)))
    config.tiering = LogTiering(localBytes: nil, localAge: nil)
    (segment.byteCount, segment.partCount) = (50, 1)
    self.manifest.recent = [segment]
    (segment.id, segment.baseOffset, segment.endOffset, segment.byteCount) = (Self.id(1, 2), Offset(50), Offset(100), 950)
    self.manifest.recent.append(segment)
    self.manifest.epochs.assign(LeaderEpoch(1), startOffset: .zero)
    self.log = LocalLog(
      role: .leader(LeaderEpoch(1)),
      lineage: LogLineage(start: .zero, localStart: Offset(90), end: Offset(100), epochs: self.manifest.epochs),
      highWatermark: Offset(100), lastStableOffset: Offset(100),
      segments: [SegmentSummary(baseOffset: Offset(90), byteCount: 900, largestTimestamp: Timestamp(0))], remoteMaxTimestamp: Timestamp(0),
      config: config, time: Timestamp(0))
  }

  private static func id(_ epoch: Int32, _ nonce: UInt64) -> UploadID { UploadID(epoch: LeaderEpoch(epoch), nonce: nonce) }

  /// Loads and claims the manifest, and returns the effects of `input` while the first listing is under way.
  private func effects(of input: TieringMachine.Input) -> [TieringMachine.Effect] {
    var (machine, effects): (TieringMachine, [TieringMachine.Effect]) = (self.machine, [])
    let equal: UploadCheck.Finding = .init(start: Offset(100), hasMatch: true, hasDifference: false)
    for step in [.changed, .loaded(self.manifest), .compared(equal), .done, input] {
      effects = []
      machine.handle(step, self.log, mayWrite: true, now: .origin, into: &effects)
    }
    return effects
  }

  @Test mutating func aDeposedLeaderLeavesTheObjectsOfItsSuccessor() {
    let names: [String] = [Self.id(1, 3).pageName, Self.id(2, 4).pageName]
    #expect(self.effects(of: .listed(names, nextToken: "more")) == [.request(.delete([names[0]]))])
    #if APUS_MUTANTS
      self.machine.mutant = .sweepsLaterEpochs
      #expect(self.effects(of: .listed(names, nextToken: "more")) == [.request(.delete(names))])
    #endif
  }

  @Test mutating func retentionCountsNoByteTwiceWhereRemoteAndLocalSegmentsOverlap() {
    self.log.config.retentionBytes = 951
    #expect(self.effects(of: .tick).isEmpty)
    self.log.config.retentionBytes = 950
    #expect(self.effects(of: .tick) == [.advanceLogStart(to: Offset(50))])
  }
}
