import JSON

/// What `apus audit` asks a node for. It travels as JSON.
public struct AuditQuery: Sendable, Equatable {
  public static let limits: ClosedRange<Int> = 1...10_000
  private static let loopback: [String] = ["127.0.0.1", "::1", "0:0:0:0:0:0:0:1"]

  public var kinds: [AuditKind] = [.changes, .rejected, .offsets]
  /// The members that a line must have, as an object.
  private var members: JSONValue
  /// A part of the operation's name, in any case.
  public var operation: String = ""
  public var since: String = AuditEvent.time(0)
  public var until: String = AuditEvent.time(.max)
  public var limit: Int = 100

  public init(members: [(String, String?)] = []) {
    self.members = .object(members.filter { $0.1 != nil }.map { ($0.0, AuditEvent.text($0.1)) })
  }

  public init?(text: String) {
    guard let json = try? JSONParser.parse(text), case .array(let kinds)? = json["kinds"], case .object(let members)? = json["members"],
      case .integer(let limit)? = json["limit"], Self.limits.contains(Int(limit)), members.count <= 16
    else { return nil }
    self.kinds = AuditKind.allCases.filter { kinds.contains(.string($0.rawValue)) }
    (self.members, self.limit, self.operation) = (.object(members), Int(limit), json.auditText("operation"))
    (self.since, self.until) = (json.auditText("since"), json.auditText("until"))
  }

  public var text: String {
    JSONValue.object([
      ("kinds", .array(self.kinds.map { .string($0.rawValue) })), ("members", self.members), ("operation", .string(self.operation)),
      ("since", .string(self.since)), ("until", .string(self.until)), ("limit", .integer(Int64(self.limit))),
    ]).text
  }

  func matches(_ line: JSONValue) -> Bool {
    guard case .object(let members) = self.members, members.allSatisfy({ line[$0.0] == $0.1 || self.isImplied($0.0, by: line) }) else {
      return false
    }
    let time: String = line.auditText("time")
    guard self.since <= time, time <= self.until else { return false }
    return self.operation.isEmpty || AuditOperations.matches(line.auditText("operation"), filter: self.operation)
  }

  /// Whether a line has the wanted member in another form. The lines of groups and mirrors name topics in their details.
  private func isImplied(_ key: String, by line: JSONValue) -> Bool {
    if key == "address" { return self.members.auditText(key) == "localhost" && Self.loopback.contains(line.auditText(key)) }
    if key == "resource", self.members["resourceType"] == nil {
      // As the table of `apus audit` shows it.
      return self.members.auditText(key) == "\(line.auditText("resourceType")):\(line.auditText(key))"
    }
    guard key == "resource" || key == "resourceType", self.members.auditText("resourceType") == "topic" else { return false }
    let (type, topic): (String, String) = (line.auditText("resourceType"), self.members.auditText("resource"))
    guard type == "group" || type == "mirror", case .array(let details)? = line["details"] else { return false }
    for case .string(let detail) in details {
      if detail == "topic=\(topic)" { return true }
      let partition: Substring = detail.prefix { $0 != " " }
      if let hyphen = partition.lastIndex(of: "-"), String(partition[..<hyphen]) == topic { return true }
    }
    return false
  }
}

extension JSONValue {
  /// Empty if the member is missing or no string.
  public func auditText(_ key: String) -> String { if case .string(let text)? = self[key] { text } else { "" } }
}
