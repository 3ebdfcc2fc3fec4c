import CommandSupport
import KafkaClient

/// Executes a `DurabilityPlan`. Every step is complete before the next one starts, and a repeated run continues where one has stopped.
package struct DurabilityRun {
  private static let interval: Duration = .milliseconds(200)

  private let admin: KafkaAdmin
  private let throttle: Int?
  private let timeout: Duration
  private let log: (String) -> Void
  private let progress: (([ReassignmentProgress]) -> Void)?

  /// - Parameter timeout: how long a step waits for its precondition. Copying replicas has no limit.
  package init(
    admin: KafkaAdmin, throttle: Int?, timeout: Duration, log: @escaping (String) -> Void, progress: (([ReassignmentProgress]) -> Void)?
  ) {
    (self.admin, self.throttle, self.timeout, self.log, self.progress) = (admin, throttle, timeout, log, progress)
  }

  /// Cancelling the task cancels the unfinished copies, and restores the configs that were changed for them.
  package func execute(_ plan: DurabilityPlan) async throws {
    for (index, step) in plan.steps.enumerated() {
      try Task.checkCancellation()
      self.log("\(index + 1) of \(plan.steps.count): \(step.text)")
      switch step {
      case .makeQuorumDynamic: try await self.admin.updateFeatures([FeatureUpdate("kraft.version", level: 1)])
      case .addVoter(let observer): try await self.addVoter(observer)
      case .addReplicas(let factors): try await self.addReplicas(factors)
      case .alterTopic(let name, let configs):
        if let value = configs[DurabilitySettings.minISR].flatMap({ Int($0) }) { try await self.waitForISRs(of: [name], reaching: value) }
        try await self.admin.alterConfigs(.topic(name), configs.mapValues { .set($0) })
      case .raiseMinISR(let value):
        try await self.waitForISRs(of: nil, reaching: value)
        try await self.admin.alterConfigs(.allBrokers, [DurabilitySettings.minISR: .set("\(value)")])
      }
    }
  }

  private func addVoter(_ observer: DurabilityCheck.Observer) async throws {
    do throws(KafkaError) {
      try await self.admin.addVoter(observer.id, directoryID: observer.directoryID, endpoints: observer.endpoints)
    } catch {
      // It joined by itself, or a retry followed a lost response.
      if error.code != .duplicateVoter { throw error }
    }
  }

  /// A higher minimum would reject writes to a partition whose ISR is smaller.
  private func waitForISRs(of topics: [String]?, reaching minimum: Int) async throws {
    let deadline = ContinuousClock.now + self.timeout
    while true {
      var short: [String] = []
      for case .success(let topic) in try await self.admin.describePartitions(topics) {
        for partition in topic.partitions where partition.inSyncReplicas.count < min(minimum, partition.replicas.count) {
          short.append("\(topic.name)-\(partition.partition)")
        }
      }
      guard let first = short.first else { return }
      guard .now < deadline else {
        throw CommandFailure(
          "min.insync.replicas was not raised to \(minimum): it would block writes to \(first)"
            + (short.count > 1 ? " and \(short.count - 1) more partitions" : "") + ". Repeat the command when the replicas are in sync")
      }
      try await Task.sleep(for: Self.interval)
    }
  }

  // MARK: Replicas

  private func addReplicas(_ factors: [String: Int]) async throws {
    let run = ReassignmentRun(admin: self.admin, log: self.log)
    let names = factors.keys.sorted()
    // The controller grows internal topics by itself, and an operator's reassignment must not be replaced.
    var survey = try await ReplicaSurvey.take(self.admin, topics: names)
    while !survey.moving.isEmpty {
      self.log("waiting for \(survey.moving.count) reassignments of these topics that are in progress")
      try await run.wait(for: Array(survey.moving.keys), progress: self.progress)
      try await Task.sleep(for: Self.interval)
      survey = try await ReplicaSurvey.take(self.admin, topics: names)
    }
    let cluster = try await self.admin.describeCluster(includingFenced: true)
    let targets = try ReassignmentRun.targets(cluster, placements: try await BrokerPlacement.byBroker(self.admin))
    let all = cluster.brokers.map { ReassignmentPlanner.Broker($0.id, rack: $0.rack) }
    var plan: [TopicPartition: [Int32]] = [:]
    for factor in Set(factors.values) {
      let current = survey.assignments.filter { factors[$0.key.topic] == factor }
      plan.merge(try ReassignmentPlanner.growing(current, to: factor, targets: targets, among: all)) { $1 }
    }
    let moves = ReassignmentMoves(from: survey.assignments, to: plan, byteCounts: survey.byteCountsByPartition)
    guard !moves.moves.isEmpty else { return }
    for line in moves.summary { self.log(line) }

    var lowered: [String: ConfigChange] = [:]
    var failure: (any Error)?
    do {
      try await self.lowerMinISR(for: moves, &lowered)
      let refused = try await run.start(moves, throttle: self.throttle)
      try await run.wait(for: moves.moves.map(\.id), progress: self.progress)
      let missed = try await run.missed(moves.moves.filter { refused[$0.id] == nil })
      if !refused.isEmpty || !missed.isEmpty {
        throw CommandFailure("\(refused.count + missed.count) partitions did not get their replicas")
      }
    } catch {
      failure = error
    }
    // In a task of its own, because this one may be cancelled.
    let cleanup = Cleanup(
      cancelled: failure == nil ? [] : moves.moves.map(\.id), configs: lowered,
      throttled: self.throttle == nil ? nil : (names, cluster.brokers.map(\.id)))
    let problems = await Task { [admin] in await cleanup.run(admin) }.value
    for problem in problems { self.log("Error: \(problem)") }
    if let failure { throw failure }
    if !problems.isEmpty { throw CommandFailure("the replicas were added, but temporary configs remain") }
  }

  /// A partition with fewer replicas than `min.insync.replicas` accepts writes only until a replica is added: from then on, writes would
  /// wait for the whole copy. So each such topic keeps the minimum that it has in effect, as a topic config, until the copy is done.
  ///
  /// - Parameter lowered: receives the change that restores each topic.
  private func lowerMinISR(for moves: ReassignmentMoves, _ lowered: inout [String: ConfigChange]) async throws {
    let key = DurabilitySettings.minISR
    for (topic, own) in Dictionary(grouping: moves.moves, by: \.id.topic).sorted(by: { $0.key < $1.key }) {
      guard let count = own.map(\.from.count).min(), let entry = try await self.admin.describeConfigs(.topic(topic), names: [key]).first,
        let value = entry.value.flatMap({ Int($0) }), value > count
      else { continue }
      self.log("\(topic): \(key) is \(count) instead of \(value) until its replicas are copied, so that writes continue")
      lowered[topic] = entry.source == .topic ? .set("\(value)") : .delete
      try await self.admin.alterConfigs(.topic(topic), [key: .set("\(count)")])
    }
  }
}

