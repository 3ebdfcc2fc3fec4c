import Model

/// What a broker measured in the last `interval`. Latencies are means in microseconds; nil means not measured.
public struct LoadReport: Sendable, Hashable {
  /// What the controller asks for in a heartbeat response. Each level includes the lower ones.
  public enum Level: Int8, Sendable {
    case off = 0
    case load = 1
    case latency = 2
    /// Also measure idle disks and links, because some broker is suspected or demoted.
    case probing = 3
  }

  /// Client traffic per second.
  public struct Rates: Sendable, Hashable {
    public var bytesIn: Int64
    public var bytesOut: Int64
    /// Produced batches, and consumer reads that returned records.
    public var requests: Int64

    public init(bytesIn: Int64 = 0, bytesOut: Int64 = 0, requests: Int64 = 0) {
      (self.bytesIn, self.bytesOut, self.requests) = (bytesIn, bytesOut, requests)
    }

    /// Bytes, with each request counted as 16 KiB.
    public var cost: Int64 { self.bytesIn &+ self.bytesOut &+ self.requests &* 16_384 }

    var isPlausible: Bool {
      (0...1 << 40).contains(self.bytesIn) && (0...1 << 40).contains(self.bytesOut) && (0...1 << 28).contains(self.requests)
    }
  }

  /// The sync latency of one log directory.
  public struct Sync: Sendable, Hashable {
    public var directory: KafkaUUID
    public var micros: Int64
    public init(directory: KafkaUUID, micros: Int64) { (self.directory, self.micros) = (directory, micros) }
  }

  /// The traffic of one partition that the broker leads.
  public struct Partition: Sendable, Hashable {
    public var id: TopicIDPartition
    public var rates: Rates
    public init(id: TopicIDPartition, rates: Rates) { (self.id, self.rates) = (id, rates) }
  }

  public static var interval: Duration { .seconds(1) }
  /// Older reports are ignored.
  public static var ageMax: Duration { .seconds(5) }
  public static var partitionsMax: Int { 128 }
  public static var directoriesMax: Int { 256 }
  /// Brokers cap latencies at this value.
  public static var microsMax: Int64 { 60_000_000 }

  public var syncs: [Sync] = []
  /// How long work waits for an event loop.
  public var requestMicros: Int64?
  /// The round trip to other brokers above its lowest value, on the best of the measured links.
  public var replicationMicros: Int64?
  public var total: Rates = Rates()
  /// The busiest partitions.
  public var partitions: [Partition] = []
  /// Empty unless repairs are on.
  public var disks: [DiskUsage] = []

  public init() {}

  /// For `sync`, that of the slowest directory.
  public func latency(_ signal: MoveCause.Signal) -> Int64? {
    switch signal {
    case .sync: self.syncs.reduce(nil) { max($0 ?? 0, $1.micros) }
    case .request: self.requestMicros
    case .replication: self.replicationMicros
    case .load, .rack: nil
    }
  }

  /// False if no correct broker could have sent it.
  func isPlausible(from broker: BrokerRegistration) -> Bool {
    let valid = 0...Self.microsMax
    guard self.syncs.count <= Self.directoriesMax, self.partitions.count <= Self.partitionsMax, self.total.isPlausible,
      valid.contains(self.requestMicros ?? 0), valid.contains(self.replicationMicros ?? 0),
      self.syncs.allSatisfy({ valid.contains($0.micros) && broker.logDirectories.contains($0.directory) }),
      self.partitions.allSatisfy({ $0.rates.isPlausible }), self.disks.count <= Self.directoriesMax,
      self.disks.allSatisfy({ $0.isPlausible })
    else { return false }
    return self.partitions.reduce(0) { $0 + $1.rates.cost } <= self.total.cost
  }
}
