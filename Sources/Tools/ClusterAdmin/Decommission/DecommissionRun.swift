import CommandSupport
import KafkaClient
import Wire

/// Empties a broker. All state is in the cluster, so a new run resumes or cancels an interrupted one.
package struct DecommissionRun {
  private let node: Int32
  private let admin: KafkaAdmin
  private let allowsFewerRacks: Bool
  private let log: (String) -> Void
  /// How long replicas may stay without a reassignment before the run gives up. Brokers learn of a change after the controller.
  private static let idleTimeout: Duration = .seconds(5)

  /// - Parameter log: receives the plan's summary, warnings and errors, one line at a time.
  package init(_ node: Int32, admin: KafkaAdmin, allowsFewerRacks: Bool, log: @escaping (String) -> Void) {
    (self.node, self.admin, self.allowsFewerRacks, self.log) = (node, admin, allowsFewerRacks, log)
  }

  private var run: ReassignmentRun { ReassignmentRun(admin: self.admin, log: self.log) }

  package func preview() async throws -> DecommissionReport {
    let survey = try await self.firstSurvey()
    let plan = DecommissionPlan(survey, allowsFewerRacks: self.allowsFewerRacks)
    return DecommissionReport(
      outcome: .planned, survey: survey, moves: survey.replicas.moves(to: plan.targets), obstacles: plan.obstacles,
      voter: try await self.voter())
  }

  package func execute(throttle: Int?, progress: (String) -> Void) async throws -> DecommissionReport {
    let survey = try await self.firstSurvey()
    if let own = survey.own, !own.placement.isDecommissioning {
      // With too few brokers, the ban alone would make topic creation fail.
      let obstacles = DecommissionPlan(survey, allowsFewerRacks: self.allowsFewerRacks).obstacles
      if obstacles.values.contains(where: \.lacksTarget) {
        return DecommissionReport(outcome: .rejected, survey: survey, obstacles: obstacles, voter: try await self.voter())
      }
      try await self.admin.setDecommissioning(true, of: self.node)
    }
    if survey.own != nil {
      self.log("broker \(self.node) gets no new replicas; if you interrupt this command, run it again to resume, or add --cancel")
    }
    var report = try await self.moveReplicas(throttle: throttle, progress: progress)
    if !(await self.clearThrottle(report.survey)) { report.hasErrors = true }
    report.voter = try await self.voter()
    return report
  }

  package func cancel() async throws -> DecommissionReport {
    let survey = try await self.firstSurvey()
    if let own = survey.own {
      // Other reassignments that leave this broker are not this command's to cancel.
      guard own.placement.isDecommissioning else { return DecommissionReport(outcome: .cancelled, survey: survey) }
      try await self.admin.setDecommissioning(false, of: self.node)
    }
    var report = try await self.cancelMoves(survey)
    if !(await self.clearThrottle(survey)) { report.hasErrors = true }
    report.voter = try await self.voter()
    return report
  }

  private func firstSurvey() async throws -> DecommissionSurvey {
    let survey = try await DecommissionSurvey.take(self.node, self.admin)
    if survey.own == nil, survey.replicaCount == 0 {
      throw CommandFailure("this cluster has no broker \(self.node), and no replica is assigned to it")
    }
    return survey
  }

  /// Starts each partition's move once, and waits until no move is left that can make progress.
  private func moveReplicas(throttle: Int?, progress: (String) -> Void) async throws -> DecommissionReport {
    var started: [TopicPartition: ReassignmentMoves.Move] = [:]
    var lastActive = ContinuousClock.now
    while true {
      let began = ContinuousClock.now
      let survey = try await self.nextSurvey()
      if survey.own?.placement.isDecommissioning == false { return try await self.cancelMoves(survey) }
      let plan = DecommissionPlan(survey, allowsFewerRacks: self.allowsFewerRacks)
      let fresh = survey.replicas.moves(to: plan.targets.filter { started[$0.key] == nil })
      let active = survey.leaving.filter { plan.obstacles[$0.key] == nil }
      let pause: Duration = max(Duration.milliseconds(300), began.duration(to: .now) * 2)
      if !fresh.moves.isEmpty {
        for line in fresh.summary { self.log(line) }
        // A plan from stale metadata must not change a replication factor.
        _ = try await self.run.start(fresh, throttle: throttle, allowsFactorChange: false)
        for move in fresh.moves { started[move.id] = move }
        lastActive = .now
      } else if !active.isEmpty {
        progress(Self.progress(active, survey))
        lastActive = .now
      } else if survey.replicaCount == 0 || began - lastActive >= Self.idleTimeout {
        let notMoved = DecommissionPlan.Obstacle(kind: .notMoved, text: "the reassignment was rejected or cancelled")
        return DecommissionReport(
          outcome: survey.replicaCount == 0 ? .completed : .blocked, survey: survey,
          moves: ReassignmentMoves(started.values.sorted { $0.id < $1.id }),
          obstacles: plan.obstacles.merging(plan.targets.mapValues { _ in notMoved }) { first, _ in first })
      }
      try await Task.sleep(for: pause)
    }
  }

  /// The moves survive restarts and controller failovers, and so does the wait for them.
  private func nextSurvey() async throws -> DecommissionSurvey {
    while true {
      do { return try await DecommissionSurvey.take(self.node, self.admin) } catch let error as KafkaError where error.isRetriable {
        self.log("Warning: cannot read the progress, retrying: \(error)")
        try await Task.sleep(for: .seconds(1))
      }
    }
  }

  private static func progress(_ moves: [TopicPartition: Reassignment], _ survey: DecommissionSurvey) -> String {
    let needed = Set(moves.values.flatMap(\.target))
    let down = survey.brokers.filter { $0.isDown && needed.contains($0.id) }.map(\.id)
    let copied = ReassignmentProgress.lines(survey.replicas.progress(moves)).last ?? ""
    return "\(AssignedReplicas.replicas(survey.replicaCount)) left; \(copied)"
      + (down.isEmpty ? "" : "; brokers that are down may delay this: \(ClusterText.list(down))")
  }

  private func cancelMoves(_ survey: DecommissionSurvey) async throws -> DecommissionReport {
    let leaving = try await self.admin.listReassignments().filter { $0.value.removing.contains(self.node) }
    let results = try await self.admin.alterReassignments(leaving.mapValues { _ in nil })
    // A move can complete just before its cancellation.
    let rejected = self.run.report(results.filter { $0.value?.code != .noReassignmentInProgress })
    let cancelled = leaving.filter { (results[$0.key] ?? nil) == nil }
    let moves = ReassignmentMoves(from: cancelled.mapValues(\.target), to: cancelled.mapValues(\.original), byteCounts: [:])
    return DecommissionReport(outcome: .cancelled, survey: survey, moves: moves, hasErrors: !rejected.isEmpty)
  }

  /// Also removes the throttle of an earlier run, whose moves may have ended while no command was waiting.
  private func clearThrottle(_ survey: DecommissionSurvey) async -> Bool {
    let topics = Set(survey.replicas.assignments.keys.map(\.topic)).sorted()
    do throws(KafkaError) {
      let throttled = try await ReplicationThrottle.throttled(leaving: self.node, among: topics, self.admin)
      if throttled.topics.isEmpty { return true }
      return await self.run.clearThrottle(topics: throttled.topics, brokers: throttled.brokers)
    } catch {
      self.log("Warning: a throttle may still be set; `apus cluster reassign unthrottle` removes it: \(error)")
      // Only --throttle needs access to configs.
      return error.isAuthorizationFailure
    }
  }

  private func voter() async throws(KafkaError) -> DecommissionReport.Voter? {
    guard try await self.admin.describeQuorum().voters.contains(where: { $0.id == self.node }) else { return nil }
    // Directory IDs do not tell: the leader of a static quorum reports its own.
    let features = try await self.admin.apiVersions(of: nil).finalizedFeatures
    return features.contains { $0.name == "kraft.version" && $0.maxVersionLevel > 0 } ? .dynamic : .static
  }
}
