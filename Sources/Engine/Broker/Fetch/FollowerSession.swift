import Base
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Replication
import Storage
import Synchronization
import Wire

/// The partitions one follower's fetcher follows (KIP-227), and its request if one waits.
///
/// Partitions at rest cost nothing: each stays registered with its leader's machine from one request to the next, and is looked at again
/// only when it has news or the follower says something new of it. A session lives as long as its connection, so that nothing else, such
/// as consumers' sessions, can push it out.
///
/// A slot is *dirty* while it has to be looked at, *told* from the answer that had it to the next request, and *watched* otherwise.
final class FollowerSession: Expirable {
  private struct Slot: Sendable {
    var interest: FetchInterest
    var partition: Result<Partition, ErrorCode.Refusal>
    /// It is in `dirty`.
    var isDirty = false
    /// The leader has not counted its position yet.
    var isPosition = true
    /// It is dirty because the leader's machine woke it.
    var isWoken = false
    /// It is in `heldBack`.
    var isHeldBack = false
    /// What it reads next was loaded from a sealed segment just now.
    var isWarm = false
    /// No response of this session has carried its latest offsets. The follower may have restarted since the leader last sent them.
    var isNew = true
  }
  private struct Request: Sendable {
    var number: UInt64
    var context: RequestContext
    var limits: FetchLimits
    /// All partitions are answered, whether they have news or not.
    var isFull: Bool
    /// It has waited long enough.
    var isDue: Bool
    var deadline: Instant
  }
  private struct State: Sendable {
    /// The epoch the next request has to carry.
    var epoch: Int32 = 1
    var slots: [Slot?] = []
    var freeSlots: [Int] = []
    var slotByKey: [FetchPartitionKey: Int] = [:]
    /// In the order in which they came, so that none starves behind those that fill every answer (KIP-74).
    var dirty: [Int] = []
    /// In the last answer. A follower that says nothing new of one knows what it was told.
    var told: [Int] = []
    /// They have records, but fewer than `minBytes` all together.
    var held: [Int] = []
    /// They have records that the replication quota holds back, until it is free again.
    var heldBack: [Int] = []
    var awaitsQuota = false
    var delayed: HighWatermarkDelay = HighWatermarkDelay()
    /// Nil unless the follower reads ahead.
    var window: ReadAheadWindow?
    /// One timer serves all requests. It is left alone when a request is answered, and set again when it fires too early.
    var timer: (handle: DeadlineQueue.Handle, deadline: Instant)?
    var request: Request?
    var lastNumber: UInt64 = 0
    /// `lastNumber` when somebody asked whether the follower is heard.
    var heardNumber: UInt64 = 0
    /// A thread looks at the dirty ones.
    var isLooking = false
    var isOver = false
  }

  let id: Int32
  private let node: NodeContext
  private let cache: MetadataCache
  private let responder: FetchResponder
  private let leaderThrottle: ReplicationThrottle
  private let replica: FetchingReplica
  private let state: Mutex<State>

  /// - Parameter id: 0 for a fetch without a session.
  init(
    node: NodeContext, cache: MetadataCache, responder: FetchResponder, leaderThrottle: ReplicationThrottle, id: Int32,
    replica: FetchingReplica, readAheadBytes: Int
  ) {
    (self.node, self.cache, self.responder, self.leaderThrottle) = (node, cache, responder, leaderThrottle)
    (self.id, self.replica) = (id, replica)
    self.state = Mutex(State(window: readAheadBytes > 0 ? ReadAheadWindow(byteCountMax: readAheadBytes) : nil))
  }

  var partitionCount: Int { self.state.withLock { $0.slotByKey.count } }

  /// Whether a request that carries this belongs to the session as it is.
  func refusal(ofEpoch epoch: Int32, from replica: FetchingReplica) -> ErrorCode? {
    if replica != self.replica { return .fetchSessionIdNotFound }
    return self.state.withLock { state in state.isOver ? .fetchSessionIdNotFound : state.epoch == epoch ? nil : .invalidFetchSessionEpoch }
  }

