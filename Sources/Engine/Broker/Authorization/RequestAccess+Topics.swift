import AccessControl
import Metadata
import Model
import Wire

/// Splits a topic admin request into the part that the controller may decide and the results for the other topics.
extension RequestAccess {
  func split(_ request: CreateTopicsRequest) -> (CreateTopicsRequest, [CreateTopicsResponse.CreatableTopicResult]) {
    if self.allowsCluster(.create, logsDenial: false) { return (request, []) }
    let error = ApiError.denied(.create, .topic)
    var (allowed, denied) = (request, [CreateTopicsResponse.CreatableTopicResult]())
    allowed.topics = request.topics.filter { topic in
      // Brokers create the coordinators' topics on their own behalf.
      if InternalTopic(rawValue: topic.name) != nil && self.isDeclaredNode || self.allows(.create, .topic, topic.name) { return true }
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
      let error = isMissing ? ApiError(.unknownTopicOrPartition) : .denied(mayDelete ? .describe : .delete, .topic)
      denied.append(.init(name: isVisible ? name : given, topicId: id, errorCode: error.code, errorMessage: error.message))
      return false
    }
    allowed.topics = request.topics.filter { admit($0.name, $0.topicId) }
    allowed.topicNames = request.topicNames.filter { admit($0, .zero) }
    return (allowed, denied)
  }

  func split(_ request: CreatePartitionsRequest) -> (CreatePartitionsRequest, [CreatePartitionsResponse.CreatePartitionsTopicResult]) {
    let error = ApiError.denied(.alter, .topic)
    var (allowed, denied) = (request, [CreatePartitionsResponse.CreatePartitionsTopicResult]())
    allowed.topics = request.topics.filter { topic in
      if self.allows(.alter, .topic, topic.name) { return true }
      denied.append(.init(name: topic.name, errorCode: error.code, errorMessage: error.message))
      return false
    }
    return (allowed, denied)
  }
}
