/// Every kind of state that an application relies on. Restores and mirrors switch over it, so a new kind compiles only once each of them
/// carries it or reports it. The raw values appear in JSON and in `apus mirror promote --accept`.
public enum ApplicationState: String, CaseIterable, Sendable {
  case records, producers, transactions
  case consumerOffsets = "consumer-offsets"
  case shareState = "share-state"
  case groupConfigs = "group-configs"
  case topicConfigs = "topic-configs"
  case schemas, acls, users, quotas

  /// What each operation does with one kind, in Markdown. `make docs` writes Docs/application-state.md from these.
  public struct Rules: Sendable {
    public let backup: String
    public let restore: String
    public let mirroring: String
    public let promotion: String
    public let reversal: String
    public let resync: String
  }

  public var rules: Rules {
    switch self {
    case .records:
      Rules(
        backup: "Tiered and compacted topics, up to the last upload",
        restore: "With their offsets. Other topics are created empty, and **named**",
        mirroring: "Batches as they are. Deletions follow. Missed tombstones are **named**",
        promotion: "Waits for all. `--force` reports what is missing",
        reversal: "Deletes none. History that the other site lacks stays, and so does a longer retention",
        resync: "Deletes the offsets that it lists, also in the object store. Saves a compacted partition first")
    case .producers:
      Rules(
        backup: "The sequences of each partition's latest 64 producers",
        restore: "Running producers continue, and new ones get unused IDs",
        mirroring: "With the records",
        promotion: "Running producers continue. Their retries are recognized if the source is Apus 0.3.0 or later",
        reversal: "A producer can move back without a restart", resync: "Rebuilt from the remaining records")
    case .transactions:
      Rules(
        backup: "Only decided ones",
        restore: "Missing markers are added. The last ones can be in only some partitions. Restart the producers",
        mirroring: "Records and markers", promotion: "Waits for their end. `--force` aborts them. Restart the producers",
        reversal: "Abort markers that only the former source has are replaced. In a compacted topic, that takes a resync",
        resync: "Those that it cuts end as on the source")
    case .consumerOffsets:
      Rules(
        backup: "With their metadata", restore: "At most the restored end, so 0 in an empty topic. An existing offset stays",
        mirroring: "Never beyond the copy; deletions too. A group that has run here keeps its own", promotion: "Waits for the last commits",
        reversal: "Follow the new source", resync: "Moved back to the cut")
    case .shareState:
      Rules(
        backup: "Start offsets, finished records and delivery counts", restore: "Up to the restored end. Existing state stays",
        mirroring: "Never beyond the copy. Kafka tells only the start offset, so jobs that were finished out of order run again",
        promotion: "Waits for the last acknowledgements", reversal: "Follows the new source", resync: "Moved back to the cut")
    case .topicConfigs:
      Rules(
        backup: "Overrides, and the defaults for retention, compaction, size, timestamps and compression",
        restore: "Those defaults become overrides where the new cluster's differ",
        mirroring: "Overrides and the same defaults, except for replication, flushing and tiering. Unsupported ones are **named**. "
          + "`--config` replaces a value",
        promotion: "Later changes on the source have no effect", reversal: "Follow the new source, unless that would delete records",
        resync: "Unchanged")
    case .schemas:
      Rules(
        backup: "`_schemas`, at every task interval", restore: "With their IDs, or **named**. New IDs begin after a gap",
        mirroring: "If `--topics` matches `_schemas`; otherwise **named**", promotion: "New IDs begin after a gap",
        reversal: "The registry becomes read-only", resync: "As records")
    case .acls:
      Rules(
        backup: "All", restore: "Last. **Named** if there is no authorizer",
        mirroring: "With `--acls`: those on the copied topics, groups and transactional IDs, and their removal. Otherwise **named**. "
          + "What a DENY for a role limits is withheld",
        promotion: "Those that can concern a promoted application stop following",
        reversal: "With `--acls`, rights that the new source has revoked are removed", resync: "Unchanged")
    case .users:
      Rules(
        backup: "SCRAM keys, but no passwords", restore: "Unless the user exists. Delegation tokens are **named**",
        mirroring: "No API reveals credentials, so missing users are **named**", promotion: "Unchanged", reversal: "Unchanged",
        resync: "Unchanged")
    case .groupConfigs, .quotas:
      Rules(
        backup: "All", restore: "An existing value stays",
        mirroring: "Changes and deletions. A value that you set here stays until the source changes it",
        promotion: "Stop following with the first promoted topic; later differences are **named**", reversal: "Follow the new source",
        resync: "Unchanged")
    }
  }
}

/// State that a mirror or a restore does not carry, or cannot read.
public struct StateGap: Hashable, Sendable, CustomStringConvertible {
  public let kind: ApplicationState
  public let detail: String
  /// Empty unless it concerns only one.
  public let topic: String

  public init(_ kind: ApplicationState, _ detail: String, topic: String = "") {
    (self.kind, self.detail, self.topic) = (kind, String(detail.unicodeScalars.prefix(2_000)), topic)
  }

  public var description: String { "\(self.kind.rawValue): \(self.topic.isEmpty ? "" : self.topic + " ")\(self.detail)" }
}
