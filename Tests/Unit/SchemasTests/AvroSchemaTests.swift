import Schemas
import Testing

@Suite struct AvroSchemaTests {
  @Test func canonicalText() throws {
    let cases: [(String, String)] = [
      ("/* a */ { 'type': 'int', 'doc': 'x' } // b", "'int'"),
      (#"{'z':1,'type':'int','a':'//\u0008\u001f','z':[1e10,1.50,0.00012]}"#, #"{'type':'int','z':[1.0E10,1.5,1.2E-4],'a':'//\b\u001F'}"#),
      (
        "{'aliases':['a.O','b.O','.O'],'p':1,'size':2,'doc':'d','name':'a.F','namespace':'b','type':'fixed'}",
        "{'type':'fixed','name':'F','namespace':'a','doc':'d','size':2,'p':1,'aliases':['O','b.O','.O']}"
      ),
      (
        Avro.record("{'p':1,'aliases':['g'],'order':'IGNORE','default':null,'doc':'d','type':['null','a.R'],'name':'f'}", name: "a.R"),
        "{'type':'record','name':'R','namespace':'a','fields':[{'name':'f','type':['null','R'],'doc':'d','default':null,"
          + "'order':'ignore','aliases':['g'],'p':1}]}"
      ),
      (
        "[{'type':'map','values':'E'},{'type':'enum','name':'E','symbols':['A']}]",
        "[{'type':'map','values':{'type':'enum','name':'E','symbols':['A']}},'E']"
      ),
      ("['null',{'type':'x.Other'}]", "['null','x.Other']"),
    ]
    let other = Avro.record("", name: "x.Other")
    for (text, expected) in cases {
      for text in [text, expected] { #expect(try Avro.schema(text, references: [other, other]).canonicalText == Avro.json(expected)) }
    }
  }

  @Test func normalizedText() throws {
    let cases: [(String, String)] = [
      (
        "{'type':'bytes','scale':2,'a':{'z':1,'b':2},'precision':4,'logicalType':'decimal'}",
        "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2,'a':{'b':2,'z':1}}"
      ),
      (
        Avro.record("{'name':'f','type':['double','null'],'default':1,'aliases':['z','y'],'q':1,'p':2}"),
        Avro.record("{'name':'f','type':['double','null'],'default':1.0,'aliases':['y','z'],'p':2,'q':1}")
      ),
    ]
    for (text, expected) in cases { #expect(try Avro.schema(text).normalizedText == Avro.json(expected)) }
  }

  @Test func invalidSchemas() {
    let cases: [(String, String)] = [
      ("'int' /*", "invalid JSON"), ("3", "a type must be"), ("'Nope'", "unknown type Nope"), ("['int','int']", "duplicate union"),
      ("[['int']]", "cannot contain a union"), (Avro.record("", name: "int"), "cannot be named"),
      ("{'type':'fixed','name':'F','size':-1}", "size"), ("{'type':'enum','name':'E','symbols':['A','A']}", "duplicate symbol"),
      ("{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "not one of its symbols"),
      (Avro.record("{'name':'a','type':{'type':'array'}}"), "field a: \"items\""),
      (Avro.record("{'name':'a','type':'int'},{'name':'a','type':'int'}"), "duplicate field a"),
      ("[\(Avro.record("")),\(Avro.record("{'name':'a','type':'int'}"))]", "two different definitions"),
      (Avro.record("", name: String(repeating: "n", count: 1_025)), "more than 1024 bytes"),
      (String(repeating: "[", count: 1_000), "nested"), ("[\(Avro.doubling(100).reversed().joined(separator: ","))]", "nested"),
      (String(repeating: " ", count: SchemaLimits.textBytesMax + 1), "more than 1048576 bytes"),
    ]
    for (text, reason) in cases { #expect(Avro.failure { try Avro.schema(text) }.contains(reason)) }
  }

  @Test func onlyValidationChecksNamesAndDefaults() throws {
    let cases: [(String, String)] = [
      ("{'name':'a-b','type':'int'}", "does not match"),
      ("{'name':'\u{E9}','type':'int'},{'name':'e\u{301}','type':'int'}", "does not match"),
      ("{'name':'a','type':'string','default':null}", "field a: invalid default"), ("{'name':'a','type':'R','default':{}}", "nesting"),
      ("{'name':'a','type':['int','null'],'default':null}", "accepted"),
      ("{'name':'a','type':{'type':'fixed','name':'F','size':2},'default':''}", "accepted"),
    ]
    for (fields, reason) in cases {
      let schema = try Avro.schema(Avro.record(fields))
      #expect(Avro.failure { try schema.validate() }.contains(reason))
    }
  }

  @Test func compatibility() throws {
    let (int, long) = ("{'name':'a','type':'int'}", "{'name':'a','type':'long'}")
    func list(_ fields: String) -> String { Avro.record("{'name':'l','type':{'type':'array','items':\(Avro.record(fields, name: "I"))}}") }
    let cases: [(String, String, String)] = [
      (list(long), list(int), ""), (list(int), list(long), "TYPE_MISMATCH l[].a"),
      (list(int), list(""), "READER_FIELD_MISSING_DEFAULT_VALUE l[].a"), ("['int']", "['int','null']", "MISSING_UNION_BRANCH union"),
      (Avro.record(""), Avro.record("", name: "S"), "NAME_MISMATCH R"),
      ("{'type':'fixed','name':'x.F','aliases':['G'],'size':1}", "{'type':'fixed','name':'x.G','size':2}", "FIXED_SIZE_MISMATCH x.F"),
      ("{'type':'enum','name':'E','symbols':['A']}", "{'type':'enum','name':'E','symbols':['B']}", "MISSING_ENUM_SYMBOLS E"),
      (Avro.record("{'name':'a','type':'int','aliases':['b']}"), Avro.record("\(int),{'name':'b','type':'int'}"), "UNDECIDABLE a"),
    ]
    for (reader, writer, expected) in cases {
      #expect(try Avro.schema(reader).incompatibilities(reading: Avro.schema(writer)).map { "\($0.rule) \($0.path)" }.joined() == expected)
    }
  }

  @Test func aFailedBranchLeavesNoAssumptionBehind() throws {
    func schema(_ type: String) throws -> AvroSchema {
      let inner = Avro.record("{'name':'back','type':['null','A']}", name: "B")
      let outer = Avro.record("{'name':'b','type':\(inner)},{'name':'n','type':'\(type)'}", name: "A")
      return try Avro.schema(Avro.record("{'name':'u','type':[\(outer),\(Avro.record("", name: "x.A"))]},{'name':'v','type':'B'}"))
    }
    #expect(try schema("int").incompatibilities(reading: schema("long")).map(\.path) == ["v.back"])
  }

  @Test func compatibilityLimits() throws {
    for (root, rules) in [("'T60'", []), ("'T69'", [Incompatibility.undecidable])] {
      let schema = try Avro.schema(root, references: Avro.doubling(70))
      #expect(schema.incompatibilities(reading: schema).map(\.rule) == rules)
    }
    let wide = try Avro.schema(Avro.record((0..<150).map { "{'name':'f\($0)','type':'int'}" }.joined(separator: ",")))
    #expect(try wide.incompatibilities(reading: Avro.schema(Avro.record(""))).count == 100)
  }
}
