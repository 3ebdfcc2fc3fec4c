import AccessControl
import Auditing
import ConfigCore
import Environment
import Metadata
import Model
import Synchronization
import Wire

/// Has the controller create topics with this broker's settings: automatic ones, and the internal ones.
final class TopicCreator: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let controllerClient: ControllerClient
  private let forwarding: ForwardingManager
  /// Topics whose rejection was logged.
  private let logged = Mutex(ToldOnce<String>())

  init(node: NodeContext, cache: MetadataCache, controllerClient: ControllerClient, forwarding: ForwardingManager) {
    self.node = node
    self.cache = cache
    self.controllerClient = controllerClient
    self.forwarding = forwarding
  }

  /// Forwards a request for an internal topic with this broker's settings. Returns false, without responding, for any other request.
  func intercept(_ context: RequestContext, _ request: CreateTopicsRequest) -> Bool {
    guard let completed = TopicCreationDefaults(config: self.node.config, staticConfig: self.node.staticConfig).completing(request) else {
      return false
    }
    self.forwarding.forward(request, context, frame: context.frame(for: completed), timeoutMs: request.timeoutMs)
    return true
  }

  /// Runs `body` once the topic is there, or with the reason why it cannot be made.
  func with(_ topic: InternalTopic, _ body: @escaping @Sendable (ApiError?) -> Void) {
    let name = topic.rawValue
    if self.cache.catalog.image.topicID(name) != nil { return body(nil) }
    self.createTopics([name]) { body($0[name]) }
  }

  func createDeadLetterTopic(_ name: String, _ done: @escaping @Sendable (ApiError?) -> Void) {
    self.createTopics([name], configs: [.init(name: Keys.topic.errorsDeadletterqueueGroupEnable.name, value: "true")]) { done($0[name]) }
  }

  /// Creates topics that a client asked for by name, with the broker's defaults. `answer` gets the names that could not be created and why.
  func createTopicsAutomatically(
    _ names: [String], for context: RequestContext, answer: @escaping @Sendable ([String: ErrorCode]) -> Void
  ) {
    let allowed = context.hasClusterPermission(.create) ? names : names.filter { context.allows(.create, .topic, $0) }
    // With an authorizer the request is forwarded as the client, and the controller charges the quota.
    let admitted = context.access == nil ? self.node.quotas.admitAutomaticTopics(allowed, context, node: self.node) : allowed
    var rejected: [String: ErrorCode] = [:]
    for name in names { rejected[name] = .topicAuthorizationFailed }
    for name in allowed { rejected[name] = .leaderNotAvailable }
    for name in admitted { rejected[name] = nil }
    if self.node.audit != nil {
      for name in names where rejected[name] == .topicAuthorizationFailed { self.audit(name, .topicAuthorizationFailed, context) }
    }
    if admitted.isEmpty { return answer(rejected) }
    self.createTopics(admitted, as: context.access == nil ? nil : context) { [rejected] problems in
      for name in admitted { self.audit(name, problems[name]?.code ?? .none, context) }
      // The client asks again where nobody has decided; the topic may be there by then.
      let codes = problems.mapValues { $0.code == .requestTimedOut || $0.code == .throttlingQuotaExceeded ? .leaderNotAvailable : $0.code }
      answer(codes.merging(rejected) { $1 })
    }
  }

  private func audit(_ topic: String, _ code: ErrorCode, _ context: RequestContext) {
    self.node.audit?.record(
      .changes, by: AuditClient(context.client, clientID: context.clientID), AuditEvent("AutoCreateTopic", "topic", topic, code))
  }

  /// Creates topics that this broker itself needs, or its client. `answer` gets the names of those that are not there after it, and why.
  private func createTopics(
    _ names: [String], as client: RequestContext? = nil, configs: [CreateTopicsRequest.CreatableTopicConfig] = [],
    answer: @escaping @Sendable ([String: ApiError]) -> Void
  ) {
    let (defaults, image) = (
      TopicCreationDefaults(config: self.node.config, staticConfig: self.node.staticConfig), self.cache.catalog.image
    )
    let topics = names.map { name in
      var topic = defaults.automatic(name, in: image)
      topic.configs += configs
      return topic
    }
    self.send(
      CreateTopicsRequest(topics: topics, timeoutMs: Self.autoCreationTimeoutMs), as: client,
      answer: { result in
        var problems: [String: ApiError] = [:]
        switch result {
        case .success(let response):
          // Somebody else made it meanwhile: it is there, and that is what was asked for.
          for topic in response.topics where topic.errorCode != .none && topic.errorCode != .topicAlreadyExists {
            problems[topic.name] = ApiError(topic.errorCode, topic.errorMessage)
            // Clients retry COORDINATOR_NOT_AVAILABLE silently, so the log must name the cause.
            if TopicName.isInternal(topic.name), self.logged.withLock({ $0.isNews(topic.name, now: self.node.environment.now()) }) {
              self.node.events.record(.configWarning("cannot create an internal topic: \(topic.errorMessage ?? "\(topic.errorCode)")"))
            }
          }
        case .failure(let error): for topic in topics { problems[topic.name] = error }
        }
        answer(problems)
      })
  }

  /// The controller authorizes the request as `client`, or as this broker if that is nil.
  private func send(
    _ request: CreateTopicsRequest, as client: RequestContext?,
    answer: @escaping @Sendable (Result<CreateTopicsResponse, ApiError>) -> Void
  ) {
    let timeout = Duration.milliseconds(Int64(request.timeoutMs))
    guard let context = client else {
      return self.controllerClient.askController(
        request, timeout: timeout, isUndecided: { $0.topics.contains { $0.errorCode == .notController } }, answer: answer)
    }
    let version = CreateTopicsRequest.supportedVersions.upperBound
    let header = RequestHeader(.createTopics, version: version, correlationId: 0, clientId: context.clientID)
    self.forwarding.forward(part: request, of: context.with(header: header), timeout: timeout, answer: answer)
  }

  private static var autoCreationTimeoutMs: Int32 { 10_000 }
}
