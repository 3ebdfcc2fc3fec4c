import Base
import Model

/// Reads `_schemas` into a `RegistryMachine`, and notices when the topic was truncated, emptied or recreated.
///
/// One read runs at a time. It begins with `Query.head`, and `handle` names each further query.
public struct RegistryLog: Sendable {
  /// The partition as its leader reports it under a lease, so that `end` covers every acknowledged record.
  public struct Head: Sendable, Equatable {
    public let id: KafkaUUID
    public let leader: Int32
    public let epoch: Int32
    public let end: Int64

    public init(id: KafkaUUID, leader: Int32, epoch: Int32, end: Int64) {
      (self.id, self.leader, self.epoch, self.end) = (id, leader, epoch, end)
    }
  }

  public struct Batch: Sendable {
    let baseOffset: Int64
    let nextOffset: Int64
    let epoch: Int32
    /// Empty for a transaction marker.
    public var records: [(offset: Int64, record: RegistryRecord)] = []

    public init(baseOffset: Int64, nextOffset: Int64, epoch: Int32) {
      (self.baseOffset, self.nextOffset, self.epoch) = (baseOffset, nextOffset, epoch)
    }
  }

  public enum Query: Sendable {
    case head
    /// For the controller, whose answer is never out of date.
    case exists
    case start(Head)
    case batches(Head, from: Int64, lastEpoch: Int32)
  }

  public enum Reply: Sendable {
    /// Nil if one broker does not know the topic.
    case head(Head?)
    case exists(Bool)
    case start(Head, Int64)
    /// Nil if the log no longer continues what was read.
    case batches(Head, [Batch]?)
  }

  public enum Problem: Error {
    /// These pass, so the read is repeated.
    case staleMetadata, noProgress
    /// These need an operator.
    case deleted, lostSchemas
  }

  public enum Notice: Sendable {
    case lacksFirstRecords(count: Int64)
    case skipped(offset: Int64, reason: String)
    /// The topic no longer has all that was read. The name is the same for the same contents.
    case lostRecords(SchemaCopy, name: String)
  }

  var machine: RegistryMachine
  /// What was known before the topic was recreated or emptied. It serves reads until the topic has as many versions again.
  var former: RegistryMachine?
  /// The last append, which can be in the log although it got no response.
  var attempt: (offset: Int64, decision: RegistryDecision, isFound: Bool)?
  /// Nil while the topic is missing.
  public private(set) var head: Head?
  /// Nil until the whole log has been read.
  private(set) var readAt: Instant?
  /// Of the next record.
  public private(set) var offset: Int64 = 0
  private var lastEpoch: Int32 = -1
  private var topicID: KafkaUUID?
  private var start: (offset: Int64, checkedAt: Instant) = (0, .origin)
  private var mustReload: Bool = false
  /// `machine` has records that the topic lacks.
  private var isAhead: Bool = false
  private var skippedCount: Int = 0
  /// By key, until a later record has that key.
  private var skipped: [[UInt8]: (offset: Int64, reason: String)] = [:]
  /// Also of records that the topic has lost since.
  private(set) var highestSeenID: Int = 0
  private let empty: RegistryMachine

  init(_ empty: RegistryMachine) { (self.machine, self.empty) = (empty, empty) }

  public var versionCount: Int { self.machine.state.versionCount }

  /// What lookups can rely on. Nil while only a part of the topic has been read.
  public var knownState: RegistryState? { self.former?.state ?? (self.readAt == nil ? nil : self.machine.state) }

  /// What the topic has. Nil unless it was read whole after its last loss.
  public var storedState: RegistryState? { self.readAt == nil || self.isAhead ? nil : self.machine.state }

  var warnings: [String] {
    let state: RegistryState = self.machine.state
    let skipped: [(offset: Int64, reason: String)] = self.skipped.values.sorted { $0.offset < $1.offset }
    var texts: [String] = skipped.prefix(5).map { "the schema registry skips offset \($0.offset) of \(TopicName.schemas): \($0.reason)" }
    if skipped.count > 5 { texts.append("the schema registry skips at least \(skipped.count - 5) more records") }
    for id in state.disputed.keys.filter({ state.byID[$0].count > 1 }).sorted(by: { $0.number < $1.number }).prefix(5) {
      let keys: String = state.byID[id].prefix(3).map { $0.key.description }.joined(separator: " and ")
      texts.append("another registry gave the schema ID \(id.number) to different texts: compare \(keys)")
    }
    for (id, key) in state.overwritten.filter({ state.byID[$0.key].isEmpty }).sorted(by: { $0.key.number < $1.key.number }).prefix(5) {
      texts.append("the schema ID \(id.number) was overwritten by another \(key); it is in \(TopicName.schemas) only until compaction")
    }
    let dangling: [String] = state.referrers.properties.filter { state[$0] == nil }.sorted().compactMap { target in
      state.referrers[target].first { state[$0.key]?.isDeleted == false }.map { "\($0.key) refers to \(target), which is missing" }
    }
    return texts + dangling.prefix(5)
  }

