import Base
import CommandSupport
import ElectionLab
import JSON

extension ComparisonRow {
  /// For people: milliseconds, per run where a run has more than one.
  var cells: [String] {
    func time(_ duration: Duration?) -> String { duration.map { Readable.fixed($0 / .milliseconds(1), 1) } ?? "-" }
    return [
      self.algorithm, time(self.percentile(0.5)), time(self.percentile(0.99)), "\(self.missedCount)",
      time(self.perRun(self.totals.leaderless)), time(self.perRun(self.totals.twoBelieve)), time(self.perRun(self.totals.twoWrite)),
      Readable.fixed(self.needlessPerRun, 1), self.samples.isEmpty ? "-" : Readable.fixed(self.messagesPerElection, 0),
      Readable.fixed(self.idleMessagesPerSecond, 0),
    ]
  }

  /// The columns of `summary.csv` by their names.
  var json: JSONValue {
    let names = Self.summaryHeader.split(separator: ",")
    let values = self.summaryLine.split(separator: ",", omittingEmptySubsequences: false)
    return .object(
      zip(names, values).map { name, value in
        let text = String(value)
        if text.isEmpty { return (String(name), .null) }
        return (String(name), Int64(text).map { .integer($0) } ?? Double(text).map { .number($0) } ?? .string(text))
      })
  }
}