  /// The follower, if a request of its waits or one has come since the last call.
  func takeSign() -> NodeID? {
    self.state.withLock { state in
      defer { state.heardNumber = state.lastNumber }
      return state.request != nil || state.lastNumber != state.heardNumber ? self.replica.node : nil
    }
  }

  // MARK: - Requests

  /// Serves a request: at once if there is something to tell, else when there is.
  func serve(
    _ context: RequestContext, _ interests: [FetchInterest], forgotten: [FetchPartitionKey], _ limits: FetchLimits, isFull: Bool
  ) {
    let catalog = self.cache.catalog
    let found = interests.map { catalog.partition($0.topic, $0.partition) }
    let (deadline, isDue) = (self.node.environment.now() + limits.maxWait, isFull || limits.maxWait <= .zero)
    var dropped: [(Partition, Int)] = []
    let overtaken: Request? = self.state.withLock { state in
      state.lastNumber += 1
      defer {
        state.request = Request(
          number: state.lastNumber, context: context, limits: limits, isFull: isFull, isDue: isDue, deadline: deadline)
      }
      if !isDue { self.arm(for: deadline, &state) }
      if !isFull { state.epoch = FetchSession.epoch(after: state.epoch) }
      for key in forgotten {
        guard let slot = state.slotByKey.removeValue(forKey: key) else { continue }
        if case .success(let partition)? = state.slots[slot]?.partition { dropped.append((partition, slot)) }
        state.slots[slot] = nil
        state.freeSlots.append(slot)
        state.window?.remove(slot)
      }
      for slot in state.told { Self.soil(slot, &state) }
      state.told.removeAll(keepingCapacity: true)
      for (interest, partition) in zip(interests, found) {
        if let (old, slot) = self.follow(interest, partition, &state) { dropped.append((old, slot)) }
      }
      return state.request
    }
    for (partition, slot) in dropped { partition.cancelFetch(.follower(self, slot)) }
    // Whoever sends another request behind one that waits has more to ask for than that: it ends the waiting.
    if let overtaken { overtaken.context.respond(FetchResponse(sessionId: self.id)) }
    self.look()
  }

  /// Adds the partition or takes note of its new position. Returns another one that was in its place.
  private func follow(
    _ interest: FetchInterest, _ partition: Result<Partition, ErrorCode.Refusal>, _ state: inout State
  ) -> (Partition, Int)? {
    var replaced: (Partition, Int)?
    let slot: Int
    if let known = state.slotByKey[interest.key] {
      slot = known
      if case .success(let old)? = state.slots[slot]?.partition {
        if case .success(let new) = partition, new === old {} else { replaced = (old, slot) }
      }
      let isDirty = state.slots[slot]?.isDirty ?? false
      // A follower that reports a stored log start offset or a sync drops the response that was under way.
      let old: FetchInterest = state.slots[slot]?.interest ?? interest
      let mayHaveDropped: Bool =
        state.window == nil && old.fetchOffset == interest.fetchOffset
        && (old.logStartOffset, old.syncedOffset) != (interest.logStartOffset, interest.syncedOffset)
      let isNew = (state.slots[slot]?.isNew ?? true) || mayHaveDropped
      state.slots[slot] = Slot(interest: interest, partition: partition, isDirty: isDirty, isNew: isNew)
    } else {
      slot = state.freeSlots.popLast() ?? state.slots.count
      if slot == state.slots.count { state.slots.append(nil) }
      state.slots[slot] = Slot(interest: interest, partition: partition)
      state.slotByKey[interest.key] = slot
    }
    let startsOver = state.window?.report(
      slot, fetchOffset: interest.fetchOffset, epoch: interest.currentLeaderEpoch, isContinuation: interest.isContinuation)
    if startsOver == true { state.slots[slot]?.isNew = true }
    Self.soil(slot, &state)
    return replaced
  }

