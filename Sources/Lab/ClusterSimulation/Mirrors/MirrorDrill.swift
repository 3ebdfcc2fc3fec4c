import Base
import ConfigCore
import Metadata
import Mirroring
import Mirrors
import Model
import Records
import VirtualWorld
import Wire

/// Takes one topic through a mirror's life: the source outruns it, it is promoted and reversed, and the new source loses records.
struct MirrorDrill {
  let forward: MirrorCheck
  let mutant: MirrorMutant?

  private var primary: SimSite { self.forward.source }
  private var standby: SimSite { self.forward.copy }
  private var name: TopicPartition { SimSite.partition }

  func run(isForced: Bool) throws {
    try self.primary.create(SimSite.name)
    try self.outrun()
    if isForced { try self.promoteDuringResync() }
    try self.standby.write(1, expecting: .policyViolation)
    try self.lagBehindGroups()
    if isForced { try self.force() } else { try self.promote() }
    try require(self.standby.committed("own", self.name) == 1, "a group lost the offset that it had committed on the standby")
    try self.standby.commit(self.standby.write(Int(self.standby.world.draw(1...6))), group: "moved")
    try self.compareProducerIDs()
    // The promoted site keeps less history than the former source.
    let start: Int64 = try self.primary.offset(of: self.name, latest: false)
    try self.standby.deleteRecords(before: start + 2)
    let backward: MirrorCheck = MirrorCheck(source: self.standby, copy: self.primary, board: self.forward.board, keptStart: start)
    try self.reverse(backward, hasDiverged: isForced)
    try backward.rollBackSource()
    try self.moveBack()
  }

  private func compareProducerIDs() throws {
    func blocks(_ site: SimSite) throws -> Set<Int64> {
      Set(
        try site.cluster.brokers.map { _ in try site.ask(InitProducerIdRequest(transactionalId: nil)) { $0.errorCode }.producerId / 1_000 })
    }
    let (theirs, own): (Set<Int64>, Set<Int64>) = try (blocks(self.primary), blocks(self.standby))
    try require(theirs.isDisjoint(with: own), "both sites give out the same producer IDs")
    let copied: [SeenBatch] = try self.standby.batches(of: self.name).filter { $0.header.producerID != .none }
    try require(!copied.contains { own.contains($0.header.producerID.rawValue / 1_000) }, "a copied producer ID is given out again")
  }

  /// Afterwards each site has been promoted from the other.
  private func moveBack() throws {
    try self.primary.alter(.promote, topics: self.primary.status("respond").topics.map { .init(topicId: $0.topicId) })
    try self.standby.status("offer the reversal") { !$0.reversals.isEmpty }
    self.primary.world.run(for: .seconds(2))
    try require(self.primary.status("respond").reversals.isEmpty, "the live site can be made to follow the standby")
  }

  private func outrun() throws {
    try self.primary.write(3)
    try self.forward.settle([self.name])
    try self.standby.alter(.alter, [.paused: "true"])
    try self.primary.deleteRecords(before: self.primary.write(3) - self.primary.world.draw(0...1))
    try self.standby.alter(.alter, [.paused: nil])
    try require(!self.forward.settle([self.name]) { _ in [.recordsDeleted] }.isEmpty, "the mirror skipped records silently")
  }

  /// The pause keeps the emptied copy from catching up.
  private func promoteDuringResync() throws {
    let id: KafkaUUID = self.standby.image?.topic(SimSite.name)?.id ?? .zero
    var stored: MirroredPartition? { self.standby.image?.mirrors[id]?[self.name.partition] }
    try self.standby.wait("the last resync did not end") { stored?.isCatchingUp == false }
    let epoch: LeaderEpoch? = stored?.truncationEpoch
    try self.standby.alter(.alter, [.paused: "true"])
    try self.primary.deleteRecords(before: self.primary.write(2) - 1)
    try self.standby.status("begin the resync") { status in
      try self.standby.alter(.resync, topics: status.resyncs().filter { $0.topicId == id })
      return stored?.truncationEpoch != epoch
    }
    MirrorWorkload.disturb(self.standby.cluster)
    self.standby.world.run(for: .seconds(1))
    try self.standby.expectRefusal(.promote, .init(topicId: id))
    try self.standby.alter(.alter, [.paused: nil])
    try self.forward.settle([self.name]) { _ in [.recordsDeleted] }
  }

