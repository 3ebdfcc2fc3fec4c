import AccessControl
import Base
import ConfigCore
import Model

/// Creates the copy of a source topic, or gives it the source's new partitions and changed configs.
public struct FollowSourceTopic: ControllerRequest {
  public typealias Response = Void

  private let mirror: String
  private let name: String
  public var sourceTopicID: KafkaUUID = .zero
  public var partitionCount: Int32 = 1
  public var replicationFactor: Int16 = -1
  public var configs: ConfigValues = [:]
  /// Those of `configs` that would delete records which the topic keeps. A reversal does not apply them.
  public var shorteningConfigs: [String] = []

  public init(mirror: String, name: String) { (self.mirror, self.name) = (mirror, name) }

  public func schedule(on state: ControllerMachine) -> RequestSchedule {
    RequestSchedule(size: Int(self.partitionCount) + RequestSchedule.resourceWeight)
  }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    let link: MirrorLink = try state.image.mirrors.link(named: self.mirror)
    let settings: MirrorSettings = try MirrorSettings(link.configs)
    var records: BoundedRecords = BoundedRecords()
    if settings.isPaused { return Decision([], ()) }
    if let topic = state.image.topic(self.name) {
      guard var mirrored = state.image.mirrors[topic.id], mirrored.linkID == link.id, mirrored.state == .copying else {
        return Decision([], ())
      }
      if self.partitionCount > topic.partitions.count {
        var request: CreatePartitions = CreatePartitions([.init(self.name, count: self.partitionCount)])
        request.followsSource = true
        let decision: Decision<[CreatePartitions.TopicResult]> = try request.decide(on: state, nextOffset: nextOffset)
        if let error = decision.response.first?.error { throw error }
        return decision.responding(())
      }
      if mirrored.sourceConfigs == self.configs { return Decision([], ()) }
      if mirrored.isReversed, mirrored.sourceConfigs.isEmpty {
        for pair in state.image.configs(of: .topic(self.name)).pairs where !CarriedConfigs.isLocal(pair.name) {
          mirrored.sourceConfigs[pair.name] = pair.value
        }
        for name in self.shorteningConfigs { mirrored.sourceConfigs[name] = self.configs[name] }
      }
      var decision: Decision<Void> = try self.configChange(since: mirrored.sourceConfigs, state, nextOffset)
      mirrored.sourceConfigs = self.configs
      decision.close(with: .mirror(.topic(mirrored)))
      return decision
    } else if settings.includes(topic: self.name), !link.deletedTopics.contains(self.sourceTopicID) {
      let topic: CreateTopics.Topic = .init(
        self.name, numPartitions: self.partitionCount, replicationFactor: self.replicationFactor,
        configs: ConfigOverrides.applied(self.configs).pairs.map { .init(name: $0.name, value: $0.value) })
      let decision: Decision<[CreateTopics.TopicResult]> = try CreateTopics([topic]).decide(on: state, nextOffset: nextOffset)
      var mirrored: MirroredTopic = MirroredTopic(
        topicID: try decision.response[0].outcome.get().topicID, linkID: link.id, sourceTopicID: self.sourceTopicID)
      mirrored.sourceConfigs = self.configs
      try records.append(contentsOf: decision.records + [.mirror(.topic(mirrored))])
    }
    return Decision(records.records, ())
  }

  private func configChange(since old: ConfigValues, _ state: ControllerMachine, _ offset: Offset) throws(ApiError) -> Decision<Void> {
    var changes: [IncrementalAlterConfigs.Change] = []
    let (old, new): (ConfigValues, ConfigValues) = (ConfigOverrides.applied(old), ConfigOverrides.applied(self.configs))
    for pair in old.pairs where new[pair.name] == nil { changes.append(.init(pair.name, .delete, nil)) }
    for pair in new.pairs where old[pair.name] != pair.value { changes.append(.init(pair.name, .set, pair.value)) }
    let request: IncrementalAlterConfigs = IncrementalAlterConfigs([.init(.topic(self.name), changes)])
    let decision: Decision<[AlterConfigsResult]> = try request.decide(on: state, nextOffset: offset)
    if let error = decision.response.first?.error { throw error }
    return decision.responding(())
  }
}

