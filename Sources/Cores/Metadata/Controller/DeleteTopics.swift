import Model

/// Deletes topics, named or by id. With deletion switched off the request is refused as a whole.
public struct DeleteTopics: RetriableRequest {
  /// What a client wrote: exactly one of the two must be there (`.zero` is no id).
  public struct Topic: Sendable, Hashable {
    public var name: String?
    public var id: KafkaUUID
    public init(name: String?, id: KafkaUUID = .zero) { (self.name, self.id) = (name, id) }
  }
  public struct TopicResult: Sendable, Hashable {
    public var name: String?
    public var id: KafkaUUID
    /// Nil: deleted.
    public var error: ApiError?
  }

  public var topics: [Topic]
  public init(_ topics: [Topic]) { self.topics = topics }

  /// In the order of the request.
  public typealias Response = [TopicResult]

  public func appliedItems(in response: [TopicResult]) -> [RequestReceipt.Item] {
    response.filter { $0.error == nil }.map { .init(name: $0.name ?? "", topicID: $0.id) }
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<[TopicResult]> {
    if !state.settings.deleteTopicsEnabled {
      throw ApiError(.topicDeletionDisabled, "Topics cannot be deleted: delete.topic.enable is false.")
    }
    var earlier: [Topic: RequestReceipt.Item] = [:]
    for item in applied {
      earlier[Topic(name: item.name)] = item
      earlier[Topic(name: nil, id: item.topicID)] = item
    }
    var counts: [Topic: Int] = [:]
    var ids: [KafkaUUID: Int] = [:]
    for topic in self.topics {
      counts[topic, default: 0] += 1
      if let id = topic.name.map({ state.image.topicID($0) }) ?? topic.id { ids[id, default: 0] += 1 }
    }
    var records = BoundedRecords()
    var results: [TopicResult] = []
    var answered: Set<Topic> = []
    for topic in self.topics where answered.insert(topic).inserted {
      // A new topic may have taken the name since. It must not be deleted.
      if let item = earlier[topic] {
        results.append(TopicResult(name: item.name, id: item.topicID, error: nil))
        continue
      }
      do throws(ApiError) {
        if counts[topic]! > 1 {
          throw ApiError(.invalidRequest, topic.name == nil ? "Duplicate topic id." : "Duplicate topic name.")
        }
        let image = try self.find(topic, state.image)
        if ids[image.id]! > 1 {
          throw ApiError(.invalidRequest, "Duplicate topic: it is specified both by name and by id.")
        }
        try records.append(.removeTopic(id: image.id))
        results.append(TopicResult(name: image.name, id: image.id, error: nil))
      } catch {
        if error == BoundedRecords.tooMany { throw error }
        results.append(TopicResult(name: topic.name, id: topic.id, error: error))
      }
    }
    let deleted: [KafkaUUID] = records.records.compactMap { if case .removeTopic(let id) = $0 { id } else { nil } }
    return Decision(records.records + state.records(of: BucketHistory(deletedTopics: deleted)), results)
  }

  private func find(_ topic: Topic, _ image: MetadataImage) throws(ApiError) -> TopicImage {
    switch (topic.name, topic.id) {
    case (nil, .zero): throw ApiError(.invalidRequest, "A topic name or id is required.")
    case (nil, let id):
      guard let found = image.topic(id) else { throw ApiError(.unknownTopicId, "Topic id \(id) does not exist.") }
      return found
    case (let name?, .zero):
      guard let found = image.topic(name) else { throw ApiError(.unknownTopicOrPartition, "Topic '\(name)' does not exist.") }
      return found
    case (_?, _): throw ApiError(.invalidRequest, "Specify a topic name or a topic id, not both.")
    }
  }
}
