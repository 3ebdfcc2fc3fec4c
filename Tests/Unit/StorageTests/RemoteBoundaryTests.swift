import Environment
import LogCore
import Model
import NIOCore
import Storage
import Testing
import VirtualWorld

@Suite("A log whose oldest records are only in the object store")
struct RemoteBoundaryTests {
  private func batch(_ offset: Int32) -> ByteBuffer {
    makeBatch(
      values: [[1]], baseTimestamp: 1_000 + Int64(offset), producerID: Int64(offset / 3), producerEpoch: 0, baseSequence: offset % 3)
  }

  /// One record in each segment, a new epoch every two, and a new producer every three.
  private func tiered(count: Int32 = 6, seed: UInt64 = 1) throws -> FaultyLog {
    var config = LogConfig(segmentBytes: 100)
    config.tiering = LogTiering(localBytes: 1, localAge: nil)
    var faulty = try FaultyLog(config, seed: seed)
    for offset in 0..<count { try faulty.log.append(self.batch(offset), leaderEpoch: offset / 2) }
    try faulty.log.flush()
    return faulty
  }

  private func release(_ faulty: inout FaultyLog, upTo end: Int64) throws {
    guard let ticket = try faulty.log.beginRetention(highWatermark: Offset(6), uploadedEnd: Offset(end), now: Timestamp(0)) else { return }
    try faulty.log.completeRetention(ticket, isCheckpointed: try ticket.run())?.mark()
    if ticket.isPreparation { try self.release(&faulty, upTo: end) }
  }

  private func bounds(_ faulty: FaultyLog) -> [Int64] {
    [faulty.log.logStartOffset, faulty.log.localLogStartOffset, faulty.log.logEndOffset].map(\.rawValue)
  }

  @Test func segmentsThatAClockDatedAheadAgeLocallyFromWhenThatIsSeen() throws {
    var config = LogConfig(segmentBytes: 100)
    config.tiering = LogTiering(localBytes: nil, localAge: .seconds(10))
    var faulty = try FaultyLog(config, seed: 1)
    let ahead: Int64 = 1_000_000_000
    for _ in 0..<3 { try faulty.log.append(makeBatch(values: [[1]], baseTimestamp: ahead), now: ahead) }
    try faulty.log.flush()
    func localStart(at time: Int64) throws -> Int64 {
      faulty.log.noteTime(Timestamp(time))
      while let ticket = try faulty.log.beginRetention(highWatermark: Offset(3), uploadedEnd: Offset(2), now: Timestamp(time)) {
        try faulty.log.completeRetention(ticket, isCheckpointed: try ticket.run())?.mark()
      }
      return faulty.log.localLogStartOffset.rawValue
    }
    #expect(try [5_000, 15_000, 15_001].map(localStart) == [0, 0, 2])
    #expect(faulty.log.logStartOffset == .zero)
  }

  @Test(arguments: [false, true]) func aSnapshotThatACrashLostIsMadeAgainBeforeItsSegmentGoes(checkpoints: Bool) throws {
    var faulty = try self.tiered()
    faulty.disk.killProcess()
    try faulty.reopen()
    if checkpoints { try faulty.log.checkpoint() }
    try self.release(&faulty, upTo: 4)
    faulty.disk.killProcess()
    try faulty.reopen()
    #expect(self.bounds(faulty) == [0, 4, 6])
    #expect(try faulty.log.append(self.batch(2), leaderEpoch: 2).isDuplicate)
    let forFollowers = try ProducerSnapshot.decode(try faulty.log.stateAtLocalStart().producers, endOffset: Offset(4))
    #expect(forFollowers.sortedEntries.count == 2)
  }

  @Test func onlyUploadedOrDeletedSegmentsGo() throws {
    var faulty = try self.tiered()
    try self.release(&faulty, upTo: 0)
    #expect(self.bounds(faulty) == [0, 0, 6])
    try self.release(&faulty, upTo: 3)
    #expect(self.bounds(faulty) == [0, 3, 6] && faulty.log.remoteMaxTimestamp == Timestamp(1_002))
    try faulty.log.advanceLogStart(to: Offset(4))
    try self.release(&faulty, upTo: 3)
    #expect(self.bounds(faulty) == [4, 4, 6] && faulty.log.segmentCount == 2)
  }

  @Test func aPowerLossDuringLocalRetentionKeepsTheStartAndTheEpochs() throws {
    for moment in 0..<90 {
      var faulty = try self.tiered(seed: UInt64(moment))
      let epochs = faulty.log.leaderEpochs
      faulty.disk.failPower(afterChanges: moment)
      try? self.release(&faulty, upTo: 5)
      faulty.disk.keepPower()
      faulty.disk.losePower()
      try faulty.reopen()
      #expect(faulty.log.logStartOffset == .zero && faulty.log.logEndOffset == Offset(6), "at change \(moment)")
      #expect(faulty.log.leaderEpochs == epochs, "at change \(moment)")
    }
  }

