import Base
import Environment
import Model
import Synchronization

/// A fetch that waits for more bytes than there are. It holds no thread: partitions wake it when their high watermark moves, and its
/// deadline ends it.
final class PendingFetch<Env: Environment>: WaitingFetch {
  private struct State: Sendable {
    /// Readable bytes of each partition when it was last looked at.
    var available: [Int]
    var total: Int
  }

  private let node: NodeContext<Env>
  private let connectionWaits: ConnectionWaits
  private let responder: FetchResponder<Env>
  /// Completes with whether the client is still connected.
  private let operation = DelayedOperation<Env, Bool>(timeoutResult: true)
  private let context: RequestContext<Env>
  private let plan: FetchPlan
  private let targets: [FetchTarget<Env>]
  private let limits: FetchLimits
  private let state: Mutex<State>

  init(
    node: NodeContext<Env>, connectionWaits: ConnectionWaits, responder: FetchResponder<Env>, context: RequestContext<Env>, plan: FetchPlan,
    targets: [FetchTarget<Env>], limits: FetchLimits, reads: FetchReads<Env>
  ) {
    (self.node, self.connectionWaits, self.responder) = (node, connectionWaits, responder)
    self.context = context
    self.plan = plan
    self.targets = targets
    self.limits = limits
    self.state = Mutex(State(available: reads.reads.map { $0.byteCount }, total: reads.byteCount))
  }

  var partitionCount: Int { self.targets.count }

  /// Begins to wait. The answer may go out before this returns.
  ///
  /// - Parameter reads: what was read just before: each partition is watched from where that ended.
  func start(after reads: FetchReads<Env>) {
    self.operation.onCompletion { self.end(isConnected: $0) }
    guard self.connectionWaits.add(self, connectionID: self.context.client.connectionID) else { return self.finish() }
    self.operation.expire(after: self.limits.maxWait, on: self.node)
    for (index, target) in self.targets.enumerated() {
      guard case .success(let partition) = target.partition else { continue }
      partition.awaitFetch(
        .fetch(self, index), from: max(target.interest.fetchOffset, reads.reads[index].readableEnd),
        isReadCommitted: self.limits.consumer.isReadCommitted)
    }
    // It may have ended while it was still being registered; what came after that is taken back.
    if self.operation.isCompleted { self.cancelWaits() }
  }

  /// The partition at `index` has something new, or cannot be waited for any more.
  func wake(_ index: Int) {
    guard self.limits.minBytes > 1, case .success(let partition) = self.targets[index].partition else { return self.finish() }
    let interest = self.targets[index].interest
    let read = PartitionReader(partition).read(
      interest, for: self.limits.consumer, maxBytes: interest.maxByteCount, takesOversizedBatch: true,
      memoryByteCountMax: self.limits.memoryByteCountMax)
    if read.isUrgent || read.cold != nil { return self.finish() }
    let isEnough = self.state.withLock { state in
      state.total += read.byteCount - state.available[index]
      state.available[index] = read.byteCount
      return state.total >= self.limits.minBytes
    }
    if isEnough { return self.finish() }
    partition.awaitFetch(
      .fetch(self, index), from: max(interest.fetchOffset, read.readableEnd), isReadCommitted: self.limits.consumer.isReadCommitted)
    if self.operation.isCompleted { partition.cancelFetch(.fetch(self, index)) }
  }

  func abandon() { self.operation.complete(false) }

  func finishEarly() { self.finish() }

  private func finish() { self.operation.complete(true) }

  private func end(isConnected: Bool) {
    self.connectionWaits.remove(self, connectionID: self.context.client.connectionID)
    self.cancelWaits()
    guard isConnected else { return self.context.skip() }
    // Read again: what was there at the beginning may have grown, and other partitions with it.
    var limits = self.limits
    limits.memoryByteCountMax = self.context.recordMemoryAllowance
    let reads = FetchReads(self.targets, limits: limits)
    self.responder.answerFetch(self.context, plan: self.plan, targets: self.targets, reads: reads, limits: limits)
  }

  private func cancelWaits() {
    for (index, target) in self.targets.enumerated() {
      if case .success(let partition) = target.partition { partition.cancelFetch(.fetch(self, index)) }
    }
  }
}
