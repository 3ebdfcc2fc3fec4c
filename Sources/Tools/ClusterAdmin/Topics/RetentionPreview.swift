import CommandSupport
import ConfigCore
import JSON
import KafkaClient

/// What retention would delete of a topic if its configuration were changed, by what any Kafka cluster tells of it.
///
/// Retention takes whole segments from a log's start, and nobody tells where those begin: what is said here is the most that goes, as far
/// as records are of one size.
package enum RetentionPreview {
  /// How long and how much a topic keeps. Nil: without a limit.
  struct Limits: Hashable {
    var milliseconds: Int64?
    var byteCount: Int64?
    var isCompacted = false
    /// The change turns tiered storage off.
    var dropsRemoteRecords: Bool = false
  }

  /// One partition as it lies at its leader.
  struct Log: Hashable {
    var startOffset: Int64
    var endOffset: Int64
    /// The first record that is not too old; nil if every one is. Of no account without a limit of time.
    var firstYoungOffset: Int64?
    var byteCount: Int64
    var localStartOffset: Int64 = 0
  }

  /// The most that one partition loses.
  struct Loss: Hashable {
    /// Nothing from here on goes.
    var endOffset: Int64
    var recordCount: Int64
    var byteCount: Int64
  }

  /// The limits that hold after `changes`.
  static func limits(_ configs: [ConfigEntry], _ changes: [String: ConfigChange]) -> Limits {
    func value(_ name: String) -> String? {
      let entry = configs.first { $0.name == name }
      switch changes[name] {
      case .set(let value): return value
      case .delete where entry?.source == .topic: return entry?.inherited.flatMap(Self.inTopicUnits)
      default: return entry?.value
      }
    }
    func limit(_ name: String) -> Int64? { value(name).flatMap { Int64($0) }.flatMap { $0 < 0 ? nil : $0 } }
    let policies = (value(Keys.topic.cleanupPolicy.name) ?? "delete").split(separator: ",").map { $0.filter { $0 != " " } }
    let isCompacted = policies.contains("compact")
    let tiered = Keys.topic.remoteStorageEnable.name
    let drops = configs.contains { $0.name == tiered && $0.value?.lowercased() == "true" } && value(tiered)?.lowercased() != "true"
    guard policies.contains("delete") else { return Limits(isCompacted: isCompacted, dropsRemoteRecords: drops) }
    return Limits(
      milliseconds: limit(Keys.topic.retentionMs.name), byteCount: limit(Keys.topic.retentionBytes.name), isCompacted: isCompacted,
      dropsRemoteRecords: drops)
  }

  /// Nil unless the changes can delete records. The lines say which, where that is known.
  package static func risk(of changes: [String: ConfigChange], to topic: String, _ admin: KafkaAdmin) async throws -> [String]? {
    let keys: TopicKeys = Keys.topic
    let names: [String] = [keys.retentionMs.name, keys.retentionBytes.name, keys.cleanupPolicy.name, keys.remoteStorageEnable.name]
    guard names.contains(where: { changes[$0] != nil }) else { return nil }
    try await admin.alterConfigs(.topic(topic), changes, validateOnly: true)
    if case .set(let policy)? = changes[keys.cleanupPolicy.name], policy.contains("compact") { return [] }
    guard let report = try? await Self.report(topic, after: changes, now: WallClock.milliseconds(), admin) else { return [] }
    return report.deletesRecords ? report.lines : nil
  }

  /// Brokers have hours and minutes where topics have milliseconds.
  private static func inTopicUnits(_ setting: ConfigEntry.Inherited) -> String? {
    let units: [(suffix: String, milliseconds: Int64)] = [(".hours", 3_600_000), (".minutes", 60_000)]
    guard let value = setting.value, let number = Int64(value), let unit = units.first(where: { setting.name.hasSuffix($0.suffix) }) else {
      return setting.value
    }
    return "\(number < 0 ? number : number.multipliedReportingOverflow(by: unit.milliseconds).partialValue)"
  }

  static func loss(of log: Log, limits: Limits) -> Loss {
    let count = max(log.endOffset - log.startOffset, 0)
    guard count > 0 else { return Loss(endOffset: log.startOffset, recordCount: 0, byteCount: 0) }
    // Records are taken to be of one size: nobody tells where in the log the bytes are.
    let averageByteCount = Double(log.byteCount) / Double(count)
    let aged = limits.milliseconds == nil ? 0 : (log.firstYoungOffset ?? log.endOffset) - log.startOffset
    let excess = limits.byteCount.map { max(log.byteCount - $0, 0) } ?? 0
    let surplus = averageByteCount > 0 ? Int64((Double(excess) / averageByteCount).rounded(.up)) : 0
    let lost = min(max(aged, surplus, limits.dropsRemoteRecords ? log.localStartOffset - log.startOffset : 0, 0), count)
    return Loss(endOffset: log.startOffset + lost, recordCount: lost, byteCount: Int64(Double(lost) * averageByteCount))
  }
}

