import Base
import ConfigCore
import Crypto
import KafkaClient
import Logging
import Model
import NIOCore
import Records
import Schemas
import Subjects
import Synchronization

/// Drives one broker's `RegistryReplica`. The listener's connection limit bounds the requests that wait here.
package actor BuiltInRegistry {

  package struct Measures: Sendable {
    package var isCurrent: Bool = false
    package var versionCount: Int = 0
  }

  package typealias Authorizer = @Sendable (RegistryPermission) -> Bool

  package static let md5: @Sendable ([UInt8]) -> [UInt8] = { Array(Insecure.MD5.hash(data: $0)) }

  package nonisolated let measures: Mutex<Measures> = Mutex(Measures())
  private let executor: RegistryExecutor = RegistryExecutor()
  private let readCluster: @Sendable () -> RegistryReplica.Cluster
  /// Nil until the broker serves.
  private let client: @Sendable () -> ClientConfiguration?
  /// Nil if the object store does not respond soon.
  private let readBackup: @Sendable () async -> RegistryReplica.Backup?
  private var nextBackupRead: ContinuousClock.Instant = .now
  private let origin: ContinuousClock.Instant = .now
  private let log: Logger
  private var topic: SchemaTopic?
  private let worker: SchemaWorker
  private let copies: any SchemaCopyStore
  private var replica: RegistryReplica
  private let memo: WorkerMemo
  private var nextNote: ContinuousClock.Instant = .now
  private var isNoteRejected: Bool = false
  private var publish: (@Sendable (RegistryState) -> Void)?
  private var published: (offset: Int64, head: RegistryLog.Head?)?
  private var follower: Task<Void, Never>?
  private let report: @Sendable (_ problem: String, _ warnings: [String]) -> Void
  /// Of the last read.
  private var failure: KafkaError?
  private var lastRead: Task<Void, Never>?
  private var hasLastReadBegun: Bool = true
  /// Of all writes so far. It does not count against their deadlines.
  private var decidingTime: Duration = .zero
  private var lastWrite: Task<RegistryDecision, Never>?

  /// - Parameter report: gets why the log cannot be read, or nothing, and what is amiss in it.
  package init(
    identity: (clusterID: String, version: String), worker: SchemaWorker, copies: any SchemaCopyStore, log: Logger,
    cluster: @escaping @Sendable () -> RegistryReplica.Cluster, client: @escaping @Sendable () -> ClientConfiguration?,
    readBackup: @escaping @Sendable () async -> RegistryReplica.Backup?, report: @escaping @Sendable (String, [String]) -> Void
  ) {
    (self.log, self.readCluster, self.client, self.readBackup) = (log, cluster, client, readBackup)
    let memo: WorkerMemo = WorkerMemo { request throws(SchemaError) in try worker.respond(to: request) }
    var machine: RegistryMachine = RegistryMachine(
      service: { request throws(SchemaError) in try memo.respond(to: request) }, md5: Self.md5)
    machine.identity = identity
    (self.memo, self.copies) = (memo, copies)
    (self.worker, self.replica, self.report) = (worker, RegistryReplica(machine), report)
  }

  package nonisolated var unownedExecutor: UnownedSerialExecutor { self.executor.asUnownedSerialExecutor() }

  private func cluster() -> RegistryReplica.Cluster {
    var cluster: RegistryReplica.Cluster = self.readCluster()
    cluster.rejectsNote = self.isNoteRejected
    return cluster
  }

  /// Follows the log until `stop`.
  package func start() {
    guard self.follower == nil else { return }
    self.follower = Task {
      // The first report comes as soon as the broker serves.
      while (try? await Task.sleep(for: self.topic == nil ? .milliseconds(50) : .seconds(1))) != nil {
        let note: UsedIDs? = self.cluster().usedIDs
        await self.catchUp()
        let problem: String? = self.failure?.description ?? self.replica.reasonToWait(given: note)
        let saved: [String] = self.copies.review(against: self.replica.log.storedState)
        self.report(self.topic == nil ? "" : problem ?? "", saved + self.replica.warnings(given: problem == nil ? note : nil))
        await self.renewNote()
      }
      await self.topic.take()?.admin.close()
    }
  }

  /// Validation goes on without the listener.
  package func stop() { if self.publish == nil { self.follower.take()?.cancel() } }

  /// Reads to the end of the log, unless that is failing, and returns why it could not. From now on, `publish` gets every change.
  package func refresh(publishingTo publish: @escaping @Sendable (RegistryState) -> Void) async -> String? {
    self.publish = publish
    self.publishState()
    self.start()
    let note: UsedIDs? = self.cluster().usedIDs
    if self.failure == nil || self.topic == nil { await self.catchUp() }
    return self.failure?.description ?? self.replica.reasonToWait(given: note)
  }

  private func publishState() {
    let (offset, head): (Int64, RegistryLog.Head?) = (self.replica.log.offset, self.replica.log.head)
    guard let publish = self.publish, self.published?.offset != offset || self.published?.head != head,
      let state = self.replica.log.knownState
    else { return }
    self.published = (offset, head)
    publish(state)
  }

  /// Work that must wait for the worker runs on a copy, so that other requests and reads of the log go on.
  private func decide<Value: Sendable>(
    _ request: RegistryRequest, _ work: @escaping @Sendable (RegistryReplica, _ hasReadFailed: Bool) -> Value
  ) async -> Value {
    let (copy, hasReadFailed): (RegistryReplica, Bool) = (self.replica, self.failure != nil)
    guard request.mayParse else { return work(copy, hasReadFailed) }
    if let value = self.memo.withKnownResponses({ work(copy.using($0), hasReadFailed) }) { return value }
    return await self.worker.perform { work(copy, hasReadFailed) }
  }

  package func handle(_ request: RegistryRequest, allows: @escaping Authorizer) async -> RegistryDecision {
    if request.isLookupByID || self.failure != nil,
      let known = await self.decide(request, { $0.knownResponse(to: request, hasReadFailed: $1, allows: allows) })
    {
      return request.isLookupByID ? known : await self.noted(known)
    }
    while true {
      await self.catchUp()
      switch await self.decide(request, { $0.response(to: request, hasReadFailed: $1, allows: allows) }) {
      case .ready(let decision): return await self.noted(decision)
      case .readAgain: if let failure = self.failure { return Self.failed(failure) }
      case .write:
        let deadline: ContinuousClock.Instant = .now + .seconds(15) - self.decidingTime
        let write: Task<RegistryDecision, Never> = Task { [previous = self.lastWrite] in
          _ = await previous?.value
          return await self.noted(self.write(request, allows, deadline: deadline))
        }
        self.lastWrite = write
        return await write.value
      }
    }
  }

  /// Why another producer may not append this batch to the log, which ends at `end`, or else whether it was compared with the log.
  /// A cluster that never ran this registry allows all.
  package func review(_ batch: ByteBuffer, from client: (id: String?, connection: UInt64), after end: Int64) async
    -> Result<Bool, ApiError>
  {
    // The append rejects a corrupt batch.
    guard self.follower != nil || self.cluster().usedIDs != nil, let batches = try? SchemaTopic.batches(in: batch) else {
      return .success(false)
    }
    // The registry applies the records of an aborted transaction, but compaction and most backups drop them.
    if batch.withUnsafeReadableBytes({ BatchHeader(reading: $0) })?.attributes.isTransactional == true {
      return self.rejection("be part of a transaction")
    }
    if client.id == SchemaRestore.clientID { return .success(false) }
    self.start()
    let unreadable: ApiError = ApiError(.notEnoughReplicas, "The broker cannot check the batch against \(SchemaTopic.name) now.")
    let deadline: ContinuousClock.Instant = .now + .seconds(3)
    await self.catchUp()
    // A failure that needs an operator must not prevent the restore.
    while self.failure?.isRetriable == true || self.replica.log.offset < end && self.failure?.code == nil {
      guard .now < deadline else { return .failure(unreadable) }
      try? await Task.sleep(for: .milliseconds(10))
      await self.catchUp()
    }
    let records: [RegistryRecord] = batches.flatMap { $0.records.map { $0.record } }
    guard let loss = self.replica.firstLoss(by: records, from: client.connection, isRegistry: false) else { return .success(true) }
    guard let isRegistry = try? await self.connect().hasOtherRegistry() else { return .failure(unreadable) }
    guard isRegistry else { return self.rejection(loss) }
    return self.replica.firstLoss(by: records, from: client.connection, isRegistry: true).map { self.rejection($0) } ?? .success(true)
  }

  private func rejection(_ loss: String) -> Result<Bool, ApiError> {
    self.log.warning("schema registry rejects a producer's batch", metadata: ["reason": "it would \(loss)"])
    return .failure(ApiError(.invalidRecord, "The batch would \(loss). Restore schemas with `apus produce`, as Docs/schemas.md describes."))
  }

  private static func failed(_ error: KafkaError) -> RegistryDecision {
    if error.code == .policyViolation { return RegistryDecision(RegistryError(.notPermitted, error.message)) }
    if error.code == .messageTooLarge { return RegistryDecision(RegistryError(.schemaTooLarge, error.message)) }
    let hint: String = error.code == .saslAuthenticationFailed ? ". The registry uses the broker's own inter-broker login" : ""
    return RegistryDecision(RegistryError(error.isRetriable ? .timedOut : .storeFailed, "The schema store is unavailable: \(error)\(hint)"))
  }

  // MARK: - Writing

  private func write(_ request: RegistryRequest, _ allows: @escaping Authorizer, deadline: ContinuousClock.Instant) async
    -> RegistryDecision
  {
    defer { self.replica.endWrite() }
    if self.replica.backup == nil, self.nextBackupRead <= .now {
      self.nextBackupRead = .now + .seconds(10)
      self.replica.backup = await self.readBackup()
    }
    // An ID must be chosen with the knowledge that it cannot be noted.
    if self.cluster().usedIDs == nil, !self.cluster().isAdopted, !self.isNoteRejected {
      if let error = await self.store(.example, isTrial: true), !self.isNoteRejected { return Self.failed(error) }
    }
    var cause: KafkaError = KafkaError(.timeout, "too many concurrent changes")
    for _ in 0..<1_000 where .now - self.decidingTime < deadline {
      // A note that is newer than the read would look like a loss.
      let note: UsedIDs? = self.cluster().usedIDs
      await self.catchUp()
      var cluster: RegistryReplica.Cluster = self.cluster()
      cluster.usedIDs = note
      do {
        switch await self.nextWrite(request, in: cluster, allows) {
        case .done(let decision): return decision
        case .readAgain: if let failure = self.failure { throw failure }
        case .createTopic(let factor, let configs):
          let topic: NewTopic = NewTopic(SchemaTopic.name, partitions: 1, replicationFactor: factor, configs: configs)
          _ = try await self.connect().admin.createTopics([topic])[0].get()
        case .append(let decision, let offset, let head):
          if let reason = try await self.connect().reasonNotToWrite() { return RegistryDecision(RegistryError(.notPermitted, reason)) }
          try await self.connect().append(decision.records, at: offset, head)
          await self.catchUp()
          return decision
        }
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

  private func nextWrite(_ request: RegistryRequest, in cluster: RegistryReplica.Cluster, _ allows: @escaping Authorizer) async
    -> RegistryReplica.Write
  {
    let start: ContinuousClock.Instant = .now
    let (write, copy): (RegistryReplica.Write, RegistryReplica) = await self.decide(request) { replica, hasReadFailed in
      var copy: RegistryReplica = replica
      return (copy.nextWrite(for: request, in: cluster, hasReadFailed: hasReadFailed, allows: allows), copy)
    }
    self.decidingTime += .now - start
    return self.replica.adopt(write, of: copy)
  }

  private func noted(_ decision: RegistryDecision) async -> RegistryDecision {
    guard let note = self.replica.note(before: decision, in: self.cluster()), let error = await self.store(note), !self.isNoteRejected
    else { return decision }
    return RegistryDecision(RegistryError(.timedOut, "The schema is stored, but the controller has not noted its ID. Retry. \(error)"))
  }

  private func renewNote() async {
    let cluster: RegistryReplica.Cluster = self.cluster()
    // Another broker may have stored it after an upgrade of the controllers.
    if cluster.usedIDs != nil, self.replica.renewal(of: cluster.usedIDs) == nil { self.isNoteRejected = false }
    guard self.failure == nil, self.nextNote <= .now, !cluster.isAdopted, let note = self.replica.renewal(of: cluster.usedIDs) else {
      return
    }
    _ = await self.store(note)
  }

  private func store(_ note: UsedIDs, isTrial: Bool = false) async -> KafkaError? {
    let change: [String: ConfigChange] = [Keys.cluster.usedSchemaIDs.name: .set(note.description)]
    do { try await self.connect().admin.alterConfigs(.allBrokers, change, validateOnly: isTrial) } catch {
      if !error.isRetriable { self.isNoteRejected = true }
      if self.nextNote <= .now { self.log.warning("schema registry cannot note its used IDs", metadata: ["reason": "\(error)"]) }
      self.nextNote = .now + .seconds(error.isRetriable ? 10 : 60)
      return error
    }
    self.isNoteRejected = false
    return nil
  }

  // MARK: - Reading

  private func connect() throws(KafkaError) -> SchemaTopic {
    self.topic = self.topic ?? self.client().map { SchemaTopic(admin: KafkaAdmin($0)) }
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
          self.failure = nil
        } catch {
          if self.failure == nil, self.topic != nil {
            self.log.warning("schema registry cannot read its topic", metadata: ["reason": "\(error)"])
          }
          self.failure = error
        }
        self.publishState()
        let measures: Measures = Measures(isCurrent: self.failure == nil, versionCount: self.replica.log.versionCount)
        self.measures.withLock { $0 = measures }
      }
    }
    await self.lastRead?.value
  }

  private func read(_ topic: SchemaTopic) async throws(KafkaError) {
    var next: RegistryLog.Query? = .head
    while let query = next {
      let reply: RegistryLog.Reply = try await topic.ask(query)
      var notices: [RegistryLog.Notice] = []
      defer { for notice in notices { self.handle(notice) } }
      do { next = try self.replica.log.handle(reply, now: .origin + (.now - self.origin), notices: &notices) } catch {
        throw Self.error(error)
      }
    }
  }

  private func handle(_ notice: RegistryLog.Notice) {
    switch notice {
    case .lacksFirstRecords(let count): self.log.warning("schema registry's topic lacks its first records", metadata: ["count": "\(count)"])
    case .skipped(let offset, let reason):
      self.log.warning("schema registry skips a record", metadata: ["offset": "\(offset)", "reason": "\(reason)"])
    case .lostRecords(let copy, let name): self.copies.save(copy, as: name)
    }
  }

  static func error(_ problem: RegistryLog.Problem) -> KafkaError {
    let topic: String = "topic \(SchemaTopic.name)"
    let remedy: String = "This broker serves the schemas until it restarts. `apus doctor` names a copy to restore"
    return switch problem {
    case .staleMetadata: KafkaError(.unknownTopicOrPartition, about: topic)
    case .noProgress: KafkaError(.offsetNotAvailable, about: topic)
    case .deleted: KafkaError(.invalidArgument, "\(topic) was deleted. \(remedy)")
    case .lostSchemas: KafkaError(.invalidArgument, "\(topic) has lost schemas. \(remedy)")
    }
  }
}
