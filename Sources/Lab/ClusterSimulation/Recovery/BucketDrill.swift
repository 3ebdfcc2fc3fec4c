import Broker
import ConfigCore
import Metadata
import Model
import NIOCore
import Records
import RemoteLog
import Synchronization
import Tiering
import VirtualWorld
import Wire

/// The steps of `RecoveryDrill` that concern the object store.
struct BucketDrill {
  let drill: RecoveryDrill

  private var sites: RecoverySites { self.drill.sites }

  /// Returns the end offsets that the backup has reached.
  @discardableResult
  private func awaitUploads() throws -> [Int64] {
    let (site, backup): (SimSite, SimBackup) = (self.drill.live, SimBackup(of: self.drill.live, in: self.sites.bucket))
    try self.drill.enableTiering(at: site)
    let ends: [Int64] = try self.drill.partitions.map { try site.offset(of: $0, stable: true) }
    for (name, end) in zip(self.drill.partitions, ends) {
      try site.wait("\(name) was not uploaded up to offset \(end)") { (try? backup.end(of: name)) ?? -1 >= end }
    }
    return ends
  }

  /// The cluster is lost amid faults, and a new one is restored from its prefix.
  func restore() throws {
    let (lost, backup): (SimSite, SimBackup) = (self.drill.live, SimBackup(of: self.drill.live, in: self.sites.bucket))
    let (positions, safeEnds): (ApplicationGroups.Positions, [Int64]) = try (self.drill.consume(), self.awaitUploads())
    try lost.wait("the backup does not have \(positions)") { try backup.positions() == positions }
    self.sites.injectFaults(into: lost)
    self.drill.loseCluster()
    self.sites.pass(StoreFaults.delayMax...StoreFaults.delayMax)
    let objects: [String: ByteBuffer?] = backup.objects
    for (name, safeEnd) in zip(self.drill.partitions, safeEnds) {
      try self.drill.acceptLoss(of: name, from: backup.end(of: name), safeEnd: safeEnd)
    }
    if self.sites.pick(true, false) { try self.startWithoutMetadata(lost, backup) }
    let target: SimSite = self.sites.add()
    try target.start()
    try backup.restore(to: target) { if self.sites.pick(true, false) { self.sites.injectFaults(into: target) } }
    try self.drill.move(to: target, expecting: positions)
    self.sites.pass(500...1_500)
    try require(backup.objects == objects, "the restored cluster has changed its source")
    self.drill.board.count(.clusterRestored)
  }

  /// The operator first starts the lost cluster on empty disks, with its ID and its prefix.
  private func startWithoutMetadata(_ lost: SimSite, _ backup: SimBackup) throws {
    let (twin, objects): (SimSite, [String: ByteBuffer?]) = (
      self.sites.addTwin(of: lost, clusterID: try backup.catalog().clusterId), backup.objects
    )
    for node in twin.cluster.nodes { node.sharesPrefix = true }
    try twin.start()
    try twin.create(SimSite.name, configs: [Keys.topic.remoteStorageEnable.name: "true"])
    try twin.write(1)
    self.sites.pass(3_000...3_000)
    try require(
      backup.objects == objects, "a cluster without its metadata left \(backup.objects.count) of \(objects.count) objects, or changed one")
    try self.awaitReport(at: twin)
    self.sites.switchOff(twin)
    self.drill.board.count(.metadataLost)
  }

  private func measures(at site: SimSite) -> [TieringMeasures?] { site.cluster.brokers.map { $0.servingBroker?.tieringMeasures } }

  private func awaitReport(at site: SimSite) throws {
    try site.wait("a broker does not report the shared prefix") { self.measures(at: site).allSatisfy { $0?.fault?.kind == .sharedPrefix } }
  }

  /// Somebody starts a test cluster from snapshots of the disks, and deletes its records.
  func copyDisks() throws {
    try self.awaitUploads()
    let (original, twin): (SimSite, SimSite) = (self.drill.live, self.sites.addTwin(of: self.drill.live))
    try original.start()
    // Only a running original can notice a copy that looks exactly like it.
    let isStopped: Bool = self.sites.pick(true, false)
    let looksAlike: Bool = !isStopped && self.sites.pick(true, true, false)
    if isStopped { for node in original.cluster.nodes { node.retire() } }
    for (node, copy) in zip(original.cluster.nodes, twin.cluster.nodes) {
      copy.disk.serialNumber.store(looksAlike ? 0 : 1, ordering: .relaxed)
      try DirectoryImage(of: NodeSettings.dataDirectory, on: node.disk).write(to: NodeSettings.dataDirectory, on: copy.disk)
      (node.sharesPrefix, copy.sharesPrefix) = (true, true)
    }
    // The snapshots are fresh, or the original has moved on.
    if !isStopped, self.sites.pick(true, false) { _ = try self.drill.consume() }
    try twin.start()
    try twin.deleteRecords(before: -1, of: Application.orders.topic)
    self.sites.pass(3_000...3_000)
    try original.start()
    try self.drill.audit()
    for site in [twin, original] { try self.awaitReport(at: site) }
    self.sites.switchOff(twin)
    try self.claim(at: original)
    for node in original.cluster.nodes { node.sharesPrefix = false }
    try self.awaitUploads()
    self.drill.board.count(.clusterCopied)
    if self.sites.pick(true, false) { try self.returnToOldDisks() }
  }

