import Base
import Model
import Testing

@Suite struct Base64TextTests {
  @Test func uuidsUseTheURLSafeAlphabet() {
    let id: KafkaUUID = KafkaUUID(high: 0xFBFF_0000_0000_0001, low: 0x8000_0000_0000_0001)
    #expect(id.description == "-_8AAAAAAAGAAAAAAAAAAQ")
    #expect(KafkaUUID(id.description) == id)
    #expect(KafkaUUID("+/8AAAAAAAGAAAAAAAAAAQ") == nil)
  }

  @Test(arguments: ["+/8=", "+/8", "-_8"]) func bothAlphabetsDecode(text: String) { #expect(Base64Text.decode(text) == [0xFB, 0xFF]) }
  @Test(arguments: ["A", "AA=", "AA==AA", "A A"]) func invalidTextIsRejected(text: String) { #expect(Base64Text.decode(text) == nil) }
}
