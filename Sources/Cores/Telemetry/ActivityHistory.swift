import AccessControl
import Base
import Model

/// What a broker has served of one topic since it started.
public struct TopicTraffic: Hashable, Sendable {
  public var recordsIn: Int = 0
  public var bytesIn: Int = 0
  /// To consumers.
  public var bytesOut: Int = 0
  /// Partitions in requests. A fetch counts if it returns records or fails.
  public var produceCount: Int = 0
  public var fetchCount: Int = 0
  public var failedProduceCount: Int = 0
  public var failedFetchCount: Int = 0

  public init() {}

  public static func += (a: inout Self, b: Self) {
    (a.recordsIn, a.bytesIn, a.bytesOut) = (a.recordsIn + b.recordsIn, a.bytesIn + b.bytesIn, a.bytesOut + b.bytesOut)
    (a.produceCount, a.failedProduceCount) = (a.produceCount + b.produceCount, a.failedProduceCount + b.failedProduceCount)
    (a.fetchCount, a.failedFetchCount) = (a.fetchCount + b.fetchCount, a.failedFetchCount + b.failedFetchCount)
  }
}

/// A broker's recent throughput, produce latency and consumer lag, for the console's plots.
public struct ActivityHistory: Sendable {
  /// Per second.
  public struct Rates: Hashable, Sendable {
    public var recordsIn: Float = 0
    public var bytesIn: Float = 0
    public var bytesOut: Float = 0
  }

  public struct Sample: Sendable {
    public var time: Timestamp
    public var total: Rates = Rates()
    /// In the classes of `DurationHistogram`.
    public var produceCounts: [Int]
    /// Nil unless every group's is known.
    public var totalLag: Int64?
    /// The busiest first. Idle topics are left out.
    public fileprivate(set) var topics: [(id: KafkaUUID, rates: Rates)] = []
    /// The largest first, after those that are not known. Groups without lag are left out.
    fileprivate var lags: [(group: ExactName, lag: Int64?)] = []

    /// Nil if it was not kept.
    public func rates(of topic: KafkaUUID) -> Rates? {
      self.topics.first { $0.id == topic }?.rates ?? (self.topics.count == ActivityHistory.nameCountMax ? nil : Rates())
    }

    /// Nil if it was not known or not kept.
    public func lag(of group: String) -> Int64? {
      if let found = self.lags.first(where: { $0.group == ExactName(group) }) { return found.lag }
      return self.lags.count == ActivityHistory.nameCountMax ? nil : 0
    }
  }

  static let sampleCountMax: Int = 240
  /// The topics, and the groups, of each sample but the latest.
  static let nameCountMax: Int = 1_024

  public let interval: Duration
  /// The oldest first.
  public private(set) var samples: [Sample] = []
  private var traffic: [KafkaUUID: TopicTraffic] = [:]
  private var produces: DurationHistogram = DurationHistogram()
  private var sampledAt: Instant

  public init(interval: Duration, now: Instant) { (self.interval, self.sampledAt) = (interval, now) }

  /// `traffic` and `produces` count from the broker's start.
  public mutating func add(
    _ traffic: [KafkaUUID: TopicTraffic], produces: DurationHistogram, lags: [(group: String, lag: Int64?)], time: Timestamp, now: Instant
  ) {
    let seconds: Float = max(Float((now - self.sampledAt) / .seconds(1)), 0.001)
    var sample: Sample = Sample(time: time, produceCounts: produces.counts(since: self.produces))
    for (id, counts) in traffic.sorted(by: { $0.key < $1.key }) {
      let before: TopicTraffic = self.traffic[id] ?? TopicTraffic()
      let rates: Rates = Rates(
        recordsIn: Float(counts.recordsIn - before.recordsIn) / seconds, bytesIn: Float(counts.bytesIn - before.bytesIn) / seconds,
        bytesOut: Float(counts.bytesOut - before.bytesOut) / seconds)
      if rates == Rates() { continue }
      sample.topics.append((id, rates))
      sample.total.recordsIn += rates.recordsIn
      sample.total.bytesIn += rates.bytesIn
      sample.total.bytesOut += rates.bytesOut
    }
    sample.topics.sort { $0.rates.bytesIn + $0.rates.bytesOut > $1.rates.bytesIn + $1.rates.bytesOut }
    sample.lags = lags.filter { $0.lag != 0 }.sorted { $0.lag ?? .max > $1.lag ?? .max }.map { (ExactName($0.group), $0.lag) }
    if lags.allSatisfy({ $0.lag != nil }) { sample.totalLag = Int64(clamping: lags.reduce(Int128(0)) { $0 + Int128($1.lag ?? 0) }) }
    if var last = self.samples.popLast() {
      (last.topics, last.lags) = (Array(last.topics.prefix(Self.nameCountMax)), Array(last.lags.prefix(Self.nameCountMax)))
      self.samples.append(last)
    }
    // The clock may have been set back.
    self.samples = self.samples.filter { $0.time < time }.suffix(Self.sampleCountMax - 1) + [sample]
    (self.traffic, self.produces, self.sampledAt) = (traffic, produces, now)
  }
}
