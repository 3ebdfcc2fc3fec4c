import Base
import Wire

/// One connection's use of the request and response budgets. Confined to the connection's loop.
final class ConnectionMemory {
  private let requests: RequestBudget
  private let responses: ResponseBudget.Account
  private var demand = RequestLedger.Demand()
  private let loop: Int
  /// What `demand` takes of the loop's share of the budget. With 0, it is empty or in the ledger.
  private var loopByteCount = 0
  private var stalls = StallDetector()
  /// Response memory that has reached the loop, and that no write promise will release yet.
  private var acceptedByteCount = 0
  /// The part of `acceptedByteCount` that was passed to the channel.
  private var writtenByteCount = 0
  /// Bytes read from the socket or passed to the channel.
  private var trafficByteCount = 0
  /// The next request does not fit into the budget, so the socket must not be read.
  private(set) var isWaiting = false

  init(requests: RequestBudget, loop: Int, responses: ResponseBudget.Account) {
    (self.requests, self.loop, self.responses) = (requests, loop, responses)
  }

  /// Whether further requests must wait until the connection holds less. A connection that holds nothing is always served.
  func mustPause(retainedByteCount: Int) -> Bool {
    self.responses.mustDrain || retainedByteCount >= ServerLimits.budgetUnit && self.requests.isFull
  }

  /// Brings the request budget up to date, after the machine has served what it can.
  func settle(_ source: ReadBufferSource, of connection: Connection) {
    // The usual case, which needs no copy of the machine.
    let byteCount: Int = source.machine.splitter.pendingByteCount + ServerLimits.budgeted(source.machine.retainedByteCount)
    if byteCount == 0, !self.isWaiting, self.demand == RequestLedger.Demand() { return }
    let machine: ConnectionMachine = source.machine
    var demand = RequestLedger.Demand()
    if let current = self.demand.reservation, current.slot == machine.nextSlot {
      demand.reservation = current
    } else if let byteCount = machine.splitter.nextFrameByteCount, byteCount > ServerLimits.budgetUnit, machine.wantsRead {
      let produce = ApiKey.produce.rawValue
      let tier = RequestLedger.Tier(byteCount: byteCount, isProduce: (machine.splitter.nextApiKey ?? produce) == produce)
      demand.reservation = .init(slot: machine.nextSlot, byteCount: byteCount, tier: tier)
    }
    let buffered = demand.reservation == nil ? machine.splitter.pendingByteCount : 0
    demand.heldByteCount = ServerLimits.budgeted(machine.retainedByteCount + buffered)
    guard demand != self.demand || self.isWaiting else { return }
    self.replaceDemand(with: demand, of: connection)
  }

  private func replaceDemand(with demand: RequestLedger.Demand, of connection: Connection) {
    let old = exchange(&self.demand, with: demand)
    // What is in the ledger stays there until it is empty: it may be waiting.
    if self.loopByteCount > 0 || old == RequestLedger.Demand() {
      if let byteCount = demand.produceByteCount, self.requests.resizeShare(of: self.loop, by: byteCount - self.loopByteCount) {
        self.loopByteCount = byteCount
        return
      }
      _ = self.requests.resizeShare(of: self.loop, by: -exchange(&self.loopByteCount, with: 0))
    }
    self.isWaiting = self.requests.update(connection, demand)
  }

  func noteRead(byteCount: Int) { self.trafficByteCount += byteCount }
  func noteAccepted(memoryByteCount: Int) { self.acceptedByteCount += memoryByteCount }

  /// Returns the bytes to release once the socket has taken these responses. Nil while they are too few to be worth a promise.
  func noteWritten(_ answers: [Answer]) -> Int? {
    for answer in answers {
      self.trafficByteCount += answer.byteCount
      self.writtenByteCount += answer.memoryByteCount
    }
    guard self.writtenByteCount >= ServerLimits.budgetUnit / 2 else { return nil }
    defer { self.writtenByteCount = 0 }
    self.acceptedByteCount -= self.writtenByteCount
    return self.writtenByteCount
  }

  /// Releases everything, because the connection has closed.
  func release(_ connection: Connection) {
    self.responses.close()
    self.responses.add(-self.acceptedByteCount)
    (self.acceptedByteCount, self.writtenByteCount) = (0, 0)
    guard self.demand != RequestLedger.Demand() else { return }
    self.replaceDemand(with: RequestLedger.Demand(), of: connection)
  }

  /// Called periodically. Returns why the connection must be closed, or nil. `unsent` reads the size of the channel's write buffer.
  func stall(_ machine: ConnectionMachine, now: Instant, unsent: () -> Int) -> String? {
    let buffered = machine.splitter.pendingByteCount
    let holdsRequest = !self.isWaiting && (self.demand.reservation != nil || buffered >= ServerLimits.budgetUnit)
    let unsentByteCount = holdsRequest || self.responses.byteCount > 0 ? unsent() : 0
    let blocksResponses = self.responses.mustDrain
    let cause: StallDetector.Cause? =
      if unsentByteCount > 0 || blocksResponses {
        .unreadResponses
      } else if self.isWaiting {
        .requestBudget
      } else if buffered > 0, machine.wantsRead {
        .partialRequest
      } else {
        nil
      }
    let limits = machine.limits
    let blocksOthers = blocksResponses || holdsRequest && self.requests.isScarce
    let isOverdue = self.stalls.sample(
      cause, byteCount: self.trafficByteCount - unsentByteCount, blocksOthers: blocksOthers, timeout: limits.stallMax, now: now)
    guard isOverdue, let cause else { return nil }

    let budget =
      blocksResponses
      ? "queued.max.response.bytes=\(limits.responseBudgetByteCount)" : "queued.max.request.bytes=\(limits.requestBudgetByteCount)"
    var timeout = "connections.max.stall.ms=\(limits.stallMax.wholeMilliseconds)"
    if blocksOthers { timeout = "a sixth of \(timeout), while \(budget) was running out" }
    return switch cause {
    case .partialRequest: "the client stalled after \(buffered) bytes of a request for \(timeout)"
    case .unreadResponses where unsentByteCount == 0: "responses waited behind an earlier request for \(timeout)"
    case .unreadResponses: "the client did not read its responses for \(timeout)"
    case .requestBudget: "a request of \(machine.splitter.nextFrameByteCount ?? 0) bytes did not fit into \(budget) within \(timeout)"
    }
  }
}