  @Test func aFullDiskStillFreesUploadedSegments() throws {
    var faulty = try self.tiered()
    try faulty.log.checkpoint()
    let epochs = faulty.log.leaderEpochs
    faulty.disk.setCapacity(faulty.disk.usedByteCount)
    try self.release(&faulty, upTo: 5)
    faulty.disk.makeWell()
    faulty.disk.killProcess()
    try faulty.reopen()
    #expect(self.bounds(faulty) == [0, 5, 6] && faulty.log.leaderEpochs == epochs)
  }

  @Test func aFullDiskFreesOnlySegmentsWhoseProducersAreStored() throws {
    var faulty = try FaultyLog(LogConfig(segmentBytes: 100, retentionBytes: 1))
    for offset in Int32(0)..<6 {
      try faulty.log.append(self.batch(offset))
      try faulty.log.flush()
      if offset == 1 { try faulty.log.checkpoint() }
    }
    faulty.disk.setCapacity(faulty.disk.usedByteCount)
    #expect(throws: (any Error).self) { try self.release(&faulty, upTo: 0) }
    let ticket = try #require(try faulty.log.beginRetention(highWatermark: Offset(6), now: Timestamp(0), isDiskFull: true))
    try faulty.log.completeRetention(ticket, isCheckpointed: try ticket.run())?.mark()
    faulty.disk.makeWell()
    faulty.disk.killProcess()
    try faulty.reopen()
    #expect(self.bounds(faulty) == [2, 2, 6])
    for offset in Int32(0)..<6 { #expect(try faulty.log.append(self.batch(offset)).isDuplicate) }
  }

  @Test func aFullDiskKeepsSegmentsWhoseEpochsAreNowhereElse() throws {
    var faulty = try self.tiered()
    faulty.disk.setCapacity(faulty.disk.usedByteCount)
    #expect(throws: DiskError.self) { try self.release(&faulty, upTo: 5) }
    #expect(self.bounds(faulty) == [0, 0, 6])
  }

  @Test(arguments: [0, 3]) func aRestartAfterTheRemoteLogIsAllOrNothing(count: Int32) throws {
    var leader = try self.tiered()
    try leader.log.advanceLogStart(to: Offset(1))
    try self.release(&leader, upTo: 4)
    let (summary, producers) = try leader.log.stateAtLocalStart()
    var outcomes: Set<[Int64]> = []
    for moment in 0..<100 {
      var follower = try self.tiered(count: count, seed: UInt64(moment))
      follower.disk.failPower(afterChanges: moment)
      try? follower.log.restart(after: summary, producers: producers, now: Timestamp(0))
      follower.disk.keepPower()
      follower.disk.losePower()
      try follower.reopen()
      outcomes.insert(self.bounds(follower))
      guard follower.log.hasRemoteRecords else { continue }
      #expect(follower.log.leaderEpochs == summary.epochs)
      #expect(try follower.log.append(self.batch(2), leaderEpoch: 5).isDuplicate)
    }
    #expect(outcomes == [[0, 0, Int64(count)], [0, 0, 0], [1, 4, 4]])
  }

  @Test func aRestartAtTheLeadersStartIsAllOrNothing() throws {
    var outcomes: Set<[Int64]> = []
    for moment in 0..<100 {
      var follower = try self.tiered(count: 3, seed: UInt64(moment))
      follower.disk.failPower(afterChanges: moment)
      try? follower.log.restart(at: Offset(9), now: Timestamp(0))
      follower.disk.keepPower()
      follower.disk.losePower()
      try follower.reopen()
      outcomes.insert(self.bounds(follower))
    }
    #expect(outcomes == [[0, 0, 3], [9, 9, 9]])
  }

  @Test func truncationKeepsTheRemoteRecordsUnlessItReachesThem() throws {
    var faulty = try self.tiered()
    try self.release(&faulty, upTo: 4)
    try faulty.log.truncate(to: Offset(4), now: Timestamp(0))
    #expect(self.bounds(faulty) == [0, 4, 4] && faulty.log.leaderEpochs.latestEpoch == LeaderEpoch(1))
    #expect(try faulty.log.append(self.batch(3), leaderEpoch: 5).isDuplicate)
    try faulty.log.truncate(to: Offset(2), now: Timestamp(0))
    #expect(self.bounds(faulty) == [0, 0, 0])
    try faulty.log.truncateFully(to: Offset(9), now: Timestamp(0))
    faulty.disk.losePower()
    try faulty.reopen()
    #expect(self.bounds(faulty) == [9, 9, 9])
  }
}
