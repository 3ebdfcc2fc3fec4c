import JSON
import Model
import Schemas

/// One broker's registry. There is no leader: every broker reads `_schemas`, and appends on the condition that it has read all of it.
///
/// For a request, the driver tries `knownResponse`. Otherwise it reads the log, and asks for the `response`. If that is a write, it waits
/// for earlier writes, and then alternates between a read and `nextWrite` until it calls `endWrite`.
public struct RegistryReplica: Sendable {
  public typealias Authorizer = (RegistryPermission) -> Bool

  /// What the broker knows of its cluster.
  public struct Cluster: Sendable {
    public var brokerCount: Int = 0
    /// Kafka nodes may return, and reject Apus's own configs.
    public var isAdopted: Bool = false
    /// One that would ignore the condition of an append.
    public var outdatedBroker: Int32?
    /// See `MetadataImage.schemaTakeoverCount`.
    public var takeoverCount: Int32?
    public var usedIDs: UsedIDs?
    /// The controller is of a release without `UsedIDs`.
    public var rejectsNote: Bool = false

    public init() {}
  }

  /// What the object store has of `_schemas`. It shows a rollback of the disks that otherwise looks like a crash.
  public struct Backup: Sendable {
    public var end: Int64 = 0
    public var lastUpload: UInt64?
    /// Among the uploads whose records the log is known to have lost.
    public var lastLostUpload: UInt64?

    public init() {}
  }

  public enum Response: Sendable {
    case ready(RegistryDecision)
    /// If the last read has failed, that is the response.
    case readAgain
    case write
  }

  public enum Write: Sendable {
    case done(RegistryDecision)
    case readAgain
    /// That waits for the first write, so that a mirror can create the topic instead.
    case createTopic(replicationFactor: Int16, configs: [String: String])
    /// The decision holds once its records are committed at exactly this offset.
    case append(RegistryDecision, at: Int64, RegistryLog.Head)
  }

  public var log: RegistryLog
  /// Must be older than the last read of the log.
  public var backup: Backup?
  private var producers: ProducerCheck = ProducerCheck()

  public init(_ empty: RegistryMachine) { self.log = RegistryLog(empty) }

  public func using(_ service: @escaping SchemaService.Transport) -> RegistryReplica {
    var copy: RegistryReplica = self
    copy.log.machine.reader = SchemaReader(service: service)
    copy.log.former?.reader = SchemaReader(service: service)
    return copy
  }

  /// An ID never changes its meaning. And while the log is unavailable, serializers go on with the schemas that are known.
  public func knownResponse(to request: RegistryRequest, hasReadFailed: Bool, allows: Authorizer) -> RegistryDecision? {
    guard self.log.readAt != nil, request.isLookupByID || hasReadFailed else { return nil }
    let known: RegistryDecision = self.log.machine.decide(request, allows: allows)
    return known.isFound ? known : nil
  }

  public func response(to request: RegistryRequest, hasReadFailed: Bool, allows: Authorizer) -> Response {
    if self.log.readAt == nil, !hasReadFailed { return .readAgain }
    if let known = self.log.former?.decide(request, allows: allows), known.isFound { return .ready(known) }
    let decision: RegistryDecision = self.log.machine.decide(request, allows: allows)
    if hasReadFailed, self.log.readAt == nil || !decision.isFound { return .readAgain }
    return decision.records.isEmpty ? .ready(decision) : .write
  }

  public mutating func nextWrite(for request: RegistryRequest, in cluster: Cluster, hasReadFailed: Bool, allows: Authorizer) -> Write {
    if let attempt = self.log.attempt, attempt.isFound { return .done(attempt.decision) }
    if hasReadFailed || self.log.readAt == nil { return .readAgain }
    if let known = self.backup, self.log.offset < known.end { self.backup?.lastLostUpload = known.lastUpload }
    var causes: [String] = [cluster.takeoverCount?.description, self.backup?.lastLostUpload?.description].compactMap { $0 }
    // Without `UsedIDs`, any topic may have replaced another, and any new leader may have lost records.
    if cluster.isAdopted || cluster.rejectsNote { causes.append("\(self.log.head?.epoch ?? 0)-unnoted") }
    self.log.machine.takeover = causes.isEmpty ? nil : "\(self.log.head?.id ?? .zero)-\(causes.joined(separator: "-"))"
    self.log.machine.lastLostID = max(self.log.highestSeenID, cluster.usedIDs?.lastLostID(in: self.usedIDs) ?? 0)
    let decision: RegistryDecision = self.log.machine.decide(request, allows: allows)
    if decision.records.isEmpty { return .done(decision) }
    if case .success(.change(.register)) = request.route, let reason = self.reasonToWait(given: cluster.usedIDs) {
      return .done(RegistryDecision(RegistryError(.notPermitted, reason)))
    }
    if let node = cluster.outdatedBroker {
      return .done(RegistryDecision(RegistryError(.notPermitted, "The registry is read-only until broker \(node) is upgraded.")))
    }
    guard let head = self.log.head else { return Self.creation(in: cluster) }
    self.log.attempt = (self.log.offset, decision, false)
    return .append(decision, at: self.log.offset, head)
  }

