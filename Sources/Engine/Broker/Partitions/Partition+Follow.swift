import Base
import Environment
import LogCore
import Model
import NIOCore
import Records
import Replication
import Storage
import Synchronization
import Wire

/// What a follower removes of its log.
enum LogCut: Hashable, Sendable {
  /// Everything from this offset on.
  case end(Offset)
  /// Everything: the log begins anew at this offset.
  case restart(Offset)
}

// What the partition does while another broker leads it.
extension Partition {
  /// The replica's disk was full and has room again.
  func thereIsRoom() {
    self.step { state, effects in self.handle(Follower.Input.thereIsRoom, &state, &effects) }
  }

  /// Steps the follower, and does to the log what it says as far as that does not block. Does nothing in another role.
  ///
  /// - Parameter records: what came with the answer that is handled.
  func handle(_ input: Follower.Input, _ state: inout State, _ effects: inout Effects, records: ByteBuffer? = nil) {
    guard state.role == .follower else { return }
    var made: [Follower.Effect] = []
    state.replica.handle(input, now: self.environment.now(), into: &made)
    // What became of the log is told when all effects of this input are noted, or an older position would follow a newer one.
    var outcomes: [Follower.Input] = []
    for effect in made {
      switch effect {
      case .append:
        guard case .answered(let answer) = input else { continue }
        if let outcome = self.append(records ?? ByteBuffer(), of: answer, &state, &effects) { outcomes.append(outcome) }
      case .advanceLogStart(let offset):
        do throws(StorageError) {
          try state.log.advanceLogStart(to: offset)
          outcomes.append(.logStartAdvanced(to: state.log.logStartOffset))
        } catch {
          effects.failure = error
        }
      case .truncate(let offset):
        state.replica.requestCut(.end(offset))
        effects.follower.append(effect)
      case .restart(let offset):
        state.replica.requestCut(.restart(offset))
        effects.follower.append(effect)
      case .highWatermarkAdvanced(let offset):
        state.log.forgetEnds(below: offset)
        effects.follower.append(effect)
      case .fetch, .stopFetching, .askLeaderOffsets, .requestFlush, .wake, .trace: effects.follower.append(effect)
      }
    }
    for outcome in outcomes { self.handle(outcome, &state, &effects) }
  }

  /// Carries out what the follower asked for, one effect after the other, whichever threads asked.
  func deliver() {
    guard self.state.withLock({ $0.outbox.beginDelivery() }) else { return }
    while true {
      let (effects, leader, epoch, isThrottled) = self.state.withLock { state in
        (state.outbox.take(), state.replica.follower?.leader ?? .none, state.replica.follower?.epoch ?? .unknown, state.isHeldToQuota)
      }
      if effects.isEmpty { return }
      for effect in effects { self.perform(effect, leader: leader, epoch: epoch, isThrottled: isThrottled) }
    }
  }

  private func perform(_ effect: Follower.Effect, leader: NodeID, epoch: LeaderEpoch, isThrottled: Bool) {
    switch effect {
    case .fetch(let position, let notBefore):
      // One of an earlier leader is followed by another for the present one.
      guard position.currentLeaderEpoch == epoch else { return }
      self.surroundings.fetchers.ready(self, leader: leader, position, notBefore: notBefore, isThrottled: isThrottled)
    case .stopFetching: self.surroundings.fetchers.remove(self)
    case .truncate, .restart: self.environment.submit(to: self.followerLane) { self.cut() }
    case .askLeaderOffsets(let asked, let notBefore):
      guard asked == epoch else { return }
      self.surroundings.fetchers.askOffsets(for: self, leader: leader, asked, notBefore: notBefore)
    case .requestFlush: self.surroundings.directory.syncer.request(self)
    case .wake(.fetch(let fetch, let place)): fetch.wake(place)
    case .wake: invariant(false, "a waiter was told what it did not wait for")
    case .trace(let event): self.tell(event)
    case .highWatermarkAdvanced, .append, .advanceLogStart: return
    }
  }

  // MARK: - The leader's answers

  /// The leader answered a fetch from `position`. Its records are appended as they lie in the network's buffer.
  func answered(_ data: FetchResponse.PartitionData, to position: FetchPosition) {
    var answer = FetchAnswer(
      position: position, error: data.errorCode, highWatermark: Offset(data.highWatermark), logStartOffset: Offset(data.logStartOffset))
    var records: ByteBuffer?
    if case .bytes(let bytes)? = data.records, let range = Self.range(of: bytes) {
      records = bytes
      // The leader's log may begin in the middle of a batch. One that holds what we ask for begins there for us.
      answer.records = .init(baseOffset: min(max(range.lowerBound, position.fetchOffset), range.upperBound), endOffset: range.upperBound)
    }
    let copied = self.step { state, effects -> Int in
      // The position is about to change. The follower fetches again when the log is back.
      if state.attachment.isDetached { return 0 }
      // By what this very answer says of the leader, as Kafka.
      let counts = state.quotas.throttlesFollower(isInSync: state.replica.isInSync, isBehind: position.fetchOffset < answer.highWatermark)
      if data.divergingEpoch.endOffset >= 0 {
        let end = EpochEnd(epoch: LeaderEpoch(data.divergingEpoch.epoch), endOffset: Offset(data.divergingEpoch.endOffset))
        let own = state.log.endOffset(for: end.epoch).map { EpochEnd(epoch: $0.epoch, endOffset: $0.endOffset) }
        answer.divergence = .init(leaderEnd: end, ownEnd: own)
      }
      self.handle(Follower.Input.answered(answer), &state, &effects, records: records)
      return counts ? records?.readableBytes ?? 0 : 0
    }
    if copied > 0 { self.surroundings.fetchers.copied(copied) }
  }

