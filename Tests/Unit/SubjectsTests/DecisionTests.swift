import Base
import JSON
import Schemas
import Testing

@testable import Subjects

struct DecisionTests {
  let registry = TestRegistry()

  static let calls: [(line: String, body: String, permission: RegistryPermission, writes: Bool)] = [
    ("POST /subjects/s/versions", body(avro(1), #","metadata":{"properties":{"a":"b"}}"#), .write(subject: "s"), true),
    ("POST /subjects/s?normalize=true", body(avro(1)), .read(subject: "s"), false),
    ("GET /subjects/:.:s/versions?offset=0&limit=9223372036854775807", "", .read(subject: "s"), false),
    ("GET /subjects/%73/versions/latest/schema", "", .read(subject: "s"), false),
    ("GET /subjects/s/versions/1/referencedby", "", .read(subject: "s"), false),
    ("GET /subjects/s/metadata?key=a&value=b", "", .read(subject: "s"), false),
    ("GET /schemas/ids/1", "", .read(subject: "s"), false),
    ("GET /schemas/ids/1/versions", "", .read(subject: "s"), false),
    ("POST /compatibility/subjects/s/versions/1", body(avro(2)), .read(subject: "s"), false),
    ("PUT /config/s", #"{"compatibility":"full"}"#, .alterConfig(subject: "s"), true),
    ("GET /config/s", "", .describeConfig(subject: "s"), false),
    ("DELETE /config/s", "", .alterConfig(subject: "s"), true),
    ("PUT /mode/s", #"{"mode":"READWRITE"}"#, .alterConfig(subject: "s"), true),
    ("PUT /config/:.c:", #"{"normalize":true}"#, .alterRegistry, true),
    ("DELETE /mode", "", .alterRegistry, true),
    ("GET /mode/", "", .describeRegistry, false),
    ("GET /contexts", "", .describeRegistry, false),
    ("DELETE /subjects/s/versions/1", "", .delete(subject: "s"), true),
    ("DELETE /subjects/s?permanent=True", "", .delete(subject: "s"), true),
  ]

  @Test func eachRequestNeedsExactlyItsPermission() {
    for call in Self.calls {
      let request = request(call.line, call.body)
      let denied = self.registry.machine.decide(request) { $0 != call.permission }
      let allowed = self.registry.machine.decide(request) { $0 == call.permission }
      #expect([denied.status, denied.records.count, allowed.status] == [403, 0, 200], "\(call.line)")
      #expect([request.writes, !allowed.records.isEmpty] == [call.writes, call.writes], "\(call.line)")
      self.registry.call(call.line, call.body)
    }
  }

  @Test func unreadableSubjectsAreHidden() {
    self.registry.register("hidden", avro(1))
    self.registry.register("open", avro(1))
    self.registry.register("indirect", #"["R"]"#, references("hidden"))
    let guid = self.registry.call("POST /subjects/hidden/versions", body(avro(2)), member: "guid").dropFirst().dropLast()
    self.registry.allows = { ![.read(subject: "hidden"), .alterRegistry, .alterConfig(subject: "open")].contains($0) }
    #expect(self.registry.call("GET /subjects") == #"["indirect","open"]"#)
    #expect(self.registry.call("GET /schemas?subjectPrefix=h") == "[]")
    #expect(self.registry.call("GET /schemas/ids/1/subjects") == #"["open"]"#)
    #expect(self.registry.call("GET /schemas/guids/\(guid)") == "40301")
    #expect(self.registry.call("GET /schemas/ids/2?format=resolved") == "40301")
    for subject in ["hidden", "indirect"] { #expect(self.registry.register("new", #"["R"]"#, references(subject)) == "40301") }
    #expect(self.registry.call("POST /subjects/hidden/versions", #"{"metadata":{}}"#) == "40301")
    #expect(self.registry.call("POST /subjects/open/versions?force=true", body(#""int""#)) == "40301")
    #expect(self.registry.call("PUT /mode/new", #"{"mode":"IMPORT"}"#) == "40301")
  }

  @Test func malformedTargetsAreRejected() {
    for target in ["/subjects/%", "/subjects/%4", "/subjects/%+1", "/subjects/%ff", "/subjects?a=%zz", "/subjects?offset=-1"] {
      #expect(self.registry.call("GET \(target)") == "400", "\(target)")
    }
    #expect(self.registry.call("GET /schemas%20types") == "404")
    #expect(self.registry.register("", avro(1)) == "42208")
  }

  @Test func collidingDigestsAndEquivalentUnicodeGetDifferentIDs() {
    self.registry.machine = RegistryMachine { _ in Array(repeating: 0, count: 16) }
    #expect(["\u{E9}", "e\u{301}"].map { self.registry.register($0, #"{"type":"int","note":"\#($0)"}"#) } == ["1", "2"])
    #expect(self.registry.machine.state.subjectCount == 2)
  }

  @Test func referencesAreLimited() {
    func message(_ more: String) -> String {
      self.registry.call("POST /compatibility/subjects/s/versions?verbose=true", body(avro(0), more))
    }
    for level in 1...33 {
      self.registry.store("r\(level)", 1, id: level, avro(0, name: "r\(level)"), level == 1 ? "" : references("r\(level - 1)"))
    }
    #expect(message(references("r32", "r31")).contains("true"))
    #expect(message(references("r33")).contains("32 deep"))
    self.registry.store("r1", 1, id: 1, avro(0, name: "r1"), references("r3"))
    #expect(message(references("r3")).contains("cycle"))
    let many = Array(repeating: #"{"name":"","subject":"","version":1}"#, count: SchemaLimits.referenceCountMax + 1)
    #expect(message(#","references":[\#(many.joined(separator: ","))]"#).contains("1000 references"))
  }

  @Test func numbersDoNotOverflow() {
    self.registry.store("s", Int(Int32.max), id: Int(Int32.max), avro(1))
    #expect(self.registry.register("s", avro(2)) == "42202")
    #expect(self.registry.register("t", avro(2)) == "42205")
  }

  @Test(arguments: [nil, RegistryMutant.ignoresMessageIndexes]) func otherIndexesGetAnotherID(_ mutant: RegistryMutant?) {
    self.registry.machine = RegistryMachine(mutant: mutant, md5: digest)
    self.registry.call("PUT /config", #"{"normalize":true}"#)
    let entry = "repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; bool value = 2; }"
    let ids = ["map<string, bool> m = 1;", entry].map {
      self.registry.register("s", "syntax = 'proto3'; message A { \($0) message B {} }", #","schemaType":"PROTOBUF""#)
    }
    #expect((ids == ["1", "2"]) == (mutant == nil))
  }

  @Test func deletedVersionsAreForgotten() {
    self.registry.register("s", avro(1))
    self.registry.purge("s")
    self.registry.register("s", #""int""#)
    #expect(self.registry.register("s", avro(1)) == "40901")
  }

  @Test func mutatedRequestsAndRecordsKeepTheStateConsistent() {
    var random = SeededGenerator(seed: 1)
    let alphabet = Array(#"%/:.?&=-019"{}[],\s"#.utf8) + [0, 0xFF]
    func mutated(_ bytes: some Collection<UInt8>) -> String {
      var bytes = Array(bytes)
      while !bytes.isEmpty, Int.random(in: 0..<3, using: &random) == 0 {
        bytes[Int.random(in: bytes.indices, using: &random)] = alphabet[Int.random(in: alphabet.indices, using: &random)]
      }
      return String(decoding: bytes, as: UTF8.self)
    }
    for _ in 0..<60 {
      for call in Self.calls { self.registry.call(mutated(call.line.utf8), mutated(call.body.utf8)) }
    }
    let other = TestRegistry()
    for record in self.registry.log { other.append(mutated(record.key), record.value.map { mutated($0) }) }
    #expect((try? JSONParser.parse(other.call("GET /schemas?deleted=true")))?.asArray?.count == other.machine.state.versionCount)
    self.registry.compact()
  }
}
