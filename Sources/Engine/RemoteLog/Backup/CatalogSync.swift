import Base
import Environment
import Model
import Synchronization
import Tiering
import Wire

/// Keeps the store's catalog as new as this broker's metadata. Every broker does, with conditional writes.
///
/// A partition writes nothing before the catalog lists its topic. So a restore knows every topic that has objects, and a cluster that is
/// given another's prefix changes nothing there.
final class CatalogSync: Sendable {
  private struct State: Sendable {
    var isRunning: Bool = false
    var runStart: Instant = .origin
    /// The store has refused a write whose condition did not hold.
    var isProbed: Bool = false
    /// Nil unless the catalog is this cluster's.
    var writableTopics: Set<KafkaUUID>?
    var fault: TieringFault?
    /// Nil until the catalog is read as this cluster's.
    var probation: Probation?
    /// Runs while this broker waits for another one to admit it.
    var admission: Probation = Probation(topics: [])
    var disputeID: KafkaUUID = .zero
    var generation: Int64?
    var untieredTopics: [String] = []
    var unknownTopics: [RemoteCatalogObject.Topic] = []
    var inventory: ObjectInventory = ObjectInventory()
    var positionKeys: [String] = []
    /// Runs to come at short intervals.
    var hurriedCount: Int = 0
    var awaitedTopics: Set<KafkaUUID> = []
    var listener: (@Sendable (Set<KafkaUUID>) -> Void)?
  }

  private let cluster: any BackupSource
  private let services: RemoteServices
  private let purge: TopicPurge
  private let taskInterval: Duration
  private let state: Mutex<State> = Mutex(State())

