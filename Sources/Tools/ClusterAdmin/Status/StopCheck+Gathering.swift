import AccessControl
import KafkaClient
import Model

extension StopCheck {
  package static func gather(_ subject: Subject, _ configuration: ClientConfiguration, probeTimeout: Duration) async throws(KafkaError)
    -> Self
  {
    var state = try await ClusterState.gather(configuration, probeTimeout: probeTimeout, inspectsBrokers: false)
    guard let baseline = try? state.quorum.get(), let source = state.source else {
      return StopCheck(subject, state, current: [], hosted: [])
    }
    let admin = KafkaAdmin(configuration, pinnedTo: source)
    var hosted: [String] = []
    // A fenced broker is in no ISR, so stopping it takes nothing from a hidden topic.
    let nodes: [Int32] = subject.nodes(in: RackLayout(state))
    for broker in state.cluster.brokers where nodes.contains(broker.id) && broker.isFenced != true {
      do throws(KafkaError) { hosted += try await KafkaAdmin(configuration, pinnedTo: broker.address).hostedTopics() } catch {
        // A node that nobody can connect to is often the one to restart.
        guard error.isRetriable else { throw error }
        if await Self.mayHideTopics(admin) {
          return StopCheck(subject, unknown: "node \(broker.id) cannot be asked whether it hosts topics that ACLs hide: \(error)")
        }
      }
    }
    let deadline = ContinuousClock.now + probeTimeout
    let start = baseline.voters.flatMap { [$0.lastFetch, $0.lastCaughtUp] }.compactMap { $0 }.max() ?? .max
    let expected = baseline.voters.map(\.id) + state.cluster.brokers.filter { $0.isFenced != true }.map(\.id)
    while true {
      let quorum = try await admin.describeQuorum()
      guard quorum.leaderEpoch == baseline.leaderEpoch else { return StopCheck(subject, unknown: "the active controller has just changed") }
      // A node that died a moment ago still looks caught up, so only a new fetch counts. The extra millisecond allows for rounding.
      func isCurrent(_ replica: QuorumReplica) -> Bool {
        if replica.id == quorum.leader { return true }
        return (replica.lastFetch ?? 0) - 1 > start && replica.logEndOffset ?? -1 >= baseline.highWatermark ?? .max
      }
      let voters = quorum.voters.filter(isCurrent).map(\.id)
      let current = Set(voters + quorum.observers.filter(isCurrent).map(\.id))
      state.quorum = .success(quorum)
      let check = StopCheck(subject, state, current: current, hosted: hosted, observers: current.subtracting(voters))
      if check.canStop || expected.allSatisfy(current.contains) || .now >= deadline { return check }
      try? await Task.sleep(for: .milliseconds(100))
    }
  }

  private static func mayHideTopics(_ admin: KafkaAdmin) async -> Bool {
    do throws(KafkaError) { _ = try await admin.describeAcls(AclFilter(resourceType: .cluster)) } catch {
      return error.code != .securityDisabled
    }
    return true
  }
}
