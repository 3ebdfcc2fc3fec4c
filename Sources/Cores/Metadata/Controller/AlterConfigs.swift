import ConfigCore
import Model

/// Changes single configs of topics and brokers, each resource all or none (KIP-339).
public struct IncrementalAlterConfigs: RetriableRequest {
  /// The numbers are Kafka's.
  public enum Operation: Int8, Sendable, Hashable {
    case set = 0, delete = 1, append = 2, subtract = 3
    fileprivate var name: String {
      switch self {
      case .set: "SET"
      case .delete: "DELETE"
      case .append: "APPEND"
      case .subtract: "SUBTRACT"
      }
    }
  }
  public struct Change: Sendable, Hashable {
    public var name: String
    public var operation: Operation
    public var value: String?
    public init(_ name: String, _ operation: Operation, _ value: String?) {
      (self.name, self.operation, self.value) = (name, operation, value)
    }
  }
  public struct Resource: Sendable, Hashable {
    public var resource: ConfigResource
    public var changes: [Change]
    public init(_ resource: ConfigResource, _ changes: [Change]) { (self.resource, self.changes) = (resource, changes) }
  }

  public var resources: [Resource]
  public var validateOnly: Bool
  public init(_ resources: [Resource], validateOnly: Bool = false) { (self.resources, self.validateOnly) = (resources, validateOnly) }

  public typealias Response = [AlterConfigsResult]

  public func appliedItems(in response: [AlterConfigsResult]) -> [RequestReceipt.Item] {
    response.filter { $0.error == nil }.map { $0.resource.receiptItem }
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<[AlterConfigsResult]> {
    try decideResources(self.resources.map { ($0.resource, $0.changes) }, state, applied: Set(applied), validateOnly: self.validateOnly) {
      (resource, changes, current) throws(ApiError) in
      try Resource(resource, changes).applied(to: current)
    }
  }
}

extension IncrementalAlterConfigs.Resource {
  /// The resource's configs after the changes. They are not validated.
  public func applied(to current: ConfigValues) throws(ApiError) -> ConfigValues {
    var proposed = current
    var names: Set<String> = []
    for change in self.changes {
      if !names.insert(change.name).inserted { throw ApiError(.invalidRequest, "\(change.name) is changed twice in one request.") }
      proposed[change.name] = try self.newValue(of: change, current)
    }
    return proposed
  }

  private func newValue(of change: IncrementalAlterConfigs.Change, _ current: ConfigValues) throws(ApiError) -> String? {
    if change.operation == .delete { return nil }
    guard let value = change.value else { throw ApiError(.invalidRequest, "\(change.name) needs a value.") }
    if change.operation == .set { return value }
    let definition: ConfigDefinition? =
      switch self.resource.kind {
      case .topic: ConfigRegistry.topicConfig(change.name)
      case .clientMetrics: ConfigRegistry.clientMetricsConfig(change.name)
      case .broker, .brokerLogger, .group: ConfigRegistry.brokerConfig(change.name)
      }
    guard let definition, definition.type == .list else {
      throw ApiError(.invalidConfig, "\(change.operation.name) is not allowed for \(change.name): it is not a list config.")
    }
    var elements = configList(current[change.name] ?? definition.defaultValue ?? "").filter { !$0.isEmpty }
    for element in configList(value) where !element.isEmpty {
      if change.operation == .subtract {
        elements.removeAll { $0 == element }
      } else if !elements.contains(element) {
        elements.append(element)
      }
    }
    return elements.joined(separator: ",")
  }
}

/// Replaces all configs of topics and brokers: what is not named goes back to its default (the API that KIP-339 deprecates).
public struct AlterConfigs: RetriableRequest {
  public struct Resource: Sendable, Hashable {
    public var resource: ConfigResource
    public var configs: [CreateTopics.Topic.Config]
    public init(_ resource: ConfigResource, _ configs: [CreateTopics.Topic.Config]) { (self.resource, self.configs) = (resource, configs) }

    public func values() throws(ApiError) -> ConfigValues {
      var values = ConfigValues()
      for config in self.configs {
        guard let value = config.value else { throw ApiError(.invalidRequest, "\(config.name) needs a value.") }
        if values[config.name] != nil { throw ApiError(.invalidRequest, "\(config.name) is changed twice in one request.") }
        values[config.name] = value
      }
      return values
    }
  }

