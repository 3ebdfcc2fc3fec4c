import Environment
import Model
import Wire

/// Sends this broker's requests to the active controller, and retries them across controller changes.
final class ControllerClient: Sendable {
  private let node: NodeContext
  private let channel: QuorumChannel
  private let metadata: MetadataSubscription
  private let logWork: LogWorkQueue

  init(node: NodeContext, channel: QuorumChannel, metadata: MetadataSubscription, logWork: LogWorkQueue) {
    self.node = node
    self.channel = channel
    self.metadata = metadata
    self.logWork = logWork
  }

  /// Has the active controller decide `request`, whoever that is in the course of `timeout`.
  func askController<Request: ApiRequest>(
    _ request: Request, timeout: Duration, for client: (any ResponseSink)? = nil,
    isUndecided: @escaping @Sendable (Request.Response) -> Bool,
    answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    // Whoever asked looks at the outcome next, and here. That includes the logs of a topic that it created or deleted.
    let position = self.logWork.position
    RepeatedCall(
      request, timeout: timeout, channel: self.channel, environment: self.node.environment, client: client, isUndecided: isUndecided,
      noteLoss: { request in
        guard var envelope = request as? EnvelopeRequest else { return }
        envelope.lostCopies += 1
        request = envelope as? Request ?? request
      },
      answer: { result in self.metadata.afterChanges { self.logWork.afterJobs(since: position) { answer(result) } } }
    ).start()
  }
}
