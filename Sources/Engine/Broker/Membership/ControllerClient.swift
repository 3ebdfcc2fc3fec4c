import Environment
import Model
import Wire

/// Sends this broker's requests to the active controller, and retries them across controller changes.
final class ControllerClient<Env: Environment>: Sendable {
  private let node: NodeContext<Env>
  private let channel: QuorumChannel<Env>
  private let metadata: MetadataSubscription

  init(node: NodeContext<Env>, channel: QuorumChannel<Env>, metadata: MetadataSubscription) {
    self.node = node
    self.channel = channel
    self.metadata = metadata
  }

  /// Has the active controller decide `request`, whoever that is in the course of `timeout`.
  func askController<Request: ApiRequest>(
    _ request: Request, timeout: Duration, isUndecided: @escaping @Sendable (Request.Response) -> Bool,
    answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    // Whoever asked looks at the outcome next, and here.
    RepeatedCall(
      request, timeout: timeout, channel: self.channel, environment: self.node.environment, isUndecided: isUndecided,
      answer: { result in self.metadata.afterChanges { answer(result) } }
    ).start()
  }
}
