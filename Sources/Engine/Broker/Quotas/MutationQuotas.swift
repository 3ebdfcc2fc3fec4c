import AccessControl
import Base
import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Wire

/// Applies `controller_mutation_rate` (KIP-599) on the controller. `admit` removes the topics that exceed the quota from a request, and
/// `MutationCharge.settle` adds their errors to the response.
///
/// A topic that needs no change costs nothing, so a broker's retry of a committed change is neither charged nor rejected.
struct MutationQuotas: Sendable {
  let node: NodeContext
  let controller: ControllerDriver

  func admit(_ request: CreateTopicsRequest, _ context: RequestContext) -> (CreateTopicsRequest, MutationCharge) {
    var (request, charge) = (request, self.charge(context, strictFrom: 6))
    guard charge.isActive, !request.validateOnly else { return (request, MutationCharge()) }
    let image = self.controller.image
    request.topics = request.topics.filter { topic in
      let count = Int(topic.numPartitions == -1 ? self.node.config.numPartitions : topic.numPartitions)
      return image.topicID(topic.name) != nil || charge.admit(topic.name, topic.assignments.isEmpty ? count : topic.assignments.count)
    }
    return (request, charge)
  }

  func admit(_ request: CreatePartitionsRequest, _ context: RequestContext) -> (CreatePartitionsRequest, MutationCharge) {
    var (request, charge) = (request, self.charge(context, strictFrom: 3))
    guard charge.isActive, !request.validateOnly else { return (request, MutationCharge()) }
    let image = self.controller.image
    // A topic that is not in the committed image may exist when the request is decided.
    request.topics = request.topics.filter { charge.admit($0.name, Int($0.count) - (image.topic($0.name)?.partitions.count ?? 0)) }
    return (request, charge)
  }

  func admit(_ request: DeleteTopicsRequest, _ context: RequestContext) -> (DeleteTopicsRequest, MutationCharge) {
    var (request, charge) = (request, self.charge(context, strictFrom: 5))
    guard charge.isActive else { return (request, charge) }
    let image = self.controller.image
    func admit(_ topic: TopicImage?) -> Bool { topic.map { charge.admit($0.name, $0.partitions.count, id: $0.id) } ?? true }
    request.topicNames = request.topicNames.filter { admit(image.topic($0)) }
    request.topics = request.topics.filter { admit($0.name.flatMap { image.topic($0) } ?? image.topic($0.topicId)) }
    return (request, charge)
  }

  private func charge(_ context: RequestContext, strictFrom version: Int16) -> MutationCharge {
    let quotas = self.node.quotas
    guard quotas.isEnabled, let quota = quotas.resolve(.controllerMutationRate, context.client, clientID: context.clientID),
      self.controller.isActive
    else { return MutationCharge() }
    // A broker's own request has no envelope, and so no ID.
    if context.requestID == .zero, context.hasClusterAction { return MutationCharge() }
    return MutationCharge(
      .init(
        quotas: quotas, quota: quota, isStrict: context.version >= version, now: { self.node.environment.now() },
        mute: { context.reply.sink.mute(for: $0) }))
  }
}
