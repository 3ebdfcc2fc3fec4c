import AccessControl
import Testing

struct IdentityTests {
  @Test func aSecretIsNeverPrinted() {
    let secret = Secret("A")
    var dumped = ""
    dump(secret, to: &dumped)
    #expect(dumped == "- [hidden]\n")
    #expect("\(secret) \([secret])" == "[hidden] [[hidden]]")
  }

  @Test func aPrincipalSplitsAtItsFirstColon() {
    #expect(Principal(parsing: "User:a:b") == Principal(user: "a:b"))
    #expect(Principal(parsing: "alice") == nil)
  }

  @Test func unicodeSpellingsAreDifferentNames() {
    #expect(Principal(user: "\u{e9}") != Principal(user: "e\u{301}"))
    #expect(Set([ExactName("\u{e9}"), ExactName("e\u{301}")]).count == 2)
  }
}