  /// The offsets of the whole batches in `bytes`; nil if there is none.
  static func range(of bytes: ByteBuffer) -> Range<Offset>? {
    bytes.withUnsafeReadableBytes { bytes in
      var (rest, first, end) = (bytes, Offset?.none, Offset.zero)
      while let header = BatchHeader(reading: rest), header.hasPossibleOffsets, header.totalByteCount >= BatchHeader.byteCount,
        header.totalByteCount <= rest.count
      {
        first = first ?? header.baseOffset
        end = header.nextOffset
        rest = UnsafeRawBufferPointer(rebasing: rest[header.totalByteCount...])
      }
      return first.flatMap { $0 < end ? $0..<end : nil }
    }
  }

  /// Returns what became of it; nil if it was deferred.
  private func append(_ records: ByteBuffer, of answer: FetchAnswer, _ state: inout State, _ effects: inout Effects) -> Follower.Input? {
    // Nobody waits for it, and what room there is others need.
    if !state.replica.isInSync, self.surroundings.directory.reserve.isShort { return .appendFailed(.kafkaStorageError) }
    let now = self.environment.wallClock()
    do throws(StorageError) {
      if try self.deferIfBlocking(records, of: answer, &state, &effects) { return nil }
      var start = state.log.logStartOffset
      // The log may have restarted at a batch that holds the leader's log start offset. Ours is to begin there as well.
      if start == state.log.logEndOffset { start = max(start, state.replica.follower?.log.logStartOffset ?? start) }
      let appended = try state.log.appendAsFollower(records, leaderEnd: answer.highWatermark, now: now)
      if state.log.logStartOffset < start { try state.log.advanceLogStart(to: min(start, state.log.logEndOffset)) }
      if appended == nil { return .appendFailed(.corruptMessage) }
      state.appendFailures.succeed()
      if let interval = state.settings.flushInterval { self.scheduleFlush(after: interval, &state) }
      if appended?.didRoll == true { self.segmentClosed(state) }
      return .appended(endOffset: state.log.logEndOffset, lastEpoch: Self.lastEpoch(state.log))
    } catch {
      return self.appendFailed(error, &state, &effects)
    }
  }

  /// Reports a failed append. Returns the input for the follower.
  func appendFailed(_ error: StorageError, _ state: inout State, _ effects: inout Effects) -> Follower.Input {
    if state.log.state != .online || error.isDeviceFailureOnOpen {
      effects.failure = error
      return .appendFailed(error.errorCode)
    }
    if state.appendFailures.fail() { self.events.record(.appendRefused(self.topicPartition, cause: error)) }
    // Between two segments a part may be there already.
    if let follower = state.replica.follower, state.log.logEndOffset > follower.log.logEndOffset {
      return .appended(endOffset: state.log.logEndOffset, lastEpoch: Self.lastEpoch(state.log))
    }
    return .appendFailed(error.errorCode)
  }

  // MARK: - Cutting

  /// Cuts what the leader does not have. Blocks, without the partition's lock: on `followerLane`.
  private func cut() {
    self.withDetachedLog { state -> LogCut? in
      state.log.state == .online ? state.replica.takeCut() : nil
    } work: { cut, log throws(StorageError) in
      let now = self.environment.wallClock()
      switch cut {
      case .end(let offset): if !self.environment.makes(.keepsDivergingTail) { try log.truncate(to: offset, now: now) }
      case .restart(let offset): try log.truncateFully(to: offset, now: now)
      }
    } finish: { cut, failure, state, effects in
      if let failure {
        // A log that is still in service is as before: the leader says again what is to go.
        if state.log.state == .online, !state.log.hasFailedSync {
          self.handle(Follower.Input.appendFailed(failure.errorCode), &state, &effects)
        } else {
          effects.failure = failure
        }
      } else if case .restart(let offset) = cut {
        self.handle(Follower.Input.restarted(at: offset), &state, &effects)
      } else {
        let (end, epoch) = (state.log.logEndOffset, Self.lastEpoch(state.log))
        self.handle(Follower.Input.truncated(endOffset: end, lastEpoch: epoch), &state, &effects)
      }
    }
  }

  // MARK: - The leader's offsets

  /// What the leader said about where its log begins and ends.
  func leaderOffsetsLearned(_ offsets: LeaderOffsets) {
    self.step { state, effects in
      if !state.attachment.isDetached { return self.handle(Follower.Input.leaderOffsetsLearned(offsets), &state, &effects) }
      if offsets.leaderEpoch == state.replica.follower?.epoch { state.attachment.postpone(offsets) }
    }
  }
}
