import CommandSupport
import JSON
import KafkaClient

/// Starts reassignments, waits for them, cancels them. Shared by `reassign` and `drain`.
struct ReassignmentRun {
  let admin: KafkaAdmin
  /// How often the cluster is asked how far it is.
  private static let interval = Duration.milliseconds(500)

  /// Brokers that may be given replicas: alive, and not on the way out.
  static func targets(_ cluster: ClusterDescription, only: [Int32]? = nil, without: [Int32] = []) throws -> [ReassignmentPlanner.Broker] {
    let alive = cluster.brokers.filter { $0.isFenced != true && $0.isInControlledShutdown != true }
    if let only {
      for id in only where !alive.contains(where: { $0.id == id }) { throw CommandFailure("broker \(id) is unknown, fenced or stopping") }
    }
    let chosen = alive.filter { (only?.contains($0.id) ?? true) && !without.contains($0.id) }
    return chosen.map { ReassignmentPlanner.Broker($0.id, rack: $0.rack) }
  }

  /// Submits what changes. Says what was refused, and returns it.
  func start(_ moves: ReassignmentMoves, throttle: Int?) async throws -> [TopicPartition: KafkaError] {
    if let throttle { try await ReplicationThrottle.set(throttle, on: moves, self.admin) }
    let targets = Dictionary(uniqueKeysWithValues: moves.moves.map { ($0.id, Optional($0.to)) })
    return Self.report(try await self.admin.alterReassignments(targets))
  }

  static func report(_ results: [TopicPartition: KafkaError?]) -> [TopicPartition: KafkaError] {
    let refused = results.compactMapValues { $0 }
    for (id, error) in refused.sorted(by: { $0.key < $1.key }) { StandardError.line("Error: \(id): \(error)") }
    return refused
  }

  /// Waits until none of the partitions is being reassigned any more.
  func wait(for partitions: [TopicPartition]) async throws {
    var line = StatusLine()
    while true {
      let left = try await self.admin.listReassignments(partitions)
      if left.isEmpty { return line.clear() }
      if StandardError.isTerminal {
        let survey = try await ReplicaSurvey.take(self.admin, topics: Set(left.keys.map(\.topic)).sorted())
        line.show(ReassignmentProgress.lines(survey.progress(left)).last ?? "")
      }
      try await Task.sleep(for: Self.interval)
    }
  }

  /// Of moves that have ended, says and returns those that did not arrive: one that is cancelled or given up ends too.
  ///
  /// - Parameter drained: a broker that they are only to leave, wherever the controller has sent them in the end.
  func missed(_ moves: [ReassignmentMoves.Move], leaving drained: Int32? = nil) async throws -> [TopicPartition: KafkaError] {
    var left = Dictionary(uniqueKeysWithValues: moves.map { ($0.id, $0.to) })
    // A broker hears of the end a moment after the controller.
    for attempt in 0..<10 where !left.isEmpty {
      if attempt > 0 { try await Task.sleep(for: Self.interval) }
      for case .success(let topic) in try await self.admin.describePartitions(Set(left.keys.map(\.topic)).sorted()) {
        for partition in topic.partitions {
          let id = TopicPartition(topic: topic.name, partition: partition.partition)
          if drained.map({ !partition.replicas.contains($0) }) ?? (left[id] == partition.replicas) { left[id] = nil }
        }
      }
    }
    return Self.report(left.mapValues { KafkaError(.cancelled, "reassignment to \(ClusterText.list($0)) was cancelled or changed") })
  }

  func clearThrottle(_ moves: ReassignmentMoves) async -> Bool {
    let problems = await ReplicationThrottle.clearUnused(
      topics: Set(moves.moves.map(\.id.topic)).sorted(), brokers: Set(moves.moves.flatMap { $0.from + $0.to }).sorted(), self.admin)
    for problem in problems { StandardError.line("Warning: \(problem)") }
    return problems.isEmpty
  }
}
