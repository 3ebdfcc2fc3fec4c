import Base
import JSON
import Schemas
import Testing

/// The tables write JSON with single quotes. `@4`, `@19` and `@20` stand for a `$schema` member.
@Suite struct JSONSchemaTests {
  static func json(_ text: String) -> String { String(decoding: text.utf8.map { $0 == 0x27 ? 0x22 : $0 }, as: UTF8.self) }

  static func schema(_ text: String, _ references: [(String, String)] = []) throws -> JSONSchema {
    var text = text
    for (mark, draft) in [("{@4", "draft-04"), ("{@19", "draft/2019-09"), ("{@20", "draft/2020-12")] where text.hasPrefix(mark) {
      text = "{'$schema':'https://json-schema.org/\(draft)/schema'" + text.dropFirst(mark.count)
    }
    return try JSONSchema(parsing: Self.json(text), references: references.map { ReferencedSchema(name: $0, text: Self.json($1)) })
  }

  /// Nil if the value is valid.
  static func failure(_ schema: JSONSchema, _ text: String) throws -> String? {
    let value = try Array(Self.json(text).utf8).withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) }
    var output: [UInt8] = []
    do { try schema.encode(value, message: [], into: &output) } catch { return error.description }
    #expect(output == value.bytes)
    return nil
  }

  /// `count` definitions. In `link`, `NEXT` refers to the next one.
  static func chain(_ count: Int, link: String, end: String) throws -> JSONSchema {
    let links = (0..<count).map { "'\($0)':" + link.replacing("NEXT", with: "{'$ref':'#/$defs/\($0 + 1)'}") }
    return try Self.schema("{'$ref':'#/$defs/0','$defs':{\(links.joined(separator: ",")),'\(count)':\(end)}}")
  }

  @Test func textsAreThoseOfJackson() throws {
    let schema = try Self.schema(#"{ 'z': 1, 'b': [1.50, 1e2, 12e-9, 1e-6, -0, -0.0], 'z': {'\uffee': '\u001f\b\/', '😀': 0} }"#)
    let numbers = "'b':[1.50,1E+2,1.2E-8,0.000001,0,0.0]"
    #expect(schema.canonicalText == Self.json(#"{'z':{'\#u{ffee}':'\u001F\b/','😀':0},\#(numbers)}"#))
    #expect(schema.normalizedText == Self.json(#"{\#(numbers),'z':{'😀':0,'\#u{ffee}':'\u001F\b/'}}"#))
  }

  static let invalid: [(String, String)] = [
    ("{", "not valid JSON"), ("[]", "must be an object"), ("{'properties':{'a':{'type':'int'}}}", "#/properties/a/type: unknown type"),
    ("{'required':true}", "expected an array"), ("{'multipleOf':0}", "positive"), ("{'minLength':1.5}", "expected an integer"),
    ("{'pattern':'(a'}", "invalid regular expression"), ("{'$ref':'#'}", "only to itself"), ("{'$ref':'#/a'}", "does not exist"),
    ("{'$ref':'other.json'}", "never fetched"), ("{'minimum':1e99999999999999999999}", "out of range"),
    ("{@20,'items':[{}]}", "must be an object"), ("{@4,'exclusiveMinimum':1}", "expected a boolean"),
  ]

  @Test(arguments: invalid) func rejectsInvalidSchemas(text: String, reason: String) {
    #expect(#expect(throws: SchemaError.self) { try Self.schema(text) }?.description.contains(reason) == true)
  }

  /// A schema, a value that passes, a value that does not, and how its error begins.
  static let values: [[String]] = [
    ["{'properties':{'a':{'items':{'type':'integer'}}}}", "{'a':[1.0,1e400]}", "{'a':[1,1.5]}", "$.a[1]: type: expected integer"],
    ["{@4,'type':'integer'}", "12345678901234567890123", "1.0", "$: type"],
    ["{'maximum':9007199254740992}", "9007199254740992.0", "9007199254740993", "$: maximum"],
    ["{'exclusiveMinimum':-0.1}", "-0.09999999999999999999999", "-1e-1", "$: exclusiveMinimum"],
    ["{'multipleOf':0.01}", "19.99", "19.991", "$: multipleOf"],
    ["{'multipleOf':8192}", "1e99999999", "1e12", "$: multipleOf"],
    ["{'required':['\u{e9}']}", "{'\u{e9}':1}", "{'e\u{301}':1}", "$.\u{e9}: required"],
    ["{'additionalProperties':false,'patternProperties':{'^x':{}}}", "{'x1':1}", "{'y':1}", "$.y: additionalProperties"],
    ["{'type':['null','string'],'maxLength':1}", "'😀'", "'ab'", "$: maxLength: 2 is more than 1"],
    ["{'uniqueItems':true}", "[1,true]", "[{'a':1,'b':2},{'b':2.0,'a':1}]", "$: uniqueItems"],
    ["{'oneOf':[{},{'minimum':1}]}", "0", "1", "$: oneOf"],
    ["{'pattern':'^(é+)+$'}", "'éé'", "'\(String(repeating: "é", count: 80))!'", "$: pattern"],
    ["{@19,'allOf':[{'properties':{'a':{}}}],'unevaluatedProperties':false}", "{'a':1}", "{'b':1}", "$.b: unevaluatedProperties"],
    ["{@20,'$dynamicAnchor':'n','items':{'$dynamicRef':'#n'},'maxItems':1}", "[[1]]", "[[1,2]]", "$[0]: maxItems"],
    ["{'$ref':'#/$defs/a~1%20b','definitions':{'a/ b':{'const':1}}}", "1", "2", "$: const"],
    ["{'items':{'not':{'pattern':'a++'}}}", "[]", "['b']", "$[0]: cannot check pattern 'a++': possessive"],
    ["{'pattern':'((a{999}){999}){999}'}", "1", "'a'", "$: cannot check pattern"],
    ["{'if':{'const':1},'then':{'$ref':'#'}}", "0", "1", "$: cannot check more than"],
    ["{'dependencies':{'a':{'$ref':'#'}}}", "{}", "{'a':1}", "$: cannot check more than"],
    ["true", "{'a':1}", "{'a':1,'a':2}", "duplicate field 'a'"],
  ]

  @Test(arguments: values) func validates(row: [String]) throws {
    let schema = try Self.schema(row[0])
    #expect(try Self.failure(schema, row[1]) == nil)
    #expect(try #require(try Self.failure(schema, row[2])).hasPrefix(row[3]))
  }

  @Test(arguments: ["", "'$id':'scheme://host/dir/root.json',"]) func followsReferences(id: String) throws {
    let versions = try ["integer", "string"].map {
      try Self.schema(
        "{\(id)'items':{'$ref':'./a/b.json#/x'}}", [("c.json", "{'type':'\($0)'}"), ("a/b.json", "{'x':{'$ref':'../c.json'}}")])
    }
    #expect(try Self.failure(versions[0], "[1,'a']") == "$[1]: type: expected integer, found string")
    #expect(versions[1].incompatibilities(reading: versions[0]).map(\.path) == ["#/items"])
  }

  @Test func decodesWithoutValidation() throws {
    var output: [UInt8] = []
    try Self.schema("false").decode(Array("id [1.10,\n -0, 1e999]".utf8)[2...], message: [], into: &output)
    #expect(output == Array("[1.10,-0,1e999]".utf8))
    #expect(throws: SchemaError.self) { try Self.schema("true").decode(ArraySlice("1 2".utf8), message: [], into: &output) }
  }

  @Test func enforcesLimits() throws {
    let large = "{}" + String(repeating: " ", count: SchemaLimits.textBytesMax)
    #expect(throws: SchemaError.self) { try JSONSchema(parsing: large, references: []) }
    #expect(throws: SchemaError.self) { try Self.schema("{}", Array(repeating: ("a", "{}"), count: SchemaLimits.referenceCountMax + 1)) }
    let deep = String(repeating: "{'a':", count: 63) + "null" + String(repeating: "}", count: 63)
    #expect(try Self.failure(Self.schema("{'type':['null','object'],'properties':{'a':{'$ref':'#'}}}"), deep) == nil)
    #expect(throws: SchemaError.self) { try Self.schema("{'a':\(deep)}") }
    let doubling = try Self.chain(40, link: "{'allOf':[NEXT,NEXT]}", end: "{'type':'number'}")
    #expect(try Self.failure(doubling, String(repeating: "1", count: 10_000))?.contains("too complex") == true)
  }

  @Test func survivesMutations() throws {
    var random = SeededGenerator(seed: 61)
    let alphabet = Array(#"{}[]()"\,:#/$*+?|^-.019ae"#.utf8) + [0xFF]
    func mutated(_ text: String) -> [UInt8] {
      var bytes = Array(text.utf8)
      let start = Int.random(in: bytes.indices, using: &random)
      bytes.replaceSubrange(start..<start + .random(in: 0...1, using: &random), with: [alphabet.randomElement(using: &random)!])
      return bytes
    }
    var parsed = 0
    for row in Self.values {
      let original = try Self.schema(row[0])
      for _ in 0..<40 {
        let text = String(decoding: mutated(original.canonicalText), as: UTF8.self)
        guard let schema = try? JSONSchema(parsing: text, references: []) else { continue }
        parsed += 1
        #expect(try JSONSchema(parsing: schema.canonicalText, references: []).normalizedText == schema.normalizedText)
        #expect(schema.incompatibilities(reading: original).allSatisfy { $0.path.hasPrefix("#/") })
        var output: [UInt8] = []
        guard (try? schema.decode(mutated(Self.json(row[2]))[...], message: [], into: &output)) != nil else { continue }
        #expect(try Self.failure(schema, String(decoding: output, as: UTF8.self)) != "")
      }
    }
    #expect(parsed > 200)
  }
}
