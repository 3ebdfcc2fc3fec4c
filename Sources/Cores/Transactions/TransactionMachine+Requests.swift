import AccessControl
import Base
import Model

// What producers, and the leaders of the partitions they write to, ask for.
extension TransactionMachine {
  mutating func handle(_ request: TransactionRequest, _ token: Token, until: Instant) {
    switch request {
    case .begin(let begin): self.begin(begin, token, until: until)
    case .addPartitions(let claim, let partitions, let version): self.add(partitions, version, claim, token, until: until)
    case .verify(let claim, let partitions): self.answer(token, self.verify(partitions, claim))
    case .end(let end): self.end(end, token, until: until)
    case .describe(let id):
      let stored = self.entries[id]?.stored
      self.answer(token, .describe(DescribedTransaction(id: id, error: stored == nil ? .transactionalIdNotFound : .none, stored: stored)))
    case .list:
      let all = self.entries.sorted { $0.key < $1.key }.map { id, entry in
        ListedTransaction(id: id.text, producerID: entry.stored.producerID, state: entry.stored.state, startTime: entry.stored.startTime)
      }
      self.answer(token, .list(.none, all))
    }
  }

  // MARK: A producer begins

  private mutating func begin(_ request: BeginProducer, _ token: Token, until: Instant) {
    let id = request.transactionalID
    guard request.timeout > .zero, request.timeout <= self.settings.timeoutMax else {
      return self.answer(token, .producer(.refusal(.invalidTransactionTimeout)))
    }
    guard let stored = self.entries[id]?.stored else {
      self.entries[id] = Entry(
        stored: StoredTransaction(producerID: request.freshID, epoch: ProducerEpoch(0), timeout: request.timeout, updateTime: self.time))
      self.store(id)
      return self.answerProducer(id, token)
    }
    // Another one that has the id now is left in peace, whatever it does.
    if let expected = request.expected, !Self.goesOn(from: expected, stored), !self.isPresent(expected.producerID, expected.epoch, id) {
      return self.answer(token, .producer(.refusal(.producerFenced)))
    }
    switch stored.state {
    case .prepareCommit, .prepareAbort: self.wait(id, .begin(request), token, until: until)
    // A copy of a request that was answered long ago: its producer has gone on since.
    case .ongoing where request.expected.map({ $0.epoch != stored.epoch }) ?? false: self.answerProducer(id, token)
    case .ongoing:
      self.tell(.fenced(transactionalID: id, producerID: stored.producerID, epoch: stored.epoch))
      // Where it is the same producer that comes back, it is told from others by its last epoch once the transaction is aborted.
      self.abort(id, lastEpoch: request.expected?.epoch ?? .none)
      self.wait(id, .begin(request), token, until: until)
    case .empty, .completeCommit, .completeAbort, .dead, .prepareEpochFence:
      self.giveEpoch(to: request, stored)
      self.store(id)
      self.answerProducer(id, token)
    }
  }

  /// Whether the producer that had this identity may go on under the id (KIP-360).
  private static func goesOn(from expected: (producerID: ProducerID, epoch: ProducerEpoch), _ stored: StoredTransaction) -> Bool {
    if expected.producerID == stored.producerID { return expected.epoch == stored.epoch || expected.epoch == stored.lastEpoch }
    return expected.producerID == stored.previousProducerID && expected.epoch.isLast && expected.epoch == stored.lastEpoch
  }

  private mutating func giveEpoch(to request: BeginProducer, _ old: StoredTransaction) {
    var stored = old
    (stored.state, stored.partitions, stored.startTime) = (.empty, [], .none)
    stored.timeout = request.timeout
    let isRepeated = request.expected.map { $0.producerID != old.producerID || $0.epoch != old.epoch } ?? false
    if isRepeated, old.epoch <= ProducerEpoch.last {
      // The answer to the first of the two was lost: it is given again.
    } else if old.epoch.isLast {
      (stored.previousProducerID, stored.producerID) = (old.producerID, request.freshID)
      (stored.epoch, stored.lastEpoch) = (ProducerEpoch(0), request.expected?.epoch ?? .none)
    } else {
      if self.mutant != .forgetsToFence { stored.epoch = old.epoch.next }
      stored.lastEpoch = request.expected == nil ? .none : old.epoch
    }
    self.entries[request.transactionalID]!.stored = stored
  }

  /// Whether the id's producer calls itself so. One whose epochs are used up has its next name as soon as its transaction is decided.
  func isPresent(_ producerID: ProducerID, _ epoch: ProducerEpoch, _ id: String) -> Bool {
    let present = self.identity(id)
    return producerID == present.producerID && epoch == present.epoch
  }

  func identity(_ id: String) -> ProducerAnswer {
    let stored = self.entries[id]!.stored
    if stored.state.isPrepared, stored.nextProducerID != .none {
      return ProducerAnswer(producerID: stored.nextProducerID, epoch: ProducerEpoch(0))
    }
    return ProducerAnswer(producerID: stored.producerID, epoch: stored.epoch)
  }

  mutating func answerProducer(_ id: String, _ token: Token) { self.answer(token, .producer(self.identity(id))) }

  // MARK: Partitions

  /// Why the claim is not that of the id's present producer.
  func refusal(of claim: ProducerClaim) -> ErrorCode? {
    guard self.entries[claim.transactionalID] != nil else { return .invalidProducerIdMapping }
    let present = self.identity(claim.transactionalID)
    if present.producerID != claim.producerID { return .invalidProducerIdMapping }
    // No marker could have a higher one.
    if claim.epoch > .last { return .producerFenced }
    return present.epoch == claim.epoch || self.mutant == .forgetsToFence ? nil : .producerFenced
  }

  private mutating func add(
    _ partitions: [TopicPartition], _ version: Int16, _ claim: ProducerClaim, _ token: Token, until: Instant
  ) {
    let id = claim.transactionalID
    if let error = self.refusal(of: claim) { return self.answer(token, .partitions(error, missing: [])) }
    var stored = self.entries[id]!.stored
    if stored.state.isPrepared {
      return self.wait(id, .addPartitions(claim, partitions, version: version), token, until: until)
    }
    let isNew = stored.state != .ongoing
    if isNew { (stored.state, stored.startTime, stored.partitions) = (.ongoing, self.time, []) }
    let all = Set(stored.partitions).union(partitions)
    // Before version 2, the request may be for a later transaction, and only a write shows that no other coordinator has taken over.
    if isNew || all.count > stored.partitions.count || min(version, stored.clientVersion) < 2 {
      if self.mutant != .forgetsPartitions || isNew { stored.partitions = all.sorted() }
      stored.clientVersion = isNew ? version : max(version, stored.clientVersion)
      self.entries[id]!.stored = stored
      self.store(id)
      if isNew { self.setTimeout(id) }
    }
    self.answer(token, .partitions(.none, missing: []))
  }

  private func verify(_ partitions: [TopicPartition], _ claim: ProducerClaim) -> TransactionAnswer {
    if let error = self.refusal(of: claim) { return .partitions(error, missing: []) }
    let stored = self.entries[claim.transactionalID]!.stored
    if stored.state.isPrepared { return .partitions(.concurrentTransactions, missing: []) }
    let present: [TopicPartition] = stored.state == .ongoing ? stored.partitions : []
    // A leader asks for one partition or a few. Hashing all those of the transaction would cost more than these searches.
    if partitions.count <= 8 { return .partitions(.none, missing: partitions.filter { !present.contains($0) }) }
    let hashed: Set<TopicPartition> = Set(present)
    return .partitions(.none, missing: partitions.filter { !hashed.contains($0) })
  }
}
