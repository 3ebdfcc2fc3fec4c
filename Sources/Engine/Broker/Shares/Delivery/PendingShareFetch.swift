import Base
import Environment
import Model
import Shares
import Synchronization

/// The fetching part of one ShareFetch: acquires records, and waits if there are none. It ends with the first records that it gets.
///
/// Acquiring changes state, so only one thread at a time may do it for a request. Others leave a note for that one.
final class PendingShareFetch: WaitingFetch {
  typealias Target = Result<SharePartition, ApiError>
  typealias Outcome = Result<ShareReader.Delivery, ApiError>

  private enum Ending: Sendable { case respond, abandon }

  private struct State: Sendable {
    /// Stays true after the end.
    var isRunning: Bool = true
    var wasWoken: Bool = false
    var ending: Ending?
  }

  private let context: RequestContext
  private let targets: [Target]
  private let limits: ShareFetchLimits
  private let waits: ConnectionWaits
  private let timeout: DelayedOperation<Void> = DelayedOperation(timeoutResult: ())
  private let respond: @Sendable ([Int: Outcome]) -> Void
  private let state: Mutex<State> = Mutex(State())

  /// `respond` gets the records and errors by the index of their target, unless the connection closes first.
  init(
    _ context: RequestContext, targets: [Target], limits: ShareFetchLimits, waits: ConnectionWaits,
    respond: @escaping @Sendable ([Int: Outcome]) -> Void
  ) {
    (self.context, self.targets, self.limits, self.waits, self.respond) = (context, targets, limits, waits, respond)
  }

  var partitionCount: Int { self.targets.count }

  func start(until deadline: Instant, on node: NodeContext) {
    let wait: Duration = deadline - node.environment.now()
    let mayWait: Bool =
      wait > .zero && self.targets.contains { $0.error == nil } && !self.targets.contains { $0.code == .notLeaderOrFollower }
    if let outcomes = self.acquire(self.targets.indices, isLast: !mayWait, mayBlock: false) { return self.respond(outcomes) }
    var isWaiting: Bool = self.waits.add(self, connectionID: self.context.client.connectionID)
    for (slot, target) in self.targets.enumerated() where isWaiting {
      if case .success(let share) = target { isWaiting = share.fetches.add(self, slot: slot) }
    }
    self.timeout.onCompletion { self.finishEarly() }
    if isWaiting { self.timeout.expire(after: wait, on: node) } else { self.finishEarly() }
    self.run(0..<0, mayBlock: false)
  }

  func wake(_ slot: Int, mayBlock: Bool) { if self.claim(nil) { self.run(slot..<slot + 1, mayBlock: mayBlock) } }
  func finishEarly() { if self.claim(.respond) { self.run(0..<0, mayBlock: false) } }
  func abandon() { if self.claim(.abandon) { self.run(0..<0, mayBlock: false) } }

  private func claim(_ ending: Ending?) -> Bool {
    self.state.withLock { state in
      state.ending = state.ending ?? ending
      state.wasWoken = state.isRunning
      return !exchange(&state.isRunning, with: true)
    }
  }

  private func run(_ slots: Range<Int>, mayBlock: Bool) {
    var outcomes: [Int: Outcome]? = self.acquire(slots, isLast: false, mayBlock: mayBlock)
    while outcomes == nil {
      let notes: State = self.state.withLock { state in
        state.isRunning = exchange(&state.wasWoken, with: false) || state.ending != nil
        return state
      }
      guard notes.isRunning else { return }
      if notes.ending == .abandon { break }
      outcomes = self.acquire(self.targets.indices, isLast: notes.ending != nil, mayBlock: false)
    }
    self.timeout.complete(())
    self.waits.remove(self, connectionID: self.context.client.connectionID)
    for case .success(let share) in self.targets { share.fetches.remove(self) }
    if let outcomes { self.respond(outcomes) } else { self.context.skip() }
  }

  /// Nil if the fetch should go on waiting. It waits after an error, too: clients retry without a pause.
  @inline(never)
  private func acquire(_ slots: Range<Int>, isLast: Bool, mayBlock: Bool) -> [Int: Outcome]? {
    var (outcomes, limits): ([Int: Outcome], ShareFetchLimits) = ([:], self.limits)
    (limits.memoryByteCountMax, limits.mayBlock) = (self.context.recordMemoryAllowance, mayBlock)
    if isLast { limits.minBytes = 0 }
    for slot in slots where limits.acquire.maxRecords > 0 && (limits.isEmpty || limits.maxBytes > 0) {
      guard case .success(let share) = self.targets[slot] else { continue }
      do throws(ApiError) {
        guard let delivery = try ShareReader(share).acquire(limits) else {
          if isLast, share.log.ledEpoch == nil { throw ApiError(.notLeaderOrFollower) }
          continue
        }
        outcomes[slot] = .success(delivery)
        (limits.isEmpty, limits.minBytes, limits.maxBytes) = (false, 0, limits.maxBytes - delivery.records.byteCount)
        if case .memory = delivery.records { limits.memoryByteCountMax = max(0, limits.memoryByteCountMax - delivery.records.byteCount) }
        for batch in delivery.acquired { limits.acquire.maxRecords -= batch.range.upperBound - batch.range.lowerBound }
      } catch { outcomes[slot] = .failure(error) }
    }
    guard isLast || !limits.isEmpty else { return nil }
    for (slot, target) in self.targets.enumerated() { if let error = target.error { outcomes[slot] = .failure(error) } }
    return outcomes
  }
}
