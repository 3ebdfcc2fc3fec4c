import CommandSupport
import KafkaClient
import Model
import SchemaRegistry

/// The input of `apus produce _schemas`. It is checked whole before any of it is sent.
struct SchemaBackup {
  private static let byteCountMax: Int = 1 << 30

  private var lines: [(number: Int, record: ProducerRecord)] = []
  private var byteCount: Int = 0

  mutating func add(_ record: ProducerRecord, line: Int) -> ProducerState.Offer {
    if record.key == nil { return .refused(KafkaError(.invalidArgument, "a record of this topic needs a key; pass --json for a backup")) }
    self.byteCount += 256 + (record.key?.count ?? 0) + (record.value?.count ?? 0)
    guard self.byteCount <= Self.byteCountMax else { return .refused(KafkaError(.invalidArgument, "the input exceeds 1 GiB; split it")) }
    self.lines.append((line, record))
    return .accepted
  }

  /// Returns what to write, with line numbers.
  func checked(_ admin: KafkaAdmin) async throws -> [(number: Int, record: ProducerRecord)] {
    let verdict: SchemaRestore.Verdict = try await SchemaRestore.check(self.lines.map { $0.record }, admin)
    if verdict.conflicts == nil {
      StandardError.notice("Warning: without READ on \(TopicName.schemas), only the broker checks these records, batch by batch")
    }
    if let conflicts = verdict.conflicts, !conflicts.isEmpty {
      let example: String = verdict.unknownVersion.map { ", such as \($0)" } ?? ""
      throw CommandFailure(
        "nothing was written: the registry has schemas that this input lacks\(example), and the input would "
          + conflicts.prefix(5).joined(separator: ", ") + (conflicts.count > 5 ? " and make \(conflicts.count - 5) more changes" : "")
          + ". See \"A late restore\" in Docs/schemas.md")
    }
    guard let gap = verdict.gap, let last = self.lines.last else { return self.lines }
    StandardError.notice("Adding a record that skips at least 100,000 schema IDs, because the source of this input may have used them")
    return self.lines + [(last.number, gap)]
  }
}
