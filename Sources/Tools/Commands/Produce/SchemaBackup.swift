import CommandSupport
import KafkaClient
import Model
import SchemaRegistry

/// The input of `apus produce _schemas`. It is checked whole before any of it is sent.
struct SchemaBackup {
  private static let byteCountMax: Int = 1 << 30

  private(set) var lines: [(number: Int, record: ProducerRecord)] = []
  private var byteCount: Int = 0

  mutating func add(_ record: ProducerRecord, line: Int) -> ProducerState.Offer {
    if record.key == nil { return .refused(KafkaError(.invalidArgument, "a record of this topic needs a key; pass --json for a backup")) }
    self.byteCount += 256 + (record.key?.count ?? 0) + (record.value?.count ?? 0)
    guard self.byteCount <= Self.byteCountMax else { return .refused(KafkaError(.invalidArgument, "the input exceeds 1 GiB; split it")) }
    self.lines.append((line, record))
    return .accepted
  }

  func check(_ admin: KafkaAdmin) async throws {
    var conflicts: [String] = []
    do throws(KafkaError) { conflicts = try await SchemaRestore.conflicts(of: self.lines.map { $0.record }, admin) } catch {
      guard error.code == .topicAuthorizationFailed else { throw error }
      StandardError.notice("Warning: without READ on \(TopicName.schemas), it is not checked whether these records replace other schemas")
    }
    if conflicts.isEmpty { return }
    throw CommandFailure(
      "nothing was written: the registry has schemas that this input lacks, and the input would "
        + conflicts.prefix(5).joined(separator: ", ") + (conflicts.count > 5 ? " and make \(conflicts.count - 5) more changes" : "")
        + ". See \"A late restore\" in Docs/schemas.md")
  }
}
