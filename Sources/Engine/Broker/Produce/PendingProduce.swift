import Base
import Environment
import Model
import Synchronization
import Wire

/// A produce request with `acks=all` that waits for the high watermarks of its partitions. It holds the response, but not the records:
/// they are in the log. It responds exactly once, when every partition has reported or at its deadline.
final class PendingProduce: Expirable {
  /// A partition that is waited for, and its place in the response.
  struct Place: Sendable {
    var partition: Partition
    var end: Partition.WrittenEnd
    var topicIndex: Int
    var partitionIndex: Int
  }

  private struct State: Sendable {
    /// For each place, nil until it has reported. Empty once the response is on its way.
    var codes: [ErrorCode?]
    var openCount: Int
    var deadline: DeadlineQueue.Handle?
  }

  private let appender: ProduceAppender
  private let deadlines: DeadlineQueue
  private let context: RequestContext
  private let response: ProduceResponse
  private let places: [Place]
  private let state: Mutex<State>

  /// `places` must not be empty.
  init(_ context: RequestContext, _ response: ProduceResponse, places: [Place], appender: ProduceAppender, node: NodeContext)
  {
    (self.context, self.response, self.places) = (context, response, places)
    (self.appender, self.deadlines) = (appender, node.deadlines)
    self.state = Mutex(State(codes: [ErrorCode?](repeating: nil, count: places.count), openCount: places.count))
  }

  /// Begins to wait. The response may go out before this returns.
  func start(deadline: Instant) {
    let handle = self.deadlines.add(self, deadline: deadline)
    self.state.withLock { $0.deadline = handle }
    for (index, place) in self.places.enumerated() { place.partition.awaitCommit(.produce(self, index), place.end) }
    // The deadline may have passed before the last partition was waited for.
    if self.state.withLock({ $0.codes.isEmpty && $0.openCount > 0 }) { self.cancelWaits() }
  }

  /// The place at `index` is committed (`none`), or may never be. Only the first report of a place counts.
  func note(_ code: ErrorCode, at index: Int) {
    let last: State? = self.state.withLock { state in
      guard index < state.codes.count, state.codes[index] == nil else { return nil }
      state.codes[index] = .some(code)
      state.openCount -= 1
      return state.openCount == 0 ? exchange(&state, with: State(codes: [], openCount: 0)) : nil
    }
    guard let last else { return }
    if let deadline = last.deadline { self.deadlines.cancel(deadline) }
    self.appender.respond(self.context, self.response, self.places, codes: last.codes, isTimedOut: false)
  }

  func expire() {
    let codes: [ErrorCode?] = self.state.withLock { exchange(&$0.codes, with: []) }
    if codes.isEmpty { return }
    self.cancelWaits()
    self.appender.respond(self.context, self.response, self.places, codes: codes, isTimedOut: true)
  }

  private func cancelWaits() {
    for (index, place) in self.places.enumerated() { place.partition.cancelCommit(.produce(self, index)) }
  }
}
