import CommandSupport
import KafkaClient

/// Starts reassignments, waits for them, cancels them. Shared by `reassign`, `drain` and `decommission`.
package struct ReassignmentRun {
  private let admin: KafkaAdmin
  private let log: (String) -> Void
  /// How often the cluster is asked how far it is.
  private static let interval = Duration.milliseconds(500)

  /// - Parameter log: receives errors, warnings and notes, one line at a time.
  package init(admin: KafkaAdmin, log: @escaping (String) -> Void) {
    self.admin = admin
    self.log = log
  }

  /// Brokers that may be given replicas: alive, and not on the way out.
  package static func targets(
    _ cluster: ClusterDescription, only: [Int32]? = nil, without: [Int32] = [], placements: [Int32: BrokerPlacement] = [:]
  ) throws -> [ReassignmentPlanner.Broker] {
    let alive = cluster.brokers.filter { $0.isFenced != true && $0.isInControlledShutdown != true }
    if let only {
      for id in only where !alive.contains(where: { $0.id == id }) { throw CommandFailure("broker \(id) is unknown, fenced or stopping") }
      for id in only where placements[id]?.isDecommissioning == true { throw CommandFailure("broker \(id) is being decommissioned") }
    }
    let chosen = alive.filter { (only?.contains($0.id) ?? true) && !without.contains($0.id) }
    return chosen.filter { placements[$0.id]?.isDecommissioning != true }.map {
      ReassignmentPlanner.Broker($0.id, rack: $0.rack, isCordoned: placements[$0.id]?.isCordoned == true)
    }
  }

  /// Submits what changes. Says what was refused, and returns it.
  package func start(
    _ moves: ReassignmentMoves, throttle: Int?, allowsFactorChange: Bool = true
  ) async throws -> [TopicPartition: KafkaError] {
    if let throttle { try await ReplicationThrottle.set(throttle, on: moves, self.admin) }
    let targets = Dictionary(uniqueKeysWithValues: moves.moves.map { ($0.id, Optional($0.to)) })
    return self.report(try await self.admin.alterReassignments(targets, allowsFactorChange: allowsFactorChange))
  }

  package func report(_ results: [TopicPartition: KafkaError?]) -> [TopicPartition: KafkaError] {
    let refused = results.compactMapValues { $0 }
    for (id, error) in refused.sorted(by: { $0.key < $1.key }) { self.log("Error: \(id): \(error)") }
    return refused
  }

  /// Waits until none of the partitions is being reassigned any more.
  package func wait(for partitions: [TopicPartition], progress: (([ReassignmentProgress]) -> Void)?) async throws {
    var reported: Set<Int32> = []
    while true {
      let left = try await self.admin.listReassignments(partitions)
      if left.isEmpty { return }
      // A failure here only delays the note.
      if let alive = try? await self.admin.describeCluster().brokers.map(\.id) {
        let down: Set<Int32> = Set(left.values.flatMap(\.adding)).subtracting(alive)
        for id in down.subtracting(reported).sorted() { self.log("Waiting for broker \(id), which is to get replicas and is down.") }
        reported = down
      }
      if let progress {
        let survey = try await ReplicaSurvey.take(self.admin, topics: Set(left.keys.map(\.topic)).sorted())
        progress(survey.progress(left))
      }
      try await Task.sleep(for: Self.interval)
    }
  }

  /// Of moves that have ended, says and returns those that did not arrive: one that is cancelled or given up ends too.
  ///
  /// - Parameter drained: a broker that they are only to leave, wherever the controller has sent them in the end.
  package func missed(_ moves: [ReassignmentMoves.Move], leaving drained: Int32? = nil) async throws -> [TopicPartition: KafkaError] {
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
    return self.report(left.mapValues { KafkaError(.cancelled, "reassignment to \(ClusterText.list($0)) was cancelled or changed") })
  }

  package func clearThrottle(_ moves: ReassignmentMoves) async -> Bool {
    await self.clearThrottle(
      topics: Set(moves.moves.map(\.id.topic)).sorted(), brokers: Set(moves.moves.flatMap { $0.from + $0.to }).sorted())
  }

  package func clearThrottle(topics: [String], brokers: [Int32]) async -> Bool {
    let problems = await ReplicationThrottle.clearUnused(topics: topics, brokers: brokers, self.admin, log: self.log)
    for problem in problems { self.log("Warning: \(problem)") }
    return problems.isEmpty
  }
}
