import Model

/// Which clients push which metrics, and how often: the configs of a CLIENT_METRICS resource (KIP-714).
public struct ClientSubscription: Sendable {
  public enum Selector: String, Sendable, CaseIterable {
    case instanceID = "client_instance_id"
    case clientID = "client_id"
    case softwareName = "client_software_name"
    case softwareVersion = "client_software_version"
    case address = "client_source_address"
    case port = "client_source_port"
  }

  /// Prefixes of metric names, or `*`.
  public let metrics: [String]
  public let interval: Duration
  private var conditions: [(selector: Selector, pattern: TopicPattern)] = []

  /// The error codes are Kafka's.
  public init(_ values: ConfigValues) throws(ApiError) {
    let keys: ClientMetricsKeys = Keys.clientMetrics
    for pair in values.pairs {
      guard let definition = ConfigRegistry.clientMetricsConfig(pair.name) else {
        throw ApiError(.invalidRequest, "Unknown client metrics config \(pair.name); use metrics, interval.ms or match.")
      }
      do throws(ConfigError) { try definition.validate(pair.value) } catch {
        throw ApiError(Int32(trimmed(pair.value)) == nil ? .invalidConfig : .invalidRequest, error.description)
      }
    }
    self.metrics = (keys.metrics.value(in: values) ?? []).filter { !$0.isEmpty }
    self.interval = keys.intervalMs.value(in: values) ?? .seconds(300)
    for condition in keys.match.value(in: values) ?? [] where !condition.isEmpty { try self.add(condition) }
  }

  private mutating func add(_ condition: String) throws(ApiError) {
    let parts: [String] = condition.split(separator: "=").map { String(trimmed(String($0))) }
    guard parts.count == 2, let selector = Selector(rawValue: parts[0]) else {
      let names: String = Selector.allCases.map { $0.rawValue }.joined(separator: ", ")
      throw ApiError(.invalidConfig, "Invalid match '\(condition)': use NAME=REGEX, where NAME is one of \(names).")
    }
    // As in Kafka, the last pattern for a selector counts.
    self.conditions.removeAll { $0.selector == selector }
    do throws(TopicPattern.Malformed) { self.conditions.append((selector, try TopicPattern(parts[1]))) } catch {
      throw ApiError(.invalidConfig, "Invalid match '\(condition)': \(error.reason).")
    }
  }

  /// Patterns know only ASCII. Any other character matches `.` and negated classes.
  public func matches(_ attribute: (Selector) -> String) -> Bool {
    self.conditions.allSatisfy { selector, pattern in
      pattern.matches(String(String.UnicodeScalarView(attribute(selector).unicodeScalars.map { $0.isASCII ? $0 : "\u{7F}" })))
    }
  }
}
