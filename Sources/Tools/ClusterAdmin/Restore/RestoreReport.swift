import CommandSupport
import JSON
import KafkaClient
import Metadata
import Mirroring
import Wire

/// The output of `apus cluster restore`.
package struct RestoreReport {
  private let plan: RestorePlan
  private let isPreview: Bool

  package init(_ plan: RestorePlan, isPreview: Bool) { (self.plan, self.isPreview) = (plan, isPreview) }

  package var errors: [String] { self.plan.topics.compactMap { topic in topic.error.map { "\(topic.name): \($0)" } } + self.plan.errors }

  private var users: [String] { Set(self.plan.users.map { $0.name }).sorted() }

  /// Topics with the same warning share a line.
  private var warnings: [String] {
    var names: [String: [String]] = [:]
    for topic in self.plan.topics where topic.error == nil {
      for warning in topic.warnings { names[warning, default: []].append(topic.name) }
      guard topic.expiringCount > 0 else { continue }
      let warning =
        "retention expires \(ClusterText.counted(Int(topic.expiringCount), "record")) at once; to keep them, "
        + "\(self.isPreview ? "add" : "delete the topic and repeat with") --config retention.ms=-1 --config retention.bytes=-1"
      names[warning, default: []].append(topic.name)
    }
    return names.map { "\(ClusterText.some($1)): \($0)" }.sorted() + self.plan.warnings
  }

  package var lines: [String] {
    func time(_ milliseconds: Int64) -> String { milliseconds < 0 ? "-" : TimeArgument.text(milliseconds: milliseconds) }
    var table = TextTable([
      ("TOPIC", .left), (self.isPreview ? "ACTION" : "RESULT", .left), ("PARTITIONS", .right), ("REPLICAS", .right), ("OFFSETS", .right),
      ("RECORDS", .right), ("SIZE", .right), ("NEWEST RECORD", .left), ("LAST UPLOAD", .left),
    ])
    for topic in self.plan.topics {
      let outcome =
        switch topic.outcome {
        case .planned: !self.isPreview ? "unfinished" : topic.hasRecords ? "restore" : "create empty"
        case .createdEmpty: "created empty"
        default: topic.outcome.rawValue
        }
      let (start, end) = (topic.offsets.map { $0.lowerBound }.min() ?? 0, topic.offsets.map { $0.upperBound }.max() ?? 0)
      table.add([
        topic.name, outcome, "\(topic.partitionCount)", "\(topic.request.replicationFactor ?? 0)",
        topic.hasRecords ? "\(start)-\(end)" : "-",
        Readable.count(Int(topic.recordCount)), Readable.bytes(topic.byteCount), time(topic.newestRecord), time(topic.newestUpload),
      ])
    }
    let (source, groups, warnings) = (self.plan.source, self.plan.groups, self.warnings)
    var lines = ["source: cluster \(source.catalog.clusterId) at \(source.url), catalog of \(time(source.catalog.writeTime))", ""]
    lines += table.lines + [""]
    let kinds: [(RestorePlan.Group.Outcome, String)] = [
      (.planned, "get committed offsets where they have none"), (.restored, "got committed offsets"), (.exists, "kept their own offsets"),
    ]
    for (outcome, text) in kinds where self.isPreview || outcome != .planned {
      let names = groups.filter { $0.outcome == outcome }.map { $0.name }
      if !names.isEmpty { lines.append("groups that \(text): \(ClusterText.some(names))") }
    }
    lines.append(self.isPreview ? "ACLs to create: \(self.plan.acls.count)" : "ACLs created: \(self.plan.createdAclCount)")
    if !self.plan.users.isEmpty { lines.append("users, unless they exist: \(ClusterText.some(self.users))") }
    if !self.plan.settings.isEmpty { lines.append("group configs and quotas, unless they are set: \(self.plan.settings.count)") }
    lines += self.plan.gaps.map { $0.line }
    if !warnings.isEmpty { lines += ["", "warnings:"] + warnings.map { "  " + $0 } }
    return lines + [
      "", "Not restored: records after LAST UPLOAD, topic IDs, leader epochs and broker configs.",
      "Keep the objects at \(self.plan.prefixes.sorted().joined(separator: " and ")): tiered records are read there and never copied.",
      "A source cluster that still runs keeps deleting them by retention and with its topics.",
    ]
  }

  package var json: JSONValue {
    let groups = self.plan.groups.map { group -> JSONValue in
      let offsets = group.offsets.keys.sorted().map { id -> JSONValue in
        .object([
          ("topic", .string(id.topic)), ("partition", ClusterText.json(id.partition)),
          ("offset", ClusterText.json(group.offsets[id]?.offset)),
        ])
      }
      return .object([
        ("group", .string(group.name)), ("outcome", .string(group.outcome.rawValue)), ("offsets", .array(offsets)),
        ("shareGroup", .bool(group.isShareGroup)),
      ])
    }
    let (source, errors) = (self.plan.source, self.errors)
    return .object([
      ("outcome", .string(self.isPreview ? "preview" : errors.isEmpty ? "completed" : "incomplete")), ("source", .string(source.url)),
      ("sourceCluster", .string(source.catalog.clusterId)), ("catalogTime", .integer(source.catalog.writeTime)),
      ("requiredPrefixes", .array(self.plan.prefixes.sorted().map(JSONValue.string))), ("topics", .array(self.plan.topics.map(Self.json))),
      ("groups", .array(groups)), ("acls", .array(self.plan.acls.map { .string("\($0)") })),
      ("aclsCreated", .integer(Int64(self.plan.createdAclCount))), ("warnings", .array(self.warnings.map(JSONValue.string))),
      ("errors", .array(errors.map(JSONValue.string))),
      ("users", .array(self.users.map(JSONValue.string))), ("settings", .array(self.plan.settings.map { .string("\($0.key)") })),
      ("notCarried", .array(self.plan.gaps.map { $0.json })),
    ])
  }

  private static func json(_ topic: RestoredTopic) -> JSONValue {
    func time(_ milliseconds: Int64) -> JSONValue { milliseconds < 0 ? .null : .integer(milliseconds) }
    let partitions = (0..<Int(topic.partitionCount)).map { index -> JSONValue in
      let offsets = topic.hasRecords ? topic.offsets[index] : 0..<0
      return .object([
        ("partition", .integer(Int64(index))), ("startOffset", .integer(offsets.lowerBound)), ("endOffset", .integer(offsets.upperBound)),
      ])
    }
    let configs = topic.request.configs
    return .object([
      ("topic", .string(topic.name)), ("outcome", .string(topic.outcome.rawValue)), ("error", ClusterText.json(topic.error)),
      ("tiered", .bool(topic.isTiered)), ("replicationFactor", .integer(Int64(topic.request.replicationFactor ?? 0))),
      ("configs", .object(configs.keys.sorted().map { ($0, ClusterText.json(configs[$0])) })), ("records", .integer(topic.recordCount)),
      ("missingRecords", .integer(topic.missingCount)), ("expiringRecords", .integer(topic.expiringCount)),
      ("size", .integer(topic.byteCount)),
      ("newestRecordTime", time(topic.newestRecord)), ("lastUploadTime", time(topic.newestUpload)), ("partitions", .array(partitions)),
    ])
  }
}
