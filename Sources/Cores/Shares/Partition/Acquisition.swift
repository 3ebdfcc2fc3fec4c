import Model

/// The rules of one share partition, from its group's configuration.
public struct DeliverySettings: Equatable, Sendable {
  public var lockDuration: Duration = .seconds(30)
  public var deliveryLimit: Int16 = 5
  /// No new batch is delivered that begins this many offsets after the start offset.
  public var recordLocksMax: Int64 = 2000
  public var allowsRenewal: Bool = true
  public var hasDeadLetterTopic: Bool = false
  /// The broker has yet to read a config change, or has no lease. No record is discarded by these values meanwhile.
  public var areOutdated: Bool = false
  /// Whether a record may be stored as waiting for its dead letter. Kafka 4.2 cannot read that state.
  public var clusterAllowsDeadLetters: Bool = true

  public init() {}
}

/// A record batch of the log, as far as a share group needs to know it.
public struct LogBatch: Equatable, Sendable {
  public var range: Range<Offset>
  /// False for transaction markers, and for aborted records under `read_committed`.
  public var isDeliverable: Bool

  public init(_ range: Range<Offset>, isDeliverable: Bool = true) { (self.range, self.isDeliverable) = (range, isDeliverable) }
}

/// How many records a member asks for.
public struct AcquireRequest: Sendable {
  public var member: String
  public var maxRecords: Int64
  /// `record_limit` mode (KIP-1206). Otherwise the member also gets the rest of the batch that reaches `maxRecords`.
  public var isStrict: Bool
  /// Acquired ranges end at the first batch boundary after this many records.
  public var batchSize: Int64

  public init(member: String, maxRecords: Int64, isStrict: Bool = false, batchSize: Int64 = .max) {
    (self.member, self.maxRecords, self.isStrict, self.batchSize) = (member, maxRecords, isStrict, batchSize)
  }
}

/// What holds a share partition back.
public struct QueueHead: Equatable, Sendable {
  /// The oldest record that is not finished. It may not have been produced yet.
  public var offset: Offset
  public var state: RecordState = .available
  public var deliveryCount: Int16 = 0
  public var holder: String = ""
  public var lockRemaining: Duration = .zero
  /// The records that members hold in the whole partition.
  public var acquiredCount: Int64 = 0
}

/// How many records had each outcome.
public struct DeliveryCounts: Equatable, Sendable {
  public var delivered: Int64 = 0
  public var accepted: Int64 = 0
  public var released: Int64 = 0
  public var rejected: Int64 = 0
  public var expired: Int64 = 0
  public var exhausted: Int64 = 0
  public var deadLettered: Int64 = 0

  public init() {}

  public mutating func add(_ other: DeliveryCounts) {
    self.delivered &+= other.delivered
    self.accepted &+= other.accepted
    self.released &+= other.released
    self.rejected &+= other.rejected
    self.expired &+= other.expired
    self.exhausted &+= other.exhausted
    self.deadLettered &+= other.deadLettered
  }
}
