import AccessControl
import ConfigCore
import Metadata
import Model
import Wire

/// Splits a topic admin request into the part that the controller may decide and the results for the other topics.
extension RequestAccess {
  func split(_ request: CreateTopicsRequest) -> (CreateTopicsRequest, [CreateTopicsResponse.CreatableTopicResult]) {
    let mayCreateAll = self.allowsCluster(.create, logsDenial: false)
    var (allowed, denied) = (request, [CreateTopicsResponse.CreatableTopicResult]())
    var errors = DeniedNames(request.topics.map { $0.name })
    allowed.topics = request.topics.filter { topic in
      // A restore reads any bucket or directory that the brokers can read.
      if topic.configs.contains(where: { $0.name == Keys.topic.remoteRestoreSource.name }), !self.allowsCluster(.alter) {
        guard let error = errors.take(topic.name, .denied(.alter, .cluster)) else { return false }
        denied.append(.init(name: topic.name, errorCode: error.code, errorMessage: error.message, configs: []))
        return false
      }
      if mayCreateAll { return true }
      // Brokers create the coordinators' topics and dead-letter topics on their own behalf.
      let isForDeadLetters = topic.configs.contains { $0.name == Keys.topic.errorsDeadletterqueueGroupEnable.name }
      if isForDeadLetters, self.isDeclaredNode { return true }
      if InternalTopic(rawValue: topic.name) != nil && self.isDeclaredNode || self.allows(.create, .topic, topic.name) { return true }
      guard var error = errors.take(topic.name, .denied(.create, .topic)) else { return false }
      if topic.name == TopicName.clusterMetadata { error = ApiError(.invalidRequest, "The topic \(topic.name) is reserved.") }
      denied.append(.init(name: topic.name, errorCode: error.code, errorMessage: error.message, configs: []))
      return false
    }
    return (allowed, denied)
  }

  /// Removes the settings of created topics for which the client lacks `DESCRIBE_CONFIGS`.
  func hideConfigs(in response: inout CreateTopicsResponse) {
    response.topics = response.topics.map { topic in
      if topic.errorCode != .none || self.allows(.describeConfigs, .topic, topic.name, logsDenial: false) { return topic }
      return .init(
        name: topic.name, topicId: topic.topicId, errorMessage: nil, topicConfigErrorCode: .topicAuthorizationFailed, configs: [])
    }
  }

  func split(
    _ request: DeleteTopicsRequest, in image: MetadataImage, requestID: KafkaUUID
  ) -> (DeleteTopicsRequest, [DeleteTopicsResponse.DeletableTopicResult]) {
    if self.allowsCluster(.delete, logsDenial: false) { return (request, []) }
    // A retry of a forwarded request names topics that its first attempt deleted.
    let deletedNames = Dictionary(image.receipts[requestID].map { ($0.topicID, $0.name) }) { first, _ in first }
    var (allowed, denied) = (request, [DeleteTopicsResponse.DeletableTopicResult]())
    var errors = DeniedNames(request.topicNames + request.topics.compactMap { $0.topicId == .zero ? $0.name : nil })
    func admit(_ given: String?, _ id: KafkaUUID) -> Bool {
      if (given == nil) == (id == .zero) {
        denied.append(.init(name: given, topicId: id, errorCode: .invalidRequest, errorMessage: "Specify either a topic name or an ID."))
        return false
      }
      guard let name = given ?? image.topic(id)?.name ?? deletedNames[id] else {
        denied.append(.init(name: nil, topicId: id, errorCode: .unknownTopicId))
        return false
      }
      let mayDelete = self.allows(.delete, .topic, name)
      let isVisible = self.allows(.describe, .topic, name, logsDenial: mayDelete)
      if mayDelete, isVisible { return true }
      let isMissing = isVisible && image.topicID(name) == nil
      let denial = isMissing ? ApiError(.unknownTopicOrPartition) : .denied(mayDelete ? .describe : .delete, .topic)
      guard let error = given == nil ? denial : errors.take(name, denial) else { return false }
      denied.append(.init(name: isVisible ? name : given, topicId: id, errorCode: error.code, errorMessage: error.message))
      return false
    }
    allowed.topics = request.topics.filter { admit($0.name, $0.topicId) }
    allowed.topicNames = request.topicNames.filter { admit($0, .zero) }
    return (allowed, denied)
  }

  func split(_ request: CreatePartitionsRequest) -> (CreatePartitionsRequest, [CreatePartitionsResponse.CreatePartitionsTopicResult]) {
    var (allowed, denied) = (request, [CreatePartitionsResponse.CreatePartitionsTopicResult]())
    var errors = DeniedNames(request.topics.map { $0.name })
    allowed.topics = request.topics.filter { topic in
      if self.allows(.alter, .topic, topic.name) { return true }
      guard let error = errors.take(topic.name, .denied(.alter, .topic)) else { return false }
      denied.append(.init(name: topic.name, errorCode: error.code, errorMessage: error.message))
      return false
    }
    return (allowed, denied)
  }
}

/// Gives each denied name one result. As in Kafka, a name that the request repeats is invalid, whatever the permissions.
private struct DeniedNames {
  private var counts: [ExactName: Int] = [:]

  init(_ names: [String]) {
    for name in names { self.counts[ExactName(name), default: 0] += 1 }
  }

  /// Nil if the name has its result already.
  mutating func take(_ name: String, _ denial: ApiError) -> ApiError? {
    self.counts.removeValue(forKey: ExactName(name)).map { $0 > 1 ? ApiError(.invalidRequest, "Duplicate topic name.") : denial }
  }
}