/// Adds ACLs of the source, and removes copied ones that it no longer has. The cluster's own ACLs are never removed.
public struct FollowSourceAcls: ControllerRequest {
  public typealias Response = Void

  private let mirror: String
  private let added: [AclBinding]
  private let removed: [KafkaUUID]

  public init(mirror: String, added: [AclBinding], removed: [KafkaUUID]) {
    (self.mirror, self.added, self.removed) = (mirror, added, removed)
  }

  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(size: self.added.count + self.removed.count) }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    let link: MirrorLink = try state.image.mirrors.link(named: self.mirror)
    // A topic may have been promoted since the broker planned this.
    let scope: MirrorScope = MirrorScope(link, try MirrorSettings(link.configs), state.image, mutant: state.mutant)
    guard (self.added + self.removed.compactMap { state.image.acls[$0] }).allSatisfy({ scope.follows($0.pattern) }) else {
      return Decision([], ())
    }
    let creation: Decision<[ApiError?]> = try CreateAcls(self.added.map { .success($0) }).decide(on: state, nextOffset: nextOffset)
    // Without one DENY, the other rules could allow too much.
    for case let error? in creation.response { throw error }
    var changes: [SecurityChange] = []
    for case .security(.acl(let id, let binding)) in creation.records {
      let marked: KafkaUUID = KafkaUUID(high: link.id.high, low: id.low)
      if state.image.acls[marked] == nil { changes.append(.acl(id: marked, binding)) }
    }
    for id in Set(self.removed).sorted() where id.high == link.id.high && state.image.acls[id] != nil { changes.append(.removeAcl(id: id)) }
    return try state.securityDecision(changes, ())
  }
}

/// Applies the changes of the source's group configs and quotas. The response has an error or nil for each.
public struct FollowSourceSettings: ControllerRequest {
  public typealias Response = [ApiError?]

  private let mirror: String
  private let changes: [(key: ClientSetting, value: String?)]

  public init(mirror: String, changes: [(key: ClientSetting, value: String?)]) { (self.mirror, self.changes) = (mirror, changes) }

  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(size: self.changes.count) }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Response> {
    var link: MirrorLink = try state.image.mirrors.link(named: self.mirror)
    let scope: MirrorScope = MirrorScope(link, try MirrorSettings(link.configs), state.image)
    let own: [ClientSetting: String] = state.image.clientSettings
    var (records, errors): (BoundedRecords, Response) = (BoundedRecords(), self.changes.map { _ in nil })
    for (index, (key, value)) in self.changes.enumerated() where scope.follows(key) && link.sourceSettings[key] != value {
      do throws(ApiError) {
        if link.sourceSettings[key] != nil || own[key] == nil {
          try records.append(contentsOf: try Self.records(key, value, state, nextOffset))
        }
        link.sourceSettings[key] = value
      } catch { errors[index] = error }
    }
    guard link.fitsIntoRecord else { throw ApiError(.policyViolation, "There are too many for one mirror. Narrow --groups.") }
    return Decision(link == scope.link ? [] : records.records + [.mirror(.link(link))], errors)
  }

  private static func records(
    _ key: ClientSetting, _ value: String?, _ state: ControllerMachine, _ offset: Offset
  ) throws(ApiError) -> [MetadataChange] {
    switch key.subject {
    case .group(let name):
      let request: IncrementalAlterConfigs = .init([
        .init(ConfigResource(.group, name.text), [.init(key.name, value == nil ? .delete : .set, value)])
      ])
      let decision: Decision<[AlterConfigsResult]> = try request.decide(on: state, nextOffset: offset)
      if let error = decision.response.first?.error { throw error }
      return decision.records
    case .quota(let entity):
      let request: AlterClientQuotas = .init([.init(entity: entity.components, operations: [(key.name, value.flatMap { Double($0) })])])
      let decision: Decision<[ApiError?]> = try request.decide(on: state, nextOffset: offset)
      for case let error? in decision.response { throw error }
      return decision.records
    }
  }
}