  private func lagBehindGroups() throws {
    try self.standby.commit(1, group: "own")
    try self.standby.alter(.alter, [.throttle: "1000"])
    let end: Int64 = try self.primary.write(16)
    for group in ["own", "moved"] { try self.primary.commit(end, group: group) }
    let offset: Int64 = try self.standby.eventually("no offset was copied") {
      try [self.standby.committed("moved", self.name)].first { $0 >= 0 }
    }
    try require(offset <= self.standby.offset(of: self.name), "offset \(offset) of a group is beyond the copy")
  }

  private func promote() throws {
    MirrorWorkload.disturb(self.primary.cluster)
    try self.standby.awaitPromotion(PromotionMachine(quietTime: .milliseconds(500), mutant: self.mutant))
    try self.endCopying()
    try self.forward.compare(self.name)
    try self.forward.compareOffsets(of: "moved", self.name)
    self.forward.board.count(.mirrorPromoted)
  }

  private func force() throws {
    try self.standby.alter(.alter, [.throttle: nil])
    try self.primary.ask(FindCoordinatorRequest(key: SimSite.name, keyType: 1), version: 3) { $0.errorCode }
    let producer: InitProducerIdResponse = try self.primary.ask(
      InitProducerIdRequest(transactionalId: SimSite.name, transactionTimeoutMs: 600_000)
    ) {
      $0.errorCode
    }
    let (id, epoch): (ProducerID, ProducerEpoch) = (ProducerID(producer.producerId), ProducerEpoch(producer.producerEpoch))
    let end: Int64 = try self.primary.write(1, as: .init(producerID: id, producerEpoch: epoch, baseSequence: 0, isTransactional: true))
    try self.forward.settle([self.name])
    MirrorWorkload.setCut(true, self.primary.cluster.nodes, self.standby.cluster.nodes)
    try self.primary.write(3)
    let report: DescribeMirrorsResponse.Promotion? = try self.endCopying().topics.first { $0.name == SimSite.name }?.promotions.first
    try require(report?.copiedEnd == end && report?.abortedCount == 1, "the report is wrong: \(String(describing: report))")
    MirrorWorkload.setCut(false, self.primary.cluster.nodes, self.standby.cluster.nodes)
    self.forward.board.count(.mirrorForced)
  }

  @discardableResult
  private func endCopying() throws -> MirrorStatus {
    let status: MirrorStatus = try self.standby.promote()
    try require(self.standby.offset(of: self.name, stable: true) == self.standby.offset(of: self.name), "a transaction is still open")
    return status
  }

  private func reverse(_ backward: MirrorCheck, hasDiverged: Bool) throws {
    let first: SeenBatch? = try self.primary.batches(of: self.name).first
    try self.primary.mirror(self.standby, topics: [SimSite.name])
    try self.primary.alter(.reverse, topics: self.primary.status("find the promoted topic") { !$0.reversals.isEmpty }.reversals)
    try require(backward.settle([self.name]) { _ in [.diverged] }.isEmpty != hasDiverged, "the former source's own records")
    try require(self.primary.batches(of: self.name).first?.header == first?.header, "the reversal copied everything again")
    try require(
      self.primary.offset(of: self.name, stable: true) == self.primary.offset(of: self.name), "the abort marker did not match")
    try backward.compareOffsets(of: "moved", self.name)
    self.forward.board.count(.mirrorReversed)
  }

}
