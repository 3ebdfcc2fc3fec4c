import Base
import Environment
import Model
import Peers
import Wire

/// A request to the active controller that is sent again until one decides it, or its time is over. An attempt whose response is lost
/// may have taken effect, so the request must be idempotent or carry an ID (`Deduplicated`).
final class RepeatedCall<Request: ApiRequest>: Sendable {
  private let channel: any ControllerChannel
  private let environment: any Environment
  private let request: Request
  private let deadline: Instant
  private let client: (any ResponseSink)?
  private let isUndecided: @Sendable (Request.Response) -> Bool
  private let noteLoss: @Sendable (inout Request) -> Void
  private let answer: @Sendable (Result<Request.Response, ApiError>) -> Void

  /// - Parameters:
  ///   - client: nothing is repeated once it has gone, because it may have sent a correction elsewhere.
  ///   - isUndecided: the answer says that its author is not the controller.
  ///   - noteLoss: changes the request after an attempt that got no response.
  ///   - answer: called once, with REQUEST_TIMED_OUT where nobody decided.
  init(
    _ request: Request, timeout: Duration, channel: any ControllerChannel, environment: any Environment, client: (any ResponseSink)? = nil,
    isUndecided: @escaping @Sendable (Request.Response) -> Bool, noteLoss: @escaping @Sendable (inout Request) -> Void,
    answer: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    (self.channel, self.environment, self.request) = (channel, environment, request)
    (self.deadline, self.client) = (environment.now() + timeout, client)
    (self.isUndecided, self.noteLoss, self.answer) = (isUndecided, noteLoss, answer)
  }

  func start() { self.attempt(self.request, number: 0) }

  private func attempt(_ request: Request, number: Int) {
    let left = self.deadline - self.environment.now()
    guard left > .zero, number == 0 || self.client?.isDisconnected != true else {
      let message = "Timed out waiting for a controller. The request may still take effect."
      return self.answer(.failure(ApiError(.requestTimedOut, message)))
    }
    self.channel.call(request, timeout: left) { result in
      switch result {
      case .success(let response) where !self.isUndecided(response): self.answer(.success(response))
      case .failure(.unsupported(let key)):
        self.answer(.failure(ApiError(.unsupportedVersion, "The active controller does not support \(key.name).")))
      case .success: self.pause(request, number: number)
      case .failure:
        var next: Request = request
        self.noteLoss(&next)
        self.pause(next, number: number)
      }
    }
  }

  /// An election takes a few hundred milliseconds.
  private func pause(_ request: Request, number: Int) {
    let pause = ExponentialBackoff(from: .milliseconds(10), upTo: .milliseconds(80)).delay(step: number)
    let left = max(.zero, self.deadline - self.environment.now())
    _ = self.environment.schedule(after: min(pause, left)) { self.attempt(request, number: number + 1) }
  }
}
