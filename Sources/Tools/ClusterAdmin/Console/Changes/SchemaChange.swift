import Console
import JSON
import SchemaRegistry
import Schemas

/// Registers a schema from the console. The preview is the subject's compatibility check.
struct SchemaChange {
  private let change: ConsoleChange
  private let registry: RegistryClient
  private let subject: String

  init(_ change: ConsoleChange) throws(ConsoleRefusal) {
    guard let registry = change.registry else { throw ConsoleRefusal(404, "this console has no schema registry") }
    if registry.isShared { throw ConsoleRefusal(403, "all users share this console's login to the registry; use `apus schema register`") }
    (self.change, self.registry, self.subject) = (change, registry, try change.arguments.text("subject"))
  }

  private func draft() async throws -> SchemaDraft {
    let arguments: ConsoleArguments = self.change.arguments
    guard let format = SchemaFormat(rawValue: try arguments.text("schemaType")) else {
      throw ConsoleRefusal(400, "'schemaType' must be AVRO, JSON or PROTOBUF")
    }
    let lines: [Substring] = try arguments.optionalText("references")?.split { $0.isNewline } ?? []
    let references: [(String, String)] = try lines.filter { !$0.allSatisfy(\.isWhitespace) }.map { line in
      let parts: [String] = line.split(separator: "=", maxSplits: 1).map { $0.split(separator: " ").joined(separator: " ") }
      guard parts.count == 2 else { throw ConsoleRefusal(400, "write each reference as NAME=SUBJECT or NAME=SUBJECT:VERSION") }
      return (parts[0], parts[1])
    }
    let text: String = try arguments.optionalText("schema", byteCountMax: SchemaLimits.textBytesMax) ?? ""
    return try await SchemaDraft(text, format: format, references: references, for: self.subject, self.registry)
  }

  func register() async throws -> ConsoleChange.Effect {
    let draft: SchemaDraft = try await self.draft()
    guard self.change.isPreview else {
      _ = try await draft.register()
      return ConsoleChange.Effect()
    }
    if let number = await draft.lookUp()?["version"] {
      return ConsoleChange.Effect(sentences: [
        "Subject \(self.subject) already has this schema, as version \(number.text). Nothing changes."
      ])
    }
    if let reasons = try await draft.check().reasons {
      throw ConsoleRefusal(409, "subject \(self.subject) would reject the schema. " + reasons.prefix(10).joined(separator: "; "))
    }
    return try await ConsoleChange.Effect(sentences: [self.verdict()] + draft.warnings())
  }

  private func verdict() async throws(RegistryFailure) -> String {
    do { _ = try await self.registry.version(nil, of: self.subject) } catch {
      guard error.status == 404 else { throw error }
      return "Creates the subject \(self.subject). The schema is valid, and there is no version to compare it with."
    }
    let config: JSONValue = try await self.registry.call("GET", ["config", self.subject], query: "defaultToGlobal=true")
    let level: String = config["compatibilityLevel"]?.stringValue ?? "NONE"
    let result: String = level == "NONE" ? "Its level is NONE, so compatibility was not checked." : "The schema is \(level) compatible."
    return "Adds a version to the subject \(self.subject). \(result)"
  }
}
