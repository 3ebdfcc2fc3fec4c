import Base
import Model
import Testing

@testable import Broker

@Suite struct FetchLimitTests {
  private final class Wait: WaitingFetch {
    let partitionCount: Int
    init(_ partitionCount: Int) { self.partitionCount = partitionCount }
    func expire() {}
    func abandon() {}
  }

  @Test func hugeFetchesCannotAllWait() {
    let waits = ConnectionWaits()
    #expect(waits.add(Wait(ConnectionWaits.nodePartitionsMax), connectionID: 1))
    #expect(!waits.add(Wait(ConnectionWaits.partitionsMax + 1), connectionID: 2))
    #expect(waits.add(Wait(100), connectionID: 3))
  }

  @Test func fetchesQueuedForTheDiskAreLimited() {
    let quota = ColdFetchQuota()
    for id in UInt64(0)..<50 {
      #expect(quota.acquire(partitionCount: 10_000, connectionID: id))
      #expect(!quota.acquire(partitionCount: 1, connectionID: id))
    }
    #expect(!quota.acquire(partitionCount: 1, connectionID: 50))
    quota.release(partitionCount: 10_000, connectionID: 0)
    #expect(quota.acquire(partitionCount: 1, connectionID: 0))
  }

  @Test func sessionsCannotGrowWithoutLimit() {
    let interests = (0...FetchSessionCache.partitionsMax).map {
      FetchInterest(topic: .name("t"), partition: PartitionID(Int32($0)), fetchOffset: Offset(0), maxByteCount: 1)
    }
    let outcome = FetchOutcome(highWatermark: Offset(0), logStartOffset: Offset(0), hasRecords: false, isError: false, isDiverging: false)
    var cache = FetchSessionCache(sessionsMax: 10, seed: 1)
    let id = cache.create([(interests[0], outcome)], usesTopicIDs: false, now: .origin)
    let second = cache.create(interests.dropFirst().map { ($0, outcome) }, usesTopicIDs: false, now: .origin)
    #expect(id != 0 && second == 0)
    let plan = cache.plan(sessionID: id, epoch: 1, interests: interests, forgotten: [], usesTopicIDs: false, now: .origin)
    if case .refuse(.fetchSessionIdNotFound) = plan {} else { Issue.record("the session was not rejected") }
    #expect(cache.partitionCount == 0)

    var overlong = interests[0]
    overlong.topic = .name(String(repeating: "x", count: TopicName.byteCountMax + 1))
    let third = cache.create([(overlong, outcome)], usesTopicIDs: false, now: .origin)
    #expect(third == 0)
  }
}
