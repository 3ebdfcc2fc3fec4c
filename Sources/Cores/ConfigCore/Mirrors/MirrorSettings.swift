import Model

/// The configs of a mirror, validated.
public struct MirrorSettings: Sendable {
  public enum Key: String, CaseIterable, Sendable {
    case source = "bootstrap.servers"
    case topics
    case excludedTopics = "topics.exclude"
    case groups
    case acls = "sync.acls"
    case throttle = "throttle.bytes.per.second"
    case replicationFactor = "replication.factor"
    case interval = "sync.interval.ms"
    case paused
  }

  public let source: [(host: String, port: UInt16)]
  public let copiesAcls: Bool
  /// For each broker.
  public let bytesPerSecond: Int?
  public let replicationFactor: Int16?
  /// Between two rounds of copying topics, configs, ACLs and group offsets.
  public let interval: Duration
  public let isPaused: Bool
  private let topics: TopicPattern
  private let excludedTopics: TopicPattern
  private let groups: TopicPattern

  public init(_ values: ConfigValues) throws(ApiError) {
    func invalid(_ key: Key, _ reason: String) -> ApiError {
      ApiError(.invalidConfig, "Invalid value '\(values[key.rawValue] ?? "")' for \(key.rawValue): \(reason).")
    }
    func pattern(_ key: Key, _ fallback: String?) throws(ApiError) -> TopicPattern {
      guard let text = values[key.rawValue] ?? fallback, let pattern = try? TopicPattern(text) else {
        throw invalid(key, "it must be a regular expression, such as .* or orders|payments")
      }
      return pattern
    }
    func number(_ key: Key, _ range: ClosedRange<Int>) throws(ApiError) -> Int? {
      guard let text = values[key.rawValue] else { return nil }
      if let number = Int(text), range.contains(number) { return number }
      throw invalid(key, "it must be \(range.lowerBound) to \(range.upperBound)")
    }
    func flag(_ key: Key) throws(ApiError) -> Bool {
      guard let flag = Bool(values[key.rawValue] ?? "false") else { throw invalid(key, "it must be true or false") }
      return flag
    }
    try ConfigOverrides.validate(values)
    for pair in values.pairs where Key(rawValue: pair.name) == nil && !pair.name.hasPrefix(ConfigOverrides.prefix) {
      throw ApiError(.invalidConfig, "Unknown mirror config \(pair.name).")
    }
    self.source = try configList(values[Key.source.rawValue] ?? "").map { address throws(ApiError) in
      guard let colon = address.lastIndex(of: ":"), colon > address.startIndex, let port = UInt16(address[colon...].dropFirst()) else {
        throw invalid(.source, "it must be a list of host:port")
      }
      return (String(address[..<colon].filter { $0 != "[" && $0 != "]" }), port)
    }
    if self.source.isEmpty { throw invalid(.source, "it must be a list of host:port") }
    (self.topics, self.excludedTopics, self.groups) = try (pattern(.topics, nil), pattern(.excludedTopics, ""), pattern(.groups, ".*"))
    (self.copiesAcls, self.isPaused) = try (flag(.acls), flag(.paused))
    self.bytesPerSecond = try number(.throttle, 1_000...1_000_000_000_000)
    self.replicationFactor = try number(.replicationFactor, 1...Int(Int16.max)).map { Int16($0) }
    self.interval = .milliseconds(try number(.interval, 100...300_000) ?? 5_000)
  }

  /// Brokers and managed services keep their own state in topics that begin with two underscores.
  public func includes(topic: String) -> Bool { !topic.hasPrefix("__") && self.matches(topic: topic) }

  public func matches(topic: String) -> Bool { self.topics.matches(topic) && !self.excludedTopics.matches(topic) }

  public func includes(group: String) -> Bool { self.groups.matches(group) }
}
