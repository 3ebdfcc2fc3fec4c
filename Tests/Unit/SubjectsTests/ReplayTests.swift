import JSON
import Testing

@testable import Subjects

struct ReplayTests {
  let registry = TestRegistry()

  @Test func keysHaveConfluentsSpelling() {
    self.registry.register("a%22é😀", avro(1))
    self.registry.register(":.c:s", avro(1))
    self.registry.call("PUT /config", #"{"compatibility":"FULL"}"#)
    self.registry.call("PUT /mode/s", #"{"mode":"READONLY"}"#)
    self.registry.call("DELETE /subjects/:.c:s")
    let expected = [
      #"{"keytype":"SCHEMA","subject":"a\"é\uD83D\uDE00","version":1,"magic":1}"#,
      #"{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0}"#,
      #"{"keytype":"SCHEMA","subject":":.c:s","version":1,"magic":1}"#,
      #"{"keytype":"CONFIG","magic":0}"#,
      #"{"keytype":"MODE","subject":"s","magic":0}"#,
      #"{"keytype":"DELETE_SUBJECT","subject":":.c:s","magic":0}"#,
    ]
    #expect(self.registry.log.map { String(decoding: $0.key, as: UTF8.self) } == expected)
  }

  @Test func unreadableRecordsAreReportedAndTheirIDsStayTaken() {
    let key = #"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}"#
    let records = [
      ("", "{}"), (#"{"keytype":"ASSOC"}"#, "{}"), (#"{"keytype":"SCHEMA"}"#, "{}"), (key, "["), (key, #"{"id":7}"#),
      (key, #"{"id":9223372036854775807,"schema":""}"#), (#"{"keytype":"MODE"}"#, #"{"mode":"OTHER"}"#),
      (#"{"keytype":"CONFIG"}"#, #"{"compatibilityLevel":1}"#),
    ]
    for (key, value) in records { #expect(self.registry.append(key, value) != nil, "\(key) \(value)") }
    #expect(self.registry.append(#"{"keytype":"NOOP","magic":0}"#, nil) == nil)
    #expect(self.registry.register("s", avro(1)) == "8")
  }

  @Test func deletionCoversOtherSpellingsOfAKey() {
    self.registry.append(#"{"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"}"#, body(avro(1), #","id":1"#))
    self.registry.store("s", 2, id: 2, avro(2), keySuffix: #","seq":1,"node":0"#)
    self.registry.append(#"{"keytype":"CONFIG","subject":null,"magic":0}"#, #"{"compatibilityLevel":"NONE"}"#)
    #expect(self.registry.call("GET /subjects/s/versions") == "[1,2]")
    #expect(self.registry.call("DELETE /config") == #"{"compatibilityLevel":"NONE"}"#)
    self.registry.purge("s")
    self.registry.compact()
    #expect(self.registry.call("GET /config") == #"{"compatibilityLevel":"BACKWARD"}"#)
    #expect(self.registry.register("s", avro(3)) == "3")
  }

  @Test func recordsThatLostARaceStayHidden() {
    self.registry.store("s", 1, id: 1, avro(1), keySuffix: #","seq":0,"node":0"#)
    #expect(self.registry.store("s", 1, id: 1, avro(2), keySuffix: #","seq":0,"node":1"#) != nil)
    #expect(self.registry.store("t", 1, id: 1, avro(3), keySuffix: #","seq":0,"node":2"#) != nil)
    self.registry.store("u", 1, id: 2, avro(4))
    #expect(self.registry.store("v", 1, id: 2, avro(5)) != nil)
    #expect(self.registry.call("GET /schemas/ids/1/schema") == avro(1))
    self.registry.purge("s")
    self.registry.call("DELETE /subjects/u/versions/1")
    self.registry.compact()
    #expect(self.registry.call("GET /subjects?deleted=true") == #"["u"]"#)
  }

  @Test func registeringAgainDoesNotHandAnIDToASkippedRecord() {
    self.registry.store("s", 1, id: 1, avro(1), #","deleted":true"#)
    self.registry.store("t", 1, id: 1, avro(2))
    #expect(self.registry.register("s", avro(1)) == "1")
    self.registry.compact()
  }

  @Test func karapaceReprintsTheTextsOfAnID() {
    let reordered = #"{"doc": "1", "fields": [], "name": "R", "type": "record"}"#
    self.registry.store("a", 1, id: 1, avro(1))
    #expect(self.registry.store("b", 1, id: 1, reordered) == nil)
    #expect(self.registry.store("a", 1, id: 1, reordered, #","deleted":true"#) == nil)
    self.registry.store("c", 1, id: 2, "message M {}", #","schemaType":"PROTOBUF","deleted":false"#)
    #expect(self.registry.store("d", 1, id: 2, "/**/ message M {}", #","deleted":false,"schemaType":"PROTOBUF""#) == nil)
    self.registry.compact()
    #expect(self.registry.call("GET /subjects") == #"["b","c","d"]"#)
    #expect(["", "c"].map { self.registry.call("GET /schemas/ids/2?subject=\($0)", member: "subject") } == [#""d""#, #""c""#])
  }

  @Test func confluentOmitsEmptyNamesAndHasAForwardMode() {
    #expect(self.registry.store(":.c:s", 1, id: 7, avro(1), #","references":[{"subject":"r","version":1}]"#) == nil)
    #expect(self.registry.append(#"{"keytype":"MODE","subject":":.__GLOBAL:","magic":0}"#, #"{"mode":"FORWARD"}"#) == nil)
    #expect(self.registry.call("GET /schemas/ids/7/schema") == avro(1))
    #expect(self.registry.register("s", avro(2)) == "42205")
  }

  @Test func clearedVersionsStayCleared() {
    for version in 1...2 { self.registry.store("s", version, id: version, avro(version)) }
    self.registry.append(#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}"#, #"{"subject":"s","version":1}"#)
    self.registry.append(#"{"keytype":"CLEAR_SUBJECT","magic":0}"#, "{}")
    #expect(self.registry.call("GET /subjects/s/versions?deleted=true") == "[2]")
    self.registry.call("DELETE /subjects/s")
    self.registry.compact()
  }

  @Test func aMigratedTextIsFoundAndKeepsItsID() {
    let foreign = #"{"doc": "1", "fields": [], "name": "R", "type": "record"}"#
    self.registry.store("s", 3, id: 40, foreign)
    #expect(self.registry.call("POST /subjects/s", body(avro(1)), member: "version") == "3")
    #expect(self.registry.register("s", avro(1)) == "40")
    #expect(self.registry.log.count == 1)
    self.registry.call("DELETE /subjects/s")
    #expect(self.registry.register("s", avro(1)) == "40")
    #expect(self.registry.register("t", foreign) == "40")
    #expect(self.registry.call("GET /schemas/ids/40/schema") == foreign)
  }

  @Test func aMigratedSchemaThatDoesNotParseIsServedButNotCompared() {
    #expect(self.registry.store("s", 1, id: 1, "{") == nil)
    #expect(self.registry.register("s", "{") == "1")
    #expect(self.registry.call("POST /compatibility/subjects/s/versions?verbose=true", body(avro(1))).contains("UNDECIDABLE"))
    #expect(self.registry.register("s", avro(1)) == "40901")
  }

  @Test func rulesAndAStoredDigestSurviveSoftDeletion() {
    let rules = #"{"domainRules":[{"name":"r","type":"CEL","disabled":false}]}"#
    self.registry.store("s", 1, id: 1, avro(1), #","md5":"+/8CAwQFBgcICQoLDA0ODw==","ruleSet":\#(rules)"#)
    self.registry.call("DELETE /subjects/s/versions/1")
    self.registry.compact()
    #expect(self.registry.call("GET /schemas/guids/FBFF0203-0405-0607-0809-0a0b0c0d0e0f", member: "ruleSet") == rules)
  }

  @Test func anUnsupportedSettingBlocksNewVersionsUntilItIsRemoved() {
    self.registry.append(
      #"{"keytype":"CONFIG","subject":"s","magic":0}"#,
      #"{"subject":"s","compatibilityPolicy":"LENIENT","defaultRuleSet":{"domainRules":[{}]}}"#)
    #expect(self.registry.register("s", avro(1)) == "42205")
    self.registry.call("PUT /config/s", #"{"defaultRuleSet":null}"#)
    #expect(self.registry.register("s", avro(1)) == "1")
  }

  @Test func eachContextHasItsOwnIDs() {
    self.registry.store("s", 1, id: 1, avro(1))
    self.registry.append(#"{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0}"#, #"{"tenant":"default","context":".c"}"#)
    #expect(self.registry.store(":.c:t", 1, id: 1, avro(2)) == nil)
    for (subject, number) in [("", 1), ("s", 1), ("other", 1), (":.c:", 2), (":.c:t", 2), ("t", 2)] {
      #expect(self.registry.call("GET /schemas/ids/1/schema?subject=\(subject)") == avro(number))
    }
  }
}
