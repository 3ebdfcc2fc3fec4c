import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Wire

/// CreateTopics, DeleteTopics, CreatePartitions: decided by the controller, answered when the decision is committed.
final class TopicApis: Sendable {
  private let controller: ControllerDriver
  private let decisions: ControllerDecisions
  private let mutations: MutationQuotas

  init(controller: ControllerDriver, decisions: ControllerDecisions, mutations: MutationQuotas) {
    (self.controller, self.decisions, self.mutations) = (controller, decisions, mutations)
  }

  func handleCreateTopics(_ context: RequestContext, _ request: CreateTopicsRequest) {
    let (allowed, denied) = context.access?.split(request) ?? (request, [])
    let (request, charge) = self.mutations.admit(allowed, context)
    let topics = request.topics.map { CreateTopics.Topic($0) }
    var creation: CreateTopics = CreateTopics(topics, validateOnly: request.validateOnly)
    creation.awaitsDeletions = true
    self.decisions.decideWhenBrokersAreReady(creation, for: context, timeoutMs: request.timeoutMs) { result in
      var response = CreateTopicsResponse()
      switch result {
      case .success(let results): response.topics = results.map(Self.createdTopic)
      case .failure(let error):
        response.topics = request.topics.map {
          .init(name: $0.name, errorCode: error.code, errorMessage: error.message, configs: [])
        }
      }
      response = charge.settle(response)
      context.access?.hideConfigs(in: &response)
      response.topics += denied
      context.respond(response)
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

  func handleDeleteTopics(_ context: RequestContext, _ request: DeleteTopicsRequest) {
    let (allowed, denied) = context.access?.split(request, in: self.controller.image, requestID: context.requestID) ?? (request, [])
    let (request, charge) = self.mutations.admit(allowed, context)
    let topics =
      context.version >= 6
      ? request.topics.map { DeleteTopics.Topic(name: $0.name, id: $0.topicId) }
      : request.topicNames.map { DeleteTopics.Topic(name: $0) }
    self.decisions.decideOnce(DeleteTopics(topics), for: context, timeoutMs: request.timeoutMs) { result in
      var response = DeleteTopicsResponse()
      switch result {
      case .success(let results):
        response.responses = results.map {
          .init(name: $0.name, topicId: $0.id, errorCode: $0.error?.code ?? .none, errorMessage: $0.error?.message)
        }
      case .failure(let error):
        // The code for a switched-off deletion came with v3 (KIP-322); before, the request itself counted as wrong.
        let code: ErrorCode = error.code == .topicDeletionDisabled && context.version < 3 ? .invalidRequest : error.code
        response.responses = topics.map { .init(name: $0.name, topicId: $0.id, errorCode: code, errorMessage: error.message) }
      }
      response = charge.settle(response)
      response.responses += denied
      context.respond(response)
    }
  }

  func handleCreatePartitions(_ context: RequestContext, _ request: CreatePartitionsRequest) {
    let (allowed, denied) = context.access?.split(request) ?? (request, [])
    let (request, charge) = self.mutations.admit(allowed, context)
    let topics = request.topics.map { topic in
      CreatePartitions.Topic(
        topic.name, count: topic.count, assignments: topic.assignments.map { $0.map { $0.brokerIds.map { NodeID($0) } } })
    }
    self.decisions.decideOnce(CreatePartitions(topics, validateOnly: request.validateOnly), for: context, timeoutMs: request.timeoutMs) {
      result in
      var response = CreatePartitionsResponse()
      switch result {
      case .success(let results):
        response.results = results.map { .init(name: $0.name, errorCode: $0.error?.code ?? .none, errorMessage: $0.error?.message) }
      case .failure(let error):
        response.results = topics.map { .init(name: $0.name, errorCode: error.code, errorMessage: error.message) }
      }
      response = charge.settle(response)
      response.results += denied
      context.respond(response)
    }
  }
}
