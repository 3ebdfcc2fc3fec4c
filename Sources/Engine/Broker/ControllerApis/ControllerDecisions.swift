import Base
import Controller
import Environment
import Metadata
import Model

/// Submits requests to this node's controller, each with a deadline.
final class ControllerDecisions: Sendable {
  private let node: NodeContext
  private let controller: ControllerDriver

  init(node: NodeContext, controller: ControllerDriver) {
    self.node = node
    self.controller = controller
  }

  /// What brokers and controllers ask of the active controller carries no time of its own.
  var controlTimeoutMs: Int32 { 30_000 }

  /// Has this node's controller decide `request`, and answers with what became of it, at the latest after `timeout`.
  func decide<Request: ControllerRequest>(
    _ request: Request, for context: RequestContext, timeoutMs: Int32,
    answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    let call = self.operation(for: context, timeoutMs: timeoutMs, answer)
    self.controller.submit(request) { call.complete($0) }
  }

  /// Like `decide`, but a broker's retry of a forwarded request gets the outcome of the attempt that took effect.
  func decideOnce<Request: RetriableRequest>(
    _ request: Request, for context: RequestContext, timeoutMs: Int32,
    answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    self.decide(Deduplicated(request, id: context.requestID), for: context, timeoutMs: timeoutMs, answer: answer)
  }

  /// Like `decideOnce`, but decides again while the request fails with BROKER_NOT_AVAILABLE, and then reports that as a timeout.
  func decideWhenBrokersAreReady<Request: RetriableRequest>(
    _ request: Request, for context: RequestContext, timeoutMs: Int32,
    answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    let environment: any Environment = self.node.environment
    let (start, pause): (Instant, Duration) = (environment.now(), .milliseconds(20))
    self.decideOnce(request, for: context, timeoutMs: timeoutMs) { result in
      guard case .failure(let error) = result, error.code == .brokerNotAvailable else { return answer(result) }
      let leftMs: Int64 = Int64(timeoutMs) - (environment.now() - start + pause).wholeMilliseconds
      guard leftMs > pause.wholeMilliseconds else { return answer(.failure(ApiError(.requestTimedOut, error.message ?? ""))) }
      _ = environment.schedule(after: pause) {
        self.decideWhenBrokersAreReady(request, for: context, timeoutMs: Int32(leftMs), answer: answer)
      }
    }
  }

  /// Like `decideOnce`, but first confirms with the quorum that this node is still the active controller.
  ///
  /// A decision without records needs no commit. A replaced controller could otherwise report that there is nothing to revoke.
  func decideOnCurrentState<Request: RetriableRequest>(
    _ request: Request, for context: RequestContext, answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    let call = self.operation(for: context, timeoutMs: self.controlTimeoutMs, answer)
    let once = Deduplicated(request, id: context.requestID)
    self.controller.read { _ in
    } completion: { confirmed in
      switch confirmed {
      case .success: self.controller.submit(once) { call.complete($0) }
      case .failure(let error): call.complete(.failure(error))
      }
    }
  }

  /// An operation for the controller to complete. It fails with REQUEST_TIMED_OUT after `timeoutMs`.
  func operation<Value: Sendable>(
    for context: RequestContext, timeoutMs: Int32, _ completion: @escaping @Sendable (Result<Value, ApiError>) -> Void
  ) -> DelayedOperation<Result<Value, ApiError>> {
    let timedOut = ApiError(.requestTimedOut, "Timed out waiting for the controller. The request may still take effect.")
    let operation = DelayedOperation<Result<Value, ApiError>>(timeoutResult: .failure(timedOut)) { result in
      if case .failure(let error) = result { context.noteNotController(error) }
      completion(result)
    }
    operation.expire(after: .milliseconds(Int64(max(0, timeoutMs))), on: self.node)
    return operation
  }
}
