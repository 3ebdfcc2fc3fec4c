import Base
import ConfigCore
import Metadata
import Mirroring
import Mirrors
import Model
import Synchronization
import VirtualWorld
import Wire

/// The steps of `RecoveryDrill` with a standby. Afterwards only the site with the application is left.
struct StandbyDrill {
  let drill: RecoveryDrill

  private var sites: RecoverySites { self.drill.sites }
  private var topics: [String] { Set(self.drill.partitions.map { $0.topic }).sorted() }

  private func addStandby() throws -> SimSite {
    let standby: SimSite = self.sites.add()
    try standby.start()
    try standby.mirror(self.drill.live, topics: self.topics, copiesAcls: true)
    try self.catchUp(standby)
    if self.sites.pick(true, false) { try self.drill.enableTiering(at: standby) }
    return standby
  }

  private func catchUp(_ copy: SimSite, resyncing causes: [MirrorFault.Kind] = []) throws {
    try MirrorCheck(source: self.drill.live, copy: copy, board: self.drill.board).catchUp(
      self.drill.partitions, allowed: { _ in causes }, reaches: >=)
  }

  private func giveUp(_ other: SimSite) throws {
    self.sites.switchOff(other)
    try self.drill.live.ask(AlterMirrorRequest(.delete, SimSite.name), expecting: [.none, .resourceNotFound]) { $0.errorCode }
  }

  /// The primary is lost, and the standby is promoted by force. Mostly the primary returns, and the application moves back.
  func failOver() throws {
    let (primary, standby): (SimSite, SimSite) = (self.drill.live, try self.addStandby())
    let positions: ApplicationGroups.Positions = try self.drill.consume()
    let safeEnds: [Int64] = try self.drill.partitions.map { try primary.offset(of: $0) }
    try self.catchUp(standby)
    try standby.wait("the standby did not get \(positions)") { try ApplicationGroups.positions(at: standby) == positions }
    self.sites.injectFaults(into: primary, standby)
    if self.sites.pick(true, false) {
      MirrorWorkload.setCut(true, primary.cluster.nodes, standby.cluster.nodes)
      self.sites.pass(500...4_000)
      if self.sites.pick(true, false) { try self.copyBriefly(from: primary, to: standby) }
      try self.drill.groups.advance(at: primary, jobCount: 500)
    }
    self.drill.loseCluster()
    // Until the last responses of the source have arrived.
    self.sites.pass(500...500)
    let preview: MirrorStatus = try standby.status("open its logs") { status in
      status.topics.flatMap { $0.partitions }.allSatisfy { $0.highWatermark >= 0 && $0.fault != MirrorFault.Kind.localUnavailable.rawValue }
    }
    let report: MirrorStatus = try standby.promote()
    for (name, safeEnd) in zip(self.drill.partitions, safeEnds) {
      let row: DescribeMirrorsResponse.Promotion? = report.topics.first { $0.name == name.topic }?.promotions[Int(name.partition.rawValue)]
      try self.drill.acceptLoss(of: name, from: row?.copiedEnd ?? -1, safeEnd: safeEnd)
      self.drill.application.ledger.withLock { ledger in
        if row?.abortedCount != 0 { ledger.doubtLastTransactions(in: name) }
        if preview.link.gaps.contains(where: { $0.topic == name.topic }) { ledger.doubtValues(in: name, from: safeEnd) }
      }
    }
    try self.drill.move(to: standby, expecting: positions)
    self.drill.board.count(.mirrorForced)
    if self.sites.pick(true, false, false) { return try self.giveUp(primary) }
    try self.drill.audit()
    self.drill.resume()
    MirrorWorkload.setCut(false, primary.cluster.nodes, standby.cluster.nodes)
    try primary.start()
    try self.reverse(primary, resyncing: [.diverged])
    try self.promote(primary)
    self.drill.board.count(.failedBack)
    try self.giveUp(standby)
  }

