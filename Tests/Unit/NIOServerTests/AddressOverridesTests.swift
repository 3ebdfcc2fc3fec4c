import NIOServer
import Testing

@Suite struct AddressOverridesTests {
  @Test func namesAreResolvedAndAddressesNormalized() {
    let overrides = AddressOverrides(["app": 1, "gone": 2, "::ffff:10.0.0.2": 3, "[0:0:0:0:0:0:0:1]": 4]) { host in
      host == "app" ? ["10.0.0.1", "10.0.0.2"] : []
    }
    #expect(overrides.limits == ["10.0.0.1": 1, "10.0.0.2": 3, "::1": 4])
    #expect(overrides.unresolved == ["gone"])
  }
}
