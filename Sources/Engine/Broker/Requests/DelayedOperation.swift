import Base
import Environment
import Synchronization

/// An operation that completes exactly once: with the first result, or with `timeoutResult` at its deadline.
final class DelayedOperation<Value: Sendable>: Expirable {
  typealias Completion = @Sendable (Value) -> Void

  private enum Timeout: Sendable {
    case deadline(DeadlineQueue, DeadlineQueue.Handle)
    case timer(any TimerHandle)

    func cancel() {
      switch self {
      case .deadline(let queue, let handle): queue.cancel(handle)
      case .timer(let timer): timer.cancel()
      }
    }
  }

  private struct State: Sendable {
    var isCompleted = false
    var completion: Completion?
    var timeout: Timeout?
  }

  private let timeoutResult: Value?
  private let state: Mutex<State>

  /// `completion` runs on the thread that completes the operation, with no lock held. Without `timeoutResult` it never expires.
  init(timeoutResult: Value? = nil, _ completion: Completion? = nil) {
    self.timeoutResult = timeoutResult
    self.state = Mutex(State(completion: completion))
  }

  var isCompleted: Bool { self.state.withLock { $0.isCompleted } }

  /// For an owner that cannot pass its completion to `init`. Call it before anything can complete the operation.
  /// The completion may capture the owner: completing releases it.
  func onCompletion(_ completion: @escaping Completion) { self.state.withLock { $0.completion = completion } }

  /// Expires through the node's timer wheel, which is cheap enough for every client request.
  func expire(after timeout: Duration, on node: NodeContext) {
    self.arm(.deadline(node.deadlines, node.deadlines.add(self, deadline: node.environment.now() + timeout)))
  }

  /// Expires through a timer of its own.
  func expire(after timeout: Duration, timerOf environment: any Environment) {
    self.arm(.timer(environment.schedule(after: timeout) { self.expire() }))
  }

  func expire() { if let result = self.timeoutResult { self.complete(result) } }

  /// Only the first call has an effect.
  func complete(_ result: Value) {
    let state = self.state.withLock { exchange(&$0, with: State(isCompleted: true)) }
    state.timeout?.cancel()
    state.completion?(result)
  }

  private func arm(_ timeout: Timeout) {
    invariant(self.timeoutResult != nil, "an operation with a deadline needs a timeout result")
    let isCompleted = self.state.withLock { state in
      state.timeout = state.isCompleted ? nil : timeout
      return state.isCompleted
    }
    if isCompleted { timeout.cancel() }
  }
}
