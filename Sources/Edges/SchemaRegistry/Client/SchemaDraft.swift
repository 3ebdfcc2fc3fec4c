import JSON
import Schemas

/// A schema that a person wants to check or register.
package struct SchemaDraft: Sendable {
  private let subject: String
  private let members: [(String, JSONValue)]
  private let query: String
  private let registry: RegistryClient

  /// A reference's target is `SUBJECT` or `SUBJECT:VERSION`.
  package init(
    _ text: String, format: SchemaFormat, references: [(name: String, target: String)], normalizes: Bool = false, for subject: String,
    _ registry: RegistryClient
  ) async throws(RegistryFailure) {
    var entries: [JSONValue] = []
    for (name, target) in references {
      let colon: String.Index = target.lastIndex(of: ":") ?? target.endIndex
      let number: Int64? = Int64(target[colon...].dropFirst())
      let subject: String = number == nil ? target : String(target[..<colon])
      let version: JSONValue = try await registry.version(number, of: subject)["version"] ?? .null
      entries.append(.object([("name", .string(name)), ("subject", .string(subject)), ("version", version)]))
    }
    self.members = [("schema", .string(text)), ("schemaType", .string(format.rawValue)), ("references", .array(entries))]
    (self.subject, self.query, self.registry) = (subject, "normalize=\(normalizes)", registry)
  }

  /// `reasons` is nil if the subject would accept it.
  package func check() async throws(RegistryFailure) -> (response: JSONValue, reasons: [String]?) {
    let response: JSONValue = try await self.registry.call(
      "POST", ["compatibility", "subjects", self.subject, "versions"], query: "verbose=true&" + self.query, body: .object(self.members))
    return (
      response, response["is_compatible"] == true ? nil : (response["messages"]?.elements ?? []).map { Self.readable($0.stringValue ?? "") }
    )
  }

  /// The version that already has it.
  package func lookUp() async -> JSONValue? {
    try? await self.registry.call("POST", ["subjects", self.subject], query: self.query, body: .object(self.members))
  }

  package func register(with more: [(String, JSONValue)] = []) async throws(RegistryFailure) -> JSONValue {
    try await self.registry.call("POST", ["subjects", self.subject, "versions"], query: self.query, body: .object(self.members + more))
  }

  /// Found here, because another registry does not know what Apus can enforce.
  package func warnings() async -> [String] {
    do { return try await self.registry.ask(self.registry.source(.object(self.members), subject: self.subject).summary).warnings } catch {
      return ["Apus cannot encode or decode with this schema: \(error)"]
    }
  }

  /// Confluent's API wraps each reason as `{errorType:'RULE', description:'...'}`.
  private static func readable(_ reason: String) -> String {
    guard reason.hasPrefix("{errorType:'") else { return reason }
    return String(reason.dropFirst(12).dropLast(2)).replacing("', description:'", with: ": ", maxReplacements: 1)
  }
}