  private static func soil(_ slot: Int, _ state: inout State) {
    guard state.slots[slot]?.isDirty == false else { return }
    state.slots[slot]?.isDirty = true
    state.dirty.append(slot)
  }

  // MARK: - Waiting

  /// The partition in `slot` has news.
  func wake(_ slot: Int) {
    self.state.withLock { state in
      guard slot < state.slots.count, state.slots[slot] != nil else { return }
      if state.slots[slot]?.isDirty == false { state.slots[slot]?.isWoken = true }
      Self.soil(slot, &state)
    }
    self.look()
  }

  func expire() {
    let now = self.node.environment.now()
    let isDue = self.state.withLock { state in
      if let timer = state.timer.take() { self.node.deadlines.cancel(timer.handle) }
      guard let deadline = state.request?.deadline else { return false }
      if deadline <= now { state.request?.isDue = true } else { self.arm(for: deadline, &state) }
      return deadline <= now
    }
    if isDue { self.look() }
  }

  private func arm(for deadline: Instant, _ state: inout State) {
    if let timer = state.timer {
      if timer.deadline <= deadline { return }
      self.node.deadlines.cancel(timer.handle)
    }
    state.timer = (self.node.deadlines.add(self, deadline: deadline), deadline)
  }

  /// The connection is gone, or another session takes this one's place.
  /// - Parameter answers: a request that waits is still to be answered.
  func end(answers: Bool) {
    let (slots, request) = self.state.withLock { state in
      defer { (state.isOver, state.slots, state.slotByKey, state.dirty, state.request) = (true, [], [:], [], nil) }
      if let timer = state.timer.take() { self.node.deadlines.cancel(timer.handle) }
      return (state.slots, state.request)
    }
    for (index, slot) in slots.enumerated() {
      if case .success(let partition)? = slot?.partition { partition.cancelFetch(.follower(self, index)) }
    }
    guard let request else { return }
    if answers { request.context.respond(FetchResponse(sessionId: self.id)) } else { request.context.skip() }
  }

  // MARK: - Looking

  private struct Look: Sendable {
    var slot: Int
    var target: FetchTarget
    var isPosition: Bool
    var isWoken: Bool
    var isWarm: Bool
    var isNew: Bool
    var cursor: ReadAheadWindow.Cursor?

    var readOffset: Offset { self.cursor?.offset ?? self.target.interest.fetchOffset }
  }

  /// Looks at the dirty partitions, on one thread at a time, until there is an answer or nothing left to look at.
  private func look() {
    guard self.beginLooking() else { return }
    var (looks, reads): ([Look], [FetchRead]) = ([], [])
    var (byteCount, isCutShort) = (0, false)
    // Woken last, a consumer gets all the partitions that this request commits in one response.
    var consumers: [(fetch: PendingFetch, index: Int)] = []
    defer { for (fetch, index) in consumers { fetch.wake(index) } }
    while true {
      guard let (taken, request) = self.takeDirty() else { return }
      var batch = taken
      if !looks.isEmpty { byteCount -= Self.dropReads(repeatedIn: &batch, &looks, &reads) }
      for (position, look) in batch.enumerated() {
        let left = max(0, request.limits.maxBytes - byteCount)
        // Kafka discards a full response that omits a partition, so it lists even those whose records have to wait.
        if left == 0, byteCount > 0, !request.isFull {
          self.putBack(batch[position...])
          isCutShort = true
          break
        }
        var read = self.read(look, request, left: left, isFirst: byteCount == 0, &consumers)
        if let cold = read.cold {
          self.warm(look, cold)
          if !request.isFull { continue }
        }
        if look.isNew, !request.isFull, read.error == .none { read.owesOffsets = true }
        // Consumers that read from followers wait for the high watermark.
        if read.mayDelayOffsets, !look.isNew, !request.isDue, !read.isHeldBack, self.id != 0, !self.node.config.readsByRack {
          self.delayHighWatermark(look)
          continue
        }
        if read.isHeldBack, !request.isFull, !read.hasNews {
          self.awaitQuota(look, from: read.logEndOffset)
          continue
        }
        guard request.isFull || read.hasNews else {
          // Woken for nothing. Another connection of the same follower may wait in this one's place, and two must not wake each other for
          // ever. Or the wake-up is late, and its news went out already: then the next records must still wake this session.
          self.watch(look, from: look.readOffset, yields: look.isWoken)
          continue
        }
        if read.byteCount > 0, let end = read.readRange?.upperBound, end < read.logEndOffset { isCutShort = true }
        byteCount += read.byteCount
        looks.append(look)
        reads.append(read)
      }
      switch self.decide(&looks, &reads, for: request.number, isEnough: byteCount >= max(1, request.limits.minBytes)) {
      case .goOn: continue
      case .stop(let held):
        // Too little: each is looked at again when it grows, or when the time is over.
        if held { for (look, read) in zip(looks, reads) { self.watch(look, from: read.logEndOffset) } }
        return
      case .answer(let request, let window):
        var response = FetchResponse()
        (response.grantsReadAhead, response.hasBacklog) = (request.isFull && window != .absent, isCutShort && window == .open)
        self.answer(request, with: response, looks, &reads)
        // What was soiled meanwhile waits for the next request, unless that is here already.
        return self.look()
      }
    }
  }

