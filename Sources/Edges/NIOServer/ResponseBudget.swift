import Synchronization

/// Counts the memory of unsent responses against `queued.max.response.bytes`. Regions of files do not count.
final class ResponseBudget: Sendable {
  private let byteCountMax: Int
  private let used = Atomic(0)

  init(byteCountMax: Int) { self.byteCountMax = byteCountMax }

  var byteCount: Int { self.used.load(ordering: .relaxed) }
  var isScarce: Bool { self.byteCount > self.byteCountMax / 2 }

  /// One connection's share. It reaches the shared counter in whole units, so small responses rarely touch that cache line.
  final class Account: Sendable {
    let budget: ResponseBudget
    private let held = Atomic(0)
    private let isClosed = Atomic(false)

    init(_ budget: ResponseBudget) { self.budget = budget }

    var byteCount: Int { ServerLimits.budgeted(self.held.load(ordering: .relaxed)) }

    /// A negative count releases memory.
    func add(_ byteCount: Int) {
      let (old, new) = self.held.add(byteCount, ordering: .relaxed)
      let change = ServerLimits.budgeted(new) - ServerLimits.budgeted(old)
      if change != 0 { self.budget.used.add(change, ordering: .relaxed) }
    }

    /// Fetches that are still queued for the connection need not read anything.
    func close() { self.isClosed.store(true, ordering: .relaxed) }

    /// The client must read the responses it has before it gets more.
    var mustDrain: Bool { self.byteCount > 0 && self.budget.isScarce }

    /// How many bytes of records the next Fetch response may hold in memory.
    var recordAllowance: Int {
      let limit = self.budget.byteCountMax
      let free = limit - self.budget.byteCount
      if free <= 0 || self.mustDrain || self.byteCount > limit / 4 || self.isClosed.load(ordering: .relaxed) { return 0 }
      return max(1, self.budget.isScarce ? free / 64 : limit / 16)
    }

    /// Responses that cannot shrink, such as Metadata, have filled the budget twice over, and this connection adds a large one.
    var isOverdrawn: Bool {
      let own = self.byteCount
      return own > 2 << 20 && (self.budget.byteCount - own) / 2 > self.budget.byteCountMax
    }
  }
}
