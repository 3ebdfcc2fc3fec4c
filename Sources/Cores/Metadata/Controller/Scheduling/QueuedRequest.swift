import Model

/// A request of any type, with the receiver of its response.
public struct QueuedRequest: Sendable {
  /// To be called once: with nil when the decision is committed, or else with the reason why it may not be.
  public typealias Completion = @Sendable (ApiError?) -> Void

  public let schedule: RequestSchedule
  public let reject: @Sendable (ApiError) -> Void
  let decide: @Sendable (ControllerMachine, Offset) -> Result<Decision<Completion>, ApiError>

  public init<Request: ControllerRequest>(
    _ request: Request, on state: ControllerMachine, completion: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    self.schedule = request.schedule(on: state)
    self.reject = { completion(.failure($0)) }
    self.decide = { state, nextOffset in
      do throws(ApiError) {
        let decision = try request.decide(on: state, nextOffset: nextOffset)
        let response = decision.response
        let complete: Completion = { error in completion(error.map { .failure($0) } ?? .success(response)) }
        return .success(decision.responding(complete))
      } catch { return .failure(error) }
    }
  }
}

/// A large request, to be decided on another thread with a copy of the controller's state.
public struct OffloadedRequest: Sendable {
  /// An atomic change, already applied to the copy.
  public struct Replayed: Sendable {
    public var machine: ControllerMachine
    public var delta: MetadataDelta
  }

  /// For `DecisionQueue.finish`.
  public struct Outcome: Sendable {
    let number: UInt64
    let nextOffset: Offset
    let result: Result<Decision<QueuedRequest.Completion>, ApiError>
    let replayed: Replayed?

    /// The records of an atomic change, which the other thread should also encode. Otherwise none.
    public var replayedRecords: [MetadataChange] { self.replayed == nil ? [] : (try? self.result.get().records) ?? [] }
  }

  let number: UInt64
  let request: QueuedRequest
  let state: ControllerMachine
  let nextOffset: Offset

  public var metadataVersion: Int16 { self.state.image.metadataVersion }

  public func run() -> Outcome {
    let result = self.request.decide(self.state, self.nextOffset)
    var replayed: Replayed?
    // A change of a registration also updates the sessions, and the copy of those is outdated.
    if case .success(let decision) = result, !decision.isDivisible, !decision.isEmpty, self.request.schedule.broker == nil {
      var machine = self.state
      let delta = machine.replay(decided: decision.records, at: self.nextOffset)
      replayed = Replayed(machine: machine, delta: delta)
    }
    return Outcome(number: self.number, nextOffset: self.nextOffset, result: result, replayed: replayed)
  }
}