  init(cluster: any BackupSource, services: RemoteServices, taskInterval: Duration) {
    self.taskInterval = taskInterval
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

  var isOwner: Bool { self.state.withLock { $0.writableTopics != nil && $0.probation?.isOver == true } }
  /// Nil until the catalog is known to be of this cluster's history, or of another.
  var generation: Int64? { self.state.withLock { $0.generation } }
  /// As of the last fork.
  var untieredTopics: [String] { self.state.withLock { $0.untieredTopics } }
  /// As the catalog lists them.
  var positionKeys: [String] { self.state.withLock { $0.positionKeys } }
  var disputeID: KafkaUUID { self.state.withLock { $0.disputeID } }
  var unknownTopics: [RemoteCatalogObject.Topic] { self.state.withLock { $0.unknownTopics } }

  /// - Parameter isUrgent: clients wait for the write, so the probation does not apply.
  func allowsWrites(to topic: KafkaUUID, isUrgent: Bool = true) -> Bool {
    self.state.withLock { $0.writableTopics?.contains(topic) == true && (isUrgent || $0.probation?.covers(topic) == false) }
  }

  /// `listener` gets the topics that have become writable, or turn out to be of another history.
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

  func note(_ inventory: ObjectInventory) { self.state.withLock { $0.inventory = inventory } }

  func tick() {
    let begins: Bool = self.state.withLock { state in
      if !state.isRunning { state.runStart = self.services.runtime.environment.now() }
      return !exchange(&state.isRunning, with: true)
    }
    if begins { self.read(attempt: 1) }
  }

  /// Old disks must be noticed before clients register schemas, and not a task interval later.
  func tickOnceServing() {
    self.services.onControlLane {
      if self.cluster.catalog() != nil { self.tick() } else { self.services.runtime.after(.milliseconds(50)) { self.tickOnceServing() } }
    }
  }

  private func read(attempt: Int) {
    self.services.bucket.read(RemoteCatalogObject.self, at: RemoteFormat.catalogKey) { result in
      self.services.onControlLane {
        guard let own = self.cluster.catalog() else { return self.state.withLock { $0.isRunning = false } }
        do throws(TieringFault) {
          let stored: (message: RemoteCatalogObject, version: ObjectVersion)? = try result.get()
          let (runtime, url): (RemoteRuntime, String) = (self.services.runtime, self.services.bucket.url)
          let update: CatalogUpdate = CatalogUpdate(draft: own, url: url, time: runtime.environment.wallClock(), mutant: runtime.mutant)
          if let found = stored?.message, update.isFork(of: found) {
            self.state.withLock { $0.untieredTopics = update.untieredTopics(in: found) }
            self.noteFork(from: found)
          }
          let hasWaited: Bool = self.state.withLock { $0.admission.isOver }
          let wanted: RemoteCatalogObject? =
            if let stored { try update.successor(of: stored.message, hasWaited: hasWaited) } else { update.first }
          guard var next = wanted else { return self.awaitAdmission() }
          if next.disputeId == .zero { self.state.withLock { $0.inventory }.add(to: &next) }
          next.deletedTopics.removeAll { self.purge.isFinal($0) }
          self.state.withLock { $0.probation = $0.probation ?? Probation(topics: stored?.message.topicsWithObjects) }
          if next == stored?.message { return self.probe(next) }
          next.writeTime = update.time.rawValue
          if stored == nil { return self.claim(next, attempt: attempt) }
          self.write(next, replacing: stored?.version, attempt: attempt)
        } catch {
          if error.kind == .unconfirmed { self.state.withLock { $0.disputeID = own.member.incarnationID } }
          self.fail(error)
        }
      }
    }
  }

  private func noteFork(from catalog: RemoteCatalogObject) {
    let generation: Int64 = PrefixGeneration.unclaimed
    let old: State = self.state.withLock { state in
      defer { (state.generation, state.writableTopics) = (generation, nil) }
      return state
    }
    if old.generation != generation { old.listener?(catalog.topicsWithObjects) }
  }

  private func awaitAdmission() {
    let now: Instant = self.services.runtime.environment.now()
    self.state.withLock { state in
      let start: Instant = state.runStart
      (state.isRunning, state.writableTopics) = (false, nil)
      state.admission.noteUndisputed(readAt: start, now: now, taskInterval: self.taskInterval)
    }
  }

  /// A prefix whose catalog was deleted still belongs to the cluster that has its topics.
  private func claim(_ before: RemoteCatalogObject, attempt: Int, token: String? = nil, seen: Set<KafkaUUID> = []) {
    self.services.bucket.list(RemoteFormat.topicsDirectory, token: token) { result in
      let page: ObjectPage
      do throws(TieringFault) { page = try result.get() } catch { return self.fail(error) }
      let topics: Set<KafkaUUID> = seen.union(
        page.keys.compactMap { KafkaUUID($0.dropFirst(RemoteFormat.topicsDirectory.count).prefix { $0 != "/" }) })
      var catalog: RemoteCatalogObject = before
      catalog.addTopics(of: page.keys)
      if page.nextToken != nil { return self.claim(catalog, attempt: attempt, token: page.nextToken, seen: topics) }
      if topics.isEmpty || self.isOwner || catalog.topics.contains(where: { !$0.isLost && topics.contains($0.topicId) }) {
        // Nothing tells that cluster from a copy of it, unless this process has seen the catalog.
        if !topics.isEmpty, self.state.withLock({ $0.writableTopics == nil }) {
          catalog.disputeId = KafkaUUID(high: self.services.runtime.environment.entropy(), low: self.services.runtime.environment.entropy())
        }
        return self.write(catalog, replacing: nil, attempt: attempt)
      }
      // Another broker with newer metadata may have written the catalog and the first objects since it was read.
      if attempt == 1 { return self.read(attempt: 2) }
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

  /// Some stores accept a condition and ignore it. Nothing would fence a deposed leader there.
  private func probe(_ catalog: RemoteCatalogObject) {
    self.state.withLock { $0.disputeID = catalog.disputeId }
    if catalog.disputeId != .zero { return self.fail(CatalogUpdate.dispute(at: self.services.bucket.url)) }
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
    let (topics, now): (Set<KafkaUUID>, Instant) = (catalog.topicsWithObjects, self.services.runtime.environment.now())
    let old: State = self.state.withLock { state in
      let old: State = state
      (state.isRunning, state.isProbed, state.writableTopics, state.fault) = (false, true, topics, nil)
      (state.unknownTopics, state.positionKeys) = (catalog.unknownTopics, catalog.positionKeys)
      state.generation = catalog.generation
      state.probation?.noteUndisputed(readAt: old.runStart, now: now, taskInterval: self.taskInterval)
      return old
    }
    if old.fault != nil { self.services.report(.recovered) }
    let added: Set<KafkaUUID> = self.isOwner && old.probation?.isOver == false ? topics : topics.subtracting(old.writableTopics ?? [])
    if !added.isEmpty { old.listener?(added) }
    self.purge.tick(self.isOwner && self.cluster.purgesDeletedTopics ? catalog.deletedTopics.map { $0.topicId } : [])
  }

  private func fail(_ fault: TieringFault) {
    self.state.withLock { state in
      (state.isRunning, state.fault) = (false, fault)
      if fault.kind == .sharedPrefix || fault.kind == .unconfirmed { (state.writableTopics, state.probation) = (nil, nil) }
    }
    self.services.report(fault, of: nil)
  }

}
