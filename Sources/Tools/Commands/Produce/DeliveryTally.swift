import CommandSupport
import KafkaClient
import Model

/// Counts the outcomes of `apus produce`, and traces a failure back to its input line. Each record's tag is its line number.
struct DeliveryTally: Sendable {
  private(set) var delivered: Int = 0
  private(set) var failed: Int = 0
  private var lastDeliveredLine: Int = 0
  private var failure: (error: KafkaError, lines: ClosedRange<Int>, rejectedLine: Int?)?

  mutating func note(_ batch: DeliveredBatch) {
    let lines = (batch.tags.first ?? 0)...(batch.tags.last ?? 0)
    switch batch.result {
    case .success:
      self.delivered += batch.recordCount
      self.lastDeliveredLine = max(self.lastDeliveredLine, lines.upperBound)
    case .failure(let error):
      self.failed += batch.recordCount
      // A later error of another kind may only be a consequence of the first.
      if let first = self.failure {
        guard first.error.kind == error.kind, batch.rejectedTag ?? lines.lowerBound < first.rejectedLine ?? first.lines.lowerBound else {
          return
        }
      }
      self.failure = (error, lines, batch.rejectedTag)
    }
  }

  func summary(isTransactional: Bool) -> String {
    if isTransactional { return "no record was committed" }
    return self.delivered == 1 ? "1 record was already sent" : "\(Readable.count(self.delivered)) records were already sent"
  }

  /// Nil if no batch has failed.
  func report(isTransactional: Bool) -> CommandFailure? {
    guard let (error, lines, rejectedLine) = self.failure else { return nil }
    let range = "lines \(lines.lowerBound) to \(lines.upperBound)"
    let place = lines.count == 1 ? "line \(lines.lowerBound)" : rejectedLine.map { "line \($0), in a batch from \(range)" } ?? range
    var parts = ["\(place): \(error.description.dropLast(error.description.hasSuffix(".") ? 1 : 0))"]
    if error.code == .messageTooLarge, lines.count > 1 { parts.append("a smaller --batch-size may help") }
    parts.append("\(Readable.count(self.failed)) of \(Readable.count(self.failed + self.delivered)) records were not delivered")
    let last = isTransactional || self.delivered == 0 ? "" : ", the last from line \(self.lastDeliveredLine)"
    parts.append(self.summary(isTransactional: isTransactional) + last)
    return CommandFailure(parts.joined(separator: "; "))
  }
}
