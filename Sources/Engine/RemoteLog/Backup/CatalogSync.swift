import Base
import Environment
import Model
import Synchronization
import Tiering
import Wire

/// Keeps the store's catalog as new as this broker's metadata. Every broker does, with conditional writes.
///
/// A partition writes nothing before the catalog lists its topic. So a restore knows every topic that has objects, a topic that leaves the
/// catalog was certainly deleted, and a cluster that is given another's prefix changes nothing there.
final class CatalogSync: Sendable {
  private struct State: Sendable {
    var isRunning: Bool = false
    var runStart: Instant = .origin
    /// The store has refused a write whose condition did not hold.
    var isProbed: Bool = false
    /// Nil unless the catalog is this cluster's.
    var writableTopics: Set<KafkaUUID>?
    var fault: TieringFault?
    /// Runs to come at short intervals.
    var hurriedCount: Int = 0
    var awaitedTopics: Set<KafkaUUID> = []
    var listener: (@Sendable (Set<KafkaUUID>) -> Void)?
  }

  private let cluster: any BackupSource
  private let services: RemoteServices
  private let purge: TopicPurge
  private let state: Mutex<State> = Mutex(State())

  init(cluster: any BackupSource, services: RemoteServices) {
    (self.cluster, self.services, self.purge) = (cluster, services, TopicPurge(services: services))
  }

  /// A store that hangs is reported long before its requests have timed out.
  var fault: TieringFault? {
    let state: State = self.state.withLock { $0 }
    guard state.fault == nil, state.isRunning, self.services.runtime.environment.now() - state.runStart > .seconds(10) else {
      return state.fault ?? self.purge.fault
    }
    return TieringFault(.unavailable, "\(self.services.bucket.url) has not responded for over 10 s")
  }

  var isOwner: Bool { self.state.withLock { $0.writableTopics != nil } }
  func allowsWrites(to topic: KafkaUUID) -> Bool { self.state.withLock { $0.writableTopics?.contains(topic) == true } }

  /// `listener` gets the topics that have become writable.
  func onNewTopics(_ listener: @escaping @Sendable (Set<KafkaUUID>) -> Void) { self.state.withLock { $0.listener = listener } }

  /// Clients wait for this topic to be listed.
  func hurry(for topic: KafkaUUID) {
    if self.allowsWrites(to: topic) { return }
    let isFirst: Bool = self.state.withLock { state in
      state.awaitedTopics.insert(topic)
      return exchange(&state.hurriedCount, with: 10) == 0
    }
    if isFirst { self.runHurried() }
  }

  private func runHurried() {
    let goesOn: Bool = self.state.withLock { state in
      state.awaitedTopics.subtract(state.writableTopics ?? [])
      state.hurriedCount = state.awaitedTopics.isEmpty ? 0 : state.hurriedCount - (state.isRunning ? 0 : 1)
      if state.hurriedCount == 0 { state.awaitedTopics = [] }
      return state.hurriedCount > 0
    }
    guard goesOn else { return }
    self.services.onControlLane {
      self.tick()
      self.services.runtime.after(.milliseconds(100)) { self.runHurried() }
    }
  }

  func tick() {
    let begins: Bool = self.state.withLock { state in
      if !state.isRunning { state.runStart = self.services.runtime.environment.now() }
      return !exchange(&state.isRunning, with: true)
    }
    if begins { self.read(attempt: 1) }
  }

  private func read(attempt: Int) {
    self.services.bucket.read(RemoteCatalogObject.self, at: RemoteFormat.catalogKey) { result in
      self.services.onControlLane {
        guard let own = self.cluster.catalog() else { return self.state.withLock { $0.isRunning = false } }
        do throws(TieringFault) {
          let stored: (message: RemoteCatalogObject, version: ObjectVersion)? = try result.get()
          var next: RemoteCatalogObject = try self.successor(of: stored?.message, own)
          if next == stored?.message { return self.probe(next) }
          next.writeTime = self.services.runtime.environment.wallClock().rawValue
          if stored == nil, !self.isOwner { return self.claim(next, attempt: attempt) }
          self.write(next, replacing: stored?.version, attempt: attempt)
        } catch { self.fail(error) }
      }
    }
  }

  /// A prefix whose catalog was deleted still belongs to the cluster that has its topics.
  private func claim(_ catalog: RemoteCatalogObject, attempt: Int, token: String? = nil, hasSeenObjects: Bool = false) {
    self.services.bucket.list(RemoteFormat.topicsDirectory, token: token) { result in
      let page: ObjectPage
      do throws(TieringFault) { page = try result.get() } catch { return self.fail(error) }
      let topics: Set<KafkaUUID> = Set(
        page.keys.compactMap { KafkaUUID($0.dropFirst(RemoteFormat.topicsDirectory.count).prefix { $0 != "/" }) })
      let hasObjects: Bool = hasSeenObjects || !topics.isEmpty
      if catalog.topics.contains(where: { topics.contains($0.topicId) }) || !hasObjects && page.nextToken == nil {
        return self.write(catalog, replacing: nil, attempt: attempt)
      }
      if page.nextToken != nil { return self.claim(catalog, attempt: attempt, token: page.nextToken, hasSeenObjects: hasObjects) }
      let problem: String = "has no catalog, and its topics are not this cluster's, so nothing is written there"
      self.fail(TieringFault(.sharedPrefix, "\(self.services.bucket.url) \(problem). Give this cluster its own remote.storage.url"))
    }
  }