  /// A response names a partition once, so a second read replaces the first. Returns the bytes that were dropped.
  private static func dropReads(repeatedIn batch: inout [Look], _ looks: inout [Look], _ reads: inout [FetchRead]) -> Int {
    var places: [Int: Int] = [:]
    for index in batch.indices { places[batch[index].slot] = index }
    var (byteCount, keptCount) = (0, 0)
    for index in looks.indices {
      guard let place = places[looks[index].slot] else {
        looks.swapAt(keptCount, index)
        reads.swapAt(keptCount, index)
        keptCount += 1
        continue
      }
      // The leader may have counted the offsets as sent.
      if reads[index].owesOffsets { batch[place].isNew = true }
      byteCount += reads[index].byteCount
    }
    looks.removeLast(looks.count - keptCount)
    reads.removeLast(reads.count - keptCount)
    return byteCount
  }

  private func beginLooking() -> Bool {
    self.state.withLock { state in
      guard state.request != nil, !state.isLooking else { return false }
      state.isLooking = true
      return true
    }
  }

  private func takeDirty() -> ([Look], Request)? {
    self.state.withLock { state in
      guard let request = state.request else {
        state.isLooking = false
        return nil
      }
      var batch: [Look] = []
      for slot in state.held where state.slots[slot]?.isDirty == false { if let look = self.take(slot, &state) { batch.append(look) } }
      // A slot that was forgotten and used again is listed twice.
      for slot in state.dirty where state.slots[slot]?.isDirty == true { if let look = self.take(slot, &state) { batch.append(look) } }
      if !state.held.isEmpty { state.held.removeAll(keepingCapacity: true) }
      if !state.dirty.isEmpty { state.dirty.removeAll(keepingCapacity: true) }
      return (batch, request)
    }
  }

  private func take(_ slot: Int, _ state: inout State) -> Look? {
    guard let taken = state.slots[slot] else { return nil }
    state.slots[slot]?.isDirty = false
    state.slots[slot]?.isPosition = false
    state.slots[slot]?.isWoken = false
    state.slots[slot]?.isWarm = false
    return Look(
      slot: slot, target: FetchTarget(interest: taken.interest, partition: taken.partition), isPosition: taken.isPosition,
      isWoken: taken.isWoken, isWarm: taken.isWarm, isNew: taken.isNew, cursor: state.window?.cursor(slot))
  }

