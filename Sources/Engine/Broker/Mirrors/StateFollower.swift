import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Mirroring
import Mirrors
import Model
import Peers
import Wire

/// The part of a round that goes through each kind of `ApplicationState`: it copies what no partition or coordinator does, and finds
/// what is not carried.
struct StateFollower: Sendable {
  private struct Finding: Sendable {
    var gaps: [StateGap] = []
    var change: AlterMirrorRequest?
    /// The same in words.
    var changes: [String] = []
    /// A source broker did not list its groups. `GroupFollower` reports that if it lasts.
    var isPartial: Bool = false
  }

  private typealias Reply = MirrorSource.Reply<Finding>

  let round: TopicFollower
  /// They cannot be promoted while something changes.
  let topics: [String]
  var isPreview: Bool = false

  private var image: MetadataImage { self.round.context.image }

  func run(_ outcome: TopicFollower.Outcome, _ done: @escaping TopicFollower.Done) {
    let mutant: ControllerMutant? = self.round.context.node.environment.mutantName.flatMap { ControllerMutant(rawValue: $0) }
    var scope: MirrorScope = MirrorScope(self.round.link, self.round.settings, self.image, mutant: mutant)
    if self.isPreview { scope.addCopies(self.topics) }
    self.follow(ApplicationState.allCases[...], scope, outcome, done)
  }

  private func follow(
    _ kinds: ArraySlice<ApplicationState>, _ scope: MirrorScope, _ before: TopicFollower.Outcome, _ done: @escaping TopicFollower.Done
  ) {
    guard let kind = kinds.first else { return done(before) }
    self.examine(kind, scope) { result in
      var (outcome, finding): (TopicFollower.Outcome, Finding) = (before, (try? result.get()) ?? Finding())
      if case .failure(let fault) = result, fault.isUnsupported {
        finding.gaps = [StateGap(kind, "not known: the source has no API for them")]
      } else if case .failure(let fault) = result {
        if fault.kind.isTransient || kind == .acls && scope.settings.copiesAcls {
          outcome.problems.append("Cannot read the source's \(kind == .acls ? "ACLs" : kind.rawValue): \(fault)")
        }
        if fault.kind.isTransient {
          (outcome.unsettled, outcome.gaps) = (self.topics, nil)
          return done(outcome)
        }
        finding.gaps = [StateGap(kind, "not known: \(fault)")]
      }
      outcome.gaps? += finding.gaps
      if kind == .acls, let rights = self.round.cluster.product.hiddenRights { outcome.gaps?.append(StateGap(kind, rights)) }
      if self.isPreview { outcome.previewed += finding.changes.map { StateGap(kind, $0) } }
      if finding.isPartial { outcome.unsettled = self.topics }
      guard let change = finding.change, !self.isPreview else { return self.follow(kinds.dropFirst(), scope, outcome, done) }
      self.round.context.askController(change) { [outcome] errors in
        var outcome: TopicFollower.Outcome = outcome
        if errors.isEmpty { outcome.unsettled = self.topics }
        if kind == .acls { outcome.problems += errors }
        outcome.gaps? += errors.prefix(5).map { StateGap(kind, $0) }
        self.round.source.run { [outcome] in self.follow(kinds.dropFirst(), scope, outcome, done) }
      }
    }
  }

  private func examine(_ kind: ApplicationState, _ scope: MirrorScope, _ reply: @escaping Reply) {
    switch kind {
    // `PartitionCopier`, `GroupFollower` and `TopicFollower` copy these.
    case .producers, .transactions, .consumerOffsets, .shareState, .topicConfigs: reply(.success(Finding()))
    case .records:
      let doubtful: [String] = self.topics.filter { name in
        self.image.topicID(name).flatMap { self.image.mirrors[$0] }?.partitions.contains { $0.evidence.gapOffset != .unknown } == true
      }
      reply(.success(Finding(gaps: doubtful.map { StateGap(kind, "may lack tombstones; see `apus mirror resync`", topic: $0) })))
    case .schemas:
      let isCopied: Bool =
        self.image.topicID(TopicName.schemas).flatMap { self.image.mirrors[$0] } != nil
        || self.isPreview && self.topics.contains(TopicName.schemas)
      if self.round.cluster.product == .confluentCloud {
        return reply(.success(Finding(gaps: [StateGap(kind, "not known: Confluent Cloud keeps its registry outside the cluster")])))
      }
      let gap: StateGap = StateGap(kind, "\(TopicName.schemas) is not copied, so a registry here cannot decode the records")
      reply(.success(Finding(gaps: isCopied || self.round.cluster.topics[TopicName.schemas] == nil ? [] : [gap])))
    case .acls: self.examineAcls(scope, reply)
    case .users: self.examineUsers(reply)
    case .quotas: self.examineQuotas(scope, reply)
    case .groupConfigs: self.listGroups(scope, reply)
    }
  }

