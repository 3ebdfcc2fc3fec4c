import CommandSupport
import JSON
import KafkaClient

/// What moves where when assignments change, and how far it is.
package struct ReassignmentMoves {
  package struct Move: Hashable {
    package var id: TopicPartition
    package var from: [Int32]
    package var to: [Int32]
    /// Of one replica, as far as the brokers told.
    package var byteCount: Int64
    /// Brokers that have to copy it.
    package var adding: [Int32] { self.to.filter { !self.from.contains($0) } }
  }
  /// Partitions whose assignment changes at all, if only in its order.
  package let moves: [Move]

  init(_ moves: [Move]) { self.moves = moves }

  package init(from current: [TopicPartition: [Int32]], to target: [TopicPartition: [Int32]], byteCounts: [TopicPartition: Int64]) {
    self.moves = target.sorted { $0.key < $1.key }.compactMap { id, to in
      guard let from = current[id], from != to else { return nil }
      return Move(id: id, from: from, to: to, byteCount: byteCounts[id] ?? 0)
    }
  }

  package var byteCount: Int64 { self.moves.reduce(0) { $0 + $1.byteCount * Int64($1.adding.count) } }
  package var replicaCount: Int { self.moves.reduce(0) { $0 + $1.adding.count } }

  /// What became of each move: `outcome`, or what it was refused with.
  package func json(_ outcome: String, refused: [TopicPartition: KafkaError] = [:]) -> JSONValue {
    .array(self.moves.map { move in
      .object([
        ("topic", .string(move.id.topic)), ("partition", .integer(Int64(move.id.partition))), ("from", ClusterText.json(move.from)),
        ("to", ClusterText.json(move.to)), ("bytes", .integer(move.byteCount * Int64(move.adding.count))),
        ("outcome", .string(refused[move.id] == nil ? outcome : "refused")), ("error", ClusterText.json(refused[move.id].map { "\($0)" })),
      ])
    })
  }

  private static func replicas(_ count: Int) -> String { count == 1 ? "1 replica" : "\(count) replicas" }

  /// One line per broker that gets or loses something, and one for all.
  package var summary: [String] {
    if self.moves.isEmpty { return ["nothing to reassign: all partitions already have their target assignment"] }
    var incoming: [Int32: (count: Int, bytes: Int64)] = [:]
    var outgoing: [Int32: Int] = [:]
    for move in self.moves {
      for broker in move.adding {
        incoming[broker, default: (0, 0)].count += 1
        incoming[broker, default: (0, 0)].bytes += move.byteCount
      }
      for broker in move.from where !move.to.contains(broker) { outgoing[broker, default: 0] += 1 }
    }
    var lines = Set(incoming.keys).union(outgoing.keys).sorted().map { broker in
      let gets = incoming[broker].map { "gains \(Self.replicas($0.count)), \(Readable.bytes($0.bytes))" }
      let gives = outgoing[broker].map { "loses \(Self.replicas($0))" }
      return "broker \(broker): " + [gets, gives].compactMap { $0 }.joined(separator: "; ")
    }
    let reordered = self.moves.count { $0.adding.isEmpty }
    lines.append(
      "\(self.moves.count) \(self.moves.count == 1 ? "partition changes" : "partitions change"), \(Self.replicas(self.replicaCount)) "
        + "\(self.replicaCount == 1 ? "is" : "are") copied, \(Readable.bytes(self.byteCount)) in total"
        + (reordered > 0 ? "; \(reordered) only reorder or drop replicas" : ""))
    return lines
  }
}

/// How far one reassignment is.
package struct ReassignmentProgress {
  let id: TopicPartition
  let reassignment: Reassignment
  /// Of the leader's replica; nil: not known.
  let byteCount: Int64?
  /// What the brokers that copy it have; those that did not tell are left out.
  let copied: [Int32: Int64]

  /// Bytes that all new replicas have together, and are to have.
  var done: Int64 { self.reassignment.adding.reduce(0) { $0 + min(self.copied[$1] ?? 0, self.byteCount ?? .max) } }
  var total: Int64? { self.byteCount.map { $0 * Int64(self.reassignment.adding.count) } }
  /// From 0 to 1; nil where it cannot be told.
  var share: Double? {
    guard let total else { return nil }
    return total == 0 ? 1 : Double(self.done) / Double(total)
  }

  package var json: JSONValue {
    .object([
      ("topic", .string(self.id.topic)), ("partition", .integer(Int64(self.id.partition))),
      ("replicas", ClusterText.json(self.reassignment.replicas)), ("adding", ClusterText.json(self.reassignment.adding)),
      ("removing", ClusterText.json(self.reassignment.removing)), ("copiedBytes", .integer(self.done)),
      ("totalBytes", ClusterText.json(self.total)), ("percent", self.share.map { .number(($0 * 1000).rounded() / 10) } ?? .null),
    ])
  }

  package static func lines(_ all: [ReassignmentProgress]) -> [String] {
    if all.isEmpty { return ["no reassignment is in progress"] }
    var table = TextTable([
      ("PARTITION", .left), ("FROM", .left), ("TO", .left), ("COPYING", .left), ("COPIED", .right), ("OF", .right), ("", .right),
    ])
    for one in all {
      table.add([
        "\(one.id)", ClusterText.list(one.reassignment.original), ClusterText.list(one.reassignment.target),
        ClusterText.list(one.reassignment.adding), Readable.bytes(one.done), one.total.map(Readable.bytes) ?? "?",
        one.share.map { "\(Readable.fixed($0 * 100, 1)) %" } ?? "?",
      ])
    }
    let (done, total) = all.reduce((Int64(0), Int64(0))) { ($0.0 + $1.done, $0.1 + ($1.total ?? 0)) }
    let share = total > 0 ? ", \(Readable.fixed(Double(done) / Double(total) * 100, 1)) %" : ""
    return table.lines + ["\(all.count) in progress: \(Readable.bytes(done)) of \(Readable.bytes(total)) copied\(share)"]
  }
}

