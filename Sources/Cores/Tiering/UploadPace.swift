/// Fits a broker's uploads to its link. Any number of transfers fills a slow link, but many large ones commit nothing for minutes, hold
/// their memory as long, and leave no room for manifests and reads.
public struct UploadPace: Sendable {
  private static var partByteCounts: ClosedRange<Int> { (2 << 20)...(8 << 20) }
  /// One part is compressed while another is sent.
  private static var widthMin: Int { 2 }

  /// How many parts may be in memory.
  public private(set) var width: Int
  public private(set) var partByteCount: Int = Self.partByteCounts.lowerBound
  private let widthMax: Int

  public init(widthMax: Int) { (self.width, self.widthMax) = (widthMax, widthMax) }

  /// - Parameter byteCount: before compression. A small part's time is the store's latency, which calls for no less concurrency.
  public mutating func notePart(byteCount: Int, took time: Duration, hasFailed: Bool = false) {
    if hasFailed, time <= .seconds(10) { return }
    if time > .seconds(10), byteCount >= 256 << 10 {
      if self.partByteCount == Self.partByteCounts.lowerBound { self.width = max(Self.widthMin, self.width / 2) }
      self.partByteCount = max(Self.partByteCounts.lowerBound, self.partByteCount / 2)
    } else if time < .seconds(2), self.width < self.widthMax {
      self.width += 1
    } else if time < .seconds(2), byteCount * 2 > self.partByteCount {
      self.partByteCount = min(Self.partByteCounts.upperBound, self.partByteCount * 2)
    }
  }

  /// Whether an upload of this age should be committed with its next part.
  public func endsUpload(after time: Duration) -> Bool { time > .seconds(20) && self.partByteCount < Self.partByteCounts.upperBound }
}
