import AccessControl
import ArgumentParser
import CommandSupport
import FoundationEssentials
import SASL
import Testing

@testable import Commands

@Suite final class ClientProfileTests {
  private let directory: String = FileManager.default.temporaryDirectory.path + "/apus-profile-\(UUID())"

  init() throws {
    var contexts = try ClientContexts(file: self.directory + "/contexts")
    (contexts.bootstraps, contexts.current) = (["shop": "shop:1"], "shop")
    contexts.security["shop"] = [.username: "carol", .password: "saved"]
    try contexts.write(to: self.directory + "/contexts")
  }

  deinit { try? FileManager.default.removeItem(atPath: self.directory) }

  /// The address, user and password.
  private func login(_ arguments: [String], _ environment: [String: String] = [:]) throws -> String {
    let profile = try ClientOptions.parse(arguments).profile(environment.merging(["APUS_CONTEXTS": self.directory + "/contexts"]) { $1 })
    let settings = try profile.saslSettings { _ in Secret("typed") }
    guard case .password(let user, let password)? = settings?.credentials else { return profile.address }
    return "\(profile.address) \(user) \(password.revealedText)"
  }

  private func file(_ bytes: some Sequence<UInt8>) throws -> String {
    let path = "\(self.directory)/\(UUID())"
    try Descriptor.create(path, Array(bytes))
    return path
  }

  @Test func savedCredentialsStayWithTheirClusterAndUser() throws {
    #expect(try self.login([]) == "shop:1 carol saved")
    #expect(try self.login(["--bootstrap", "other:1"]) == "other:1")
    #expect(try self.login([], ["APUS_BOOTSTRAP": "other:1"]) == "other:1")
    #expect(try self.login(["--username", "dave"]) == "shop:1 dave typed")
  }

  @Test func precedence() throws {
    let environment = ["APUS_USERNAME": "erin", "APUS_PASSWORD": "variable"]
    let path = try self.file("bootstrap.servers=f:1\nsecurity.protocol=sasl_plaintext\nsasl.username=fay\nsasl.password=own".utf8)
    #expect(try self.login([], environment) == "shop:1 erin variable")
    #expect(try self.login(["--context", "shop"], environment) == "shop:1 carol saved")
    #expect(try self.login(["--command-config", path], environment) == "f:1 fay own")
    #expect(try self.login([], ["APUS_COMMAND_CONFIG": path]) == "f:1 fay own")
    #expect(try self.login(["--command-config", path, "--username", "dave"], ["APUS_PASSWORD": "variable"]) == "f:1 dave variable")
    #expect(try self.login(["--command-config", path, "--password-file", self.file("a b\r\n".utf8)]) == "f:1 fay a b")
  }

  @Test func encodingsAndBackslashes() throws {
    let text = "Security.Protocol = SASL_SSL\r\n\r\nsasl.username=corp\\ulf\r\nsasl.password=pä\\\r\n"
    let utf16 = ("\u{FEFF}" + text).utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
    for bytes in [Array(text.utf8), Array(("\u{FEFF}" + text).utf8), utf16, text.utf16.map { UInt8($0) }] {
      #expect(try self.login(["--command-config", self.file(bytes)]) == "shop:1 corp\\ulf pä\\")
    }
  }

  @Test func javaFileWithAProvider() throws {
    let text = #"""
      config.providers=env
      security.protocol: SASL_SSL
      sasl.mechanism=PLAIN
      sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
        username="j\u00f6rg" password="${env:SECRET}";
      """#
    #expect(try self.login(["--command-config", self.file(text.utf8)], ["SECRET": "resolved"]) == "shop:1 jörg resolved")
  }

  @Test(arguments: ["securty.protocol=SSL\nsasl.password=marker", "security.protocol=TLS"])
  func aBadProtocolNeverMeansPlaintext(text: String) {
    let error = #expect(throws: CommandFailure.self) { try ClientProperties(text: text) }
    #expect(error?.description.contains("security.protocol") == true && error?.description.contains("marker") == false)
  }

  @Test func theServerKnowsEveryClientVariable() {
    #expect(SecurityKey.allCases.allSatisfy { ClientVariables.names.contains($0.variable) })
  }
}
