import CommandSupport
import KafkaClient

/// The changes of `apus cluster durability --apply`, in an order that keeps every partition writable.
package struct DurabilityPlan: Sendable {
  /// The existing topics that get more replicas. Internal topics are always brought to their own configured factor.
  package enum Topics {
    case named([String])
    case all
  }

  /// One change.
  enum Step: Equatable {
    case makeQuorumDynamic
    case addVoter(DurabilityCheck.Observer)
    /// Replication factors by topic.
    case addReplicas([String: Int])
    case alterTopic(String, [String: String])
    case raiseMinISR(Int)

    var text: String {
      switch self {
      case .makeQuorumDynamic: return "make the quorum dynamic (kraft.version=1); this cannot be undone"
      case .addVoter(let observer): return "make controller \(observer.id) a voter"
      case .addReplicas(let factors):
        let shown = factors.sorted { $0.key < $1.key }.prefix(10).map { "\($0.key) to \($0.value)" }.joined(separator: ", ")
        return "raise the replication factor of \(shown)" + (factors.count > 10 ? ", and of \(factors.count - 10) more topics" : "")
      case .alterTopic(let name, let configs):
        return "set \(configs.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }.joined(separator: " and ")) on \(name)"
      case .raiseMinISR(let value): return "set min.insync.replicas=\(value) for the cluster"
      }
    }
  }

  private(set) var steps: [Step] = []
  package var lines: [String] { self.steps.map(\.text) }

  /// Throws unless every broker is running and has described its configuration: a missing file could ask for something else.
  package init(_ state: ClusterState, topics: Topics, isQuorumStatic: Bool = false) throws(CommandFailure) {
    guard !state.isStale else { throw CommandFailure("there is no active controller; see `apus cluster status`") }
    let check = DurabilityCheck(state)
    for broker in state.cluster.brokers {
      if broker.isFenced == true || broker.isInControlledShutdown == true || state.inspections[broker.id]?.failure != nil {
        throw CommandFailure("broker \(broker.id) is fenced, stopping or unreachable; nothing was changed. See `apus cluster status`")
      }
      if check.settings.brokers[broker.id] == nil {
        throw CommandFailure("cannot read the configuration of broker \(broker.id); this needs DESCRIBE_CONFIGS on the cluster")
      }
    }
    if isQuorumStatic, !check.observers.isEmpty { self.steps.append(.makeQuorumDynamic) }
    self.steps += check.observers.map { .addVoter($0) }

    var factors = check.factors
    if case .named(let names) = topics {
      for name in names where !state.topics.contains(where: { $0.name == name }) { throw CommandFailure("topic \(name) does not exist") }
      factors = factors.filter { names.contains($0.key) }
    }
    let repairs = state.internalRepairs
    let unplaceable = Set(repairs.compactMap(\.growth).filter { $0.factor > state.cluster.brokers.count }.map(\.topic))
    for growth in repairs.compactMap(\.growth) where !unplaceable.contains(growth.topic) { factors[growth.topic] = growth.factor }
    if !factors.isEmpty { self.steps.append(.addReplicas(factors)) }
    for change in repairs.compactMap(\.change) where !unplaceable.contains(change.topic) || change.configs[DurabilitySettings.minISR] == nil
    {
      self.steps.append(.alterTopic(change.topic, change.configs))
    }
    if let value = check.minISR { self.steps.append(.raiseMinISR(value)) }
  }
}