/// What is asked of a cluster about replicas and their sizes.
package struct ReplicaSurvey {
  /// Replicas by partition, the preferred leader first. Of one that is being reassigned those that it is to have: with the old ones beside
  /// them a plan would keep both.
  package var assignments: [TopicPartition: [Int32]] = [:]
  package var moving: [TopicPartition: Reassignment] = [:]
  var leaders: [TopicPartition: Int32] = [:]
  /// Bytes by broker and partition, as far as the brokers tell.
  var byteCounts: [Int32: [TopicPartition: Int64]] = [:]
  /// Brokers that did not tell, and why.
  package var silent: [(broker: Int32, reason: String)] = []

  package init() {}

  /// - Parameter topics: nil: all.
  package static func take(_ admin: KafkaAdmin, topics: [String]? = nil) async throws -> ReplicaSurvey {
    var survey = ReplicaSurvey()
    let moving = try await admin.listReassignments()
    for result in try await admin.describePartitions(topics) {
      let topic = try result.get()
      for partition in topic.partitions {
        let id = TopicPartition(topic: topic.name, partition: partition.partition)
        survey.assignments[id] = moving[id]?.target ?? partition.replicas
        survey.moving[id] = moving[id]
        survey.leaders[id] = partition.leader
      }
    }
    let partitions = topics == nil ? nil : survey.assignments.keys.sorted()
    // Those that are to go may be the only ones that know the whole size.
    let leaving = survey.moving.values.flatMap(\.removing)
    let alive = try await admin.describeCluster(includingFenced: true).brokers.filter { $0.isFenced != true }.map(\.id)
    for broker in Set(survey.assignments.values.flatMap { $0 }).union(leaving).sorted() {
      // A request to it would be retried until the timeout.
      guard alive.contains(broker) else {
        survey.silent.append((broker, "it is fenced or not registered"))
        continue
      }
      do throws(KafkaError) {
        for directory in try await admin.describeLogDirectories(brokers: [broker], topics: partitions) {
          for replica in directory.replicas { survey.byteCounts[broker, default: [:]][replica.partition] = replica.byteCount }
        }
      } catch {
        // A broker that is down holds replicas all the same; their size is known from others.
        survey.silent.append((broker, "\(error)"))
      }
    }
    return survey
  }

  /// What is left to do of a plan. What is on its way already counts: it is still to be throttled and waited for.
  package func moves(to plan: [TopicPartition: [Int32]]) -> ReassignmentMoves {
    var from = self.assignments
    for (id, reassignment) in self.moving where reassignment.target == plan[id] { from[id] = reassignment.original }
    return ReassignmentMoves(from: from, to: plan, byteCounts: self.byteCountsByPartition)
  }

  /// Whether the topic was found.
  package func has(_ topic: String) -> Bool { self.assignments.keys.contains { $0.topic == topic } }

  /// The size of a partition: the leader's replica, else the largest.
  func byteCount(of id: TopicPartition) -> Int64? {
    if let leader = self.leaders[id], let count = self.byteCounts[leader]?[id] { return count }
    return self.byteCounts.values.compactMap { $0[id] }.max()
  }

  package var byteCountsByPartition: [TopicPartition: Int64] {
    var counts: [TopicPartition: Int64] = [:]
    for id in self.assignments.keys { counts[id] = self.byteCount(of: id) }
    return counts
  }

  package func progress(_ reassignments: [TopicPartition: Reassignment]) -> [ReassignmentProgress] {
    reassignments.sorted { $0.key < $1.key }.map { id, reassignment in
      var copied: [Int32: Int64] = [:]
      for broker in reassignment.adding { copied[broker] = self.byteCounts[broker]?[id] }
      // An unfinished copy does not tell the size.
      let isKnown: Bool = (reassignment.original + [self.leaders[id]].compactMap { $0 }).contains { self.byteCounts[$0]?[id] != nil }
      return ReassignmentProgress(id: id, reassignment: reassignment, byteCount: isKnown ? self.byteCount(of: id) : nil, copied: copied)
    }
  }
}
