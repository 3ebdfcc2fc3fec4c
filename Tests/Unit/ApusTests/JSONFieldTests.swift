import Base
import JSON
import Testing

@testable import ClusterAdmin

@Suite struct JSONFieldTests {
  private static let document = #"""
    { "skip": {"id": 1, "s": "}\"]"}, "id": 9007199254740993, "price": 1.50, "n": 100, "ok": true, "none": null, "a.b": {"c": "dot"},
      "caf\u00e9": "a\/b", "user": {"id": "42", "tags": ["x", "y"]}, "items": [{"sku": "a"}, [], {"sku": "b"}], "empty": "" }
    """#

  private func matches(_ condition: String, _ bytes: [UInt8] = Array(Self.document.utf8)) -> Bool {
    let parts = condition.split(separator: "=", omittingEmptySubsequences: false).map(String.init)
    return bytes.withUnsafeBytes(FieldCondition(JSONFieldTest(path: parts[0], value: parts.dropFirst().first)).matches)
  }

  @Test(arguments: [
    "id=9007199254740993", "price=1.5", "n=100.0", "ok=true", "none=null", "none", "a.b.c=dot", "café=a/b", "user.id=42", "$.user.id=42",
    "user.tags=y", "user.tags[1]=y", "items.sku=b", ".items[].sku=a", "items.2.sku=b", "empty=",
  ])
  func found(condition: String) {
    // Without a backslash, the byte search decides first.
    let plain = Self.document.replacing(#"\u00e9"#, with: "é").replacing(#"\/"#, with: "/").replacing(#"\""#, with: "")
    #expect(self.matches(condition, Array(plain.utf8)))
    #expect(self.matches(condition) && self.matches(condition, [0xEF, 0xBB, 0xBF] + Self.document.utf8))
  }

  @Test(arguments: ["id=1", "id=9007199254740992", "n=1", "user.id=4", "use", "user.id.x", "sku", "items.0.sku=b", "items.3", "a", "ok="])
  func notFound(condition: String) { #expect(!self.matches(condition)) }

  @Test(arguments: [1, 2, 15, 16]) func aNameIsFoundAtEveryPosition(length: Int) {
    let name = String(repeating: "n", count: length)
    for before in 0..<40 {
      for after in 0..<20 {
        let bytes = Array(repeating: 32, count: before) + Array("{\"\(name)\":1}".utf8) + Array(repeating: 32, count: after)
        #expect(self.matches("\(name)=1", bytes))
      }
    }
  }

  @Test func damagedTextEndsTheScan() {
    var generator = SeededGenerator(seed: 1)
    for _ in 0..<3_000 {
      var bytes = Array(Self.document.utf8.prefix(Int.random(in: 1...300, using: &generator)))
      for _ in 0..<3 { bytes[Int.random(in: bytes.indices, using: &generator)] = #"{}[]",:\ "#.utf8.randomElement(using: &generator)! }
      #expect(!self.matches("items.sku=absent", bytes))
    }
    #expect(!self.matches("a=1", Array(repeating: UInt8(ascii: "["), count: 100_000)))
  }
}