  public var resources: [Resource]
  public var validateOnly: Bool
  public init(_ resources: [Resource], validateOnly: Bool = false) { (self.resources, self.validateOnly) = (resources, validateOnly) }

  public typealias Response = [AlterConfigsResult]

  public func appliedItems(in response: [AlterConfigsResult]) -> [RequestReceipt.Item] {
    response.filter { $0.error == nil }.map { $0.resource.receiptItem }
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<[AlterConfigsResult]> {
    try decideResources(self.resources.map { ($0.resource, $0.configs) }, state, applied: Set(applied), validateOnly: self.validateOnly) {
      (resource, configs, current) throws(ApiError) in
      RestoredTopicConfigs(current: current).adding(to: try Resource(resource, configs).values())
    }
  }
}

/// What became of one resource.
public struct AlterConfigsResult: Sendable, Hashable {
  public var resource: ConfigResource
  /// Nil: done.
  public var error: ApiError?
}

extension ConfigResource {
  fileprivate var receiptItem: RequestReceipt.Item { .init(name: self.name, number: Int32(self.kind.rawValue)) }
}

/// What both APIs share: `propose` gives what the resource's configs shall be; they are checked, and the difference is written.
private func decideResources<Changes>(
  _ resources: [(ConfigResource, Changes)], _ state: ControllerMachine, applied: Set<RequestReceipt.Item>, validateOnly: Bool,
  propose: (ConfigResource, Changes, ConfigValues) throws(ApiError) -> ConfigValues
) throws(ApiError) -> Decision<[AlterConfigsResult]> {
  var counts: [ConfigResource: Int] = [:]
  for (resource, _) in resources { counts[resource, default: 0] += 1 }
  var records = BoundedRecords()
  var results: [AlterConfigsResult] = []
  var minChanges = MinInSyncReplicasChange()
  var rackCheck = RackConfigCheck(state)
  for (resource, changes) in resources {
    if applied.contains(resource.receiptItem) {
      results.append(AlterConfigsResult(resource: resource, error: nil))
      continue
    }
    do throws(ApiError) {
      if counts[resource]! > 1 { throw ApiError(.invalidRequest, "A resource may appear only once in a request.") }
      try validateName(of: resource)
      let current = state.image.configs(of: resource)
      let asked: ConfigValues = keepingUsedSchemaIDs(try propose(resource, changes, current), current)
      let proposed: ConfigValues = try RestoredTopicConfigs(current: current).settle(asked)
      try validate(proposed, current, of: resource, state)
      try validateExists(resource, state.image)
      try state.checkKafkaAccepts(proposed, of: resource)
      // A rejected change must raise no feature level.
      var levels: [MetadataChange] = []
      if resource.kind == .topic {
        levels += try state.tieringRecords(topic: resource.name, proposed: proposed, current: current)
        levels += try TopicFeatures.records(for: proposed, on: state)
      }
      try records.append(contentsOf: levels + (try rackCheck.accept(proposed, of: resource)))
      minChanges.note(resource, current, proposed)
      for pair in current.pairs where proposed[pair.name] == nil {
        try records.append(.config(resource, name: pair.name, value: nil))
      }
      for pair in proposed.pairs where current[pair.name] != pair.value {
        try records.append(.config(resource, name: pair.name, value: pair.value))
      }
      results.append(AlterConfigsResult(resource: resource, error: nil))
    } catch {
      if error == BoundedRecords.tooMany { throw error }
      results.append(AlterConfigsResult(resource: resource, error: error))
    }
  }
  if validateOnly { return Decision([], results) }
  // Whoever is eligible no longer must be known not to be before anybody may commit by the new minimum.
  let sweep = PartitionSweep(minChanges.candidates(on: state), closing: records.records) { [minChanges] in
    minChanges.records(for: $0, on: $1)
  }
  return Decision(preparedBy: sweep, results, on: state)
}

/// Brokers send these notes concurrently, so an older one can arrive last. It must not free IDs that a newer one covers.
private func keepingUsedSchemaIDs(_ proposed: ConfigValues, _ current: ConfigValues) -> ConfigValues {
  let name: String = Keys.cluster.usedSchemaIDs.name
  func id(in values: ConfigValues) -> Int? { values[name]?.split(separator: ":").last.flatMap { Int($0) } }
  guard let old = id(in: current), let new = id(in: proposed), new < old else { return proposed }
  var kept: ConfigValues = proposed
  kept[name] = current[name]
  return kept
}

private func validateExists(_ resource: ConfigResource, _ image: MetadataImage) throws(ApiError) {
  if resource.kind == .topic, image.topicID(resource.name) == nil {
    throw ApiError(.unknownTopicOrPartition, "Topic '\(resource.name)' does not exist.")
  }
  if resource.kind == .broker, let id = Int32(resource.name), image.broker(NodeID(id)) == nil, image.controller(NodeID(id)) == nil {
    throw ApiError(.brokerIdNotRegistered, "Broker \(id) is not registered.")
  }
}

private func validateName(of resource: ConfigResource) throws(ApiError) {
  switch resource.kind {
  case .topic:
    if resource.name.isEmpty {
      throw ApiError(.invalidRequest, "A topic name is required. Set defaults for all topics in the broker config.")
    }
    if let problem = TopicName.problem(with: resource.name) { throw ApiError(.invalidTopicException, "Topic name is invalid: \(problem)") }
  case .broker:
    if resource.name.isEmpty { return }
    guard let id = Int32(resource.name), id >= 0, String(id) == resource.name else {
      throw ApiError(.invalidRequest, "The broker id must be a decimal integer of at least 0, not \(resource.name).")
    }
  case .group:
    // Whether there is one only its coordinator knows, and configs may be set before.
    if resource.name.isEmpty {
      throw ApiError(.invalidRequest, "A group id is required. Set defaults for all groups in the broker config.")
    }
  case .clientMetrics: if resource.name.isEmpty { throw ApiError(.invalidRequest, "A subscription name is required.") }
  case .brokerLogger:
    throw ApiError(.invalidRequest, "Configs of resource type \(resource.kind.displayName) are not supported by this version.")
  }
}

private func validate(
  _ proposed: ConfigValues, _ current: ConfigValues, of resource: ConfigResource, _ state: ControllerMachine
) throws(ApiError) {
  switch resource.kind {
  case .topic:
    do throws(ConfigError) { return try TopicConfig.validate(proposed, over: state.topicDefaults(), existing: current) } catch {
      throw ApiError(.invalidConfig, error.description)
    }
  case .group:
    // Share and streams configs that Kafka stored must not block other changes.
    var checked = proposed
    for pair in current.pairs where !pair.name.hasPrefix("consumer.") && proposed[pair.name] == pair.value { checked[pair.name] = nil }
    do throws(ConfigError) { return try GroupOverrides.validate(checked, over: state.layers) } catch {
      throw ApiError(.invalidConfig, error.description)
    }
  case .clientMetrics:
    _ = try ClientSubscription(proposed)
    return
  case .broker, .brokerLogger: break
  }
  // With an ELR every node must mean the same by it (Kafka answers these two with INVALID_CONFIG).
  let minimum = ControllerConfig.minInSyncReplicas
  if state.keepsEligible && current[minimum] != proposed[minimum] {
    if resource != .defaultBroker {
      throw ApiError(.invalidConfig, "\(minimum) cannot be set per broker while ELR is enabled; set it for the cluster or a topic.")
    }
    if proposed[minimum] == nil { throw ApiError(.invalidConfig, "The cluster's \(minimum) cannot be removed while ELR is enabled.") }
  }
  let isPerBroker = resource != .defaultBroker
  do throws(ConfigError) {
    try DynamicBrokerConfig.check(proposed, replacing: current, isPerBroker: isPerBroker)
    var layers = state.layers(nodeConfigs: [:])
    layers.dynamicDefault = DynamicBrokerConfig.usable(isPerBroker ? layers.dynamicDefault : proposed, isPerBroker: false)
    if isPerBroker { layers.dynamicBroker = DynamicBrokerConfig.usable(proposed, isPerBroker: true) }
    let (defaults, policy) = (try layers.topicDefaults(), Keys.log.cleanupPolicy.name)
    if proposed[policy] != current[policy] { try state.checkTieredTopics(under: defaults) }
  } catch {
    // Kafka answers a bad value of a broker config with INVALID_REQUEST, where a topic's gives INVALID_CONFIG.
    throw ApiError(.invalidRequest, error.description)
  }
}