  private static func fault(_ code: ErrorCode, needs right: String) -> MirrorFault {
    let isDenied: Bool = code == .clusterAuthorizationFailed
    var fault: MirrorFault = MirrorFault(.notAuthorized, isDenied ? "the mirror's user lacks \(right) on the source cluster" : "\(code)")
    fault.isUnsupported = code == .unsupportedVersion
    return fault
  }

  private func examineAcls(_ scope: MirrorScope, _ reply: @escaping Reply) {
    let everything: DescribeAclsRequest = .init(
      resourceTypeFilter: 1, resourceNameFilter: nil, patternTypeFilter: 1, principalFilter: nil, hostFilter: nil, operation: 1,
      permissionType: 1)
    self.round.source.call(everything, to: self.round.node) { result in
      reply(result.flatMap { self.finding($0, scope) })
    }
  }

  /// Leaves out the resource types that other products have added.
  private func finding(_ response: DescribeAclsResponse, _ scope: MirrorScope) -> Result<Finding, MirrorFault> {
    if response.errorCode == .securityDisabled, !scope.settings.copiesAcls { return .success(Finding()) }
    if response.errorCode != .none { return .failure(Self.fault(response.errorCode, needs: "DESCRIBE")) }
    var acls: [AclBinding] = []
    for resource in response.resources where AclResourceType(rawValue: resource.resourceType) != nil {
      do {
        acls += try resource.acls.map {
          try AclBinding(
            resourceType: resource.resourceType, name: resource.resourceName, patternType: resource.patternType, principal: $0.principal,
            host: $0.host, operation: $0.operation, permission: $0.permissionType)
        }
      } catch { return .failure(MirrorFault(.invalidRecords, "\(error)")) }
    }
    let plan: AclPlan = AclPlan(scope, source: acls, of: self.round.cluster.product, image: self.image)
    let others: [String] = response.resources.filter { AclResourceType(rawValue: $0.resourceType) == nil }.map { $0.resourceName }
    let gaps: [StateGap] =
      plan.gaps + (others.isEmpty ? [] : [StateGap(.acls, "Apus lacks the resource type of \(TopicPlan.list(others))")])
    var request: AlterMirrorRequest = AlterMirrorRequest(.followAcls, scope.link.name)
    request.removedAcls = plan.removed
    request.addedAcls = plan.added.map {
      .init(
        resourceType: $0.pattern.resourceType.rawValue, resourceName: $0.pattern.name, patternType: $0.pattern.patternType.rawValue,
        principal: $0.principal.description, host: $0.host, operation: $0.operation.rawValue, permissionType: $0.permission.rawValue)
    }
    return .success(
      Finding(gaps: gaps, change: plan.added.isEmpty && plan.removed.isEmpty ? nil : request, changes: plan.added.map { "\($0)" }))
  }

  private func examineUsers(_ reply: @escaping Reply) {
    self.round.source.call(DescribeUserScramCredentialsRequest(users: nil), to: self.round.node) { result in
      let response: DescribeUserScramCredentialsResponse
      do throws(MirrorFault) { response = try result.get() } catch { return reply(.failure(error)) }
      if response.errorCode != .none { return reply(.failure(Self.fault(response.errorCode, needs: "DESCRIBE"))) }
      let own: ScramCredentials = self.image.scramCredentials
      let missing: [String] = response.results.filter { user in
        user.credentialInfos.contains { ScramMechanism(rawValue: $0.mechanism).flatMap { own[user.user, $0] } == nil }
      }.map { $0.user }
      let gap: StateGap = StateGap(.users, "create these here, with the same SCRAM mechanisms: \(TopicPlan.list(missing.ordered()))")
      reply(.success(Finding(gaps: missing.isEmpty ? [] : [gap])))
    }
  }

  // MARK: - Quotas and group configs

  private func finding(_ plan: SettingPlan, gaps: [StateGap] = []) -> Finding {
    var request: AlterMirrorRequest = AlterMirrorRequest(.followSettings, self.round.link.name)
    request.settings = plan.changes.map { .init(path: $0.key.path, value: $0.value) }
    return Finding(gaps: plan.gaps + gaps, change: plan.changes.isEmpty ? nil : request, changes: plan.changes.map { "\($0.key)" })
  }