  /// A cluster is put back to a backup of its disks, and writes other records under the offsets and epochs that it has uploaded since.
  private func returnToOldDisks() throws {
    let (lost, keys): (SimSite, TopicKeys) = (self.sites.add(), Keys.topic)
    let old: SimSite = self.sites.addTwin(of: lost)
    func awaitLocalRetention(at site: SimSite) throws {
      try site.wait("local retention did not empty the log") {
        site.cluster.brokers.allSatisfy { $0.logs.read(SimSite.partition, durable: false).batches.isEmpty }
      }
    }
    func times(at site: SimSite) throws -> [Timestamp] { try site.batches(of: SimSite.partition).map { $0.header.maxTimestamp } }
    try lost.start()
    try lost.create(SimSite.name, configs: [keys.remoteStorageEnable.name: "true", keys.localRetentionBytes.name: "0"])
    try lost.write(5)
    if self.sites.pick(true, false) { try awaitLocalRetention(at: lost) }
    let saved: [Timestamp] = try times(at: lost)
    for (node, copy) in zip(lost.cluster.nodes, old.cluster.nodes) {
      node.retire()
      try DirectoryImage(of: NodeSettings.dataDirectory, on: node.disk).write(to: NodeSettings.dataDirectory, on: copy.disk)
      copy.sharesPrefix = true
    }
    try lost.start()
    try lost.write(10)
    try awaitLocalRetention(at: lost)
    let forgotten: Set<Timestamp> = Set(try times(at: lost)).subtracting(saved)
    self.sites.switchOff(lost)
    try old.start()
    let end: Int64 = try old.write(self.sites.pick(3, 10, 15))
    try self.awaitReport(at: old)
    if self.sites.pick(true, false) { for node in old.cluster.nodes { node.retire() } }
    try old.start()
    try self.claim(at: old)
    try awaitLocalRetention(at: old)
    let found: [Timestamp] = try times(at: old)
    try require(found.count >= end && found.starts(with: saved) && forgotten.isDisjoint(with: found), "old uploads replaced new records")
    self.sites.switchOff(old)
  }

  private func claim(at site: SimSite) throws {
    try site.wait("no dispute is reported") { self.measures(at: site).allSatisfy { $0?.disputeID ?? .zero != .zero } }
    try site.configure("", as: .broker, [Keys.tiering.claim.name: "\(self.measures(at: site)[0]?.disputeID ?? .zero)"])
    try site.wait("the claim did not end the dispute") { self.measures(at: site).allSatisfy { $0 != nil && $0?.fault == nil } }
  }

  /// Turning tiering off deletes the remote records and no others. Then it is turned on again.
  func switchTiering() throws {
    let (site, topic, keys): (SimSite, String, TopicKeys) = (self.drill.live, Application.orders.topic, Keys.topic)
    try self.awaitUploads()
    try site.configure(topic, [keys.localRetentionBytes.name: "-2"])
    try site.start()
    self.sites.pass(1_500...1_500)
    for name in self.drill.partitions where name.topic == topic {
      let start: Offset? = site.cluster.brokers.map { $0.logs.read(name, durable: false).startOffset }.max()
      self.drill.application.ledger.withLock { $0.starts[name] = max($0.starts[name] ?? 0, start?.rawValue ?? 0) }
    }
    try site.configure(topic, [keys.remoteStorageEnable.name: "false", keys.remoteLogDeleteOnDisable.name: "true"])
    self.sites.injectFaults(into: site)
    if self.sites.pick(true, false) {
      let directory: String = RecoverySites.prefix(of: site) + "/" + RemoteFormat.directory(of: site.image?.topicID(topic) ?? .zero)
      try site.wait("the remote records were not deleted") { !self.sites.bucket.keys(in: directory).contains { $0.hasSuffix(".zst") } }
    }
    try self.awaitUploads()
    self.drill.board.count(.tieringSwitched)
  }
}
