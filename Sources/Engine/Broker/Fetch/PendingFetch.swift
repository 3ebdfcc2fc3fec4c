import Base
import Environment
import Model
import Synchronization

/// A fetch that waits for more bytes than there are. It holds no thread: partitions that change wake it through its `FetchWatch`, and its
/// deadline ends it. It does not read its idle partitions again.
final class PendingFetch: WaitingFetch {
  private struct State: Sendable {
    /// Readable bytes by slot, for the partitions that have any.
    var available: [Int: Int] = [:]
    var total = 0
    /// Without a session, the response repeats the reads of the partitions that stay idle.
    var reads: FetchReads = FetchReads()
  }

  private let finder: FetchTargets
  private let connectionWaits: ConnectionWaits
  private let sessions: FetchSessions
  private let responder: FetchResponder
  /// Completes with whether the client is still connected.
  private let operation = DelayedOperation<Bool>(timeoutResult: true)
  private let context: RequestContext
  private let plan: FetchPlan
  private let targets: [FetchTarget]
  private let limits: FetchLimits
  private let watch: FetchWatch
  private let hasNewRecords: Atomic<Bool> = Atomic(false)
  private let state: Mutex<State>

  /// - Parameter reads: made with `watch`. They are moved out, so that they can be updated without a copy.
  init(
    finder: FetchTargets, connectionWaits: ConnectionWaits, sessions: FetchSessions, responder: FetchResponder,
    context: RequestContext, plan: FetchPlan, targets: [FetchTarget], limits: FetchLimits, watch: FetchWatch,
    reads: inout FetchReads
  ) {
    (self.finder, self.connectionWaits, self.sessions, self.responder) = (finder, connectionWaits, sessions, responder)
    self.context = context
    self.plan = plan
    self.targets = targets
    self.limits = limits
    self.watch = watch
    var state = State(total: reads.byteCount)
    for index in targets.indices where state.total > 0 && reads.reads[index].byteCount > 0 {
      state.available[targets[index].interest.slot] = reads.reads[index].byteCount
      // A long wait must not hold on to records or their files.
      reads.discard(at: index)
    }
    if !watch.isSession { state.reads = exchange(&reads, with: FetchReads()) }
    self.state = Mutex(state)
  }

  var partitionCount: Int { self.targets.count }

  /// Begins to wait. The answer may go out before this returns.
  func start() {
    self.operation.onCompletion { self.end(isConnected: $0) }
    guard self.connectionWaits.add(self, connectionID: self.context.client.connectionID) else { return self.finish() }
    self.operation.expire(after: self.limits.maxWait, on: self.finder.node)
    let (changed, displaced) = self.watch.attach(self)
    displaced?.finish()
    // It may have ended before it was attached.
    if self.operation.isCompleted { return self.watch.detach(self) }
    for slot in changed { self.wake(slot) }
  }

  /// A partition has new records for this fetch. Called under the partition's lock, before `wake`.
  func noteRecords() { self.hasNewRecords.store(true, ordering: .relaxed) }

  /// The partition in `slot` has changed, and is not watched any more.
  func wake(_ slot: Int) {
    if case .implicit(let session, _) = self.plan, session.interest(in: slot) == nil {
      return self.hasNewRecords.store(false, ordering: .relaxed)
    }
    if self.limits.minBytes <= 1, self.hasNewRecords.load(ordering: .relaxed) { return self.finish() }
    if self.operation.isCompleted { return }
    let target: FetchTarget
    if case .incremental(let sessionID, let epoch, _) = self.plan {
      guard let found = self.sessions.interest(sessionID: sessionID, epoch: epoch, slot: slot) else { return self.finish() }
      guard let interest = found else { return }
      target = self.finder.resolve([interest], self.context, isIncremental: true)[0]
    } else if case .implicit(let session, _) = self.plan {
      guard let interest = session.interest(in: slot) else { return }
      target = self.finder.resolve([interest], self.context, isIncremental: true)[0]
    } else {
      target = self.targets[slot]
    }
    guard case .success(let partition) = target.partition else { return self.finish() }
    let read = PartitionReader(partition).read(
      target.interest, for: self.limits.consumer, maxBytes: target.interest.maxByteCount, takesOversizedBatch: true,
      memoryByteCountMax: self.limits.memoryByteCountMax, watch: self.watch, minBytes: self.limits.minBytes)
    if read.isUrgent || read.cold != nil { return self.finish() }
    if read.byteCount == 0 { return }
    let isEnough = self.state.withLock { state in
      // The thread of a later change may have got here first.
      let added = max(0, read.byteCount - state.available[slot, default: 0])
      state.available[slot, default: 0] += added
      state.total += added
      return state.total >= self.limits.minBytes
    }
    if isEnough { self.finish() }
  }

  func abandon() { self.operation.complete(false) }

  func finishEarly() { self.finish() }

  private func finish() { self.operation.complete(true) }

  private func end(isConnected: Bool) {
    self.connectionWaits.remove(self, connectionID: self.context.client.connectionID)
    var (targets, reads) = (self.targets, FetchReads())
    if case .incremental(let sessionID, let epoch, _) = self.plan {
      self.watch.detach(self)
      guard isConnected else { return self.context.skip() }
      // If the session has moved on, the responder says so.
      targets = self.finder.resolve(self.sessions.interests(sessionID: sessionID, epoch: epoch) ?? [], self.context, isIncremental: true)
    } else if case .implicit(let session, _) = self.plan {
      self.watch.detach(self)
      guard isConnected else { return self.context.skip() }
      targets = self.finder.resolve(session.interests(), self.context, isIncremental: true)
    } else {
      reads = self.state.withLock { exchange(&$0.reads, with: FetchReads()) }
      self.watch.end { reads.discard(at: $0) }
      guard isConnected else { return self.context.skip() }
    }
    var limits = self.limits
    limits.memoryByteCountMax = self.context.recordMemoryAllowance
    reads.read(targets, limits: limits, watch: self.watch.isSession ? self.watch : nil)
    self.responder.answerFetch(self.context, plan: self.plan, targets: targets, reads: &reads, limits: limits)
  }
}
