import Crypto
import KafkaClient
import Logging
import Model
import NIOCore
import Records
import Subjects
import Synchronization

/// Drives one broker's `RegistryMachine`. There is no leader: every broker reads `_schemas`, and appends on the condition that it has read
/// all of it. The listener's connection limit bounds the requests that wait here.
package actor BuiltInRegistry {
  /// What the broker knows of its cluster.
  package struct Cluster: Sendable {
    /// Nil until the broker serves.
    package var client: ClientConfiguration?
    package var brokerCount: Int = 0
    /// Kafka nodes may return, and reject Apus's own configs.
    package var isAdopted: Bool = false
    /// One that would ignore the condition of an append.
    package var outdatedBroker: Int32?
    /// Nil unless the cluster has restored or mirrored topics. Otherwise the copy epoch of `_schemas`, or 0.
    package var takeoverCount: Int32?

    package init() {}
  }

  package struct Measures: Sendable {
    package var isCurrent: Bool = false
    package var versionCount: Int = 0
  }

  package typealias Authorizer = @Sendable (RegistryPermission) -> Bool

  package nonisolated let measures: Mutex<Measures> = Mutex(Measures())
  private let executor: RegistryExecutor = RegistryExecutor()
  private let cluster: @Sendable () -> Cluster
  private let log: Logger
  private var topic: SchemaTopic?
  private var machine: RegistryMachine = BuiltInRegistry.emptyMachine
  /// What was known before the topic was recreated or emptied. It serves reads until the topic has as many versions again.
  private var former: RegistryMachine?
  private var logStart: (offset: Int64, checkedAt: ContinuousClock.Instant) = (0, .now)
  private var position: (topic: KafkaUUID, offset: Int64, epoch: Int32)?
  /// Nil while the topic is missing.
  private var head: SchemaTopic.Head?
  /// Nil until the whole log has been read.
  private var readAt: ContinuousClock.Instant?
  private var failure: KafkaError?
  private var skippedCount: Int = 0
  /// The last append, which can be in the log although it got no response.
  private var attempt: (offset: Int64, decision: RegistryDecision, isFound: Bool)?
  private var lastRead: Task<Void, Never>?
  private var hasLastReadBegun: Bool = true
  private var lastWrite: Task<RegistryDecision, Never>?

  package init(log: Logger, cluster: @escaping @Sendable () -> Cluster) { (self.log, self.cluster) = (log, cluster) }

  package nonisolated var unownedExecutor: UnownedSerialExecutor { self.executor.asUnownedSerialExecutor() }
  private static var remedy: String { "This broker serves the schemas until it restarts. To restore them, see Docs/schemas.md" }
  private static var emptyMachine: RegistryMachine { RegistryMachine { Array(Insecure.MD5.hash(data: $0)) } }

  /// Follows the log until the task is cancelled.
  ///
  /// - Parameter report: gets why the log cannot be read, or nothing.
  package func run(report: @Sendable (String) -> Void) async {
    while (try? await Task.sleep(for: .seconds(1))) != nil {
      await self.catchUp()
      report(self.topic == nil ? "" : self.failure?.description ?? "")
    }
    await self.topic?.admin.close()
  }

  package func handle(method: String, target: String, body: [UInt8], allows: @escaping Authorizer) async -> RegistryDecision {
    let (request, deadline): (RegistryRequest, ContinuousClock.Instant) = (
      .init(method: method, target: target, body: body), .now + .seconds(15)
    )
    // An ID never changes its meaning. And while the log is unavailable, serializers go on with the schemas that are known.
    if self.readAt != nil, request.isLookupByID || self.failure != nil {
      let known: RegistryDecision = self.machine.decide(request, allows: allows)
      if known.status == 200, known.records.isEmpty { return known }
    }
    await self.catchUp()
    while self.readAt == nil, self.failure == nil { await self.catchUp() }
    if let known = self.former?.decide(request, allows: allows), known.status == 200, known.records.isEmpty { return known }
    let decision: RegistryDecision = self.machine.decide(request, allows: allows)
    if let failure = self.failure, self.readAt == nil || decision.status != 200 || !decision.records.isEmpty { return Self.failed(failure) }
    if decision.records.isEmpty { return decision }
    let write: Task<RegistryDecision, Never> = Task { [previous = self.lastWrite] in
      _ = await previous?.value
      return await self.write(request, allows, deadline: deadline)
    }
    self.lastWrite = write
    return await write.value
  }

  private static func failed(_ error: KafkaError) -> RegistryDecision {
    if error.code == .policyViolation { return RegistryDecision(RegistryError(.notPermitted, error.message)) }
    if error.code == .messageTooLarge { return RegistryDecision(RegistryError(.schemaTooLarge, error.message)) }
    let hint: String = error.code == .saslAuthenticationFailed ? ". The registry uses the broker's own inter-broker login" : ""
    return RegistryDecision(RegistryError(error.isRetriable ? .timedOut : .storeFailed, "The schema store is unavailable: \(error)\(hint)"))
  }

  // MARK: - Writing

  private func write(_ request: RegistryRequest, _ allows: Authorizer, deadline: ContinuousClock.Instant) async -> RegistryDecision {
    defer { self.attempt = nil }
    var cause: KafkaError = KafkaError(.timeout, "too many concurrent changes")
    while .now < deadline {
      await self.catchUp()
      if let attempt = self.attempt, attempt.isFound { return attempt.decision }
      do {
        if let failure = self.failure { throw failure }
        // The next read has begun to load the log anew.
        if self.readAt == nil { continue }
        self.machine.takeover = self.cluster().takeoverCount.map { "\(self.head?.id ?? .zero)-\($0)" }
        let decision: RegistryDecision = self.machine.decide(request, allows: allows)
        if decision.records.isEmpty { return decision }
        if try await self.append(decision) {
          await self.catchUp()
          return decision
        }
      } catch let error as RegistryError {
        return RegistryDecision(error)
      } catch let error as KafkaError where error.code == .offsetOutOfRange || error.code == .topicAlreadyExists {
        try? await Task.sleep(for: .microseconds(Int.random(in: 0...5_000)))
      } catch {
        cause = KafkaError(wrapping: error)
        guard cause.isRetriable else { break }
        try? await Task.sleep(for: .milliseconds(50))
      }
    }
    return Self.failed(cause)
  }

  /// False if it only created the topic. That waits for the first write, so that a mirror can create it instead.
  private func append(_ decision: RegistryDecision) async throws -> Bool {
    let (topic, cluster): (SchemaTopic, Cluster) = (try self.connect(), self.cluster())
    if let node = cluster.outdatedBroker {
      throw RegistryError(.notPermitted, "The registry is read-only until broker \(node) is upgraded.")
    }
    guard let head = self.head, let offset = self.position?.offset else {
      var new: NewTopic = NewTopic(SchemaTopic.name, partitions: 1, replicationFactor: Int16(min(3, cluster.brokerCount)))
      new.configs = ["cleanup.policy": "compact", "unclean.leader.election.enable": "false", "max.message.bytes": "\(16 << 20)"]
      (new.configs["min.insync.replicas"], new.configs["flush.policy"]) = (
        cluster.brokerCount < 3 ? nil : "2", cluster.isAdopted ? nil : "fsync"
      )
      _ = try await topic.admin.createTopics([new])[0].get()
      return false
    }
    self.attempt = (offset, decision, false)
    if let reason = try await topic.reasonNotToWrite() { throw RegistryError(.notPermitted, reason) }
    try await topic.append(decision.records, at: offset, head)
    return true
  }

  // MARK: - Reading

  private func connect() throws(KafkaError) -> SchemaTopic {
    self.topic = self.topic ?? self.cluster().client.map { SchemaTopic(admin: KafkaAdmin($0)) }
    guard let topic = self.topic else { throw KafkaError(.connection, "the broker is starting") }
    return topic
  }

  /// Returns after a read of the log that began after this call. Callers that wait together share one.
  private func catchUp() async {
    if self.hasLastReadBegun {
      self.hasLastReadBegun = false
      self.lastRead = Task { [previous = self.lastRead] in
        await previous?.value
        self.hasLastReadBegun = true
        do throws(KafkaError) {
          let topic: SchemaTopic = try self.connect()
          try await topic.admin.cluster.retrying("reading \(SchemaTopic.name)") { () throws(KafkaError) in try await self.read(topic) }
          (self.readAt, self.failure) = (.now, nil)
        } catch {
          if self.failure == nil, self.topic != nil {
            self.log.warning("schema registry cannot read its topic", metadata: ["reason": "\(error)"])
          }
          self.failure = error
        }
        let measures: Measures = Measures(isCurrent: self.failure == nil, versionCount: self.machine.state.versionCount)
        self.measures.withLock { $0 = measures }
      }
    }
    await self.lastRead?.value
  }

  private func read(_ topic: SchemaTopic) async throws(KafkaError) {
    guard let head = try await topic.head() else {
      if try await topic.exists() { throw KafkaError(.unknownTopicOrPartition, about: "topic \(SchemaTopic.name)") }
      if self.machine.state.versionCount == 0 {
        self.head = nil
        return
      }
      throw KafkaError(.invalidArgument, "topic \(SchemaTopic.name) was deleted. \(Self.remedy)")
    }
    var isReplaced: Bool = head.id != self.position?.topic
    if !isReplaced, .now - self.logStart.checkedAt > .seconds(1) {
      isReplaced = try await topic.offset(-2, at: head.leader) > self.logStart.offset
      self.logStart.checkedAt = .now
    }
    if isReplaced { self.former = self.former ?? self.machine }
    // After a long outage, compaction may have removed tombstones.
    if isReplaced || self.readAt.map({ .now - $0 > .seconds(3_600) }) == true { try await self.restart(topic, head) }
    while head != self.head, let position = self.position {
      guard let bytes = try await topic.read(from: position.offset, lastEpoch: position.epoch, head) else {
        try await self.restart(topic, head)
        throw KafkaError(.offsetNotAvailable, "it was truncated", about: "topic \(SchemaTopic.name)")
      }
      do { try self.replay(bytes, from: position.offset) } catch {
        throw KafkaError(.malformed, "\(SchemaTopic.name) is corrupt: \(error)")
      }
      if self.position?.offset ?? 0 >= head.end { break }
      if self.position?.offset == position.offset { throw KafkaError(.offsetNotAvailable, about: "topic \(SchemaTopic.name)") }
    }
    self.head = head
    guard let known = self.former?.state else { return }
    if self.machine.state.versionCount < known.versionCount {
      throw KafkaError(.invalidArgument, "topic \(SchemaTopic.name) has lost schemas. \(Self.remedy)")
    }
    self.machine.reserveIDs(through: known.highestID)
    self.former = nil
  }

  private func restart(_ topic: SchemaTopic, _ head: SchemaTopic.Head) async throws(KafkaError) {
    let start: Int64 = try await topic.offset(-2, at: head.leader)
    (self.machine, self.position, self.head, self.readAt, self.attempt) = (Self.emptyMachine, (head.id, start, -1), nil, nil, nil)
    self.logStart = (start, .now)
    guard start > 0 else { return }
    self.log.warning("schema registry's topic lacks its first records", metadata: ["count": "\(start)"])
    // Unless it was imported, each ID took at least one offset.
    self.machine.reserveIDs(through: min(Int(start), 1 << 30))
  }

  private func replay(_ bytes: ByteBuffer, from offset: Int64) throws(RecordError) {
    var batches: BatchSequence = BatchSequence(bytes)
    let workspace: RecordWorkspace = RecordWorkspace()
    while let batch = try batches.next() {
      var (iterator, records): (RecordIterator, [RegistryRecord]) = (try batch.records(using: workspace.decompressor), [])
      while !batch.header.attributes.isControl, let view = try iterator.next() {
        guard view.offset.rawValue >= offset else { continue }
        let record: RegistryRecord = RegistryRecord(
          key: view.key.map(Array.init(buffer:)) ?? [], value: view.value.map(Array.init(buffer:)))
        records.append(record)
        guard let reason = self.machine.replay(key: record.key, value: record.value), self.skippedCount < 100 else { continue }
        self.skippedCount += 1
        self.log.warning("schema registry skips a record", metadata: ["offset": "\(view.offset)", "reason": "\(reason)"])
      }
      if self.attempt?.offset == batch.header.baseOffset.rawValue, self.attempt?.decision.records == records {
        self.attempt?.isFound = true
      }
      self.position = self.position.map { ($0.topic, batch.header.nextOffset.rawValue, batch.header.partitionLeaderEpoch.rawValue) }
    }
  }
}
