import JSON

/// A GET of `/api/<rawValue>` whose parameters the backend reads.
public enum ConsoleView: String, Hashable, Sendable {
  case search, lag, usage, configs, disks, moves, history, clients, subscriptions, users, acls, quotas, mirrors, subjects, schema, record

  var parameters: [String] {
    switch self {
    case .search:
      ["topic", "partition", "key", "text", "ignoreCase", "header", "field", "readCommitted", "limit", "cursor"]
        + ["offset", "time", "last", "endOffset", "endTime", "perPartition"]
    case .record: ["topic", "partition", "offset", "ts"]
    case .lag: ["topic", "times"]
    case .configs, .history: ["topic", "group", "broker"]
    case .usage, .disks, .moves, .clients, .subscriptions, .users, .acls, .quotas, .mirrors, .subjects: []
    case .schema: ["subject", "version", "against"]
    }
  }
}

/// A POST to `/api/<rawValue>`. `/api/preview/<rawValue>` takes the same body, and only describes the effect. A preview has its own
/// path, so that no version of Apus can take it for the action.
public enum ConsoleAction: String, Hashable, Sendable {
  case configureTopic = "topics/configs"
  case addPartitions = "topics/partitions"
  case emptyTopic = "topics/empty"
  case deleteTopic = "topics/delete"
  case resetOffsets = "groups/reset-offsets"
  case deleteOffsets = "groups/delete-offsets"
  case deleteGroup = "groups/delete"
  case createUser = "users"
  case changePassword = "users/password"
  case deleteUser = "users/delete"
  case createAcl = "acls"
  case deleteAcl = "acls/delete"
  case setQuotas = "quotas"
  case subscribe = "subscriptions"
  case unsubscribe = "subscriptions/delete"
  case registerSchema = "schemas"
  case resendRecord = "records/resend"
}

/// The query parameters of a view, or the members of an action's body. Null counts as absent.
public struct ConsoleArguments: Hashable, Sendable {
  private let object: JSONValue

  public init(_ object: JSONValue) { self.object = object }

  private subscript(name: String) -> JSONValue? { self.object[name] == .null ? nil : self.object[name] }

  /// By default, the longest string that the protocol carries.
  public func optionalText(_ name: String, byteCountMax: Int = 32_767) throws(ConsoleRefusal) -> String? {
    guard let value = self[name] else { return nil }
    guard case .string(let text) = value, text.utf8.count <= byteCountMax else {
      throw ConsoleRefusal(400, "'\(name)' must be a string of at most \(byteCountMax) bytes")
    }
    return text
  }

  public func text(_ name: String) throws(ConsoleRefusal) -> String {
    guard let text = try self.optionalText(name), !text.isEmpty else { throw ConsoleRefusal(400, "'\(name)' is missing") }
    return text
  }

  /// It may be written as a string, because JavaScript rounds large integers.
  public func optionalNumber(_ name: String, in range: ClosedRange<Int64> = 0...Int64.max) throws(ConsoleRefusal) -> Int64? {
    guard let value = self[name] else { return nil }
    let text: String = if case .string(let text) = value { text } else { value.text }
    guard let number = Int64(text), range.contains(number) else {
      throw ConsoleRefusal(
        400, "'\(name)' must be a whole number from \(range.lowerBound) to \(range.upperBound), not '\(text.prefix(40))'")
    }
    return number
  }

  public func number(_ name: String, in range: ClosedRange<Int64> = 0...Int64.max) throws(ConsoleRefusal) -> Int64 {
    guard let number = try self.optionalNumber(name, in: range) else { throw ConsoleRefusal(400, "'\(name)' is missing") }
    return number
  }

  public func optionalID(_ name: String) throws(ConsoleRefusal) -> Int32? {
    try self.optionalNumber(name, in: 0...Int64(Int32.max)).map { Int32($0) }
  }

  public func flag(_ name: String) throws(ConsoleRefusal) -> Bool {
    switch self[name] {
    case nil, .bool(false), .string("false"): false
    case .bool(true), .string("true"): true
    default: throw ConsoleRefusal(400, "'\(name)' must be true or false")
    }
  }

  /// An object whose members are strings or null.
  public func pairs(_ name: String) throws(ConsoleRefusal) -> [(name: String, value: String?)] {
    guard case .object(let members)? = self[name], !members.isEmpty, members.allSatisfy({ $0.0.utf8.count <= Int16.max }) else {
      throw ConsoleRefusal(400, "'\(name)' must be an object with at least one member")
    }
    return try members.map { member throws(ConsoleRefusal) in (member.0, try ConsoleArguments(.object([member])).optionalText(member.0)) }
  }

  /// An array of objects.
  public func optionalList(_ name: String) throws(ConsoleRefusal) -> [ConsoleArguments]? {
    guard let value = self[name] else { return nil }
    guard case .array(let elements) = value, !elements.isEmpty else { throw ConsoleRefusal(400, "'\(name)' must be a non-empty array") }
    return elements.map(ConsoleArguments.init)
  }
}
