@testable import ClusterSimulation
import Base
import Model
import Testing
import VirtualWorld

@Suite("For how long a former leader may not know of it")
struct LedgerTests {
  private let partition = TopicPartition("t", PartitionID(0))
  private let former = NodeID(1)
  private let next = NodeID(2)
  private let ledger: Ledger
  private let start: Instant

  init() {
    let world = World(seed: 1)
    (self.ledger, self.start) = (Ledger(board: Board(world: world, traceCapacity: 1), unclean: []), world.now)
    self.ledger.leads(self.partition, of: nil, in: LeaderEpoch(0), self.former, now: self.start)
  }

  private func takeOver(at milliseconds: Int, inSync: [NodeID]) {
    let now = self.start + .milliseconds(milliseconds)
    self.ledger.leads(self.partition, of: nil, in: LeaderEpoch(1), self.next, now: now)
    self.ledger.relievesLeader(before: LeaderEpoch(1), of: self.partition, unlessAmong: inSync, now: now)
  }

  private func mayBeUnaware(at milliseconds: Int) -> Bool {
    self.ledger.mayBeUnaware(self.former, of: self.partition, now: self.start + .milliseconds(milliseconds))
  }

  @Test("A second from its successor's beginning, where no controller has told of it (seed 9127199)")
  func untold() {
    self.takeOver(at: 5_000, inSync: [self.next])
    #expect(self.mayBeUnaware(at: 5_999) && !self.mayBeUnaware(at: 6_000))
  }

  @Test("No longer for a successor that hears of it late")
  func told() {
    self.ledger.relieves(self.former, of: self.partition, now: self.start + .seconds(5))
    self.takeOver(at: 5_800, inSync: [self.next])
    #expect(self.mayBeUnaware(at: 5_999) && !self.mayBeUnaware(at: 6_000))
  }

  @Test("Not at all while it is in sync: nothing is committed without it")
  func stillInSync() {
    self.takeOver(at: 5_000, inSync: [self.former, self.next])
    #expect(!self.mayBeUnaware(at: 5_000))
  }
}

@Suite("One leader per epoch")
struct OneLeaderTests {
  private let partition = TopicPartition("t", PartitionID(0))
  private let old = KafkaUUID(high: 1, low: 1)
  private let new = KafkaUUID(high: 1, low: 2)
  private let board = Board(world: World(seed: 1), traceCapacity: 1)

  @Test("Of each topic that has had the name, in whatever order the nodes come to them (seed 9169456)", arguments: [false, true])
  func twoTopics(isTold: Bool) {
    let ledger = Ledger(board: self.board, unclean: [])
    func lead(_ node: Int32, _ topicID: KafkaUUID) {
      // The node's metadata may be ahead of its partitions.
      if isTold { ledger.holds(self.partition, of: topicID, NodeID(node)) }
      ledger.leads(self.partition, of: isTold ? self.new : topicID, in: LeaderEpoch(0), NodeID(node), now: .origin)
    }
    lead(1, self.new)
    lead(2, self.old)
    lead(1, self.new)
    #expect(!self.board.hasViolations)
    lead(3, self.new)
    #expect(self.board.isBroken(.oneLeader))
  }
}
