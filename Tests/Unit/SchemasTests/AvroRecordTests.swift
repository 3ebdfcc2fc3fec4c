import Base
import Schemas
import Testing

@Suite struct AvroRecordTests {
  static let money = "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}"
  static let duration = "{'type':'fixed','name':'D','size':12,'logicalType':'duration'}"
  static let timestamp = Avro.logical("long", "timestamp-millis")
  static let list = Avro.record("{'name':'next','type':['null','R']}")
  static let id = "{'name':'id','type':'int'}"
  static let events = "[\(Avro.record(id)),\(Avro.record(id + ",{'name':'n','type':'int','default':0}", name: "S"))]"
  static let longMin: [UInt8] = [255, 255, 255, 255, 255, 255, 255, 255, 255, 1]
  static let samples: [(type: String, bytes: [UInt8], json: String)] = [
    ("'long'", longMin, "-9223372036854775808"), ("'float'", [0, 0, 0, 128], "-0.0"), ("'bytes'", [251, 255], "'+/8='"),
    ("'string'", [6, 195, 169, 10], #"'é\n'"#), ("['null','bytes']", [2, 2, 0], "'AA=='"),
    ("[\(money)]", [0, 2, 128], "-1.28"), (money, [0, 128], "1.28"), (money, [255], "-0.01"), (money, [0], "0.00"),
    (Avro.logical("bytes", "big-decimal"), [2, 120, 4], "1.20"), (Avro.logical("bytes", "big-decimal"), [2, 12, 5], "12e3"),
    (timestamp, [1], "'1969-12-31T23:59:59.999Z'"), (timestamp, longMin, "-9223372036854775808"),
    (Avro.logical("long", "local-timestamp-nanos"), longMin, "'1677-09-21T00:12:43.145224192'"),
    (Avro.logical("int", "date"), [170, 12], "'1972-02-29'"), (Avro.logical("long", "date"), [2], "1"),
    (duration, [1, 0, 0, 0, 2, 0, 0, 0, 188, 11, 0, 0], "'P1M2DT3.004S'"),
    ("{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}", Array(0..<16), "'00010203-0405-0607-0809-0a0b0c0d0e0f'"),
    ("['int','long']", [2, 2], "{'long':1}"), ("['float','long']", [2, 2], "1"), (events, [0, 2], "{'R':{'id':1}}"),
    ("['string','float']", [2, 0, 0, 192, 127], "{'float':'NaN'}"), ("['null','float']", [2, 0, 0, 128, 255], "'-Infinity'"),
    ("['long',\(Avro.logical("int", "time-millis"))]", [2, 1], "{'int':-1}"), (list, [2, 0], "{'next':{'next':null}}"),
    ("['int',{'type':'map','values':'int'}]", [2, 2, 6, 105, 110, 116, 2, 0], "{'map':{'int':1}}"),
    ("{'type':'array','items':'null'}", [4, 0], "[null,null]"),
  ]

  @Test func bothDirections() throws {
    for (type, bytes, json) in Self.samples {
      #expect(try Avro.decode(bytes, Avro.schema(type)) == Avro.json(json))
      #expect(try Avro.encode(Avro.json(json), Avro.schema(type)) == bytes)
    }
    #expect(try Avro.decode([3, 4, 2, 4, 2, 6, 0], Avro.schema("{'type':'array','items':'int'}")) == "[1,2,3]")
  }

  @Test func otherSpellings() throws {
    let cases: [(String, String, String)] = [
      ("['null','int']", "{'int':1e2}", "100"), ("['int','long']", "3000000000", "{'long':3000000000}"), ("['null','double']", "1", "1.0"),
      ("['bytes','string']", "'test'", "{'string':'test'}"), ("'bytes'", "'-_8'", "'+/8='"), (Self.money, "'1.5'", "1.50"),
      (Self.timestamp, "'2024-03-01T00:30:00+01:00'", "'2024-02-29T23:30:00.000Z'"), (Self.duration, "'P1Y1WT1M'", "'P12M7DT60S'"),
      (Self.events, "{'n':2,'id':1}", "{'S':{'id':1,'n':2}}"),
      (Avro.record("{'name':'a','type':\(Self.money),'default':'ÿ'}"), "{}", "{'a':-0.01}"),
    ]
    for (type, json, expected) in cases {
      let schema = try Avro.schema(type)
      #expect(try Avro.decode(Avro.encode(Avro.json(json), schema), schema) == Avro.json(expected))
    }
  }

  @Test func invalidValues() {
    let cases: [(String, String, String)] = [
      (Self.list, "{'next':{'nxt':1}}", "field next.nxt: is not a field of R"), (Self.list, "{}", "field next: is missing"),
      (Self.list, "{'next':null,'next':null}", "appears twice"), (Self.events, "{'id':1}", "matches both R and S"),
      ("{'type':'array','items':['null','int']}", "[1,2147483648]", "field [1]: expected null or int, found 2147483648"),
      ("'long'", "1.5", "expected long"), ("'float'", "1e39", "expected float"), ("'bytes'", "'A'", "base64"),
      (Self.money, "1.234", "scale 2"), (Self.money, "1000", "precision 5"), (Self.money, "1e999999999", "precision 5"),
      (Self.timestamp, "'2023-02-29T00:00:00Z'", "a timestamp"), (Self.timestamp, "'2024-01-01T00:00:00'", "a timestamp"),
      (Self.timestamp, "'2024-01-01T00:00:00.0001Z'", "a timestamp"), (Self.duration, "'PT9999H'", "a duration"),
      (
        Avro.record("{'name':'a','type':['R',\(Avro.record("{'name':'a','type':['R','S'],'default':{}}", name: "S"))],'default':{}}"), "{}",
        "steps"
      ),
    ]
    for (type, json, reason) in cases { #expect(Avro.failure { try Avro.encode(Avro.json(json), Avro.schema(type)) }.contains(reason)) }
  }

  @Test func invalidRecords() {
    let cases: [(String, [UInt8], String)] = [
      (Self.list, [2], "field next.next: the record is truncated"), (Self.list, [4], "union index 2"),
      ("'int'", [0, 0], "unexpected data"),
      ("'int'", Self.longMin, "32 bits"), ("'string'", [1], "negative"), ("'string'", [2, 195], "UTF-8"), ("'boolean'", [2], "boolean"),
      (Self.list, Array(repeating: 2, count: 1_000), "nesting"), (Avro.record("{'name':'a','type':'R'}"), [], "nesting"),
      ("{'type':'array','items':'null'}", Self.longMin + [0], "zero bytes"), (Self.money, Array(repeating: 1, count: 513), "512 bytes"),
    ]
    for (type, bytes, reason) in cases { #expect(Avro.failure { try Avro.decode(bytes, Avro.schema(type)) }.contains(reason)) }
  }

  @Test func outputIsLimited() throws {
    let schema = try Avro.schema(
      "{'type':'array','items':{'type':'enum','name':'E','symbols':['\(String(repeating: "A", count: 1_024))']}}")
    #expect(Avro.failure { try Avro.decode([128, 128, 8] + Array(repeating: 0, count: 65_537), schema) }.contains("67108864 bytes"))
  }

  @Test func mutationsAreRejectedOrRoundTrip() throws {
    var generator = SeededGenerator(seed: 1)
    func mutated(_ bytes: [UInt8]) -> [UInt8] {
      var bytes = bytes
      let index = Int.random(in: bytes.indices, using: &generator)
      switch generator.next() % 4 {
      case 0: bytes.remove(at: index)
      case 1: bytes.insert(bytes[Int.random(in: bytes.indices, using: &generator)], at: index)
      default: bytes[index] ^= 1 << (generator.next() % 8)
      }
      return bytes
    }
    var (schemaCount, recordCount) = (0, 0)
    for (type, bytes, _) in Self.samples {
      let schema = try Avro.schema(type)
      for _ in 0..<100 {
        if let other = try? Avro.schema(String(decoding: mutated(Array(type.utf8)), as: UTF8.self)) {
          let again = try AvroSchema(parsing: other.canonicalText, references: [])
          #expect(again.normalizedText == other.normalizedText && again.incompatibilities(reading: other).isEmpty)
          schemaCount += 1
        }
        guard let json = try? Avro.decode(mutated(bytes), schema) else { continue }
        recordCount += 1
        do {
          let again = try Avro.decode(Avro.encode(json, schema), schema)
          #expect(again == json)
        } catch {
          // The decoder shows a decimal that exceeds its precision, but the encoder does not write one.
          #expect("\(error)".contains("precision") && json.count > 6)
        }
      }
    }
    #expect(schemaCount > 100 && recordCount > 500)
  }
}