  private func write(_ catalog: RemoteCatalogObject, replacing version: ObjectVersion?, attempt: Int) {
    self.services.bucket.put(RemoteFormat.catalogKey, RemoteFormat.encode(catalog), if: WriteCondition(replacing: version)) { result in
      guard case .failure(let fault) = result else { return self.probe(catalog) }
      if fault.kind == .conflict, attempt < 5 { self.read(attempt: attempt + 1) } else { self.fail(fault) }
    }
  }

  private func successor(of stored: RemoteCatalogObject?, _ current: RemoteCatalogObject) throws(TieringFault) -> RemoteCatalogObject {
    var own: RemoteCatalogObject = current
    guard var stored else { return own }
    let time: Int64 = self.services.runtime.environment.wallClock().rawValue
    switch CatalogRule.decide(stored: ClusterOutline(stored), own: ClusterOutline(own), mutant: self.services.runtime.mutant) {
    case .foreign:
      let (url, id): (String, String) = (self.services.bucket.url, stored.clusterId)
      let mark: String = id == own.clusterId ? "the same cluster ID but other disks" : "the ID \(id)"
      throw TieringFault(
        .sharedPrefix,
        "\(url) belongs to another cluster, with \(mark), so nothing "
          + "is written there. Give this cluster its own remote.storage.url; apus cluster restore --from \(url) brings the other's topics")
    case .keep: break
    case .replace(let deletesMissingTopics):
      let (existing, tiered): (Set<KafkaUUID>, Set<KafkaUUID>) = (Set(own.topics.map { $0.topicId }), Self.tieredTopics(stored))
      for index in own.topics.indices where tiered.contains(own.topics[index].topicId) { own.topics[index].hasObjects = true }
      own.deletedTopics = stored.deletedTopics.filter { !existing.contains($0.topicId) }
      for var topic in stored.topics where topic.hasObjects && !existing.contains(topic.topicId) {
        topic.isLost = topic.isLost || !deletesMissingTopics
        if topic.isLost { own.topics.append(topic) } else { own.deletedTopics.append(.init(topicId: topic.topicId, deleteTime: time)) }
      }
      if (own.topics, own.acls, own.directoryIds, own.recoveryCount) != (
        stored.topics, stored.acls, stored.directoryIds, stored.recoveryCount
      ) {
        stored = own
      }
    }
    stored.deletedTopics.removeAll { self.purge.isFinal($0) }
    return stored
  }

  /// Some stores accept a condition and ignore it. Nothing would fence a deposed leader there.
  private func probe(_ catalog: RemoteCatalogObject) {
    if self.state.withLock({ $0.isProbed }) { return self.succeed(catalog) }
    let impossible: WriteCondition = .version(ObjectVersion("\"" + String(repeating: "0", count: 32) + "\""))
    self.services.bucket.put(RemoteFormat.catalogKey, RemoteFormat.encode(catalog), if: impossible) { result in
      guard case .failure(let fault) = result else {
        return self.fail(
          TieringFault(.misconfigured, "\(self.services.bucket.url) ignores conditional writes (If-Match), which Apus needs"))
      }
      if fault.kind == .conflict { self.succeed(catalog) } else { self.fail(fault) }
    }
  }

  private func succeed(_ catalog: RemoteCatalogObject) {
    let topics: Set<KafkaUUID> = Self.tieredTopics(catalog)
    let old: State = self.state.withLock { state in
      defer { (state.isRunning, state.isProbed, state.writableTopics, state.fault) = (false, true, topics, nil) }
      return state
    }
    if old.fault != nil { self.services.report(.recovered) }
    let added: Set<KafkaUUID> = topics.subtracting(old.writableTopics ?? [])
    if !added.isEmpty { old.listener?(added) }
    self.purge.tick(self.cluster.purgesDeletedTopics ? catalog.deletedTopics.map { $0.topicId } : [])
  }

  private func fail(_ fault: TieringFault) {
    self.state.withLock { state in
      (state.isRunning, state.fault) = (false, fault)
      if fault.kind == .sharedPrefix { state.writableTopics = nil }
    }
    self.services.report(fault, of: nil)
  }

  private static func tieredTopics(_ catalog: RemoteCatalogObject) -> Set<KafkaUUID> {
    Set(catalog.topics.filter { $0.hasObjects }.map { $0.topicId })
  }
}

extension ClusterOutline {
  fileprivate init(_ catalog: RemoteCatalogObject) {
    self.init(
      clusterID: catalog.clusterId, recoveryCount: catalog.recoveryCount, metadataOffset: Offset(catalog.metadataOffset),
      topicIDs: catalog.topics.map { $0.topicId }, directoryIDs: catalog.directoryIds)
  }
}
