import Base
import CommandSupport
import JSON

/// What a run of `apus verify` says at its end.
struct VerifyReport {
  let topic: String
  let took: Duration
  let ledgers: [PartitionLedger]
  /// Records of this run that it never sent: the log is damaged, or somebody else writes.
  let strangerCount: Int

  private func sum(_ value: KeyPath<PartitionLedger, Int>) -> Int { self.ledgers.reduce(0) { $0 + $1[keyPath: value] } }

  /// Acknowledged, and in partitions that cannot be read now.
  private var unreadCount: Int { self.ledgers.reduce(0) { $0 + ($1.isRead ? 0 : $1.missingCount) } }

  /// Whether everything that was acknowledged is there, once and in order.
  var isGood: Bool {
    self.sum(\.missingCount) == 0 && self.sum(\.duplicateCount) == 0 && self.sum(\.reorderedCount) == 0 && self.strangerCount == 0
  }

  private var counts: [(name: String, value: Int)] {
    [
      ("sent", self.sum(\.sentCount)), ("acknowledged", self.sum(\.acknowledgedCount)), ("failed", self.sum(\.failedCount)),
      ("read", self.sum(\.readCount)), ("lost", self.sum(\.missingCount) - self.unreadCount),
      ("duplicated", self.sum(\.duplicateCount)), ("reordered", self.sum(\.reorderedCount)), ("unread", self.unreadCount),
    ]
  }

  var json: JSONValue {
    let partitions = self.ledgers.enumerated().map { number, ledger in
      JSONValue.object([
        ("partition", .integer(Int64(number))), ("interruptions", .integer(Int64(ledger.interruptions.count))),
        ("longestMs", .integer(Int64(ledger.longestInterruption.wholeMilliseconds))),
        ("longestPauseMs", .integer(Int64(ledger.longestPause.wholeMilliseconds))),
        ("totalMs", .integer(Int64(ledger.interruptedTime.wholeMilliseconds))),
        ("duplicates", .array(ledger.duplicates.map { .array([.integer($0.first), .integer($0.second)]) })),
      ])
    }
    return .object(
      [("topic", .string(self.topic)), ("seconds", .number(self.took / .seconds(1)))]
        + self.counts.map { ($0.name, .integer(Int64($0.value))) } + [("partitions", .array(partitions))])
  }

  var lines: [String] {
    var lines = [self.counts.dropLast().map { "\($0.name) \(Readable.count($0.value))" }.joined(separator: "   ")]
    if self.unreadCount > 0 {
      let partitions = self.ledgers.indices.filter { !self.ledgers[$0].isRead }.map { "\($0)" }.joined(separator: ", ")
      lines.append("""
        \(Readable.count(self.unreadCount)) acknowledged records are in partitions that cannot be read now: \(partitions). They cannot \
        be verified until these partitions have a leader; see `apus cluster status`
        """)
    }
    if self.strangerCount > 0 { lines.append("\(Readable.count(self.strangerCount)) records have this run's key but were never sent") }
    for (partition, ledger) in self.ledgers.enumerated() {
      for duplicate in ledger.duplicates {
        lines.append("partition \(partition) has record \(duplicate.number) at offsets \(duplicate.first) and \(duplicate.second)")
      }
    }
    let interrupted = self.ledgers.enumerated().filter { !$0.element.interruptions.isEmpty }
    let patience = "\(PartitionLedger.patience.wholeMilliseconds) ms"
    if interrupted.isEmpty { return lines + ["no write interruption longer than \(patience)"] }
    var table = TextTable([("PARTITION", .right), ("INTERRUPTIONS", .right), ("LONGEST", .right), ("IN ALL", .right)])
    for (number, ledger) in interrupted {
      table.add([
        "\(number)", "\(ledger.interruptions.count)", "\(Readable.count(Int(ledger.longestInterruption.wholeMilliseconds))) ms",
        "\(Readable.count(Int(ledger.interruptedTime.wholeMilliseconds))) ms",
      ])
    }
    return lines + ["", "not writable for more than \(patience):"] + table.lines
  }
}