  private func examineQuotas(_ scope: MirrorScope, _ reply: @escaping Reply) {
    self.round.source.call(DescribeClientQuotasRequest(), to: self.round.node) { result in
      let response: DescribeClientQuotasResponse
      do throws(MirrorFault) { response = try result.get() } catch { return reply(.failure(error)) }
      if response.errorCode != .none { return reply(.failure(Self.fault(response.errorCode, needs: "DESCRIBE_CONFIGS"))) }
      var (quotas, others): ([ClientSetting: String], [String]) = ([:], [])
      for entry in response.entries ?? [] {
        do throws(ApiError) {
          let entity: QuotaEntity = try QuotaEntity(components: entry.entity.map { ($0.entityType, $0.entityName) })
          for each in entry.values { quotas[ClientSetting(.quota(entity), name: each.key)] = "\(each.value)" }
        } catch { others.append(entry.entity.map { "\($0.entityType)=\($0.entityName ?? "<default>")" }.joined(separator: " ")) }
      }
      let gaps: [StateGap] = others.isEmpty ? [] : [StateGap(.quotas, "Apus has no quotas for \(TopicPlan.list(others))")]
      reply(.success(self.finding(SettingPlan(.quotas, scope, source: quotas, image: self.image), gaps: gaps)))
    }
  }

  /// Configs can be set before their group exists. Only Kafka 4.1 and later list those, and classic groups have none.
  private func listGroups(_ scope: MirrorScope, _ reply: @escaping Reply) {
    let (source, brokers): (MirrorSource, [NodeID]) = (self.round.source, self.round.cluster.brokers)
    let lists: ResponseCollector<[String]?> = ResponseCollector(count: brokers.count + 1) { lists in
      var names: Set<ExactName> = Set(lists.flatMap { $0 ?? [] }.map { ExactName($0) })
      // In any order.
      for case .group(let name) in scope.link.sourceSettings.keys.map({ $0.subject }) { names.insert(name) }
      self.examine(groups: names.ordered().map { $0.text }.filter(scope.settings.includes(group:))[...], [:], unread: [], scope) { result in
        reply(result.map { Finding(gaps: $0.gaps, change: $0.change, changes: $0.changes, isPartial: lists.contains(nil)) })
      }
    }
    for (index, node) in brokers.enumerated() {
      source.call(ListGroupsRequest(), to: node) { result in
        guard let response = try? result.get(), response.errorCode == .none else { return lists.note(nil, at: index) }
        lists.note(response.groups.filter { !["", "classic"].contains($0.groupType.lowercased()) }.map { $0.groupId }, at: index)
      }
    }
    source.call(ListConfigResourcesRequest(), to: self.round.node) { result in
      if case .failure(let fault) = result, !fault.isUnsupported { return lists.note(nil, at: brokers.count) }
      let resources: [ListConfigResourcesResponse.ConfigResource] = (try? result.get())?.configResources ?? []
      lists.note(resources.filter { $0.resourceType == ConfigResource.Kind.group.rawValue }.map { $0.resourceName }, at: brokers.count)
    }
  }

  private func examine(
    groups: ArraySlice<String>, _ configs: [ClientSetting: String], unread: [String], _ scope: MirrorScope, _ reply: @escaping Reply
  ) {
    if groups.isEmpty {
      let plan: SettingPlan = SettingPlan(
        .groupConfigs, scope, source: configs, unread: Set(unread.map { .group(ExactName($0)) }), image: self.image)
      let gap: StateGap = StateGap(.groupConfigs, "not known: the mirror's user needs DESCRIBE_CONFIGS on \(TopicPlan.list(unread))")
      return reply(.success(self.finding(plan, gaps: unread.isEmpty ? [] : [gap])))
    }
    let kind: Int8 = ConfigResource.Kind.group.rawValue
    let request: DescribeConfigsRequest = .init(
      resources: groups.prefix(200).map { .init(resourceType: kind, resourceName: $0, configurationKeys: nil) })
    self.round.source.call(request, to: self.round.node) { result in
      var (configs, unread): ([ClientSetting: String], [String]) = (configs, unread)
      do throws(MirrorFault) {
        for group in try result.get().results {
          if group.errorCode != .none { unread.append(group.resourceName) }
          for config in group.configs where config.configSource == ConfigSource.dynamicGroup.rawValue {
            configs[ClientSetting(.group(ExactName(group.resourceName)), name: config.name)] = config.value
          }
        }
      } catch { return reply(.failure(error)) }
      self.examine(groups: groups.dropFirst(200), configs, unread: unread, scope, reply)
    }
  }
}
