import Base
import JSON
import Schemas
import Testing

@Suite struct ProtobufCodecTests {
  static let records: [String] = [
    #"{"small_id":-1,"list":["-9223372036854775808","1"],"next":{"text":""},"map":{"true":{}},"real":0.1,"state":7}"#,
    #"{"price":-123456789012345678901234567890.10,"at":"1969-12-31T23:59:59.500Z","took":"-0.000001s"}"#,
    #"{"next":{"real":"-Infinity","value":null},"real":-0.0,"value":{"a":[1.5,null,"b",true,{}]}}"#,
    #"{"any":{"@type":"x/A","any":{"@type":"x/google.protobuf.Duration","value":"1s"}}}"#, #"{"any":{"@type":"x/Other","@value":"CAE="}}"#,
  ]

  let schema: ProtobufSchema

  init() throws {
    self.schema = try ProtobufSchemaTests.proto3(
      """
      import "confluent/type/decimal.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
      import "google/protobuf/struct.proto"; import "google/protobuf/any.proto";
      message A {
        int32 small_id = 1; repeated sint64 list = 2; A next = 3; oneof o { string text = 4; A other = 5; } map<bool, A> map = 6;
        float real = 7; E state = 8; confluent.type.Decimal price = 9; google.protobuf.Timestamp at = 10;
        google.protobuf.Duration took = 11; google.protobuf.Value value = 12; google.protobuf.Any any = 13;
      }
      enum E { ZERO = 0; }
      """)
  }

  func decode(_ bytes: [UInt8], message: [Int] = [0]) throws -> String {
    var output: [UInt8] = [0]
    try self.schema.decode(([0] + bytes).dropFirst(), message: message, into: &output)
    return String(decoding: output.dropFirst(), as: UTF8.self)
  }

  func encode(_ text: String) throws -> [UInt8] {
    var output: [UInt8] = []
    try self.schema.encode(Array(text.utf8).withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) }, message: [], into: &output)
    return output
  }

  @Test func roundTrips() throws {
    for record in Self.records { #expect(try self.decode(self.encode(record)) == record) }
    #expect(try self.encode(#"{"list":[1e1,"-1"],"smallId":"2","next":null,"state":"ZERO"}"#) == [8, 2, 18, 2, 20, 1])
  }

  @Test func occurrencesMerge() throws {
    let cases: [([UInt8], String)] = [
      ([8, 1, 8, 0, 18, 0], "{}"), ([16, 1, 8, 1, 18, 2, 2, 4], #"{"small_id":1,"list":["-1","1","2"]}"#),
      ([26, 2, 8, 1, 26, 2, 64, 2], #"{"next":{"small_id":1,"state":2}}"#), ([42, 2, 8, 1, 34, 0, 42, 0], #"{"other":{}}"#),
      ([50, 4, 18, 2, 8, 1, 50, 0], #"{"map":{"false":{}}}"#), ([123, 8, 1, 124, 120, 1, 10, 1, 1], "{}"),
    ]
    for (bytes, expected) in cases { #expect(try self.decode(bytes) == expected) }
  }

  @Test func errorsNameTheField() {
    let values: [(String, String)] = [
      (#"{"next":{"list":[1,1.5]}}"#, "field next.list[1]: expected sint64, found 1.5"), (#"{"x":1}"#, "field x: A has no such field"),
      (#"{"small_id":2147483648}"#, "small_id: expected int32"), (#"{"small_id":1,"smallId":1}"#, "set twice"),
      (#"{"text":"","other":{}}"#, "other: the oneof o"), (#"{"real":1e39}"#, "real: expected float"), (#"{"state":"X"}"#, "a value of E"),
      (#"{"map":{"yes":{}}}"#, "map.yes: expected bool"), (#"{"at":"2024-01-01T00:00:00"}"#, "at: expected a timestamp"),
      (#"{"took":"1e99s"}"#, "took: expected a duration"), (#"{"any":{"@type":"x/B"}}"#, "any.@type"), ("[]", "an object for A"),
    ]
    for (text, reason) in values { ProtobufSchemaTests.expectFailure(reason) { try self.encode(text) } }
    let payloads: [([UInt8], String)] = [
      ([26, 3, 34, 1, 255], "field next.text: the string"), ([18, 1, 128], "list: malformed"), ([26, 9], "longer than"),
      ([123, 12], "end tag"),
      ([82, 6, 16, 255, 255, 255, 255, 7], "at: the timestamp"), (Array(repeating: 123, count: 1_000), "nested too deeply"),
    ]
    for (bytes, reason) in payloads { ProtobufSchemaTests.expectFailure(reason) { try self.decode(bytes) } }
    for indexes in [[1], [-1], [0, 0]] { ProtobufSchemaTests.expectFailure("no message") { try self.decode([], message: indexes) } }
  }

  @Test func nestingIsLimited() throws {
    let deepest: String = String(repeating: #"{"next":"#, count: 63) + "{}" + String(repeating: "}", count: 63)
    let bytes: [UInt8] = try self.encode(deepest)
    #expect(try self.decode(bytes) == deepest)
    ProtobufSchemaTests.expectFailure("more than 64 deep") { try self.decode([26, UInt8(bytes.count)] + bytes) }
    let lists: String = String(repeating: "[", count: 40) + String(repeating: "]", count: 40)
    ProtobufSchemaTests.expectFailure("more than 64 deep") { try self.encode("{\"value\":\(lists)}") }
  }

  @Test func damagedRecordsFailOrDecodeToValidInput() throws {
    var generator: SeededGenerator = SeededGenerator(seed: 61)
    var accepted: Int = 0
    for bytes in try Self.records.map(self.encode) {
      for _ in 0..<600 {
        guard let text: String = try? self.decode(ProtobufSchemaTests.mutate(bytes, using: &generator)) else { continue }
        accepted += 1
        #expect(throws: Never.self, "\(text)") { try self.decode(self.encode(text)) }
      }
    }
    #expect(accepted > 300)
  }
}
