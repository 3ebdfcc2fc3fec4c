import CommandSupport
import JSON
import KafkaClient
import Wire

/// What an election of one partition would do: who the candidates are, and what each of them would lose.
///
/// Nothing here is more certain than what the replicas said when they were asked. The high watermark is the highest that one of them
/// knows; the true one may be beyond, for what only the last leader told nobody.
package struct ElectionPreview {
  /// What a candidate may be, by the cluster's own account.
  enum Standing: String {
    case leader
    case inSync = "in sync"
    case eligible
    case lastKnown = "last known"
    case outOfSync = "out of sync"
  }
  /// What a candidate said of its log.
  enum Answer {
    case end(ReplicaLogEnd)
    case unreachable(String)
  }
  struct Candidate {
    var node: Int32
    var standing: Standing
    var answer: Answer
    /// Records that are known to be committed and that it lacks; nil: not known. At least so many.
    var lostCommitted: Int64?
    /// Records that another replica which answered has and it lacks, committed or not. At least so many; nil: not known.
    var lostInAll: Int64?
    var end: ReplicaLogEnd? { if case .end(let end) = self.answer { end } else { nil } }
  }

  package let id: TopicPartition
  let type: ElectionType
  let partition: PartitionDescription
  /// In the order of the assignment.
  let candidates: [Candidate]
  /// The highest that any replica knows; nil: none told.
  let highWatermark: Int64?
  /// Where the records in the object store end, which the new leader takes over. -1 if the store did not respond; nil without one.
  let remoteEnd: Int64?
  /// What would come of it.
  package let outcome: String

  init(_ id: TopicPartition, _ partition: PartitionDescription, _ type: ElectionType, answers: [Int32: Answer], remoteEnd: Int64? = nil) {
    self.remoteEnd = remoteEnd
    (self.id, self.partition, self.type) = (id, partition, type)
    let ends = answers.values.compactMap { answer -> ReplicaLogEnd? in if case .end(let end) = answer { end } else { nil } }
    let uploaded: Int64 = remoteEnd ?? -1
    self.highWatermark = (ends.compactMap(\.highWatermark) + (uploaded > 0 ? [uploaded] : [])).max()
    // The leader's log is the partition's; without one, the log that a careful election takes: the newest epoch, then the longest.
    let reference: ReplicaLogEnd? =
      if let leader = partition.leader, case .end(let end)? = answers[leader] { end } else { ends.max { Self.isShorter($0, $1) } }
    let watermark = self.highWatermark
    self.candidates = partition.replicas.map { node in
      let answer = answers[node] ?? .unreachable("the replica was not queried")
      var candidate = Candidate(node: node, standing: Self.standing(of: node, partition), answer: answer)
      if let end = candidate.end {
        // A damaged or restored disk can lack what an eligible replica once had.
        let isShort: Bool = candidate.standing == .eligible && partition.leader == nil && end.offset < watermark ?? 0
        let isSafe = [.leader, .inSync, .eligible].contains(candidate.standing) && !isShort
        candidate.lostCommitted = isSafe ? 0 : remoteEnd == -1 ? nil : watermark.map { max(0, $0 - max(end.offset, uploaded)) }
        candidate.lostInAll = reference.map { max(0, $0.offset - max(end.offset, uploaded)) }
      }
      return candidate
    }
    let store: String? = remoteEnd.map {
      $0 < 0 ? "; the object store did not respond, and the new leader waits for it" : "; the object store keeps those below offset \($0)"
    }
    self.outcome = Self.outcome(partition, type, self.candidates) + (store ?? "")
  }

  /// Requests the log end offset from every replica. Returns the previews in partition order.
  package static func gather(
    _ partitions: [TopicPartition: PartitionDescription], _ type: ElectionType, _ admin: KafkaAdmin
  ) async -> [ElectionPreview] {
    var answers: [TopicPartition: [Int32: Answer]] = [:]
    for node in Set(partitions.values.flatMap(\.replicas)).sorted() {
      let asked = partitions.filter { $0.value.replicas.contains(node) }.map(\.key)
      do throws(KafkaError) {
        for (id, result) in try await admin.logEnds(of: asked, on: node) {
          answers[id, default: [:]][node] =
            switch result {
            case .success(let end): .end(end)
            case .failure(let error): .unreachable("\(error)")
            }
        }
      } catch {
        for id in asked { answers[id, default: [:]][node] = .unreachable("\(error)") }
      }
    }
    let remoteEnds = type == .unclean ? await Self.remoteEnds(partitions.filter { $1.leader == nil }, admin) : [:]
    return partitions.sorted { $0.key < $1.key }.map {
      ElectionPreview($0.key, $0.value, type, answers: answers[$0.key] ?? [:], remoteEnd: remoteEnds[$0.key])
    }
  }

  private static func isShorter(_ a: ReplicaLogEnd, _ b: ReplicaLogEnd) -> Bool {
    (a.leaderEpoch ?? -1, a.offset) < (b.leaderEpoch ?? -1, b.offset)
  }

  private static func standing(of node: Int32, _ partition: PartitionDescription) -> Standing {
    if node == partition.leader { return .leader }
    if partition.inSyncReplicas.contains(node) { return .inSync }
    // A quorum recovery lists every replica as eligible and as last known, because any may be the only complete one.
    let isRecovered: Bool = partition.lastKnownEligibleLeaderReplicas?.count ?? 0 > 1
    if partition.eligibleLeaderReplicas?.contains(node) == true, !isRecovered { return .eligible }
    if partition.lastKnownEligibleLeaderReplicas?.contains(node) == true { return .lastKnown }
    return .outOfSync
  }

  private static func outcome(_ partition: PartitionDescription, _ type: ElectionType, _ candidates: [Candidate]) -> String {
    switch type {
    case .preferred:
      guard let preferred = candidates.first else { return "the partition has no replicas" }
      if preferred.standing == .leader { return "nothing: the preferred replica is already the leader" }
      if preferred.standing == .inSync {
        return preferred.end == nil
          ? "broker \(preferred.node) is in the ISR but did not respond: the controller decides"
          : "broker \(preferred.node) would become leader with no data loss"
      }
      return "refused: the preferred leader, broker \(preferred.node), is \(preferred.standing.rawValue)"
    case .unclean:
      if let leader = partition.leader { return "nothing: broker \(leader) is the leader" }
      let safe = candidates.filter { ($0.standing == .inSync || $0.standing == .eligible) && $0.end != nil }
      if let best = safe.min(by: { $0.lostInAll ?? 0 < $1.lostInAll ?? 0 }) { return Self.outcome(electing: best) }
      let there = candidates.filter { $0.end != nil }
      guard let longest = there.max(by: { Self.isShorter($0.end!, $1.end!) }) else { return "no replica responded" }
      let missing = candidates.filter { $0.end == nil }.map(\.node)
      let rest =
        missing.isEmpty ? "" : "; records that only \(missing.count == 1 ? "broker" : "brokers") \(ClusterText.list(missing)) "
          + "\(missing.count == 1 ? "has" : "have") would be lost"
      // Only the controller learns the leader epoch of such a log.
      let emptied: [String] = there.compactMap { each in
        guard each.node != longest.node, let end = each.end, end.leaderEpoch ?? -1 < 0, end.offset > 0 else { return nil }
        return "; broker \(each.node) has deleted all records below offset \(end.offset), which can return unless it is elected"
      }
      return "broker \(longest.node) has the longest log\(emptied.joined())\(rest)"
    }
  }

  private static func outcome(electing candidate: Candidate) -> String {
    if let lost = candidate.lostCommitted, lost > 0 { return "broker \(candidate.node) is eligible, but lacks \(lost) committed record(s)" }
    let clean: String = "broker \(candidate.node) would become leader with no data loss"
    guard let cut = candidate.lostInAll, cut > 0 else { return clean }
    return "\(clean), unless its disk was damaged or restored: it lacks \(cut) record(s) that another replica has"
  }

  /// A replica reads the manifest when it is asked, and knows the end a moment later.
  private static func remoteEnds(
    _ partitions: [TopicPartition: PartitionDescription], _ admin: KafkaAdmin
  ) async -> [TopicPartition: Int64] {
    var ends: [TopicPartition: Int64] = [:]
    let nodes: Set<Int32> = Set(partitions.values.flatMap(\.replicas)).intersection((try? await admin.liveBrokers()) ?? [])
    let request: DescribeLogDirsRequest = .init(topics: partitions.keys.map { .init(topic: $0.topic, partitions: [$0.partition]) })
    for _ in 0..<25 {
      for node in nodes {
        for each in (try? await admin.cluster.send(request, to: .node(node)))?.remoteEnds ?? [] {
          let id: TopicPartition = TopicPartition(topic: each.topic, partition: each.partitionIndex)
          ends[id] = max(ends[id] ?? -1, each.endOffset)
        }
      }
      guard ends.values.contains(-1), (try? await Task.sleep(for: .milliseconds(200))) != nil else { break }
    }
    return ends
  }

  /// A replica that did not respond may know of more. So may one that has lost its log, unless another is known to be complete.
  private func isLowerBound(_ candidate: Candidate) -> Bool {
    func isComplete(_ each: Candidate) -> Bool { [.inSync, .eligible].contains(each.standing) }
    return self.partition.leader == nil && !isComplete(candidate)
      && (self.candidates.contains { $0.end == nil } || !self.candidates.contains(where: isComplete))
  }

  // MARK: Words

  package static let columns: [(title: String, alignment: TextTable.Alignment)] = [
    ("PARTITION", .left), ("CANDIDATE", .right), ("STANDING", .left), ("END", .right), ("EPOCH", .right), ("COMMITTED TO", .right),
    ("LOSES COMMITTED", .right), ("LACKS IN ALL", .right),
  ]

  package var rows: [[String]] {
    self.candidates.map { candidate in
      func number(_ value: Int64?) -> String { value.map { "\($0)" } ?? "?" }
      guard let end = candidate.end else {
        return ["\(self.id)", "\(candidate.node)", candidate.standing.rawValue, "no response", "", "", "?", "?"]
      }
      return [
        "\(self.id)", "\(candidate.node)", candidate.standing.rawValue, "\(end.offset)", number(end.leaderEpoch.map(Int64.init)),
        number(end.highWatermark), number(candidate.lostCommitted) + (self.isLowerBound(candidate) ? "+" : ""), number(candidate.lostInAll),
      ]
    }
  }

  package var json: JSONValue {
    .object([
      ("topic", .string(self.id.topic)), ("partition", .integer(Int64(self.id.partition))),
      ("leader", ClusterText.json(self.partition.leader)), ("highWatermark", ClusterText.json(self.highWatermark)),
      ("outcome", .string(self.outcome)), ("remoteEndOffset", ClusterText.json(self.remoteEnd == -1 ? nil : self.remoteEnd)),
      (
        "candidates",
        .array(
          self.candidates.map { candidate in
            var problem: String?
            if case .unreachable(let reason) = candidate.answer { problem = reason }
            return .object([
              ("node", .integer(Int64(candidate.node))), ("standing", .string(candidate.standing.rawValue)),
              ("endOffset", ClusterText.json(candidate.end?.offset)), ("leaderEpoch", ClusterText.json(candidate.end?.leaderEpoch)),
              ("highWatermark", ClusterText.json(candidate.end?.highWatermark)),
              ("losesCommitted", ClusterText.json(candidate.lostCommitted)),
              ("lacksInAll", ClusterText.json(candidate.lostInAll)), ("problem", ClusterText.json(problem)),
              ("mayLoseMore", .bool(self.isLowerBound(candidate))),
            ])
          })
      ),
    ])
  }
}
