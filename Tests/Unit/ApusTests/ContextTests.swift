import ArgumentParser
import Foundation
import Testing

@testable import CommandSupport
@testable import Commands

/// Which cluster a command means.
@Suite struct ContextTests {
  private func file(_ text: String?) throws -> String {
    let path = FileManager.default.temporaryDirectory.appending(path: "contexts-\(UUID().uuidString)/contexts.json").path()
    if let text {
      try FileManager.default.createDirectory(atPath: String(path.dropLast(14)), withIntermediateDirectories: true)
      try text.write(toFile: path, atomically: true, encoding: .utf8)
    }
    return path
  }

  private func address(_ arguments: [String], _ environment: [String: String]) throws -> String {
    try ClientOptions.parse(arguments).profile(environment).address
  }

  @Test func whatIsSaidLastAndMostClearlyCounts() throws {
    let path = try self.file(nil)
    defer { try? FileManager.default.removeItem(atPath: String(path.dropLast(14))) }
    var environment = ["APUS_CONTEXTS": path]
    #expect(try self.address([], environment) == "127.0.0.1:9092")
    var contexts = try ClientContexts(file: path)
    (contexts.bootstraps, contexts.current) = (["test": "t:1", "shop": "s:1"], "test")
    try contexts.write(to: path)
    #expect(try ClientContexts(file: path) == contexts)
    #expect(try self.address([], environment) == "t:1")
    environment["APUS_CONTEXT"] = "shop"
    #expect(try self.address([], environment) == "s:1")
    environment["APUS_BOOTSTRAP"] = "b:1"
    #expect(try self.address([], environment) == "b:1")
    #expect(try self.address(["--bootstrap", "c:1"], environment) == "c:1")
  }

  @Test func aContextThatIsNotThere() throws {
    var contexts = try ClientContexts(file: self.file(nil))
    #expect(contexts.refusal(of: "shop").contains("apus context add shop"))
    contexts.bootstraps = ["shop": "s:1"]
    #expect(throws: CommandFailure.self) { try contexts.bootstrap(of: "shp") }
    #expect(contexts.refusal(of: "shp").contains("did you mean shop?"))
    #expect(try contexts.bootstrap(of: nil) == nil)
  }

  @Test(arguments: ["", "{", "[]", #"{"contexts": {"a": {}}}"#, #"{"contexts": {"a": {"bootstrap": 3}}}"#])
  func aFileThatHoldsSomethingElse(text: String) throws {
    let path = try self.file(text)
    defer { try? FileManager.default.removeItem(atPath: String(path.dropLast(14))) }
    #expect(throws: CommandFailure.self) { try ClientContexts(file: path) }
  }

  @Test func whereTheFileIs() {
    #expect(ClientContexts.path(["HOME": "/h"]) == "/h/.config/apus/contexts.json")
    #expect(ClientContexts.path(["HOME": "/h", "XDG_CONFIG_HOME": "/c"]) == "/c/apus/contexts.json")
  }
}
