import Model
import Tiering
import Wire

/// Merges a broker's metadata into the stored catalog. A topic leaves the catalog only if its deletion was recorded.
struct CatalogUpdate {
  let draft: CatalogDraft
  let url: String
  let time: Timestamp
  let mutant: TieringMutant?

  /// For a prefix without a catalog.
  var first: RemoteCatalogObject { self.listingMembers(in: self.draft.catalog, after: RemoteCatalogObject(), isCurrent: true) }

  /// Whether the catalog comes from another history.
  func isFork(of stored: RemoteCatalogObject) -> Bool { self.verdict(on: stored) == .disputed }

  /// Topics of this cluster that only the catalog knows to have objects. No leader reads their manifests.
  func untieredTopics(in stored: RemoteCatalogObject) -> [String] {
    let tiered: Set<KafkaUUID> = stored.topicsWithObjects
    return self.draft.catalog.topics.filter { !$0.hasObjects && tiered.contains($0.topicId) }.map { $0.name }
  }

  /// Nil while this broker waits for another one to admit it.
  ///
  /// - Parameter hasWaited: every running broker has had the time to do that.
  func successor(of found: RemoteCatalogObject, hasWaited: Bool) throws(TieringFault) -> RemoteCatalogObject? {
    var stored: RemoteCatalogObject = found
    let (own, verdict): (ClusterOutline, CatalogRule.Verdict) = (ClusterOutline(self.draft.catalog), self.verdict(on: stored))
    if verdict == .foreign {
      let mark: String =
        stored.clusterId == own.clusterID ? "the same cluster ID but other disks or metadata" : "the ID \(stored.clusterId)"
      throw TieringFault(
        .sharedPrefix,
        "\(self.url) belongs to another cluster, with \(mark), so nothing is written there. Give this cluster its own "
          + "remote.storage.url; apus cluster restore --from \(self.url) brings the other's topics")
    }
    let standing: BucketMember.Standing = self.draft.member.standing(
      among: stored.bucketMembers, hasObjects: !stored.topicsWithObjects.isEmpty, claim: self.draft.claim, mutant: self.mutant)
    if stored.disputeId != .zero {
      if stored.disputeId == self.draft.claim {
        // The time, because a catalog that is written anew starts from 0.
        if verdict == .disputed { stored.generation = max(stored.generation &+ 1, self.time.rawValue) }
        return self.merged(stored)
      }
      // A moved broker of this cluster began it while the others were away.
      let incarnations: [KafkaUUID] = self.draft.catalog.members.map { $0.incarnationId } + own.starts.map { $0.incarnationID }
      guard standing == .admitted, verdict != .disputed, incarnations.contains(stored.disputeId) else { return stored }
      stored.disputeId = .zero
    }
    if verdict != .disputed, standing != .admitted { return try self.awaitingAdmission(to: stored, as: standing, hasWaited: hasWaited) }
    if verdict == .replace { return self.merged(stored) }
    if verdict == .keep {
      let isCurrent: Bool = own.recoveryCount == stored.recoveryCount && own.metadataOffset.rawValue == stored.metadataOffset
      return self.listingMembers(in: stored, after: stored, isCurrent: isCurrent)
    }
    // A broker that a recovery of the quorum has left behind must not stop the cluster.
    guard let running = self.draft.running else { throw Self.dispute(at: self.url) }
    stored.disputeId = KafkaUUID(high: running.incarnationID.high, low: UInt64(truncatingIfNeeded: self.time.rawValue))
    return stored
  }

  private func verdict(on stored: RemoteCatalogObject) -> CatalogRule.Verdict {
    var own: ClusterOutline = ClusterOutline(self.draft.catalog)
    own.topicIDs += self.draft.deletedTopics
    return CatalogRule.decide(stored: ClusterOutline(stored), own: own, running: self.draft.running, mutant: self.mutant)
  }

  private func awaitingAdmission(
    to stored: RemoteCatalogObject, as standing: BucketMember.Standing, hasWaited: Bool
  ) throws(TieringFault) -> RemoteCatalogObject? {
    guard hasWaited || !self.draft.member.hasPeer(among: stored.bucketMembers) else { return nil }
    guard standing == .moved, self.draft.running != nil else {
      throw TieringFault(.unconfirmed, "no broker that has used \(self.url) has confirmed this one, so it writes nothing there")
    }
    var disputed: RemoteCatalogObject = stored
    disputed.disputeId = self.draft.member.incarnationID
    return disputed
  }

  private func listingMembers(in catalog: RemoteCatalogObject, after stored: RemoteCatalogObject, isCurrent: Bool) -> RemoteCatalogObject {
    var next: RemoteCatalogObject = catalog
    next.members = self.draft.member.members(after: stored.bucketMembers, registered: isCurrent ? self.draft.catalog.bucketMembers : nil)
      .map { .init(brokerId: $0.node.rawValue, incarnationId: $0.incarnationID, places: $0.places) }
    return next
  }

