import CommandSupport
import JSON
import KafkaClient
import Metadata
import Mirroring
import Mirrors
import Model
import Wire

/// Has the partition leaders compare the offsets that both sides had when it began. The records do not pass through the command.
package struct MirrorVerification: TableReport {
  private struct Row: Sendable {
    var topic: String
    var leader: Int32
    var request: VerifyMirrorRequest
    var lag: Int64
    var total: VerifyMirrorResponse = VerifyMirrorResponse()
    var error: String?
    /// Retention has deleted the older records here, but not on the source.
    var laterStart: Int64?
    /// After a promotion, each side has its own retention.
    var isPromoted: Bool = false

    var remainingCount: Int { self.isEqual ? Int(max(0, self.request.endOffset - self.request.startOffset)) : 0 }
    var isEqual: Bool { self.error == nil && self.total.differentOffset < 0 }
    var isGood: Bool { self.isEqual && (self.laterStart == nil || self.isPromoted) }
    var result: String {
      if self.isEqual, let laterStart { return "equal, but only from offset \(laterStart)" }
      return self.error.map { "not verified: \($0)" } ?? (self.isGood ? "equal" : "differs from offset \(self.total.differentOffset)")
    }
  }

  private var rows: [Row] = []
  private let gaps: [StateGap]
  private let latePartitions: [String]
  package var warnings: [String] {
    let kept: [String] = Set(self.rows.filter { $0.isGood && $0.total.onlyHereCount > 0 }.map { $0.topic }).sorted()
    let compacted: [String] = kept.isEmpty ? [] : ["Only the source has compacted some records of \(TopicPlan.list(kept))."]
    return compacted + self.latePartitions + self.gaps.map { $0.line }
  }
  private var lacksTopics: Bool { self.gaps.contains { $0.kind == .records && $0.topic.isEmpty } }
  package var isGood: Bool { self.latePartitions.isEmpty && !self.lacksTopics && self.rows.allSatisfy { $0.isGood } }

  package init(_ mirror: MirrorAdmin, _ status: MirrorStatus, timeout: Duration, progress: (_ done: Int, _ total: Int) -> Void) async {
    (self.gaps, self.latePartitions) = (status.gaps + status.lateStarts, status.uncopiedPartitions(in: .promoted))
    for topic in status.topics {
      for (index, each) in topic.partitions.enumerated() {
        let end: Int64 = index < topic.promotions.count ? topic.promotions[index].copiedEnd : each.highWatermark
        let request: VerifyMirrorRequest = .init(
          topicId: topic.topicId, partitionIndex: each.partitionIndex, startOffset: max(each.logStartOffset, each.sourceStart),
          endOffset: end)
        var row: Row = Row(
          topic: topic.name, leader: each.leaderId, request: request, lag: each.lagRecords, isPromoted: !topic.promotions.isEmpty)
        if each.fault == MirrorFault.Kind.diverged.rawValue {
          row.total.differentOffset = max(each.resyncOffset, each.logStartOffset)
        } else if MirrorFault.Kind(rawValue: each.fault)?.isTransient == false || each.sourceEnd < 0 {
          row.error = each.fault.isEmpty ? "the source has not responded" : each.faultMessage
        } else if !topic.promotions.isEmpty, each.lagRecords > 0 {
          row.error = "the source has records from offset \(end) that were not copied"
        } else if each.logStartOffset > each.sourceStart {
          (row.laterStart, row.total.onlySourceCount) = (each.logStartOffset, max(0, min(each.logStartOffset, end) - each.sourceStart))
        }
        self.rows.append(row)
      }
    }
    let total: Int = self.rows.reduce(0) { $0 + $1.remainingCount }
    var (waiting, done): ([Int], Int) = (self.rows.indices.reversed().filter { self.rows[$0].remainingCount > 0 }, 0)
    await withTaskGroup(of: (Int, Row).self) { group in
      func startNext() {
        guard let index = waiting.popLast() else { return }
        group.addTask { [row = self.rows[index]] in (index, await Self.advance(row, mirror, timeout: timeout)) }
      }
      for _ in 0..<4 { startNext() }
      while let (index, row) = await group.next() {
        done += self.rows[index].remainingCount - row.remainingCount
        self.rows[index] = row
        if row.remainingCount > 0 { waiting.append(index) }
        startNext()
        progress(done, total)
      }
    }
  }

  private static func advance(_ before: Row, _ mirror: MirrorAdmin, timeout: Duration) async -> Row {
    var row: Row = before
    let start: ContinuousClock.Instant = .now
    var deadline: ContinuousClock.Instant = start + timeout
    while row.remainingCount > 0 {
      do throws(KafkaError) {
        let response: VerifyMirrorResponse = try await mirror.admin.cluster.send(row.request, to: .node(row.leader))
        if response.errorCode != .none { throw KafkaError(response.errorCode, response.errorMessage) }
        if response.nextOffset <= row.request.startOffset, response.sourceThrottleMs > 0 {
          deadline = start + timeout + .seconds(600)
          throw KafkaError(.requestTimedOut, "the source's quota lets no records through")
        }
        if response.nextOffset <= row.request.startOffset { throw KafkaError(.requestTimedOut, "one side returns no records") }
        (row.request.startOffset, row.total.differentOffset) = (response.nextOffset, response.differentOffset)
        row.total.equalCount += response.equalCount
        row.total.onlyHereCount += response.onlyHereCount
        row.total.onlySourceCount += response.onlySourceCount
        return row
      } catch {
        if !error.isRetriable || .now > deadline { row.error = error.message } else { try? await Task.sleep(for: .milliseconds(200)) }
      }
      // The leader may have changed, or retention may have moved on.
      let partitions: [MirrorStatus.Partition] = (try? await mirror.status(of: [row.topic]))?.topics.first?.partitions ?? []
      guard let now = partitions.first(where: { $0.partitionIndex == row.request.partitionIndex && $0.leaderId >= 0 }) else { continue }
      (row.leader, row.request.startOffset) = (now.leaderId, max(row.request.startOffset, now.logStartOffset, now.sourceStart))
    }
    return row
  }

  package var lines: [String] {
    let titles: [String] = ["PARTITION", "EQUAL", "ONLY-HERE", "ONLY-SOURCE", "LAG"]
    var table: TextTable = TextTable([("TOPIC", .left)] + titles.map { ($0, .right) } + [("RESULT", .left)])
    for row in self.rows {
      let numbers: [Int64] = [
        Int64(row.request.partitionIndex), row.total.equalCount, row.total.onlyHereCount, row.total.onlySourceCount, row.lag,
      ]
      table.add([row.topic] + numbers.map { $0 < 0 ? "-" : "\($0)" } + [row.result])
    }
    return table.lines
  }

  package var json: JSONValue {
    .array(
      self.rows.map { row in
        .object([
          ("topic", .string(row.topic)), ("partition", MirrorReport.number(row.request.partitionIndex)), ("verified", .bool(row.isGood)),
          ("equal", .integer(row.total.equalCount)), ("onlyHere", .integer(row.total.onlyHereCount)),
          ("onlySource", .integer(row.total.onlySourceCount)), ("lagRecords", MirrorReport.number(row.lag)),
          ("differentOffset", MirrorReport.number(row.total.differentOffset)), ("error", ClusterText.json(row.error)),
        ])
      })
  }
}