  /// There was no room for these.
  private func putBack(_ looks: ArraySlice<Look>) {
    self.state.withLock { state in
      if state.isOver { return }
      var slots: [Int] = []
      for look in looks where state.slots[look.slot]?.interest == look.target.interest {
        if look.isPosition { state.slots[look.slot]?.isPosition = true }
        if state.slots[look.slot]?.isDirty == false {
          state.slots[look.slot]?.isDirty = true
          slots.append(look.slot)
        }
      }
      state.dirty.insert(contentsOf: slots, at: 0)
    }
  }

  private func read(
    _ look: Look, _ request: Request, left: Int, isFirst: Bool, _ consumers: inout [(fetch: PendingFetch, index: Int)]
  ) -> FetchRead {
    let isBlocked = look.cursor?.isBlocked == true
    return switch look.target.partition {
    case .failure(let refusal): FetchRead(refusal.code)
    case .success(let partition):
      PartitionReader(partition).read(
        look.target.interest, for: self.replica, readOffset: look.cursor?.offset, isPosition: look.isPosition, mustTell: request.isFull,
        maxBytes: isBlocked ? 0 : min(left, look.target.interest.maxByteCount), takesOversizedBatch: isFirst && !isBlocked,
        isPatient: look.isWarm, consumers: &consumers)
    }
  }

  /// Looks at it again once its records are in memory.
  private func warm(_ look: Look, _ cold: ColdRead) {
    self.node.environment.warm([cold], near: UInt64(look.slot), forFollower: true) {
      self.state.withLock { state in
        guard !state.isOver, state.slots[look.slot]?.interest == look.target.interest else { return }
        state.slots[look.slot]?.isWarm = true
        Self.soil(look.slot, &state)
      }
      self.look()
    }
  }

  /// Looks at it again with the next request.
  private func leave(_ look: Look) { self.state.withLock { $0.told.append(look.slot) } }

  private func watch(_ look: Look, from offset: Offset, yields: Bool = false) {
    guard case .success(let partition) = look.target.partition else { return }
    // Only a request can open the window.
    if look.cursor?.isBlocked == true { return self.leave(look) }
    let waiter: Waiter = .follower(self, look.slot)
    guard partition.awaitFollowerFetch(waiter, self.replica.node, from: offset, yields: yields) else { return self.leave(look) }
    // Forgotten, or over, while it was being watched.
    let isWanted = self.state.withLock { state in
      !state.isOver && look.slot < state.slots.count && state.slots[look.slot]?.interest.key == look.target.interest.key
    }
    if !isWanted { partition.cancelFetch(.follower(self, look.slot)) }
  }

  // MARK: - High watermarks

  private func delayHighWatermark(_ look: Look) {
    self.watch(look, from: look.readOffset)
    if self.state.withLock({ $0.delayed.delay(look.slot) }) { self.setHighWatermarkTimer() }
  }

  private func setHighWatermarkTimer() {
    _ = self.node.environment.schedule(after: HighWatermarkDelay.period) { [weak self] in self?.sendHighWatermarks() }
  }

  private func sendHighWatermarks() {
    let setsTimer = self.state.withLock { state in
      let (slots, setsTimer) = state.delayed.timerFired()
      Self.resendOffsets(of: slots, &state)
      return setsTimer
    }
    if setsTimer { self.setHighWatermarkTimer() } else { self.look() }
  }

  private static func resendOffsets(of slots: [Int], _ state: inout State) {
    for slot in slots where slot < state.slots.count {
      state.slots[slot]?.isNew = true
      Self.soil(slot, &state)
    }
  }

  // MARK: - The quota

  /// There is more for the follower than it may get now.
  private func awaitQuota(_ look: Look, from end: Offset) {
    self.watch(look, from: end)
    let isFirst = self.state.withLock { state in
      guard !state.isOver, state.slots[look.slot]?.isHeldBack == false else { return false }
      state.slots[look.slot]?.isHeldBack = true
      state.heldBack.append(look.slot)
      defer { state.awaitsQuota = true }
      return !state.awaitsQuota
    }
    if isFirst { self.leaderThrottle.whenFree { [weak self] in self?.quotaIsFree() } }
  }