extension RetentionPreview {
  /// What there is of a topic, and what of it would go.
  package struct Report {
    struct Partition {
      var number: Int32
      /// Nil: nobody told all of it.
      var log: Log?
    }
    var topic: String
    var limits: Limits
    /// By number. Empty where nothing has a limit.
    var partitions: [Partition] = []

    /// Of one partition; nil: not known.
    private func loss(_ partition: Partition) -> Loss? { partition.log.map { RetentionPreview.loss(of: $0, limits: self.limits) } }

    private var total: (recordCount: Int64, byteCount: Int64) {
      let losses = self.partitions.compactMap { self.loss($0) }
      return (losses.reduce(0) { $0 + $1.recordCount }, losses.reduce(0) { $0 + $1.byteCount })
    }

    /// Also true if a partition is unavailable.
    package var deletesRecords: Bool { self.partitions.contains { self.loss($0)?.recordCount != 0 } }

    package var lines: [String] {
      var output: [String] = []
      let kept = [
        self.limits.milliseconds.map { "for \(DurationArgument(.milliseconds($0)))" },
        self.limits.byteCount.map { "up to \(Readable.bytes($0)) per partition" },
        self.limits.dropsRemoteRecords ? "only if they are on local disk" : nil,
      ].compactMap { $0 }
      if self.limits.isCompacted { output.append("\(self.topic) would be compacted: only the latest record per key is retained.") }
      if kept.isEmpty { return output + ["No time or size retention limit would apply."] }
      var table = TextTable([
        ("PARTITION", .right), ("START", .right), ("END", .right), ("KEPT FROM", .right), ("RECORDS", .right), ("SIZE", .right),
      ])
      for partition in self.partitions {
        guard let log = partition.log, let loss = self.loss(partition) else {
          table.add(["\(partition.number)"] + [String](repeating: "-", count: 5))
          continue
        }
        table.add([
          "\(partition.number)", "\(log.startOffset)", "\(log.endOffset)", "\(loss.endOffset)", Readable.count(Int(loss.recordCount)),
          Readable.bytes(loss.byteCount),
        ])
      }
      output.append(
        "\(self.topic) would retain records \(kept.joined(separator: " and ")). Retention deletes whole segments. Estimate:")
      let total = self.total
      let (count, byteCount) = (Readable.count(Int(total.recordCount)), Readable.bytes(total.byteCount))
      return output + table.lines + ["\(count) records, about \(byteCount), would be deleted."]
    }

    /// `records` and `size` are what would go: at most, and about.
    package var json: JSONValue {
      func number(_ value: Int64?) -> JSONValue { value.map { .integer($0) } ?? .null }
      let partitions = self.partitions.map { partition -> JSONValue in
        let loss = self.loss(partition)
        return .object([
          ("partition", .integer(Int64(partition.number))), ("startOffset", number(partition.log?.startOffset)),
          ("endOffset", number(partition.log?.endOffset)), ("keptFrom", number(loss?.endOffset)), ("records", number(loss?.recordCount)),
          ("size", number(loss?.byteCount)),
        ])
      }
      let total = self.total
      return .object([
        ("topic", .string(self.topic)), ("compacted", .bool(self.limits.isCompacted)), ("retentionMs", number(self.limits.milliseconds)),
        ("retentionBytes", number(self.limits.byteCount)), ("records", .integer(total.recordCount)), ("size", .integer(total.byteCount)),
        ("partitions", .array(partitions)),
      ])
    }
  }

  /// Asks the cluster what there is of a topic.
  /// - Parameter now: in milliseconds since 1970.
  package static func report(
    _ topic: String, after changes: [String: ConfigChange], now: Int64, _ admin: KafkaAdmin
  ) async throws -> Report {
    var report = Report(topic: topic, limits: Self.limits(try await admin.describeConfigs(.topic(topic)), changes))
    if report.limits.milliseconds == nil, report.limits.byteCount == nil, !report.limits.dropsRemoteRecords { return report }
    let description = try await admin.describeTopics([topic])[0].get()
    let measures = try await PartitionMeasures.take(of: [description], admin)
    var young: [TopicPartition: Result<ListedOffset, KafkaError>] = [:]
    if let age = report.limits.milliseconds, !measures.isEmpty {
      young = try await admin.listOffsets(measures.mapValues { _ in .timestamp(max(now - age, 0)) })
    }
    for number in description.partitions.map(\.partition).sorted() {
      let partition = TopicPartition(topic: topic, partition: number)
      var log: Log?
      if let measured = measures[partition], let start = measured.start, let end = measured.end, let byteCount = measured.totalByteCount {
        let offset = try young[partition]?.get().offset
        log = Log(startOffset: start, endOffset: end, firstYoungOffset: offset.flatMap { $0 < 0 ? nil : $0 }, byteCount: byteCount)
        log?.localStartOffset = measured.tiering?.localStart ?? start
      }
      report.partitions.append(.init(number: number, log: log))
    }
    return report
  }
}
