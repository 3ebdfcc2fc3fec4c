import Base
import CommandSupport
import JSON
import KafkaClient
import Metadata
import Mirroring
import Mirrors
import Wire

/// Promotes topics, and reports what each may lack.
package struct MirrorPromotion: TableReport {
  package let topics: [MirrorStatus.Topic]
  private let isForced: Bool
  private var isPreview: Bool = false
  package let warnings: [String]

  /// Returns the status at the moment when nothing would be lost. Changes nothing.
  package static func waitUntilReady(
    _ mirror: MirrorAdmin, topics: [String], quietTime: Duration, limit: Duration, progress: (String) -> Void
  ) async throws -> MirrorStatus {
    var machine: PromotionMachine = PromotionMachine(quietTime: quietTime)
    machine.awaitExpiry(of: try await Self.groupsWithMembers(mirror, topics: topics), now: .origin, limit: limit)
    let start: ContinuousClock.Instant = .now
    while true {
      let askedAt: Instant = .origin + (.now - start)
      let status: MirrorStatus = try await mirror.status(of: topics, refreshing: true)
      guard !status.topics(in: .copying).isEmpty,
        let obstacle = machine.obstacle(status.progress, status.rounds, askedAt: askedAt, now: .origin + (.now - start))
      else { return status }
      if status.isPaused { throw CommandFailure("the mirror is paused; resume it, or use --force if the source is gone") }
      for topic in status.topics(in: .copying) {
        guard let row = topic.partitions.first(where: { $0.resyncOffset >= 0 && !$0.isCopying }) else { continue }
        throw CommandFailure(
          "nothing was promoted: \(topic.name)-\(row.partitionIndex): \(row.faultMessage). Run `apus mirror resync \(mirror.name)` first")
      }
      let problems: [String] = status.link.problems.filter { !$0.hasPrefix("Not copying") }
      let cause: String = ([obstacle] + problems.prefix(1)).joined(separator: ". ")
      let hint: String = status.progress.contains { $0.problem != nil } ? ". If the source is gone, use --force" : ""
      if .now - start > limit + quietTime { throw CommandFailure("nothing was promoted: \(cause)\(hint)") }
      progress(cause)
      try await Task.sleep(for: .milliseconds(250))
    }
  }

  /// Empty unless this is a failback. Nil if a broker did not list its groups.
  private static func groupsWithMembers(_ mirror: MirrorAdmin, topics: [String]) async throws -> Set<String>? {
    guard try await mirror.status(of: topics).topics(in: .copying).contains(where: { $0.copyEpoch > 1 }) else { return [] }
    return try? Set(await mirror.admin.listGroups().filter { $0.state != "Empty" }.map { $0.name })
  }

  /// What a forced promotion would report now.
  package init(previewing status: MirrorStatus) {
    let now: Int64 = WallClock.milliseconds()
    self.topics = status.topics(in: .copying).map { copying in
      var topic: MirrorStatus.Topic = copying
      topic.promotions = topic.partitions.map {
        .init(
          copiedEnd: $0.fault == MirrorFault.Kind.diverged.rawValue ? $0.resyncOffset : $0.highWatermark, sourceEnd: $0.sourceEnd,
          completeTimeMs: $0.lagMs < 0 ? -1 : now - ($0.lagMs == 0 ? max(0, $0.sourceEndAgeMs) : $0.lagMs),
          abortedCount: $0.lastStableOffset == $0.highWatermark ? 0 : -1)
      }
      return topic
    }
    let unknown: [String] = status.link.roundAgeMs < 0 ? ["It is not known whether groups, ACLs and users are complete."] : []
    self.isForced = true
    self.warnings =
      (status.gaps + status.lateStarts).map { $0.line } + MirrorReport.problems(of: status) + MirrorReport.notes(on: status) + unknown
    self.isPreview = true
  }

  /// Ends copying, and waits until the topics of `status` accept writes.
  ///
  /// - Parameter checked: the topics whose groups are not past the end. Nil stands for all.
  package init(_ mirror: MirrorAdmin, _ status: MirrorStatus, isForced: Bool, checked: Set<String>?, timeout: Duration) async throws {
    try await mirror.send(
      .promote, topics: status.topics(in: .copying).map { .init(topicId: $0.topicId, isPrepared: checked?.contains($0.name) ?? true) })
    // A repeated command prints the report again. Otherwise earlier promotions are left out.
    var topics: [MirrorStatus.Topic] = status.topics.filter { $0.promotions.isEmpty }
    let repeated: [String] = topics.isEmpty ? ["These topics were already promoted. This is the report of that promotion."] : []
    if topics.isEmpty { topics = status.topics }
    let (ids, deadline): (Set<String>, ContinuousClock.Instant) = (Set(topics.map { $0.name }), .now + timeout)
    while let open = topics.first(where: { $0.promotions.isEmpty }) {
      if .now > deadline {
        let cause: String =
          open.partitions.first { !$0.fault.isEmpty }.map { " (partition \($0.partitionIndex): \($0.faultMessage))" } ?? ""
        throw CommandFailure(
          "copying has ended, but \(open.name) is still read-only\(cause). The brokers finish the promotion when they can")
      }
      try await Task.sleep(for: .milliseconds(50))
      topics = try await mirror.status().topics.filter { ids.contains($0.name) }
    }
    (self.topics, self.isForced, self.warnings) = (topics, isForced, repeated + (isForced ? [] : status.link.problems))
  }

  /// Nil if the leader had not heard from the source.
  private static func missingCount(_ row: DescribeMirrorsResponse.Promotion) -> Int64? {
    row.sourceEnd < 0 ? nil : max(0, row.sourceEnd - row.copiedEnd)
  }

  package var lines: [String] {
    let summary: String =
      self.isPreview ? "Nothing was promoted. With --force now:" : "Promoted and writable: \(TopicPlan.list(self.topics.map { $0.name }))."
    let isWhole: Bool = self.topics.flatMap { $0.promotions }.allSatisfy { Self.missingCount($0) ?? 0 == 0 && $0.abortedCount == 0 }
    if isWhole, !self.isForced { return [summary] }
    let titles: [String] = ["PARTITION", "COPIED-TO", "KNOWN-MISSING", "ABORTED-TXNS"]
    var table: TextTable = TextTable([("TOPIC", .left)] + titles.map { ($0, .right) } + [("COMPLETE-UNTIL", .left)])
    for topic in self.topics {
      for (index, row) in topic.promotions.enumerated() {
        let time: String = row.completeTimeMs < 0 ? "unknown" : TimeArgument.text(milliseconds: row.completeTimeMs)
        table.add([
          topic.name, "\(index)", "\(row.copiedEnd)", Self.missingCount(row).map { "\($0)" } ?? "unknown",
          row.abortedCount < 0 ? "some" : "\(row.abortedCount)", time,
        ])
      }
    }
    return table.lines + [
      summary, "Records that the source received after COMPLETE-UNTIL may be missing, and so may parts of their transactions.",
      "In a compacted topic, such records can be below COPIED-TO: their keys are then missing or old.",
      "Groups continue at their last copied offsets, and may read records again.",
    ]
  }

  package var json: JSONValue {
    .array(
      self.topics.flatMap { topic in
        topic.promotions.enumerated().map { index, row -> JSONValue in
          .object([
            ("topic", .string(topic.name)), ("partition", MirrorReport.number(index)), ("copiedTo", .integer(row.copiedEnd)),
            ("knownMissing", ClusterText.json(Self.missingCount(row))), ("abortedTransactions", MirrorReport.number(row.abortedCount)),
            ("completeUntilMs", MirrorReport.number(row.completeTimeMs)),
          ])
        }
      })
  }
}