  private func quotaIsFree() {
    self.state.withLock { state in
      for slot in state.heldBack where slot < state.slots.count {
        state.slots[slot]?.isHeldBack = false
        Self.soil(slot, &state)
      }
      (state.heldBack, state.awaitsQuota) = ([], false)
    }
    self.look()
  }

  private enum Decision {
    case goOn
    /// - held: what was read waits for more.
    case stop(held: Bool)
    case answer(Request, Window)
  }

  private enum Window { case absent, open, full }

  /// - Parameter number: of the request for which the partitions were read.
  private func decide(_ looks: inout [Look], _ reads: inout [FetchRead], for number: UInt64, isEnough: Bool) -> Decision {
    self.state.withLock { state in
      guard let request = state.request else {
        // Ended meanwhile, and its slots with it: a session that is over is looked at no more.
        state.isLooking = false
        return .stop(held: false)
      }
      // A request that came meanwhile may name another leader epoch: an error that the one before got is no answer to it. The partition is
      // dirty again.
      for index in looks.indices.reversed()
      where reads[index].error != .none && state.slots[looks[index].slot]?.interest != looks[index].target.interest {
        looks.remove(at: index)
        reads.remove(at: index)
      }
      if let window = state.window {
        // The follower has started over or left meanwhile.
        for index in looks.indices.reversed() where looks[index].cursor.map({ !window.isCurrent($0, of: looks[index].slot) }) ?? false {
          looks.remove(at: index)
          reads.remove(at: index)
        }
        // The positions in a newer request would otherwise not be counted until the request after it.
        if request.number != number, !state.dirty.isEmpty { return .goOn }
      }
      if isEnough {
        let due = state.delayed.takeDue()
        Self.resendOffsets(of: due, &state)
        if !due.isEmpty { return .goOn }
      }
      if isEnough || request.isDue || reads.contains(where: { $0.isUrgent || $0.owesOffsets }) {
        state.isLooking = false
        state.request = nil
        // Partitions that got no records in a full response come first in the next.
        if request.isFull { for (look, read) in zip(looks, reads) where read.byteCount == 0 { state.told.append(look.slot) } }
        // By index, because both are large to copy.
        for index in looks.indices {
          let slot: Int = looks[index].slot
          state.told.append(slot)
          if let end = reads[index].readRange?.upperBound { state.window?.sent(slot, upTo: end, byteCount: reads[index].byteCount) }
          if reads[index].error != .none {
            // Whoever refused it did not count its position, and the follower need not say it again: by its next request this broker may
            // lead.
            state.slots[slot]?.isPosition = true
          } else if looks[index].isNew {
            state.slots[slot]?.isNew = false
          }
        }
        if isEnough { state.delayed.noteRecordsSent() }
        return .answer(request, state.window.map { $0.isFull ? Window.full : .open } ?? .absent)
      }
      if !state.dirty.isEmpty { return .goOn }
      state.isLooking = false
      state.held = looks.map { $0.slot }
      return .stop(held: !looks.isEmpty)
    }
  }

  private func answer(_ request: Request, with base: FetchResponse, _ looks: [Look], _ reads: inout [FetchRead]) {
    var response = base
    response.sessionId = self.id
    let throttled = reads.reduce(0) { $0 + $1.throttledByteCount }
    if throttled > 0 { _ = self.leaderThrottle.record(throttled) }
    let targets = looks.map { $0.target }
    self.responder.copySmall(&reads, targets)
    if self.id == 0 { self.end(answers: false) }
    let crossesRacks = self.node.config.rack.map { $0 != self.cache.catalog.image.brokers.rack(of: self.replica.node) ?? $0 } ?? false
    self.responder.respond(
      request.context, response, targets, reads, isReadCommitted: false, toReplica: true, crossesRacks: crossesRacks
    ) { _ in true }
  }
}
