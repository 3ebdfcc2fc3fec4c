import Synchronization

/// Collects responses that arrive one by one, from any thread, and are needed together.
public final class ResponseCollector<Response: Sendable>: Sendable {
  private struct State: Sendable {
    var responses: [Response?]
    var openCount: Int
  }

  private let state: Mutex<State>
  private let completion: @Sendable ([Response]) -> Void

  /// `completion` runs once, with the responses in index order; at once if `count` is 0.
  public init(count: Int, _ completion: @escaping @Sendable ([Response]) -> Void) {
    self.state = Mutex(State(responses: Array(repeating: nil, count: count), openCount: count))
    self.completion = completion
    if count == 0 { completion([]) }
  }

  /// Only the first response for an index counts.
  public func note(_ response: Response, at index: Int) {
    let responses = self.state.withLock { state -> [Response]? in
      guard case .none = state.responses[index] else { return nil }
      state.responses[index] = .some(response)
      state.openCount -= 1
      return state.openCount == 0 ? state.responses.compactMap { $0 } : nil
    }
    if let responses { self.completion(responses) }
  }

  /// The responses so far, with `missing` for each that has not arrived.
  public func responses(missing: Response) -> [Response] { self.state.withLock { $0.responses.map { $0 ?? missing } } }
}
