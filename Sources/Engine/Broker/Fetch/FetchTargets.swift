import AccessControl
import Environment
import Model

/// Finds the partitions that a consumer's fetch asks for, as far as it may read them.
struct FetchTargets: Sendable {
  let node: NodeContext
  let cache: MetadataCache

  func resolve(_ interests: [FetchInterest], _ context: RequestContext, isIncremental: Bool) -> [FetchTarget] {
    if interests.isEmpty { return [] }
    let isTrusted: Bool = Self.access(of: context) == nil || isIncremental && self.node.environment.makes(.trustsFetchSession)
    let catalog: Catalog = self.cache.catalog
    var (reference, topic, error): (TopicReference?, HostedTopic?, ErrorCode) = (nil, nil, .none)
    return interests.indices.map { index in
      var interest: FetchInterest = interests[index]
      if !isIncremental { interest.slot = index }
      if interest.topic != reference {
        let isAllowed: Bool = isTrusted || context.allows(.read, interest.topic, in: catalog)
        reference = interest.topic
        topic = isAllowed ? catalog.topic(interest.topic) : nil
        error = isAllowed ? Catalog.unknownTopicCode(interest.topic) : .topicAuthorizationFailed
      }
      return FetchTarget(interest: interest, partition: topic?.partition(interest.partition) ?? .failure(.init(code: error)))
    }
  }

  /// Nil if topic ACLs do not apply to the request.
  static func access(of context: RequestContext) -> RequestAccess? { context.isFromBroker(for: "repair") ? nil : context.access }
}
