import JSON
import Schemas

/// Shorthand for the Avro tests, which write JSON with single quotes.
enum Avro {
  static func json(_ text: String) -> String { String(decoding: text.utf8.map { $0 == 0x27 ? 0x22 : $0 }, as: UTF8.self) }
  static func record(_ fields: String, name: String = "R") -> String { "{'type':'record','name':'\(name)','fields':[\(fields)]}" }
  static func logical(_ type: String, _ name: String) -> String { "{'type':'\(type)','logicalType':'\(name)'}" }

  static func schema(_ text: String, references: [String] = []) throws -> AvroSchema {
    try AvroSchema(parsing: Self.json(text), references: references.map { ReferencedSchema(name: "other", text: Self.json($0)) })
  }

  static func decode(_ bytes: [UInt8], _ schema: AvroSchema) throws -> String {
    var output: [UInt8] = []
    try schema.decode(([9] + bytes).dropFirst(), message: [], into: &output)
    return String(decoding: output, as: UTF8.self)
  }

  static func encode(_ json: String, _ schema: AvroSchema) throws -> [UInt8] {
    var output: [UInt8] = []
    try schema.encode(Array(json.utf8).withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) }, message: [], into: &output)
    return output
  }

  static func failure(_ body: () throws -> Any) -> String {
    do { _ = try body() } catch { return "\(error)" }
    return "accepted"
  }

  /// `T0` to `T<count - 1>`, each with two fields of the type before it.
  static func doubling(_ count: Int) -> [String] {
    (0..<count).map {
      Self.record(
        $0 == 0 ? "" : "{'name':'a','type':'T\($0 - 1)','default':{}},{'name':'b','type':'T\($0 - 1)','default':{}}", name: "T\($0)")
    }
  }
}
