import Environment
import Metadata
import Model
import Wire

// CreateTopics, DeleteTopics, CreatePartitions: decided by the controller, answered when the decision is committed.
extension Broker {
  func handleCreateTopics(_ exchange: Exchange<Env.Disk.File>, _ request: CreateTopicsRequest) {
    let topics = request.topics.map { CreateTopics.Topic($0) }
    self.decideOnce(CreateTopics(topics, validateOnly: request.validateOnly), for: exchange, timeoutMs: request.timeoutMs) { result in
      var response = CreateTopicsResponse()
      switch result {
      case .success(let results): response.topics = results.map(Self.createdTopic)
      case .failure(let error):
        response.topics = request.topics.map {
          .init(name: $0.name, errorCode: error.code, errorMessage: error.message, configs: [])
        }
      }
      exchange.respond(response)
    }
  }

  private static func createdTopic(_ result: CreateTopics.TopicResult) -> CreateTopicsResponse.CreatableTopicResult {
    switch result.outcome {
    case .failure(let error): .init(name: result.name, errorCode: error.code, errorMessage: error.message, configs: [])
    case .success(let created):
      .init(
        name: result.name, topicId: created.topicID, errorMessage: nil, numPartitions: created.numPartitions,
        replicationFactor: created.replicationFactor,
        configs: created.configs.map {
          .init(
            name: $0.name, value: $0.value, readOnly: $0.isReadOnly, configSource: $0.source.rawValue, isSensitive: $0.isSensitive)
        })
    }
  }

  func handleDeleteTopics(_ exchange: Exchange<Env.Disk.File>, _ request: DeleteTopicsRequest) {
    let topics =
      exchange.version >= 6
      ? request.topics.map { DeleteTopics.Topic(name: $0.name, id: $0.topicId) }
      : request.topicNames.map { DeleteTopics.Topic(name: $0) }
    self.decideOnce(DeleteTopics(topics), for: exchange, timeoutMs: request.timeoutMs) { result in
      var response = DeleteTopicsResponse()
      switch result {
      case .success(let results):
        response.responses = results.map {
          .init(name: $0.name, topicId: $0.id, errorCode: $0.error?.code ?? .none, errorMessage: $0.error?.message)
        }
      case .failure(let error):
        // The code for a switched-off deletion came with v3 (KIP-322); before, the request itself counted as wrong.
        let code: ErrorCode = error.code == .topicDeletionDisabled && exchange.version < 3 ? .invalidRequest : error.code
        response.responses = topics.map { .init(name: $0.name, topicId: $0.id, errorCode: code, errorMessage: error.message) }
      }
      exchange.respond(response)
    }
  }

  func handleCreatePartitions(_ exchange: Exchange<Env.Disk.File>, _ request: CreatePartitionsRequest) {
    let topics = request.topics.map { topic in
      CreatePartitions.Topic(
        topic.name, count: topic.count, assignments: topic.assignments.map { $0.map { $0.brokerIds.map { NodeID($0) } } })
    }
    self.decideOnce(CreatePartitions(topics, validateOnly: request.validateOnly), for: exchange, timeoutMs: request.timeoutMs) { result in
      var response = CreatePartitionsResponse()
      switch result {
      case .success(let results):
        response.results = results.map { .init(name: $0.name, errorCode: $0.error?.code ?? .none, errorMessage: $0.error?.message) }
      case .failure(let error):
        response.results = topics.map { .init(name: $0.name, errorCode: error.code, errorMessage: error.message) }
      }
      exchange.respond(response)
    }
  }

  /// Creates topics that a client asked for by name, with the broker's defaults. `answer` gets the names that could not be created and why.
  func createTopicsAutomatically(_ names: [String], answer: @escaping @Sendable ([String: ErrorCode]) -> Void) {
    self.createTopics(names) { problems in
      // The client asks again where nobody has decided; the topic may be there by then.
      answer(problems.mapValues { $0.code == .requestTimedOut ? .leaderNotAvailable : $0.code })
    }
  }

  /// Creates topics that this broker itself needs, or its client. `answer` gets the names of those that are not there after it, and why.
  func createTopics(_ names: [String], answer: @escaping @Sendable ([String: ApiError]) -> Void) {
    let (defaults, image) = (TopicCreationDefaults(config: self.config, staticConfig: self.staticConfig), self.catalog.image)
    let topics = names.map { defaults.automatic($0, in: image) }
    self.askController(
      CreateTopicsRequest(topics: topics, timeoutMs: Self.autoCreationTimeoutMs), timeout: .milliseconds(Int64(Self.autoCreationTimeoutMs)),
      isUndecided: { $0.topics.contains { $0.errorCode == .notController } }
    ) { result in
      var problems: [String: ApiError] = [:]
      switch result {
      case .success(let response):
        // Somebody else made it meanwhile: it is there, and that is what was asked for.
        for topic in response.topics where topic.errorCode != .none && topic.errorCode != .topicAlreadyExists {
          problems[topic.name] = ApiError(topic.errorCode, topic.errorMessage)
          // Clients retry COORDINATOR_NOT_AVAILABLE silently, so the log must name the cause.
          if TopicName.isInternal(topic.name), self.controlRefusals.isNews(creationOf: topic.name, now: self.environment.now()) {
            self.events.record(.configWarning("cannot create an internal topic: \(topic.errorMessage ?? "\(topic.errorCode)")"))
          }
        }
      case .failure(let error): for topic in topics { problems[topic.name] = error }
      }
      answer(problems)
    }
  }

  private static var autoCreationTimeoutMs: Int32 { 10_000 }
}
