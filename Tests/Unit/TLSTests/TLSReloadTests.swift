import AccessControl
import FoundationEssentials
import TLS
import Testing

@Suite final class TLSReloadTests {
  private let directory: String = FileManager.default.temporaryDirectory.path + "/apus-tls-\(UUID())"

  init() throws { try FileManager.default.createDirectory(atPath: self.directory, withIntermediateDirectories: true) }
  deinit { try? FileManager.default.removeItem(atPath: self.directory) }

  @discardableResult private func link(_ name: String, to fixture: String) throws -> String {
    let path = "\(self.directory)/\(name)"
    try? FileManager.default.removeItem(atPath: path)
    try FileManager.default.createSymbolicLink(atPath: path, withDestinationPath: StoreFixtures.path(fixture))
    return path
  }

  private func context() throws -> TLSContext {
    try self.link("ca.crt", to: "root.crt")
    return try TLSContext(
      TLSSettings(caFile: self.directory, certificateFile: self.link("chain", to: "ec.crt"), keyFile: self.link("key", to: "ec.key")),
      role: .server)
  }

  @Test func aKeyAndItsCertificateMayChangeOneAfterTheOther() throws {
    let context = try self.context()
    #expect(context.reloadIfChanged() == .unchanged)
    try self.link("key", to: "rsa.key")
    #expect(context.reloadIfChanged() == .unchanged)
    try self.link("chain", to: "rsa.crt")
    #expect(context.reloadIfChanged() == .reloaded)
    #expect(context.reloadIfChanged() == .unchanged)
    #expect(context.principal?.name == "CN=rsa")
    try self.link("second.crt", to: "issuer.crt")
    #expect(context.reloadIfChanged() == .reloaded)
  }

  @Test(arguments: ["rsa.key", "java.txt", "missing"]) func aBadFileIsReportedOnceAndKeepsTheOldKey(fixture: String) throws {
    let context = try self.context()
    for _ in 0..<2 {
      try self.link("key", to: fixture)
      let failures = (0..<4).map { _ in if case .failed = context.reloadIfChanged() { true } else { false } }
      #expect(failures == [false, true, false, false])
      #expect(context.principal?.name == "CN=ec")
      try self.link("key", to: "ec.key")
      #expect(context.reloadIfChanged() == .reloaded)
    }
  }
}
