import KafkaClient

/// The share groups that cannot make progress without an operator.
package struct BlockedShareGroups {
  /// The first problem of each such group.
  package private(set) var problems: [String] = []
  /// Why the search ended early.
  package private(set) var failure: KafkaError?
  private var uncheckedCount: Int = 0

  /// Stops at the first request that fails, and starts none after the operation timeout.
  package init(_ configuration: ClientConfiguration) async {
    let admin: KafkaAdmin = KafkaAdmin(configuration)
    let deadline: ContinuousClock.Instant = .now + configuration.operationTimeout
    do throws(KafkaError) {
      let groups: [String] = try await admin.shareGroups.names()
      self.uncheckedCount = groups.count
      for group in groups {
        if ContinuousClock.now > deadline { throw KafkaError(.timeout, "the check took more than \(configuration.operationTimeout)") }
        try await self.check(group, admin)
        self.uncheckedCount -= 1
      }
    } catch {
      if !error.isAuthorizationFailure { self.failure = error }
    }
    await admin.close()
  }

  private mutating func check(_ group: String, _ admin: KafkaAdmin) async throws(KafkaError) {
    do throws(KafkaError) {
      if let problem = Self.firstProblem(try await admin.shareGroups.offsets(group)) { self.problems.append("\(group) on \(problem)") }
    } catch {
      // DESCRIBE on the cluster also lists the groups that the user may not describe.
      if !error.isAuthorizationFailure { throw error }
    }
  }

  /// The lowest partition that has a problem, followed by that problem.
  package static func firstProblem(_ offsets: [TopicPartition: SharePartitionOffsets]) -> String? {
    guard let first = offsets.keys.filter({ offsets[$0]?.problem != nil }).min(), let problem = offsets[first]?.problem else { return nil }
    return "\(first): \(problem)"
  }

  /// For `apus cluster status`. Asks nothing if there are no groups, or if it would only wait for a broker that is reported already.
  package static func warnings(_ state: ClusterState, _ configuration: ClientConfiguration, timeout: Duration) async -> [Diagnosis] {
    guard !state.isStale, state.topics.contains(where: { $0.isInternal }),
      state.cluster.brokers.allSatisfy({ $0.isFenced == true || state.probeFailures[$0.id] == nil })
    else { return [] }
    var configuration: ClientConfiguration = configuration
    let timeout: Duration = min(timeout, configuration.operationTimeout)
    (configuration.connectTimeout, configuration.requestTimeout, configuration.operationTimeout) = (timeout, timeout, timeout)
    if let source = state.source { configuration.bootstrap = [source] }
    let found: BlockedShareGroups = await BlockedShareGroups(configuration)
    var problems: [String] = found.problems.map { "share group \($0)" }
    if let failure = found.failure, found.uncheckedCount > 0 {
      problems.append("\(found.uncheckedCount) of the share groups could not be checked: \(failure)")
    }
    return problems.map { Diagnosis(kind: .shareGroup, problem: $0, advice: "see `apus group describe`") }
  }
}
