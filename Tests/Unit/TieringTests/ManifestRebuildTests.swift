import LogCore
import Model
import Testing
import Tiering

@Suite struct ManifestRebuildTests {
  /// The bounds of the segments for a log that has epoch 2 from offset 20 on, and is local from 40 on.
  private func rebuilt(_ uploads: [(offsets: Range<Int64>, lastEpoch: Int32)]) throws -> [Range<Int64>]? {
    var epochs = LeaderEpochCache()
    for (epoch, start) in [(0, 5), (2, 20)] as [(Int32, Int64)] { epochs.assign(LeaderEpoch(epoch), startOffset: Offset(start)) }
    var rebuild = try #require(ManifestRebuild(nil, LogLineage(start: Offset(5), localStart: Offset(40), end: Offset(50), epochs: epochs)))
    rebuild.note(uploads.enumerated().map { "\($1.offsets.lowerBound)-0-\($0)-000.log.zst" })
    while var segment = rebuild.next() {
      let upload = uploads[Int(segment.id.nonce)]
      segment.endOffset = Offset(upload.offsets.upperBound)
      rebuild.add(segment, lastEpoch: LeaderEpoch(upload.lastEpoch))
    }
    return rebuild.result?.segments.map { $0.baseOffset.rawValue..<$0.endOffset.rawValue }
  }

  @Test func overlappingUploadsAreJoinedAndOtherHistoriesSkipped() throws {
    let found = try self.rebuilt([(0..<10, 0), (0..<15, 0), (10..<45, 1), (10..<30, 2), (30..<42, 2)])
    #expect(found == [0..<10, 10..<30, 30..<42])
  }

  @Test func aHoleGivesNoManifest() throws { #expect(try self.rebuilt([(0..<10, 0), (11..<42, 2)]) == nil) }
}