  /// The link returns after the source has compacted the table, and lasts only for a part of it.
  private func copyBriefly(from primary: SimSite, to standby: SimSite) throws {
    try standby.alter(.alter, [.throttle: "2000"])
    self.sites.pass(3_000...6_000)
    let end: Int64 = try standby.offset(of: Application.table)
    MirrorWorkload.setCut(false, primary.cluster.nodes, standby.cluster.nodes)
    try standby.wait("the table was not copied on") { try standby.offset(of: Application.table) > end }
    MirrorWorkload.setCut(true, primary.cluster.nodes, standby.cluster.nodes)
  }

  /// Nothing may be lost, and the former primary follows without a resync.
  func moveAsPlanned() throws {
    let (primary, standby): (SimSite, SimSite) = (self.drill.live, try self.addStandby())
    try self.promote(standby)
    try self.reverse(primary, resyncing: [])
    try self.drill.audit()
    try self.catchUp(primary)
    try self.drill.auditRecords(at: primary)
    try self.giveUp(primary)
  }

  private func reverse(_ former: SimSite, resyncing causes: [MirrorFault.Kind]) throws {
    try former.mirror(self.drill.live, topics: self.topics, copiesAcls: true)
    try former.alter(.reverse, topics: former.status("offer the reversal") { $0.reversals.count == self.topics.count }.reversals)
    MirrorWorkload.disturb(former.cluster)
    try self.catchUp(former, resyncing: causes)
    self.drill.board.count(.mirrorReversed)
  }

  /// The clients pause for it, and the producers keep their IDs.
  private func promote(_ copy: SimSite) throws {
    let source: SimSite = self.drill.live
    self.sites.injectFaults(into: source, copy)
    let positions: ApplicationGroups.Positions = try self.drill.consume()
    try self.drill.pause()
    var machine: PromotionMachine = PromotionMachine(
      quietTime: .milliseconds(500), mutant: self.sites.options.mutantName.flatMap { MirrorMutant(rawValue: $0) })
    machine.awaitExpiry(of: [ApplicationGroups.workers], now: copy.world.now, limit: .seconds(300))
    try copy.awaitPromotion(machine)
    if self.sites.pick(true, false, false) { try self.checkRights(from: source, to: copy) }
    try copy.promote()
    try self.drill.move(to: copy, expecting: positions)
    self.drill.board.count(.mirrorPromoted)
  }

  /// ACLs follow the source until their topic is promoted, and not while the mirror copies other topics after that.
  private func checkRights(from source: SimSite, to copy: SimSite) throws {
    let right: SecurityItem = SecurityItem(kind: .acl, user: "reader-\(self.drill.application.era)")
    var isGranted: Bool { copy.image.map(right.exists) == true }
    func send(removing: Bool) throws {
      try source.wait("\(right) was not changed") {
        source.result { right.send(removing: removing, to: source.client.anyPeer(), timeout: .seconds(2), $0) } == ErrorCode.none
      }
    }
    try send(removing: false)
    try copy.wait("\(right) was not copied") { isGranted }
    try copy.promote { $0 == Application.orders.topic }
    try send(removing: true)
    self.sites.pass(1_500...1_500)
    try require(isGranted, "the former source has revoked \(right) on a promoted topic")
  }

  /// The source of a quiet copy loses records that the copy has only in the object store.
  func rollBack() throws {
    let (source, standby): (SimSite, SimSite) = (self.drill.live, self.sites.add())
    try source.create(SimSite.name)
    // A log that was never synced can vanish as a whole, and its broker then waits for the operator.
    try source.write(1)
    try standby.start()
    try standby.mirror(source, topics: [SimSite.name])
    try MirrorCheck(source: source, copy: standby, board: self.drill.board, isTiered: true).rollBackSource {
      try standby.configure(SimSite.name, [Keys.topic.remoteStorageEnable.name: "true", Keys.topic.localRetentionBytes.name: "0"])
      try standby.wait("local retention did not empty the copy") {
        standby.cluster.brokers.allSatisfy { $0.logs.read(SimSite.partition, durable: false).batches.isEmpty }
      }
      // It forgets the source's epochs.
      self.sites.switchOff(standby)
      try standby.start()
    }
    self.sites.switchOff(standby)
  }
}
