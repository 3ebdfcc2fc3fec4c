import ConfigCore
import JSON

/// Gives names that may tell of somebody's business others that do not: the same one each time, so that a story can still be followed.
package struct Pseudonyms {
  private var byName: [String: String] = [:]
  /// Names that are not one word of a log, and so are looked for everywhere.
  private var phrases: [(name: String, pseudonym: String)] = []
  private var counts: [String: Int] = [:]

  package init() {}

  /// Names that an underscore begins are Kafka's own, and stay.
  package mutating func add(_ names: some Sequence<String>, as kind: String) {
    for name in names where !name.isEmpty && !name.hasPrefix("__") && self.byName[name] == nil {
      let number = self.counts[kind, default: 0] + 1
      self.counts[kind] = number
      self.byName[name] = "\(kind)-\(number)"
      if !name.utf8.allSatisfy(Self.isInWord) { self.phrases.append((name, "\(kind)-\(number)")) }
    }
    // A name may hold another.
    self.phrases.sort { $0.name.utf8.count > $1.name.utf8.count }
  }

  /// Takes up the names that a log mentions.
  package mutating func learn(from text: String) {
    for line in text.split(separator: "\n") {
      for found in LoggedNames.find(in: line) { self.add([found.name], as: found.kind) }
      // `partition=orders-3`, and `orders-3: leader 2 in epoch 5`.
      for word in line.split(separator: " ") {
        let partition = word.hasPrefix("partition=") ? word.dropFirst(10) : word.hasSuffix(":") ? word.dropLast() : ""
        guard let dash = partition.lastIndex(of: "-"), Int(partition[partition.index(after: dash)...]) != nil else { continue }
        self.add([String(partition[..<dash])], as: "topic")
      }
    }
  }

  /// Takes up those that a document has in members of such a name.
  package mutating func learn(from value: JSONValue) {
    switch value {
    case .array(let elements): for element in elements { self.learn(from: element) }
    case .object(let members):
      for (name, member) in members {
        if name == "topic", case .string(let topic) = member { self.add([topic], as: "topic") }
        if name == Keys.access.superUsers.name, case .string(let list) = member {
          self.add(list.split(separator: ";").map { String($0.drop { $0 == " " }) }, as: "principal")
        }
        self.learn(from: member)
      }
    case .null, .bool, .integer, .number, .numberText, .string: break
    }
  }

  /// Adds the `name` of each entry of a listing.
  package mutating func learn(fromListing value: JSONValue, as kind: String) {
    guard case .array(let entries) = value else { return }
    for case .object(let members) in entries {
      for case ("name", .string(let name)) in members { self.add([name], as: kind) }
    }
  }

  /// What names of topics, hosts and most groups are made of.
  private static func isInWord(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
      UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"):
      true
    default: false
    }
  }

  /// The text without the names, and without IPv4 addresses of other machines.
  package mutating func hide(in text: String) -> String {
    var text = text
    for (name, pseudonym) in self.phrases {
      text = text.split(separator: name, omittingEmptySubsequences: false).joined(separator: pseudonym)
    }
    var hidden: [UInt8] = []
    var word: [UInt8] = []
    for byte in text.utf8 {
      if Self.isInWord(byte) {
        word.append(byte)
      } else {
        hidden += self.hide(word: &word)
        hidden.append(byte)
      }
    }
    hidden += self.hide(word: &word)
    return String(decoding: hidden, as: UTF8.self)
  }

  private mutating func hide(word bytes: inout [UInt8]) -> [UInt8] {
    defer { bytes.removeAll(keepingCapacity: true) }
    if bytes.isEmpty { return [] }
    let word = String(decoding: bytes, as: UTF8.self)
    if let pseudonym = self.byName[word] { return Array(pseudonym.utf8) }
    // A partition, which is called as its topic with a number behind.
    if let dash = word.lastIndex(of: "-"), let topic = self.byName[String(word[..<dash])] { return Array((topic + word[dash...]).utf8) }
    if Self.isForeignAddress(word) {
      self.add([word], as: "address")
      return Array(self.byName[word]!.utf8)
    }
    return bytes
  }

  private static func isForeignAddress(_ word: String) -> Bool {
    let parts = word.split(separator: ".", omittingEmptySubsequences: false)
    return parts.count == 4 && parts.allSatisfy { UInt8($0) != nil } && parts[0] != "127" && word != "0.0.0.0"
  }

  /// Only in values: what a member of an object is called says nothing.
  package mutating func hide(in value: JSONValue) -> JSONValue {
    switch value {
    case .string(let text): return .string(self.hide(in: text))
    case .array(let elements): return .array(elements.map { self.hide(in: $0) })
    case .object(let members):
      // A share partition's problem can name a dead-letter topic that does not exist, and so has no pseudonym.
      let hidesProblem: Bool = if case .string? = value["problem"] { value["acquired"] != nil } else { false }
      return .object(members.map { ($0.0, hidesProblem && $0.0 == "problem" ? .string("(hidden)") : self.hide(in: $0.1)) })
    case .null, .bool, .integer, .number, .numberText: return value
    }
  }
}
