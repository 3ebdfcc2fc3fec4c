import LogCore
import Model
import Testing
import Tiering

@Suite struct ManifestRebuildTests {
  /// The bounds of the segments for a log that has epoch 2 from offset 20 on, and is local from 40 on.
  private func rebuilt(_ uploads: [(offsets: Range<Int64>, lastEpoch: Int32)], setAside: SetAsideList = SetAsideList()) throws -> [Range<
    Int64
  >]? {
    var epochs = LeaderEpochCache()
    for (epoch, start) in [(0, 5), (2, 20)] as [(Int32, Int64)] { epochs.assign(LeaderEpoch(epoch), startOffset: Offset(start)) }
    var rebuild = try #require(
      ManifestRebuild(nil, LogLineage(start: Offset(5), localStart: Offset(40), end: Offset(50), epochs: epochs), setAside: setAside))
    rebuild.note(uploads.enumerated().map { "\($1.offsets.lowerBound)-0-\($0)-000.log.zst" })
    while var segment = rebuild.next() {
      let upload = uploads[Int(segment.id.nonce)]
      segment.endOffset = Offset(upload.offsets.upperBound)
      segment.byteCount = Int64(upload.offsets.count)
      rebuild.add(segment, lastEpoch: LeaderEpoch(upload.lastEpoch))
    }
    if let result = rebuild.result { #expect(Set((result.recent + result.diverged).map(\.id)).count == uploads.count) }
    for segment in rebuild.result?.recent ?? [] {
      let whole = uploads[Int(segment.id.nonce)].offsets
      #expect(segment.byteCount == (segment.endOffset.rawValue < whole.upperBound ? 0 : Int64(whole.count)), "a cut part does not count")
    }
    return rebuild.result?.segments.map { $0.baseOffset.rawValue..<$0.endOffset.rawValue }
  }

  @Test func overlappingUploadsAreJoinedAndOtherHistoriesSkipped() throws {
    let found = try self.rebuilt([(0..<10, 0), (0..<15, 0), (10..<45, 1), (10..<30, 2), (30..<42, 2)])
    #expect(found == [0..<10, 10..<30, 30..<42])
  }

  @Test func whatWasSetAsideStaysOutOfARebuiltOrOutdatedManifest() throws {
    func segment(_ nonce: UInt64, _ start: Int64, _ end: Int64) -> RemoteSegment {
      RemoteSegment(id: UploadID(epoch: LeaderEpoch(0), nonce: nonce), offsets: Offset(start)..<Offset(end))
    }
    var (old, new) = (RemoteManifest(), RemoteManifest())
    old.recent = [segment(0, 0, 30), segment(1, 30, 48)]
    (new.revision.epoch, new.recent, new.diverged) = (LeaderEpoch(2), [segment(0, 0, 20), segment(2, 20, 42)], old.recent)
    let list = SetAsideList(of: new)
    #expect(try self.rebuilt([(0..<30, 2), (30..<48, 2), (20..<42, 2), (60..<70, 2)], setAside: list) == [0..<20, 20..<42])
    #expect(list.applied(to: old).endOffset == Offset(20) && list.applied(to: old).diverged == old.recent && list.applied(to: new) == new)
  }

  @Test func aHoleGivesNoManifest() throws { #expect(try self.rebuilt([(0..<10, 0), (11..<42, 2)]) == nil) }
}
