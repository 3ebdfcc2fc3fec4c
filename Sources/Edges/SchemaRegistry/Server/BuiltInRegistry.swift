import Base
import Crypto
import KafkaClient
import Logging
import Model
import Subjects
import Synchronization

/// Drives one broker's `RegistryReplica`. The listener's connection limit bounds the requests that wait here.
package actor BuiltInRegistry {

  package struct Measures: Sendable {
    package var isCurrent: Bool = false
    package var versionCount: Int = 0
  }

  package typealias Authorizer = @Sendable (RegistryPermission) -> Bool

  package nonisolated let measures: Mutex<Measures> = Mutex(Measures())
  private let executor: RegistryExecutor = RegistryExecutor()
  private let cluster: @Sendable () -> RegistryReplica.Cluster
  /// Nil until the broker serves.
  private let client: @Sendable () -> ClientConfiguration?
  /// Nil if the object store does not respond soon.
  private let readBackup: @Sendable () async -> RegistryReplica.Backup?
  private var nextBackupRead: ContinuousClock.Instant = .now
  private let origin: ContinuousClock.Instant = .now
  private let log: Logger
  private var topic: SchemaTopic?
  private var replica: RegistryReplica = RegistryReplica(RegistryMachine { Array(Insecure.MD5.hash(data: $0)) })
  /// Of the last read.
  private var failure: KafkaError?
  private var lastRead: Task<Void, Never>?
  private var hasLastReadBegun: Bool = true
  private var lastWrite: Task<RegistryDecision, Never>?

  package init(
    log: Logger, cluster: @escaping @Sendable () -> RegistryReplica.Cluster, client: @escaping @Sendable () -> ClientConfiguration?,
    readBackup: @escaping @Sendable () async -> RegistryReplica.Backup?
  ) {
    (self.log, self.cluster, self.client, self.readBackup) = (log, cluster, client, readBackup)
  }

  package nonisolated var unownedExecutor: UnownedSerialExecutor { self.executor.asUnownedSerialExecutor() }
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
    if let known = self.replica.knownResponse(to: request, hasReadFailed: self.failure != nil, allows: allows) { return known }
    while true {
      await self.catchUp()
      switch self.replica.response(to: request, hasReadFailed: self.failure != nil, allows: allows) {
      case .ready(let decision): return decision
      case .readAgain: if let failure = self.failure { return Self.failed(failure) }
      case .write:
        let write: Task<RegistryDecision, Never> = Task { [previous = self.lastWrite] in
          _ = await previous?.value
          return await self.write(request, allows, deadline: deadline)
        }
        self.lastWrite = write
        return await write.value
      }
    }
  }

  private static func failed(_ error: KafkaError) -> RegistryDecision {
    if error.code == .policyViolation { return RegistryDecision(RegistryError(.notPermitted, error.message)) }
    if error.code == .messageTooLarge { return RegistryDecision(RegistryError(.schemaTooLarge, error.message)) }
    let hint: String = error.code == .saslAuthenticationFailed ? ". The registry uses the broker's own inter-broker login" : ""
    return RegistryDecision(RegistryError(error.isRetriable ? .timedOut : .storeFailed, "The schema store is unavailable: \(error)\(hint)"))
  }

  // MARK: - Writing

  private func write(_ request: RegistryRequest, _ allows: Authorizer, deadline: ContinuousClock.Instant) async -> RegistryDecision {
    defer { self.replica.endWrite() }
    if self.replica.backup == nil, self.nextBackupRead <= .now {
      self.nextBackupRead = .now + .seconds(10)
      self.replica.backup = await self.readBackup()
    }
    var cause: KafkaError = KafkaError(.timeout, "too many concurrent changes")
    while .now < deadline {
      await self.catchUp()
      do {
        switch self.replica.nextWrite(for: request, in: self.cluster(), hasReadFailed: self.failure != nil, allows: allows) {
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
      defer { for notice in notices { self.warn(notice) } }
      do { next = try self.replica.log.handle(reply, now: .origin + (.now - self.origin), notices: &notices) } catch {
        throw Self.error(error)
      }
    }
  }

  private func warn(_ notice: RegistryLog.Notice) {
    switch notice {
    case .lacksFirstRecords(let count): self.log.warning("schema registry's topic lacks its first records", metadata: ["count": "\(count)"])
    case .skipped(let offset, let reason):
      self.log.warning("schema registry skips a record", metadata: ["offset": "\(offset)", "reason": "\(reason)"])
    }
  }

  private static func error(_ problem: RegistryLog.Problem) -> KafkaError {
    let topic: String = "topic \(SchemaTopic.name)"
    let remedy: String = "This broker serves the schemas until it restarts. To restore them, see Docs/schemas.md"
    return switch problem {
    case .staleMetadata: KafkaError(.unknownTopicOrPartition, about: topic)
    case .noProgress: KafkaError(.offsetNotAvailable, about: topic)
    case .deleted: KafkaError(.invalidArgument, "\(topic) was deleted. \(remedy)")
    case .lostSchemas: KafkaError(.invalidArgument, "\(topic) has lost schemas. \(remedy)")
    }
  }
}
