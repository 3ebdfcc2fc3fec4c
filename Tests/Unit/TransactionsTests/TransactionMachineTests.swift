import Base
import Model
import Testing
import Transactions

@Suite("Transaction coordinator")
struct TransactionMachineTests {
  @Test("A transaction is decided once, told to its partitions, and complete when all know", arguments: [true, false])
  func course(isCommit: Bool) throws {
    let story = TransactionStory()
    story.marksAtOnce = false
    let claim = try story.producer()
    #expect(claim.epoch == ProducerEpoch(0))
    #expect(story.error(story.add(claim, 2, 0)) == ErrorCode.none && story.error(story.add(claim, 0, 1)) == ErrorCode.none)
    #expect(story.stored["t"]?.partitions == [0, 1, 2].map(TransactionStory.partition))
    #expect(story.error(story.end(claim, isCommit: isCommit)) == ErrorCode.none)
    let outcome = try #require(story.outcomes.first)
    #expect(outcome.isCommit == isCommit && outcome.partitions.count == 3 && outcome.epoch == claim.epoch)
    story.tell(outcome, [TransactionStory.partition(1), TransactionStory.partition(0)])
    #expect(story.stored["t"]?.state == (isCommit ? .prepareCommit : .prepareAbort))
    // The next one waits for it, and so does who takes the id over.
    let (next, other) = (story.add(claim, 5), story.begin())
    #expect(story.error(next) == nil && story.error(other) == nil)
    story.tell(outcome, [TransactionStory.partition(2)])
    #expect(story.error(next) == ErrorCode.none)
    // It took the id over from the transaction that had just begun.
    #expect(story.error(other) == nil && story.stored["t"]?.state == .prepareAbort)
    story.tell(try #require(story.outcomes.last))
    #expect(story.producer(other)?.epoch == ProducerEpoch(2))
  }

  @Test("How it ended is told again, and nothing else is")
  func repeatedEnds() throws {
    let story = TransactionStory()
    let claim = try story.producer()
    #expect(story.error(story.end(claim)) == .invalidTxnState)
    _ = story.add(claim, 0)
    _ = story.end(claim)
    #expect(story.error(story.end(claim)) == ErrorCode.none)
    #expect(story.error(story.end(claim, isCommit: false)) == .invalidTxnState)
    #expect(story.stored["t"]?.state == .completeCommit)
  }

  @Test("Who takes the id over fences the producer before it")
  func fencing() throws {
    let story = TransactionStory()
    let old = try story.producer()
    _ = story.add(old, 0)
    let new = try story.producer()
    #expect(new.producerID == old.producerID && new.epoch > old.epoch)
    #expect(story.events == [.fenced(transactionalID: "t", producerID: old.producerID, epoch: old.epoch)])
    #expect(story.stored["t"]?.state == .empty)
    for token in [story.add(old, 0), story.end(old), story.begin(from: old)] { #expect(story.error(token) == .producerFenced) }
    _ = story.add(new, 1)
    // It leaves the new one's transaction alone.
    #expect(story.error(story.begin(from: old)) == .producerFenced && story.stored["t"]?.state == .ongoing)
    let stranger = ProducerClaim(transactionalID: "t", producerID: ProducerID(5), epoch: new.epoch)
    #expect(story.error(story.add(stranger, 0)) == .invalidProducerIdMapping)
    let nobody = ProducerClaim(transactionalID: "no", producerID: ProducerID(5), epoch: new.epoch)
    #expect(story.error(story.end(nobody)) == .invalidProducerIdMapping)
  }

  @Test("A producer goes on after an error, also if the answer was lost, and before another coordinator", arguments: [true, false])
  func goingOn(failsOver: Bool) throws {
    let story = TransactionStory()
    let claim = try story.producer()
    _ = story.add(claim, 0)
    let next = try story.claim(story.begin(from: claim))
    #expect(next.epoch == claim.epoch.next)
    if failsOver { story.failOver() }
    #expect(try story.claim(story.begin(from: claim)) == next)
    #expect(story.error(story.add(next, 0)) == ErrorCode.none)
  }

  @Test("A transaction that is open for too long is aborted, under another coordinator as well", arguments: [true, false])
  func timeout(failsOver: Bool) throws {
    let story = TransactionStory()
    let claim = try story.claim(story.begin(timeout: .seconds(10)))
    _ = story.add(claim, 0)
    story.pass(.seconds(6))
    if failsOver { story.failOver() }
    _ = story.add(claim, 1)
    story.pass(.milliseconds(3_900))
    #expect(story.stored["t"]?.state == .ongoing)
    story.pass(.milliseconds(200))
    #expect(story.stored["t"]?.state == .completeAbort)
    #expect(story.error(story.end(claim)) == .producerFenced)
    #expect(story.events.count == 1)
    #expect(story.error(story.begin(timeout: .zero)) == .invalidTransactionTimeout)
    #expect(story.error(story.begin(timeout: .seconds(901))) == .invalidTransactionTimeout)
  }

  @Test("What a coordinator had decided, the next one completes")
  func failover() throws {
    let story = TransactionStory()
    story.marksAtOnce = false
    let claim = try story.producer()
    _ = story.add(claim, 0, 1)
    _ = story.end(claim)
    let old = try #require(story.outcomes.first)
    let waiting = story.add(claim, 3)
    story.failOver()
    #expect(story.error(waiting) == .notCoordinator)
    let new = try #require(story.outcomes.first)
    #expect(new.partitions == old.partitions && new.isCommit)
    // What the first had been told does not count for the second.
    story.tell(old)
    #expect(story.stored["t"]?.state == .prepareCommit)
    #expect(story.machine.awaits(TransactionStory.partition(0), new) && !story.machine.awaits(TransactionStory.partition(0), old))
    story.tell(new)
    #expect(story.stored["t"]?.state == .completeCommit)
  }

  @Test("Who waits too long is told to ask again")
  func patience() throws {
    let story = TransactionStory()
    story.marksAtOnce = false
    let claim = try story.producer()
    _ = story.add(claim, 0)
    _ = story.end(claim)
    let waiting = story.add(claim, 1)
    story.pass(.milliseconds(400))
    #expect(story.error(waiting) == nil)
    story.pass(.milliseconds(200))
    #expect(story.error(waiting) == .concurrentTransactions)
  }

  @Test("A partition is part of a transaction, or not")
  func verification() throws {
    let story = TransactionStory()
    let claim = try story.producer()
    func missing() -> [TopicPartition]? {
      var result: [TopicPartition]?
      var effects: [TransactionEffect<Int>] = []
      var machine = story.machine
      machine.handle(
        .verify(claim, [0, 1].map(TransactionStory.partition)), 0, now: story.now, time: Timestamp(0), into: &effects)
      if case .answer(_, .partitions(.none, let missing))? = effects.first { result = missing }
      return result
    }
    #expect(missing()?.count == 2)
    _ = story.add(claim, 1)
    #expect(missing() == [TransactionStory.partition(0)])
    _ = story.end(claim)
    #expect(missing()?.count == 2)
  }

  // MARK: An epoch for each transaction (KIP-890)

  @Test("Each end brings a new epoch, which is told again to who has not heard of it", arguments: [true, false])
  func epochs(failsOver: Bool) throws {
    let story = TransactionStory()
    let claim = try story.producer()
    _ = story.add(claim, 0, version: 2)
    let ended = story.end(claim, bumpsEpoch: true)
    let next = try story.claim(ended)
    #expect(next.epoch == claim.epoch.next)
    if failsOver { story.failOver() }
    #expect(try story.claim(story.end(claim, bumpsEpoch: true)) == next)
    #expect(story.error(story.end(claim, isCommit: false, bumpsEpoch: true)) == .invalidTxnState)
    // Nothing of the next one has come.
    #expect(story.error(story.end(next, bumpsEpoch: true)) == .invalidTxnState)
    _ = story.add(next, 0, version: 2)
    // Too late: its producer has gone on.
    #expect(story.error(story.end(claim, bumpsEpoch: true)) == .producerFenced && story.stored["t"]?.state == .ongoing)
    #expect(story.error(story.end(next, bumpsEpoch: true)) == ErrorCode.none)
  }

  @Test("Giving up a transaction without records fences what may still come of it")
  func nothingToAbort() throws {
    let story = TransactionStory()
    let claim = try story.producer()
    let next = try story.claim(story.end(claim, isCommit: false, bumpsEpoch: true))
    #expect(next.epoch == claim.epoch.next)
    #expect(story.error(story.add(claim, 0, version: 2)) == .producerFenced)
    #expect(story.error(story.end(next, bumpsEpoch: true)) == .invalidTxnState)
  }

  @Test("When the epochs of a producer are used up it gets another id", arguments: [true, false])
  func exhaustion(bumpsEpoch: Bool) throws {
    let story = TransactionStory()
    var claim = try story.producer()
    let first = claim.producerID
    for _ in 0..<Int(Int16.max) - 1 {
      if bumpsEpoch {
        _ = story.add(claim, 0, version: 2)
        claim = try story.claim(story.end(claim, bumpsEpoch: true))
      } else {
        claim = try story.claim(story.begin(from: claim))
      }
    }
    #expect(claim.producerID == first && claim.epoch == ProducerEpoch(Int16.max - 1))
    let last = claim
    _ = story.add(last, 0, version: bumpsEpoch ? 2 : 0)
    story.marksAtOnce = !bumpsEpoch
    let ended = story.end(last, bumpsEpoch: bumpsEpoch)
    #expect(story.error(ended) == ErrorCode.none)
    claim = bumpsEpoch ? try story.claim(ended) : try story.claim(story.begin(from: last))
    #expect(claim.producerID != first && claim.epoch == ProducerEpoch(0))
    if bumpsEpoch {
      // It goes on at once, and the partitions have not been told yet.
      let (next, again) = (story.add(claim, 1, version: 2), story.begin(from: claim))
      #expect(story.error(next) == nil && story.error(again) == nil)
      story.marksAtOnce = true
      story.tell(try #require(story.outcomes.first))
      #expect(story.error(next) == ErrorCode.none)
      claim = try story.claim(again)
      #expect(claim.producerID != first && claim.epoch == ProducerEpoch(1))
      return
    }
    // The answer was lost.
    #expect(try story.claim(bumpsEpoch ? story.end(last, bumpsEpoch: true) : story.begin(from: last)) == claim)
    #expect(story.error(story.add(claim, 0)) == ErrorCode.none)
  }

  @Test("A producer in its last epoch that begins anew gets another id, and no epoch that only markers have")
  func lastEpoch() throws {
    let story = TransactionStory()
    var claim = try story.producer()
    while claim.epoch < ProducerEpoch(Int16.max - 1) { claim = try story.claim(story.begin(from: claim)) }
    _ = story.add(claim, 0)
    let next = try story.claim(story.begin(from: claim))
    #expect(next.producerID != claim.producerID && next.epoch == ProducerEpoch(0))
    #expect(try story.claim(story.begin(from: claim)) == next, "the answer was lost")
  }

  @Test("Markers say how the client has ended its transaction, whatever it wrote with")
  func clientVersions() throws {
    let story = TransactionStory()
    story.marksAtOnce = false
    let claim = try story.producer()
    _ = story.add(claim, 0, version: 2)
    _ = story.end(claim)
    #expect(story.outcomes.map(\.clientVersion) == [0] && story.outcomes.map(\.epoch) == [claim.epoch])
  }

  @Test("Ids that nobody uses are forgotten")
  func expiration() throws {
    let story = TransactionStory(TransactionSettings(idExpiration: .seconds(100), idExpirationCheckInterval: .seconds(10)))
    let claim = try story.claim(story.begin(timeout: .seconds(900)))
    _ = try story.producer("other")
    _ = story.add(claim, 0)
    story.pass(.seconds(120))
    #expect(story.stored.keys.sorted() == ["t"] && story.events == [.expired(count: 1)])
  }

  @Test("A coordinator whose clock has not been compared begins a timeout again")
  func timeoutByUncomparedClock() throws {
    let story = TransactionStory()
    _ = story.add(try story.claim(story.begin(timeout: .seconds(10))), 0)
    story.pass(.seconds(8))
    story.failOver(clockLead: nil)
    story.pass(.seconds(8))
    #expect(story.stored["t"]?.state == .ongoing)
    story.pass(.seconds(3))
    #expect(story.stored["t"]?.state == .completeAbort)
  }

  @Test("An id expires only when it is old enough by another clock too", arguments: [nil, Duration.seconds(30)])
  func expirationByTwoClocks(lead: Duration?) throws {
    let story = TransactionStory(TransactionSettings(idExpiration: .seconds(100), idExpirationCheckInterval: .seconds(10)))
    story.machine.clockLead = lead
    _ = try story.producer()
    story.pass(.seconds(120))
    #expect(story.stored.count == 1)
    story.pass(.seconds(20))
    #expect(story.stored.isEmpty == (lead != nil))
  }

  @Test("A producer with an epoch for each transaction goes on after a timeout")
  func abortAfterTimeout() throws {
    let story = TransactionStory()
    let claim = try story.producer()
    _ = story.add(claim, 0, version: 2)
    story.pass(.seconds(61))
    #expect(story.error(story.end(claim, bumpsEpoch: true)) == .invalidTxnState)
    let next = try story.claim(story.end(claim, isCommit: false, bumpsEpoch: true))
    #expect(story.error(story.add(next, 0, version: 2)) == ErrorCode.none)
  }

  @Test("No transaction begins in the epoch that only markers have")
  func markersEpoch() throws {
    let story = TransactionStory()
    var claim = try story.producer()
    while claim.epoch < ProducerEpoch(Int16.max - 1) { claim = try story.claim(story.begin(from: claim)) }
    _ = story.add(claim, 0, version: 2)
    story.pass(.seconds(61))
    let last = claim
    claim.epoch = ProducerEpoch(Int16.max)
    #expect(story.error(story.add(claim, 0, version: 2)) == .producerFenced)
    #expect(try story.claim(story.begin(from: last)).epoch == ProducerEpoch(0))
  }

  @Test("A producer that keeps its epoch gets a new one after a timeout, until another has taken its place")
  func beginAfterTimeout() throws {
    let story = TransactionStory()
    let claim = try story.producer()
    _ = story.add(claim, 0)
    story.pass(.seconds(61))
    #expect(story.error(story.end(claim)) == .producerFenced)
    let next = try story.claim(story.begin(from: claim))
    #expect(story.error(story.add(next, 0)) == ErrorCode.none)
    story.pass(.seconds(61))
    _ = try story.producer()
    #expect(story.error(story.begin(from: next)) == .producerFenced)
  }
}
