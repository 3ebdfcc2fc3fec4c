/// Finds user-chosen names in a log line, so that a debug bundle also hides deleted topics and groups and departed clients.
enum LoggedNames {
  private static let fields: [(key: String, kind: String)] = [
    ("topic=", "topic"), ("clientId=", "client"), ("group=", "group"), ("member=", "member"), ("transactionalId=", "transaction"),
    ("principal=", "principal"), ("client_id=", "client"), ("mirror=", "mirror"),
  ]
  /// Older flight recordings hold names inside one field: `event="stabilized(group: \"billing\", generation: 1, members: 2)"`.
  private static let legacyLabels: [(key: String, kind: String)] = [
    ("group: ", "group"), ("member: ", "member"), ("transactionalID: ", "transaction"),
  ]
  /// A broker-assigned member ID is the client ID followed by a dash and a UUID of this length.
  private static let uuidLength = 22

  /// Returns each name as the line spells it, escapes included.
  static func find(in line: Substring) -> [(name: String, kind: String)] {
    var names: [(name: String, kind: String)] = []
    for (key, kind) in Self.fields {
      for range in line.ranges(of: key) { names.append((String(Self.fieldValue(line[range.upperBound...])), kind)) }
    }
    // A denial has `resource=TOPIC:orders`.
    for range in line.ranges(of: "resource=") {
      let parts = Self.fieldValue(line[range.upperBound...]).split(separator: ":", maxSplits: 1)
      let kinds: [Substring: String] = ["TOPIC": "topic", "GROUP": "group", "TRANSACTIONAL_ID": "transaction"]
      if parts.count == 2, parts[1] != "*", let kind = kinds[parts[0]] { names.append((String(parts[1]), kind)) }
    }
    // A failed login or handshake quotes the user or subject. The quotes stay part of the name, since users have names like `node`.
    for label in line.contains("'") ? ["user '", "token of '", "authorization id '", "certificate '", "matches '"] : [] {
      for range in line.ranges(of: label) { names.append(("'\(line[range.upperBound...].prefix { $0 != "'" })'", "user")) }
    }
    if line.contains(" event=") {
      for (key, kind) in Self.legacyLabels {
        guard let range = line.firstRange(of: key), let name = Self.legacyValue(line[range.upperBound...]) else { continue }
        names.append((String(name), kind))
      }
    }
    // The reason for a rebalance mentions member IDs in free text.
    if line.contains("rebalance") {
      for word in line.split(whereSeparator: { " ,:=\"\\".contains($0) }) where word.dropLast(Self.uuidLength).last == "-" {
        names.append((String(word), "member"))
      }
    }
    return names
  }

  /// The word or quoted string at the start of `text`, without the quotes.
  private static func fieldValue(_ text: Substring) -> Substring {
    guard text.first == "\"" else { return text.prefix { $0 != " " && $0 != "\"" } }
    var isEscaped = false
    return text.dropFirst().prefix { character in
      defer { isEscaped = !isEscaped && character == "\\" }
      return isEscaped || character != "\""
    }
  }

  /// The string at the start of `text`, whose quotes may themselves be escaped.
  private static func legacyValue(_ text: Substring) -> Substring? {
    if text.first == "\"" { return Self.fieldValue(text) }
    guard text.hasPrefix(#"\""#) else { return nil }
    let rest = text.dropFirst(2)
    // A quote inside the name is escaped twice, so unescape one level while looking for the closing one.
    var (isOuterEscape, isInnerEscape) = (false, false)
    for index in rest.indices {
      isOuterEscape = !isOuterEscape && rest[index] == "\\"
      if isOuterEscape { continue }
      if rest[index] == "\"", !isInnerEscape { return rest[..<index].dropLast() }
      isInnerEscape = !isInnerEscape && rest[index] == "\\"
    }
    return rest
  }
}
