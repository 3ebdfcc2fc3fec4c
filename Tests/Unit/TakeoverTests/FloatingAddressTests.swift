import ConfigCore
import Testing

struct FloatingAddressTests {
  @Test(arguments: [("10.0.0.7/24", "10.0.0.7/24"), ("[FD00:0:0:1:0:0:0:A]/64", "fd00:0:0:1::a/64"), ("1:0:0:2:3::4/8", "1::2:3:0:0:4/8")])
  func hasOneSpelling(_ text: String, _ spelling: String) { #expect(FloatingAddress(text)?.description == spelling) }

  @Test(arguments: ["", "10.0.0.7", "10.0.0.7/", "10.0.0.7/0", "10.0.0.7/32", "10.0.0.256/8", "host/24", "fd00::1/129", "10.0.0.7/8/8"])
  func rejects(_ text: String) { #expect(FloatingAddress(text) == nil) }

  @Test(arguments: [("10.0.1.255/23", true), ("10.0.1.1/24", false), ("fd00::a00:7/64", false)])
  func knowsItsSubnet(_ other: String, _ isOn: Bool) throws {
    #expect(try FloatingAddress("10.0.0.7/23")?.isOnSubnet(of: #require(FloatingAddress(other))) == isOn)
  }
}
