import Base

/// What became of the numbered records of one partition: which were acknowledged and when, and which were found in the log.
struct PartitionLedger {
  /// Writing counts as interrupted once nothing was acknowledged for so long, though a record was due.
  static let patience = Duration.milliseconds(100)

  private enum Fate: UInt8 { case open, acknowledged, failed }
  private var fates: [Fate] = []
  /// Where each record was found first; -1: nowhere yet.
  private var offsets: [Int64] = []
  private var lastFound = -1

  /// A record that stands in the log more than once.
  struct Duplicate: Hashable {
    var number: Int
    var first: Int64
    var second: Int64
  }
  private static let examplesMax = 5
  /// The first few.
  private(set) var duplicates: [Duplicate] = []

  private(set) var acknowledgedCount = 0
  private(set) var failedCount = 0
  private(set) var readCount = 0
  /// Found again, after it was found.
  private(set) var duplicateCount = 0
  /// Found for the first time behind one that was sent after it.
  private(set) var reorderedCount = 0
  /// Acknowledged and not found yet.
  private(set) var missingCount = 0
  /// Whether the log was read to its end. Else what is missing may well be there.
  var isRead = true

  /// Times in which writing was interrupted. Each begins with the last acknowledgement, or when the next record was due, and ends with the
  /// next acknowledgement, or the last failure. Records that take long, but keep coming, interrupt nothing.
  private(set) var interruptions: [ClosedRange<Instant>] = []
  /// The longest wait for an acknowledgement, however short. The wait for the first one, which includes connecting, does not count.
  private(set) var longestPause: Duration = .zero
  private var lastAcknowledged = Instant.origin

  var sentCount: Int { self.fates.count }
  var openCount: Int { self.sentCount - self.acknowledgedCount - self.failedCount }
  var longestInterruption: Duration { self.interruptions.map { $0.upperBound - $0.lowerBound }.max() ?? .zero }
  var interruptedTime: Duration { self.interruptions.reduce(.zero) { $0 + ($1.upperBound - $1.lowerBound) } }

  /// The next record goes out. Returns its number.
  mutating func send() -> Int {
    self.fates.append(.open)
    self.offsets.append(-1)
    return self.fates.count - 1
  }

  /// The last record could not even be taken.
  mutating func retract() {
    self.fates.removeLast()
    self.offsets.removeLast()
  }

  /// The cluster answered for a row of records, the first of which was due at `due`.
  mutating func settle(_ records: Range<Int>, isAcknowledged: Bool, due: Instant, now: Instant) {
    for number in records {
      self.fates[number] = isAcknowledged ? .acknowledged : .failed
      if isAcknowledged, self.offsets[number] < 0 { self.missingCount += 1 }
    }
    if isAcknowledged { self.acknowledgedCount += records.count } else { self.failedCount += records.count }
    let start = max(due, self.lastAcknowledged)
    if self.lastAcknowledged != .origin { self.longestPause = max(self.longestPause, now - start) }
    if now - start > Self.patience { self.noteInterruption(start...now) }
    if isAcknowledged { self.lastAcknowledged = now }
  }

  private mutating func noteInterruption(_ time: ClosedRange<Instant>) {
    guard let last = self.interruptions.last, last.upperBound > time.lowerBound else { return self.interruptions.append(time) }
    self.interruptions[self.interruptions.count - 1] = min(last.lowerBound, time.lowerBound)...max(last.upperBound, time.upperBound)
  }

  /// A record stands in the log, behind those found before. Returns false for a number that was never sent.
  mutating func find(_ number: Int, at offset: Int64) -> Bool {
    guard self.fates.indices.contains(number) else { return false }
    self.readCount += 1
    if self.offsets[number] >= 0 {
      self.duplicateCount += 1
      if self.duplicates.count < Self.examplesMax {
        self.duplicates.append(Duplicate(number: number, first: self.offsets[number], second: offset))
      }
      return true
    }
    self.offsets[number] = offset
    if self.fates[number] == .acknowledged { self.missingCount -= 1 }
    if number < self.lastFound { self.reorderedCount += 1 }
    self.lastFound = max(self.lastFound, number)
    return true
  }
}
