/// The size of one connection's fetches. A consumer cannot ask for a partition's next records before it has the last, so the size must
/// grow with the round trip. Small responses are cheaper, and do not time out on a slow link.
struct FetchSize: Sendable {
  private static var range: ClosedRange<Int> { (1 << 20)...(32 << 20) }

  private(set) var byteCount: Int = Self.range.lowerBound
  private var roundTrip: Duration = .seconds(1)

  /// - Parameters:
  ///   - received: the bytes of records.
  ///   - elapsed: since the request.
  ///   - spare: by how much the size may grow.
  mutating func noteResponse(received: Int, after elapsed: Duration, spare: Int) {
    self.roundTrip = min(self.roundTrip, elapsed)
    var wanted: Int = self.byteCount
    if elapsed > .seconds(5) || received < self.byteCount / 8 {
      wanted /= 2
    } else if received >= self.byteCount / 2, elapsed < self.roundTrip * 4 + .milliseconds(2) {
      wanted += min(self.byteCount * (elapsed < self.roundTrip * 2 ? 3 : 1), max(0, spare))
    }
    self.byteCount = min(max(wanted, Self.range.lowerBound), Self.range.upperBound)
  }
}
