import JSON
import SchemaRegistry

/// One version of a subject, laid out for people, and how it differs from another.
package struct SubjectReport {
  /// Finding the smallest difference takes quadratic time and memory.
  private static var comparedLineCountMax: Int { 2_000 }

  private let document: JSONValue
  private let versions: JSONValue
  /// Nil if the user may not see it.
  private let level: String?
  private let other: JSONValue?

  /// By default, it compares the latest version with the one before.
  package init(_ subject: String, version: Int64?, against: Int64?, _ registry: RegistryClient) async throws {
    self.document = try await registry.version(version, of: subject)
    self.versions = (try? await registry.call("GET", ["subjects", subject, "versions"])) ?? .array([])
    self.level = try? await registry.call("GET", ["config", subject], query: "defaultToGlobal=true")["compatibilityLevel"]?.stringValue
    let number: Int64 = self.document["version"]?.integerValue ?? 0
    let earlier: Int64? = against ?? self.versions.elements.compactMap { $0.integerValue }.filter { $0 < number }.max()
    self.other = earlier == nil ? nil : try await registry.version(earlier, of: subject)
  }

  package var text: [String] { Self.lines(of: self.document) }

  package var summary: String {
    let type: String = self.document["schemaType"]?.stringValue ?? "AVRO"
    return "Version \(self.document["version"]?.text ?? "?") of \(self.versions.text), id \(self.document["id"]?.text ?? "?"), \(type)"
      + (self.level.map { ", compatibility \($0)" } ?? "")
  }

  /// All lines of both versions, each after a space, a minus or a plus sign. Nil for a first version.
  package var difference: [String]? {
    guard let other else { return nil }
    func lines(_ document: JSONValue) -> [String] { Self.references(of: document) + Self.lines(of: document) }
    // A field after the last one gives that a comma, which is no change.
    func bare(_ line: String) -> Substring { line.dropLast(line.hasSuffix(",") ? 1 : 0) }
    let (old, new): ([String], [String]) = (lines(other), lines(self.document))
    let head: Int = zip(old, new).prefix { $0 == $1 }.count
    let tail: Int = zip(old[head...].reversed(), new[head...].reversed()).prefix { $0 == $1 }.count
    var (removed, added): (Set<Int>, Set<Int>) = (Set(head..<old.count - tail), Set(head..<new.count - tail))
    if removed.count + added.count <= Self.comparedLineCountMax {
      (removed, added) = ([], [])
      for change in new[head...].dropLast(tail).map(bare).difference(from: old[head...].dropLast(tail).map(bare)) {
        switch change {
        case .remove(let offset, _, _): removed.insert(head + offset)
        case .insert(let offset, _, _): added.insert(head + offset)
        }
      }
    }
    var (result, position): ([String], Int) = ([], 0)
    for index in 0...new.count {
      while removed.contains(position) {
        result.append("-" + old[position])
        position += 1
      }
      if index < new.count { result.append((added.contains(index) ? "+" : " ") + new[index]) }
      if !added.contains(index) { position += 1 }
    }
    return result
  }

  package var json: JSONValue {
    let copied: [(String, JSONValue)] = ["subject", "version", "id", "guid", "schema"].map { ($0, self.document[$0] ?? .null) }
    let added: [(String, JSONValue)] = [
      ("schemaType", self.document["schemaType"] ?? "AVRO"), ("references", self.document["references"] ?? .array([])),
      ("versions", self.versions), ("compatibility", ClusterText.json(self.level)), ("text", .string(self.text.joined(separator: "\n"))),
      ("against", self.other?["version"] ?? .null), ("difference", self.difference.map { .array($0.map(JSONValue.string)) } ?? .null),
    ]
    return .object(copied + added)
  }

  package var references: [String] { Self.references(of: self.document) }

  private static func references(of document: JSONValue) -> [String] {
    (document["references"]?.elements ?? []).map {
      "Reference \($0["name"]?.stringValue ?? "")=\($0["subject"]?.stringValue ?? ""):\($0["version"]?.text ?? "")"
    }
  }

  package static func lines(of document: JSONValue) -> [String] {
    let text: String = document["schema"]?.stringValue ?? ""
    if let json = Array(text.utf8).withUnsafeBytes({ try? JSONParser.parse($0, keepsNumberText: true) }) {
      return Self.layOut(json, depth: 0)
    }
    // Unicode's other line breaks can be in a string.
    let breaks: [Character?] = ["\n", "\r\n", "\r"]
    return text.dropLast(breaks.contains(text.last) ? 1 : 0).split(omittingEmptySubsequences: false) { breaks.contains($0) }.map(
      String.init)
  }

  /// Each field gets its own line, and a short one no more than that.
  private static func layOut(_ value: JSONValue, depth: Int) -> [String] {
    var (brackets, parts): ([String], [(label: String, value: JSONValue)]) = (["[", "]"], value.elements.map { ("", $0) })
    if case .object(let members) = value { (brackets, parts) = (["{", "}"], members.map { (JSONValue.string($0).text + ": ", $1) }) }
    if parts.isEmpty || depth > 1 && value.bytes.count <= 100 { return [value.text] }
    var lines: [String] = [brackets[0]]
    for (index, part) in parts.enumerated() {
      lines += Self.layOut(part.value, depth: depth + 1).enumerated().map { "  " + ($0 == 0 ? part.label : "") + $1 }
      if index < parts.count - 1 { lines[lines.count - 1] += "," }
    }
    return lines + [brackets[1]]
  }
}
