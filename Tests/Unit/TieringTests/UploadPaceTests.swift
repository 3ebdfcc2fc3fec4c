import Testing
import Tiering

@Suite struct UploadPaceTests {
  @Test func itFollowsTheLinkInBothDirections() {
    var pace = UploadPace(widthMax: 6)
    func settle(bytesPerSecond: Int) -> [Int] {
      for _ in 0..<20 { pace.notePart(byteCount: pace.partByteCount, took: .seconds(pace.partByteCount * pace.width) / bytesPerSecond) }
      return [pace.width, pace.partByteCount >> 20, pace.endsUpload(after: .seconds(30)) ? 1 : 0]
    }
    let results = [100_000_000, 250_000, 100_000_000].map(settle)
    #expect(results == [[6, 8, 0], [2, 2, 1], [6, 8, 0]])
  }

  @Test func latencyIsNoReasonToNarrow() {
    var pace = UploadPace(widthMax: 6)
    pace.notePart(byteCount: 1_000, took: .seconds(15))
    #expect(pace.width == 6)
  }
}
