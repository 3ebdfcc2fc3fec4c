import Base
import JSON
import Testing

@testable import Subjects

/// One machine with its own log.
final class TestRegistry {
  var machine = RegistryMachine(md5: digest)
  var log: [RegistryRecord] = []
  var allows: (RegistryPermission) -> Bool = { _ in true }

  @discardableResult
  func append(_ key: String, _ value: String?) -> String? {
    self.log.append(RegistryRecord(key: Array(key.utf8), value: value.map { Array($0.utf8) }))
    return self.machine.replay(key: Array(key.utf8), value: value.map { Array($0.utf8) })
  }

  /// Appends a version as another registry would.
  @discardableResult
  func store(_ subject: String, _ version: Int, id: Int, _ schema: String, _ more: String = "", keySuffix: String = "") -> String? {
    let name = #""subject":"\#(subject)","version":\#(version)"#
    return self.append(#"{"keytype":"SCHEMA",\#(name),"magic":1\#(keySuffix)}"#, body(schema, #",\#(name),"id":\#(id)\#(more)"#))
  }

  /// Returns the error code, or else the response or one member of it.
  @discardableResult
  func call(_ line: String, _ body: String = "", member: String? = nil) -> String {
    let decision = self.machine.decide(request(line, body), allows: self.allows)
    for record in decision.records { #expect(self.machine.replay(key: record.key, value: record.value) == nil) }
    self.log += decision.records
    guard let member = decision.status == 200 ? member : "error_code" else { return String(decoding: decision.body, as: UTF8.self) }
    return JSONValue(objectIn: decision.body)?[member]?.text ?? ""
  }

  /// Returns the error code or the ID.
  @discardableResult
  func register(_ subject: String, _ schema: String, _ more: String = "") -> String {
    self.call("POST /subjects/\(subject)/versions", body(schema, more), member: "id")
  }

  func purge(_ subject: String) {
    #expect(self.call("DELETE /subjects/\(subject)").hasPrefix("["))
    #expect(self.call("DELETE /subjects/\(subject)?permanent=true").hasPrefix("["))
  }

  /// Compacts the log, restarts, and expects the same schemas.
  func compact(sourceLocation: SourceLocation = #_sourceLocation) {
    let before = self.call("GET /schemas?deleted=true")
    var seen: Set<[UInt8]> = []
    self.log = self.log.reversed().filter { seen.insert($0.key).inserted && $0.value != nil }.reversed()
    self.machine = RegistryMachine(md5: digest)
    for record in self.log { self.machine.replay(key: record.key, value: record.value) }
    #expect(self.call("GET /schemas?deleted=true") == before, sourceLocation: sourceLocation)
  }
}

/// Stands in for MD5.
@Sendable func digest(_ bytes: [UInt8]) -> [UInt8] {
  var random = SeededGenerator(seed: bytes.reduce(0) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 })
  return (0..<16).map { _ in UInt8(truncatingIfNeeded: random.next()) }
}

func request(_ line: String, _ body: String = "") -> RegistryRequest {
  let method = line.prefix { $0 != " " }
  return RegistryRequest(method: String(method), target: String(line.dropFirst(method.count + 1)), body: Array(body.utf8))
}

func body(_ schema: String, _ more: String = "") -> String { #"{"schema":\#(JSONValue.string(schema).text)\#(more)}"# }

/// Different numbers give different schemas that are fully compatible.
func avro(_ number: Int, name: String = "R") -> String { #"{"type":"record","name":"\#(name)","doc":"\#(number)","fields":[]}"# }

func references(_ subjects: String...) -> String {
  #","references":[\#(subjects.map { #"{"name":"\#($0)","subject":"\#($0)","version":1}"# }.joined(separator: ","))]"#
}
