import Base
import Schemas
import Testing

@Suite struct ProtobufSchemaTests {
  static let canonical: String = """
    syntax = "proto3";
    package shop;

    import "google/protobuf/timestamp.proto";
    import "confluent/meta.proto";

    option java_package = "a\\n\\"é";

    message Order {
      reserved 20 to max;
      reserved "old";

      optional string id = 2 [(confluent.field_meta) = {
        tags: [
          "PII",
          "KEY"
        ]
      }];
      map<string, Item> items = 1;
      repeated State states = 3 [
        packed = false,
        json_name = "s"
      ];

      oneof time {
        google.protobuf.Timestamp at = 4;
      }

      message Item {}
    }
    enum State {
      NEW = 0;
      BAD = -1;
    }

    service Shop {
      rpc Put (stream Order) returns (Order.Item);
    }

    """

  static let proto2: String = """
    message A { required bytes b = 1 [default = "\\377\\x01"]; optional double d = 2 [default = -inf]; extensions 10 to 0x20;
      repeated group G = 3 { optional int32 x = 1 [default = 017]; } oneof o { group H = 4 {} } map<int32, A> m = 5; }
    extend A { optional A more = 10; }
    """

  static func proto3(_ body: String, _ references: [ReferencedSchema] = []) throws(SchemaError) -> ProtobufSchema {
    try ProtobufSchema(parsing: "syntax = 'proto3'; " + body, references: references)
  }

  static func expectFailure(_ reason: String, _ body: () throws -> Any) {
    let error: SchemaError? = #expect(throws: SchemaError.self, "\(reason)") { try body() }
    #expect(error?.description.contains(reason) == true, "\(reason): \(error?.description ?? "")")
  }

  static func mutate(_ bytes: [UInt8], using generator: inout SeededGenerator) -> [UInt8] {
    var result: [UInt8] = bytes
    let (from, to): (Int, Int) = (Int.random(in: bytes.indices, using: &generator), Int.random(in: bytes.indices, using: &generator))
    switch generator.next() % 4 {
    case 0: result[to] = UInt8(truncatingIfNeeded: generator.next())
    case 1: result.remove(at: to)
    case 2: result.insert(contentsOf: bytes[from...].prefix(8), at: to)
    default: result[to] = bytes[from]
    }
    return result
  }

  @Test func layoutAndFormDoNotMatter() throws {
    let schema: ProtobufSchema = try ProtobufSchema(parsing: Self.canonical, references: [])
    let untidy: String =
      "\u{FEFF}/* a */" + Self.canonical.replacing("\n", with: " // b\r\n\t").replacing(", Item", with: ",.shop.Order.Item")
    for text in [Self.canonical, untidy, schema.serializedText] {
      let other: ProtobufSchema = try ProtobufSchema(parsing: text, references: [])
      #expect(other.canonicalText == Self.canonical)
      #expect(other.normalizedText == schema.normalizedText)
    }
    #expect(schema.normalizedText.contains("map<string, .shop.Order.Item> items = 1;\n  optional string id = 2"))
  }

