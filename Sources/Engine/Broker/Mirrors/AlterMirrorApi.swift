import AccessControl
import ConfigCore
import Environment
import Metadata
import Mirrors
import Model
import Peers
import Wire

/// AlterMirror on the controller.
final class AlterMirrorApi: Sendable {
  private typealias Reply = @Sendable (Result<[ApiError?], ApiError>) -> Void

  private let node: NodeContext
  private let decisions: ControllerDecisions

  init(node: NodeContext, decisions: ControllerDecisions) { (self.node, self.decisions) = (node, decisions) }

  func handle(_ context: RequestContext, _ request: AlterMirrorRequest) {
    let reply: Reply = { result in
      do throws(ApiError) {
        context.respond(AlterMirrorResponse(topicErrors: try result.get().map { $0.map { $0.message ?? "\($0.code)" } ?? "" }))
      } catch { context.reject(request, error) }
    }
    do { try self.decide(context, request, reply) } catch { reply(.failure(error)) }
  }

  private func decide(_ context: RequestContext, _ request: AlterMirrorRequest, _ reply: @escaping Reply) throws(ApiError) {
    let operation: MirrorOperation? = MirrorOperation(rawValue: request.operation)
    let needed: AclOperation = operation?.isFromBroker == true ? .clusterAction : .alter
    guard context.allows(needed, .cluster, AclResourceType.clusterName) else { throw .denied(needed, .cluster) }
    if self.node.authorization.authorizer == nil, request.configs.contains(.init(name: MirrorSettings.Key.acls.rawValue, value: "true")) {
      throw ApiError(.securityDisabled, "This cluster has no authorizer, so copied ACLs would have no effect.")
    }
    let timeout: Int32 = self.decisions.controlTimeoutMs
    func change(link operation: AlterMirror.Operation) {
      self.decisions.decideOnce(request.linkChange(operation), for: context, timeoutMs: timeout) { reply($0.map { [] }) }
    }
    func change(topics operation: ChangeMirroredTopics.Operation) {
      self.decisions.decideOnce(request.topicChange(operation), for: context, timeoutMs: timeout, answer: reply)
    }
    switch operation {
    case nil, .preview: throw ApiError(.invalidRequest, "Unknown mirror operation \(request.operation).")
    case .create: change(link: .create)
    case .alter: change(link: .alter)
    case .delete: change(link: .delete)
    case .promote: change(topics: .promote)
    case .reverse: change(topics: .reverse)
    case .resync, .dropMarkers: change(topics: .resync)
    case .reportCopying: change(topics: .report(.copying))
    case .reportPromoting: change(topics: .report(.promoting))
    case .reportCaughtUp: change(topics: .reportCaughtUp)
    case .followTopics: self.follow(context, request, reply)
    case .followSettings:
      let changes: [(ClientSetting, String?)] = try request.settings.map { setting throws(ApiError) in
        guard let key = ClientSetting(path: setting.path) else { throw ApiError(.invalidRequest, "A setting's path is invalid.") }
        return (key, setting.value)
      }
      self.decisions.decide(FollowSourceSettings(mirror: request.name, changes: changes), for: context, timeoutMs: timeout) { reply($0) }
    case .followAcls:
      let added: [AclBinding] = try request.addedAcls.map { acl throws(ApiError) in
        try AclBinding(
          resourceType: acl.resourceType, name: acl.resourceName, patternType: acl.patternType, principal: acl.principal, host: acl.host,
          operation: acl.operation, permission: acl.permissionType)
      }
      let change: FollowSourceAcls = FollowSourceAcls(mirror: request.name, added: added, removed: request.removedAcls)
      self.decisions.decide(change, for: context, timeoutMs: timeout) { reply($0.map { [] }) }
    }
  }

  /// Each topic is a decision of its own, so that no number of them is too large for one batch.
  private func follow(_ context: RequestContext, _ request: AlterMirrorRequest, _ reply: @escaping Reply) {
    let errors: ResponseCollector<ApiError?> = ResponseCollector(count: request.topics.count) { errors in
      reply(errors.contains { $0?.code == .notController } ? .failure(ApiError(.notController)) : .success(errors))
    }
    for (index, topic) in request.topics.enumerated() {
      var change: FollowSourceTopic = FollowSourceTopic(mirror: request.name, name: topic.name)
      (change.sourceTopicID, change.partitionCount, change.replicationFactor) = (
        topic.sourceTopicId, topic.partitionCount, topic.replicationFactor
      )
      for config in topic.configs { change.configs[config.name] = config.value }
      change.shorteningConfigs = topic.shorteningConfigs
      self.decisions.decide(change, for: context, timeoutMs: self.decisions.controlTimeoutMs) { result in
        if case .failure(let error) = result { errors.note(error, at: index) } else { errors.note(nil, at: index) }
      }
    }
  }
}