  /// Takes over the `nextWrite` of a copy, which may have taken long. If the log has changed meanwhile, it must be decided again.
  public mutating func adopt(_ write: Write, of copy: RegistryReplica) -> Write {
    guard self.log.offset == copy.log.offset, self.log.head == copy.log.head else { return .readAgain }
    (self.log.attempt, self.backup) = (copy.log.attempt, copy.backup)
    return write
  }

  private var usedIDs: UsedIDs { UsedIDs(topicID: self.log.head?.id ?? .zero, id: self.log.machine.state.highestID) }

  /// A restore would overwrite the versions that were registered meanwhile. Setting any mode says that none will come.
  public func reasonToWait(given stored: UsedIDs?) -> String? {
    guard stored != nil, self.usedIDs.id == 0, self.log.machine.state.modes.isEmpty else { return nil }
    return "Topic \(TopicName.schemas) has lost all its schemas. Restore it, or give them up with `apus schema config --mode READWRITE`."
  }

  /// What to store instead of this note, if anything.
  public func renewal(of stored: UsedIDs?) -> UsedIDs? {
    self.log.readAt != nil && self.usedIDs.id > self.lastCoveredID(by: stored) ? self.usedIDs : nil
  }

  /// The note that must be stored before a client gets this response, if any.
  public func note(before decision: RegistryDecision, in cluster: Cluster) -> UsedIDs? {
    if cluster.isAdopted || cluster.rejectsNote || self.log.machine.mutant.is(.revealsUnnotedIDs) { return nil }
    guard !decision.records.isEmpty || self.renewal(of: cluster.usedIDs) != nil, let id = JSONValue(objectIn: decision.body)?["id"]?.asInt,
      id > self.lastCoveredID(by: cluster.usedIDs)
    else { return nil }
    return UsedIDs(topicID: self.usedIDs.topicID, id: max(id, self.usedIDs.id))
  }

  private func lastCoveredID(by stored: UsedIDs?) -> Int { stored.map { max($0.id, $0.lastLostID(in: self.usedIDs)) } ?? 0 }

  /// For records of another producer. The log must have been read to its end.
  public mutating func firstLoss(by records: [RegistryRecord], from connectionID: UInt64, isRegistry: Bool) -> String? {
    let isRegistry: Bool = isRegistry || self.log.machine.mutant.is(.trustsReplayedDeletions)
    return self.producers.firstLoss(by: records, from: connectionID, isRegistry: isRegistry, in: self.log.machine.state)
  }

  /// For an operator. The note must be older than the last read of the log.
  public func warnings(given stored: UsedIDs?) -> [String] {
    guard self.log.readAt != nil, let stored, self.usedIDs.id < stored.id else { return self.log.warnings }
    return self.log.warnings + ["\(TopicName.schemas) has lost schemas, such as ID \(stored.id), so their records cannot be decoded"]
  }

  public mutating func endWrite() { self.log.attempt = nil }

  private static func creation(in cluster: Cluster) -> Write {
    var configs: [String: String] = [
      "cleanup.policy": "compact", "unclean.leader.election.enable": "false", "max.message.bytes": "\(16 << 20)",
    ]
    if cluster.brokerCount >= 3 { configs["min.insync.replicas"] = "2" }
    if !cluster.isAdopted { configs["flush.policy"] = "fsync" }
    return .createTopic(replicationFactor: Int16(min(3, cluster.brokerCount)), configs: configs)
  }
}

extension RegistryDecision {
  /// It succeeds without a change.
  fileprivate var isFound: Bool { self.status == 200 && self.records.isEmpty }
}