  static func dispute(at url: String) -> TieringFault {
    TieringFault(
      .sharedPrefix,
      "two clusters from the same disks have used \(url), or the disks were rolled back, or moved to other hosts or directories, or "
        + "its catalog was deleted. No record is uploaded or deleted there. Stop any copy, and run apus cluster bucket claim on the "
        + "cluster to keep")
  }

  private func merged(_ stored: RemoteCatalogObject) -> RemoteCatalogObject {
    var next: RemoteCatalogObject = self.listingMembers(in: self.draft.catalog, after: stored, isCurrent: true)
    let (existing, tiered): (Set<KafkaUUID>, Set<KafkaUUID>) = (Set(next.topics.map { $0.topicId }), stored.topicsWithObjects)
    // A claim can be made on the wrong cluster, so the topics that were deleted before it stay until they are discarded.
    let own: KafkaUUID = self.draft.member.incarnationID
    let isClaim: Bool = stored.disputeId != .zero || self.draft.claim == own && !stored.members.contains { $0.incarnationId == own }
    let deleted: Set<KafkaUUID> = Set(isClaim ? [] : self.draft.deletedTopics)
      .subtracting(stored.topics.filter { $0.isLost }.map { $0.topicId })
      .union(self.draft.discardedTopics).subtracting(next.restoreSources)
    for index in next.topics.indices where tiered.contains(next.topics[index].topicId) { next.topics[index].hasObjects = true }
    next.deletedTopics = stored.deletedTopics.filter { !existing.contains($0.topicId) }
    for var topic in stored.topics where topic.hasObjects && !existing.contains(topic.topicId) {
      topic.isLost = true
      if deleted.contains(topic.topicId) || self.mutant.is(.deletesUnknownTopics) {
        next.deletedTopics.append(.init(topicId: topic.topicId, deleteTime: self.time.rawValue))
      } else {
        next.topics.append(topic)
      }
    }
    stored.inventory.add(to: &next)
    next.generation = stored.generation
    var content: RemoteCatalogObject = next
    (content.metadataOffset, content.writeTime) = (stored.metadataOffset, stored.writeTime)
    return content == stored ? stored : next
  }
}

extension RemoteCatalogObject {
  var topicsWithObjects: Set<KafkaUUID> { Set(self.topics.filter { $0.hasObjects }.map { $0.topicId }) }

  /// Those with objects that the cluster neither has nor has restored.
  var unknownTopics: [Topic] {
    let used: Set<KafkaUUID> = self.restoreSources
    return self.topics.filter { $0.isLost && !used.contains($0.topicId) }
  }

  fileprivate var bucketMembers: [BucketMember] {
    self.members.map { BucketMember(node: NodeID($0.brokerId), incarnationID: $0.incarnationId, places: $0.places) }
  }

  /// A source may itself have been restored, and then stands for its own source's objects too.
  fileprivate var restoreSources: Set<KafkaUUID> {
    var (sources, readers): (Set<KafkaUUID>, [Topic]) = ([], self.topics.filter { !$0.isLost })
    while !readers.isEmpty {
      let configs: [Config] = readers.flatMap { $0.configs }.filter { $0.name == "remote.restore.source" }
      let found: Set<KafkaUUID> = Set(configs.compactMap { try? RemoteFormat.parse(source: $0.value).topic }).subtracting(sources)
      sources.formUnion(found)
      readers = self.topics.filter { found.contains($0.topicId) }
    }
    return sources
  }

  /// For a catalog that is written anew: lists the topics of these keys that it lacks.
  mutating func addTopics(of keys: [String]) {
    for key in keys where key.hasSuffix("/" + RemoteManifest.objectName) {
      let words: [Substring] = key.split(separator: "/")
      guard words.count == 4, let id = KafkaUUID(words[1]), let index = Int32(words[2]), (0..<1_000_000).contains(index) else { continue }
      if let place = self.topics.firstIndex(where: { $0.topicId == id }) {
        self.topics[place].hasObjects = true
        if self.topics[place].isLost { self.topics[place].partitionCount = max(self.topics[place].partitionCount, index + 1) }
        continue
      }
      self.topics.append(
        Topic(
          name: "unknown-\(id)", topicId: id, partitionCount: index + 1, replicationFactor: 3,
          configs: [.init(name: "remote.storage.enable", value: "true")], retentionMs: -1, retentionBytes: -1, hasObjects: true,
          isLost: true))
    }
  }
}

extension ClusterOutline {
  fileprivate init(_ catalog: RemoteCatalogObject) {
    self.init(
      clusterID: catalog.clusterId, recoveryCount: catalog.recoveryCount, metadataOffset: Offset(catalog.metadataOffset),
      topicIDs: catalog.topics.map { $0.topicId }, directoryIDs: catalog.directoryIds)
    self.starts = catalog.starts.map { BrokerStart(node: NodeID($0.brokerId), incarnationID: $0.incarnationId, offset: Offset($0.offset)) }
  }
}