/// Undoes what was set up for copying replicas.
private struct Cleanup: Sendable {
  /// The partitions whose reassignments must not go on.
  let cancelled: [TopicPartition]
  /// By topic: the change that restores `min.insync.replicas`.
  let configs: [String: ConfigChange]
  let throttled: (topics: [String], brokers: [Int32])?

  /// Returns what could not be undone.
  func run(_ admin: KafkaAdmin) async -> [String] {
    var problems: [String] = []
    do {
      let left = self.cancelled.isEmpty ? [:] : try await admin.listReassignments(self.cancelled)
      if !left.isEmpty { _ = try await admin.alterReassignments(left.mapValues { _ in nil }) }
    } catch {
      problems.append("cannot cancel the reassignments (\(error)); see `apus cluster reassign status`")
    }
    for (topic, change) in self.configs.sorted(by: { $0.key < $1.key }) {
      do { try await admin.alterConfigs(.topic(topic), [DurabilitySettings.minISR: change]) } catch {
        var option = "--delete-config \(DurabilitySettings.minISR)"
        if case .set(let value) = change { option = "--config \(DurabilitySettings.minISR)=\(value)" }
        problems.append("cannot restore the config of \(topic) (\(error)); run `apus topic alter \(topic) \(option)`")
      }
    }
    guard let throttled else { return problems }
    let isClear = await ReassignmentRun(admin: admin, log: { _ in }).clearThrottle(topics: throttled.topics, brokers: throttled.brokers)
    return isClear ? problems : problems + ["cannot remove the throttle; run `apus cluster reassign unthrottle`"]
  }
}
