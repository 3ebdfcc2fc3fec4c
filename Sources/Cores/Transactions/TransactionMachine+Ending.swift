import AccessControl
import Base
import Model

// How transactions end: by their producer, by another one that takes its place, or by time.
extension TransactionMachine {
  mutating func end(_ request: EndTransaction, _ token: Token, until: Instant) {
    let (claim, id) = (request.claim, request.claim.transactionalID)
    guard let stored = self.entries[id]?.stored else { return self.answer(token, .producer(.refusal(.invalidProducerIdMapping))) }
    if request.bumpsEpoch, Self.isRepeated(claim, stored) {
      // The answer to the first was lost. The next transaction has not begun, or its producer would not ask.
      let isCommitted = stored.state == .prepareCommit || stored.state == .completeCommit
      let isSame = stored.state != .ongoing && stored.state != .empty && isCommitted == request.isCommit
      if isSame { return self.answerProducer(id, token) }
      return self.answer(token, .producer(.refusal(stored.state == .ongoing ? .producerFenced : .invalidTxnState)))
    }
    if let error = self.refusal(of: claim) { return self.answer(token, .producer(.refusal(error))) }
    if request.bumpsEpoch, claim.epoch.isLast, request.freshID == nil {
      return self.answer(token, .producer(.refusal(.coordinatorNotAvailable)))
    }
    switch stored.state {
    case .ongoing:
      self.entries[id]?.awaitsMarkers = !request.bumpsEpoch && stored.clientVersion == 2
      self.decide(id, request)
      if self.entries[id]?.awaitsMarkers == true { return self.wait(id, .end(request), token, until: until) }
      self.answerProducer(id, token)
    case .prepareCommit, .prepareAbort:
      // With an epoch for each transaction this is the next one, without records.
      if request.bumpsEpoch || self.entries[id]?.awaitsMarkers == true { return self.wait(id, .end(request), token, until: until) }
      self.answerAgain(request, token, isCommitted: stored.state == .prepareCommit)
    case .completeCommit, .completeAbort, .empty, .dead, .prepareEpochFence:
      if request.bumpsEpoch, !request.isCommit { return self.abortNothing(id, request, token) }
      // The producer's next transaction, of which no partition has told, or there was none.
      if request.bumpsEpoch || stored.state == .empty { return self.answer(token, .producer(.refusal(.invalidTxnState))) }
      self.answerAgain(request, token, isCommitted: stored.state == .completeCommit)
    }
  }

  /// Whether the producer has not heard of the epoch that it got for ending its transaction.
  private static func isRepeated(_ claim: ProducerClaim, _ stored: StoredTransaction) -> Bool {
    // After a timeout in the last epoch there is none to give: InitProducerId brings a new id.
    if stored.epoch > ProducerEpoch.last, stored.nextProducerID == .none { return false }
    guard stored.lastEpoch == claim.epoch, stored.epoch != claim.epoch else { return false }
    return claim.producerID == stored.producerID || (claim.epoch.isLast && claim.producerID == stored.previousProducerID)
  }

  /// A producer that keeps its epoch asks again how its transaction ended.
  private mutating func answerAgain(_ request: EndTransaction, _ token: Token, isCommitted: Bool) {
    // It may mean a later transaction, which began under another coordinator. Then this write is never committed.
    self.store(request.claim.transactionalID)
    if request.isCommit == isCommitted { return self.answerProducer(request.claim.transactionalID, token) }
    self.answer(token, .producer(.refusal(.invalidTxnState)))
  }

  private mutating func decide(_ id: String, _ request: EndTransaction) {
    self.stopTimeout(id)
    if request.bumpsEpoch {
      let epoch = self.entries[id]!.stored.epoch
      // The marker has an epoch of its own, so that nothing of the transaction can come after it.
      (self.entries[id]!.stored.lastEpoch, self.entries[id]!.stored.epoch) = (epoch, epoch.next)
      self.entries[id]!.stored.nextProducerID = epoch.isLast ? request.freshID ?? .none : .none
    }
    self.entries[id]!.stored.clientVersion = request.bumpsEpoch ? 2 : 0
    self.entries[id]!.stored.state = request.isCommit ? .prepareCommit : .prepareAbort
    self.store(id)
    self.mark(id)
  }

  /// The producer gives up a transaction of which the coordinator has heard nothing. Some leader may be about to ask for it, and is too
  /// late.
  private mutating func abortNothing(_ id: String, _ request: EndTransaction, _ token: Token) {
    var stored = self.entries[id]!.stored
    stored.lastEpoch = stored.epoch
    if stored.epoch.isLast {
      (stored.previousProducerID, stored.producerID) = (stored.producerID, request.freshID ?? stored.producerID)
      stored.epoch = ProducerEpoch(0)
    } else {
      stored.epoch = stored.epoch.next
    }
    (stored.state, stored.clientVersion, stored.startTime) = (.completeAbort, 2, self.time)
    self.entries[id]!.stored = stored
    self.store(id)
    self.answerProducer(id, token)
  }

  /// Aborts the open transaction in its producer's place, which is out with that.
  /// - Parameter lastEpoch: of a producer that may go on with a new epoch.
  mutating func abort(_ id: String, lastEpoch: ProducerEpoch) {
    self.stopTimeout(id)
    let epoch = self.entries[id]!.stored.epoch
    if self.mutant != .forgetsToFence { self.entries[id]!.stored.epoch = epoch.next }
    self.entries[id]!.stored.lastEpoch = lastEpoch
    self.entries[id]!.stored.state = .prepareAbort
    self.store(id)
    self.mark(id)
  }

  mutating func timedOut(_ id: String) {
    guard let stored = self.entries[id]?.stored, stored.state == .ongoing, self.mutant != .ignoresTimeouts else { return }
    self.entries[id]!.timeout = nil
    self.tell(.timedOut(transactionalID: id, producerID: stored.producerID, epoch: stored.epoch, after: stored.timeout))
    // With an epoch for each transaction this is the producer's own abort, done for it: it may ask for it, and go on (KIP-890).
    // Any other may ask for a new epoch, as nobody has taken its place (KIP-588).
    self.abort(id, lastEpoch: stored.epoch)
  }

  /// All partitions know of it.
  mutating func complete(_ id: String) {
    var stored = self.entries[id]!.stored
    stored.state = stored.state == .prepareCommit ? .completeCommit : .completeAbort
    stored.partitions = []
    if stored.nextProducerID != .none {
      (stored.previousProducerID, stored.producerID, stored.nextProducerID) = (stored.producerID, stored.nextProducerID, .none)
      stored.epoch = ProducerEpoch(0)
    }
    self.entries[id]!.stored = stored
    self.entries[id]!.unmarked = []
    self.entries[id]?.awaitsMarkers = false
    self.store(id)
    let waiting = self.entries[id]!.waiting
    self.entries[id]!.waiting = []
    // In their order. Some may have to wait again, for the end of what the first of them begins.
    for each in waiting { self.handle(each.request, each.token, until: each.until) }
  }
}