  /// Returns nil when the read is complete.
  public mutating func handle(_ reply: Reply, now: Instant, notices: inout [Notice]) throws(Problem) -> Query? {
    switch reply {
    case .head(nil): return .exists
    case .exists(true): throw .staleMetadata
    case .exists(false):
      self.noteLoss(&notices)
      if self.versionCount > 0 { throw .deleted }
      (self.head, self.readAt) = (nil, now)
      return nil
    case .head(let head?):
      // After a long outage, compaction may have removed tombstones.
      if now - (self.readAt ?? now) > .seconds(3_600) { self.mustReload = true }
      if self.mustReload || head.id != self.topicID || now - self.start.checkedAt > .seconds(1) { return .start(head) }
      return try self.read(upTo: head, now: now)
    case .start(let head, let start):
      let isReplaced: Bool = head.id != self.topicID || start > self.start.offset
      if isReplaced {
        self.noteLoss(&notices)
        self.former = self.former ?? self.machine
      }
      if isReplaced || self.mustReload { self.reload(head.id, from: start, &notices) }
      self.start.checkedAt = now
      return try self.read(upTo: head, now: now)
    case .batches(_, nil):
      self.noteLoss(&notices)
      self.mustReload = true
      throw .noProgress
    case .batches(let head, let batches?):
      let before: Int64 = self.offset
      for batch in batches { self.replay(batch, &notices) }
      if self.offset >= head.end { self.head = head } else if self.offset == before { throw .noProgress }
      return try self.read(upTo: head, now: now)
    }
  }

  private mutating func read(upTo head: Head, now: Instant) throws(Problem) -> Query? {
    if head != self.head { return .batches(head, from: self.offset, lastEpoch: self.lastEpoch) }
    if let races = self.machine.state.races.corrected {
      var repeated: [Notice] = []
      self.reload(head.id, from: self.start.offset, &repeated)
      self.machine.state.races = races
      return try self.read(upTo: head, now: now)
    }
    if let known = self.former?.state {
      if self.versionCount < known.versionCount { throw .lostSchemas }
      self.machine.reserveIDs(through: known.highestID)
    }
    (self.former, self.readAt, self.isAhead) = (nil, now, false)
    return nil
  }

  private mutating func noteLoss(_ notices: inout [Notice]) {
    guard !self.isAhead, self.versionCount > 0, !self.empty.mutant.is(.savesNoLostSchemas) else { return }
    self.isAhead = true
    notices.append(.lostRecords(SchemaCopy(self.machine.state), name: "\(self.topicID ?? .zero)-\(self.lastEpoch)-\(self.offset)"))
  }

  private mutating func reload(_ topicID: KafkaUUID, from start: Int64, _ notices: inout [Notice]) {
    (self.highestSeenID, self.skipped, self.isAhead) = (max(self.highestSeenID, self.machine.state.highestID), [:], false)
    (self.machine, self.head, self.readAt, self.attempt, self.mustReload) = (self.empty, nil, nil, nil, false)
    (self.topicID, self.offset, self.lastEpoch, self.start.offset) = (topicID, start, -1, start)
    guard start > 0 else { return }
    notices.append(.lacksFirstRecords(count: start))
    // Unless it was imported, each ID took at least one offset.
    self.machine.reserveIDs(through: min(Int(start), 1 << 30))
  }

  private mutating func replay(_ batch: Batch, _ notices: inout [Notice]) {
    for (offset, record) in batch.records where offset >= self.offset {
      let (reason, key): (String?, [UInt8]) = (
        self.machine.state.replay(key: record.key, value: record.value, at: offset), Array(record.key.prefix(2_048))
      )
      self.skipped[key] = nil
      guard let reason, record.value != nil else { continue }
      if reason != WriteRaces.reason, self.skipped.count < 1_000 { self.skipped[key] = (offset, reason) }
      guard self.skippedCount < 100 else { continue }
      self.skippedCount += 1
      notices.append(.skipped(offset: offset, reason: reason))
    }
    if let attempt = self.attempt, attempt.offset == batch.baseOffset {
      self.attempt?.isFound = attempt.decision.records == batch.records.map { $0.record } || self.empty.mutant.is(.trustsUnconfirmedAppend)
    }
    (self.offset, self.lastEpoch) = (batch.nextOffset, batch.epoch)
  }
}
