import Base
import Environment
import LogCore
import Model
import NIOCore
import Replication
import Storage
import Synchronization

// Steps the follower machine, and passes on its effects.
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
    let start = effects.follower.count
    state.replica.handle(input, now: self.environment.now(), into: &effects.follower)
    if effects.follower.isEmpty { return }
    // What became of the log is told when all effects of this input are noted, or an older position would follow a newer one.
    // There is rarely more than one outcome, and that needs no array.
    var first: Follower.Input?
    var others: [Follower.Input] = []
    for index in start..<effects.follower.count {
      guard let outcome = self.apply(effects.follower[index], of: input, records: records, &state, &effects) else { continue }
      if first == nil { first = outcome } else { others.append(outcome) }
    }
    effects.follower.removeAll { effect in
      switch effect {
      case .append, .advanceLogStart, .highWatermarkAdvanced: true
      case .truncate, .restart, .skipRemoteLog, .fetch, .stopFetching, .askLeaderOffsets, .requestFlush, .trace: false
      }
    }
    if let first { self.handle(first, &state, &effects) }
    for outcome in others { self.handle(outcome, &state, &effects) }
  }

  /// The part of an effect that runs under the lock. Returns what became of the log.
  private func apply(
    _ effect: Follower.Effect, of input: Follower.Input, records: ByteBuffer?, _ state: inout State, _ effects: inout Effects
  ) -> Follower.Input? {
    switch effect {
    case .append:
      guard case .answered(let answer) = input else { return nil }
      return FollowerLogWriter(self).append(records ?? ByteBuffer(), of: answer, &state, &effects)
    case .advanceLogStart(let offset):
      do throws(StorageError) {
        try LogStartRecorder(self).advance(to: min(offset, state.log.logEndOffset), &state)
        return .logStartAdvanced(to: state.log.logStartOffset)
      } catch {
        effects.failure = error
      }
    case .truncate(let offset): state.replica.requestCut(.end(offset))
    case .restart(let offset): state.replica.requestCut(.restart(offset))
    case .skipRemoteLog(let start): state.replica.requestCut(.skipRemoteLog(start))
    case .highWatermarkAdvanced(let offset): state.log.forgetEnds(below: offset)
    case .fetch, .stopFetching, .askLeaderOffsets, .requestFlush, .trace: break
    }
    return nil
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
    case .truncate, .restart, .skipRemoteLog: FollowerLogWriter(self).startCut()
    case .askLeaderOffsets(let asked, let notBefore):
      guard asked == epoch else { return }
      self.surroundings.fetchers.askOffsets(for: self, leader: leader, asked, notBefore: notBefore)
    case .requestFlush: self.surroundings.directory.syncer.request(self)
    case .trace(let event): self.tell(event)
    case .highWatermarkAdvanced, .append, .advanceLogStart: return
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