  @Test func messageIndexesSurviveStorage() throws {
    let entry: String = "repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; bool value = 2; }"
    for (map, index) in [(entry, 1), ("map<string, bool> m = 1;", 0)] {
      let schema: ProtobufSchema = try Self.proto3("package p; message A {} message B { \(map) message C {} }")
      for text in [schema.canonicalText, schema.serializedText] {
        let stored: ProtobufSchema = try ProtobufSchema(parsing: text, references: [])
        for name in ["B.C", "p.B.C", ".p.B.C"] { #expect(try stored.messageIndexes(named: name) == [1, index]) }
      }
      Self.expectFailure("no message 'D'; it has p.A, p.B") { try schema.messageIndexes(named: "D") }
    }
  }

  @Test func onlyPublicImportsAreTransitive() throws {
    let a: ReferencedSchema = ReferencedSchema(name: "a", text: "message A {}")
    let text: String = "import 'b'; message M { A a = 1; }"
    _ = try Self.proto3(text, [a, ReferencedSchema(name: "b", text: "import public 'a';")])
    Self.expectFailure("M.a: the type 'A'") { try Self.proto3(text, [a, ReferencedSchema(name: "b", text: "import 'a';")]) }
    #expect(try Self.proto3("import public 'a';", [a]).messageIndexes(named: "A") == [0])
  }

  @Test func builtInImportsNeedNoReference() throws {
    let files: [(String, String)] = [
      ("google/protobuf", "any api descriptor duration empty field_mask source_context struct timestamp type wrappers"),
      ("google/type", "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text money month"),
      ("google/type", "phone_number postal_address quaternion timeofday"), ("confluent", "meta type/decimal type/variant types/decimal"),
    ]
    let imports: [String] = files.flatMap { directory, names in names.split(separator: " ").map { "import '\(directory)/\($0).proto';" } }
    #expect(try Self.proto3(imports.joined() + "message A { google.type.Money m = 1; }").normalizedText.contains(" .google.type.Money m"))
  }

  @Test func invalidSchemasAreRejected() {
    let cases: [(String, String)] = [
      ("message A {\n int32 a = 1 }", "line 2: expected ';', found '}'"), ("/*", "unterminated comment"),
      ("import 'a\\", "unterminated string"),
      ("import 'a.proto';", "has no reference"), ("message A {} enum A { B = 0; }", "A is already defined"),
      ("message A { bool a = 1; bool b = 1; }", "A.b: the number 1"), ("message A { bool a = 19000; }", "not a valid field number"),
      ("message A { bool a = 99999999999; }", "32-bit"), ("message A { reserved 1 to 3; bool a = 2; }", "reserved number 2"),
      ("message A { reserved 3 to 1; }", "range"), ("message A { required bool a = 1; }", "need proto2"),
      ("message A { map<float, A> a = 1; }", "map key"), ("message A { oneof o {} }", "no fields"), ("enum E { A = 1; }", "must be 0"),
      ("enum E { A = 0; B = 0; }", "allow_alias"), ("message A { bool a = 1 [default = true]; }", "default"),
      ("option java_package = 1;", "java_package"), ("message A {} extend A { bool a = 1; }", "not an extension number"),
      (String(repeating: "message A {", count: 1_000), "more than 64 deep"),
      ("option a = " + String(repeating: "{a", count: 1_000), "more than 16 deep"),
      ("message " + String(repeating: "A", count: 513), "longer than 512"),
      (String(repeating: " ", count: SchemaLimits.textBytesMax), "larger than"),
    ]
    for (text, reason) in cases { Self.expectFailure(reason) { try Self.proto3(text) } }
    Self.expectFailure("empty") { try ProtobufSchema(parsing: "", references: []) }
    Self.expectFailure("neither") { try ProtobufSchema(parsing: "nonsense", references: []) }
  }

  @Test func compatibility() throws {
    let (a, b): (String, String) = ("int32 a = 1;", "int32 b = 2;")
    let cases: [(writer: String, reader: String, expected: String)] = [
      ("optional \(a)", "optional uint64 c = 1; optional \(b)", ""), ("optional string a = 1;", "repeated bytes a = 1;", ""),
      ("oneof o { \(a) }", "", ""), ("map<bool, A> m = 1;", "map<bool, A> n = 1;", ""), ("optional \(a)", "oneof o { \(a) \(b) }", ""),
      ("optional \(a)", "optional sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED A.a"),
      ("optional \(a)", "optional A a = 1;", "FIELD_KIND_CHANGED A.a"),
      ("optional \(a)", "repeated \(a)", "FIELD_NUMERIC_LABEL_CHANGED A.a"),
      ("map<bool, A> m = 1;", "map<string, A> m = 1;", "FIELD_SCALAR_KIND_CHANGED A.m.key"),
      ("optional A a = 1;", "optional B a = 1; message B {}", "FIELD_NAMED_TYPE_CHANGED A.a"), ("message B {}", "", "MESSAGE_REMOVED A.B"),
      ("required \(a)", "required \(b)", "REQUIRED_FIELD_REMOVED A.a, REQUIRED_FIELD_ADDED A.b"),
      ("oneof o { \(a) \(b) }", "oneof p { \(a) }", "ONEOF_FIELD_REMOVED A.b"),
      ("optional \(a) optional \(b)", "oneof o { \(a) \(b) }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF A.o"),
      ("optional \(a) oneof o { \(b) }", "oneof o { \(a) \(b) }", "FIELD_MOVED_TO_EXISTING_ONEOF A.o"),
    ]
    for (writer, reader, expected) in cases {
      let pair: [ProtobufSchema] = try [reader, writer].map { try ProtobufSchema(parsing: "message A { \($0) }", references: []) }
      #expect(pair[0].incompatibilities(reading: pair[1]).map { "\($0.rule) \($0.path)" }.joined(separator: ", ") == expected)
    }
    let pair: [ProtobufSchema] = try ["bool", "string"].map {
      try Self.proto3(
        "package \($0); import 'a'; message M { A a = 1; }", [ReferencedSchema(name: "a", text: "message A { optional \($0) x = 1; }")])
    }
    #expect(pair[0].incompatibilities(reading: pair[1]).map(\.path) == ["package", "A.x", "M.a"])
  }

  @Test func whatIsAcceptedCanBeStoredAndReadAgain() throws {
    var generator: SeededGenerator = SeededGenerator(seed: 61)
    var accepted: Int = 0
    for source in [Self.canonical, Self.proto2] {
      for text in [source, try ProtobufSchema(parsing: source, references: []).serializedText] {
        for _ in 0..<80 {
          let mutant: String = String(decoding: Self.mutate(Array(text.utf8), using: &generator), as: UTF8.self)
          guard let schema: ProtobufSchema = try? ProtobufSchema(parsing: mutant, references: []) else { continue }
          accepted += 1
          #expect(try ProtobufSchema(parsing: schema.canonicalText, references: []).canonicalText == schema.canonicalText)
          #expect(try ProtobufSchema(parsing: schema.normalizedText, references: []).normalizedText == schema.normalizedText)
          #expect(try ProtobufSchema(parsing: schema.serializedText, references: []).incompatibilities(reading: schema).isEmpty)
        }
      }
    }
    #expect(accepted > 20)
  }
}
