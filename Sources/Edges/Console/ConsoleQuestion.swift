import JSON

/// What the console's pages ask of the cluster, or have done to it. The answers are the documents of the command line's `--json`.
public enum ConsoleQuestion: Hashable, Sendable {
  case status
  case leaders
  case explain(topic: String, partition: Int32)
  /// The newest events of the whole cluster.
  case events(limit: Int)
  case topics
  case topic(String)
  case groups
  case group(String)
  case records(RecordQuery)
  case view(ConsoleView, ConsoleArguments)

  case elect(topic: String, partition: Int32)
  case createTopic(String, partitions: Int32?, replicationFactor: Int16?)
  case produce(topic: String, partition: Int32?, key: String?, value: String?, headers: [Header])
  case action(ConsoleAction, ConsoleArguments, isPreview: Bool)

  /// A header of a record to produce. A nil value is null.
  public struct Header: Hashable, Sendable {
    public var name: String
    public var value: String?
  }

  /// Which records of a partition are shown.
  public struct RecordQuery: Hashable, Sendable {
    public enum Start: Hashable, Sendable {
      case offset(Int64)
      /// Milliseconds since 1970.
      case time(Int64)
      /// So many before the end as are shown.
      case last
    }
    public var topic: String
    public var partition: Int32
    public var start: Start
    public var limit: Int
    /// Only records with this key.
    public var key: String?
  }

  public var isWrite: Bool {
    switch self {
    case .elect, .createTopic, .produce, .action: true
    default: false
    }
  }
}

/// Why a question is not answered, for the person in front of the page.
public struct ConsoleRefusal: Error, Hashable, Sendable {
  /// HTTP's.
  public var status: Int
  public var reason: String
  public init(_ status: Int, _ reason: String) { (self.status, self.reason) = (status, reason) }
}

extension ConsoleQuestion {
  /// Reads a GET of `/api/<name>`.
  init(_ name: Substring, _ query: (String) -> String?) throws(ConsoleRefusal) {
    func text(_ name: String) throws(ConsoleRefusal) -> String {
      guard let value = query(name), !value.isEmpty else { throw ConsoleRefusal(400, "the parameter '\(name)' is missing") }
      return value
    }
    func number<T: FixedWidthInteger>(_ name: String, _ range: ClosedRange<T>, default missing: T? = nil) throws(ConsoleRefusal) -> T {
      if query(name) == nil, let missing { return missing }
      let value = try text(name)
      guard let number = T(value), range.contains(number) else {
        throw ConsoleRefusal(400, "parameter '\(name)' must be a number from \(range.lowerBound) to \(range.upperBound), not '\(value)'")
      }
      return number
    }
    switch name {
    case "status": self = .status
    case "leaders": self = .leaders
    case "explain": self = .explain(topic: try text("topic"), partition: try number("partition", 0...Int32.max))
    case "events": self = .events(limit: try number("limit", 1...10_000, default: 200))
    case "topics": self = .topics
    case "topic": self = .topic(try text("name"))
    case "groups": self = .groups
    case "group": self = .group(try text("id"))
    case "records":
      let start: RecordQuery.Start =
        if query("offset") != nil {
          .offset(try number("offset", 0...Int64.max))
        } else if query("time") != nil {
          .time(try number("time", 0...Int64.max))
        } else {
          .last
        }
      self = .records(
        RecordQuery(
          topic: try text("topic"), partition: try number("partition", 0...Int32.max), start: start,
          limit: try number("limit", 1...1_000, default: 50), key: query("key")))
    default:
      guard let view = ConsoleView(rawValue: String(name)) else { throw ConsoleRefusal(404, "unknown endpoint GET /api/\(name)") }
      self = .view(view, ConsoleArguments(.object(view.parameters.map { ($0, query($0).map(JSONValue.string) ?? .null) })))
    }
  }

  /// Reads a POST to `/api/<name>`.
  init(_ name: Substring, body: JSONValue) throws(ConsoleRefusal) {
    func text(_ name: String) throws(ConsoleRefusal) -> String {
      guard case .string(let value)? = body[name], !value.isEmpty else { throw ConsoleRefusal(400, "'\(name)' must be a non-empty string") }
      return value
    }
    func optionalText(_ name: String) throws(ConsoleRefusal) -> String? {
      switch body[name] {
      case nil, .null: return nil
      case .string(let value): return value
      default: throw ConsoleRefusal(400, "'\(name)' must be a string or null")
      }
    }
    func number<T: FixedWidthInteger>(_ name: String, from least: T) throws(ConsoleRefusal) -> T? {
      switch body[name] {
      case nil, .null: return nil
      case .integer(let value):
        if let number = T(exactly: value), number >= least { return number }
      default: break
      }
      throw ConsoleRefusal(400, "'\(name)' must be an integer of at least \(least), or null")
    }
    switch name {
    case "elect":
      guard let partition: Int32 = try number("partition", from: 0) else { throw ConsoleRefusal(400, "'partition' is missing") }
      self = .elect(topic: try text("topic"), partition: partition)
    case "topics":
      self = .createTopic(
        try text("name"), partitions: try number("partitions", from: 1), replicationFactor: try number("replicationFactor", from: 1))
    case "records":
      self = .produce(
        topic: try text("topic"), partition: try number("partition", from: 0), key: try optionalText("key"),
        value: try optionalText("value"), headers: try Self.headers(body["headers"] ?? .null))
    default:
      guard let action = ConsoleAction(rawValue: String(name.trimmingPrefix("preview/"))) else {
        throw ConsoleRefusal(404, "unknown endpoint POST /api/\(name)")
      }
      self = .action(action, ConsoleArguments(body), isPreview: name.hasPrefix("preview/"))
    }
  }

  private static func headers(_ list: JSONValue) throws(ConsoleRefusal) -> [Header] {
    if case .null = list { return [] }
    let invalid: ConsoleRefusal = .init(400, "'headers' must be an array of alternating names (strings) and values (strings or null)")
    guard case .array(let parts) = list, parts.count % 2 == 0 else { throw invalid }
    return try stride(from: 0, to: parts.count, by: 2).map { index throws(ConsoleRefusal) in
      switch (parts[index], parts[index + 1]) {
      case (.string(let name), .string(let value)): return Header(name: name, value: value)
      case (.string(let name), .null): return Header(name: name, value: nil)
      default: throw invalid
      }
    }
  }
}
