import ArgumentParser
import CommandSupport
import JSON
import SchemaRegistry
import Schemas

/// A schema file for a subject.
struct SchemaSubmission: ParsableArguments {
  @Argument(help: "Such as orders-value.") var subject: String
  @Argument(help: "The schema, or - for stdin.") var file: String
  @Option(help: "avro, protobuf or json. Default: by the file's name and contents.") var type: String?

  @Option(
    parsing: .singleValue, help: ArgumentHelp("A type, import or $ref in another subject; may be repeated.", valueName: "name=subject[:n]"))
  var reference: [PairArgument] = []

  @Flag(help: "Treat schemas that differ only in order or spelling as the same.") var normalize: Bool = false

  func validate() throws {
    if let type, SchemaFormat(rawValue: type.uppercased()) == nil { throw ValidationError("--type must be avro, protobuf or json.") }
  }

  private func format(of text: String) throws -> SchemaFormat {
    if let format = self.type.flatMap({ SchemaFormat(rawValue: $0.uppercased()) }) { return format }
    let (name, json): (String, JSONValue?) = (self.file.lowercased(), try? JSONParser.parse(text))
    if name.hasSuffix(".avsc") || ["record", "enum", "fixed"].contains(json?["type"]?.stringValue) { return .avro }
    if name.hasSuffix(".proto") || json == nil && text.contains("message ") { return .protobuf }
    if json?["$schema"] != nil || json?["properties"] != nil || json?["type"] == "object" { return .json }
    if text.first(where: { !$0.isWhitespace }) == "{" {
      do { _ = try JSONParser.parse(text) } catch { throw CommandFailure("\(self.file) is not valid JSON: \(error)") }
    }
    throw ValidationError("Cannot tell the format of \(self.file). Specify --type.")
  }

  func draft(_ registry: RegistryClient) async throws -> SchemaDraft {
    let text: String = try TextFile.read(self.file)
    return try await SchemaDraft(
      text, format: self.format(of: text), references: self.reference.map { ($0.name, $0.value) }, normalizes: self.normalize,
      for: self.subject, registry)
  }
}

/// `apus schema check`
struct SchemaCheck: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "check", abstract: "Test whether a subject would accept a schema.",
    discussion: "Exit codes: 0 compatible; 1 request rejected or registry unreachable; 2 incompatible or invalid; 64 usage error.")

  @OptionGroup var submission: SchemaSubmission
  @OptionGroup var target: SchemaTarget

  func run() async throws {
    let (registry, subject): (RegistryClient, String) = (try self.target.registry(), self.submission.subject)
    let draft: SchemaDraft = try await self.submission.draft(registry)
    let (result, reasons): (JSONValue, [String]?) = try await draft.check()
    if let reasons {
      self.target.print(result, or: ["Subject \(subject) would reject the schema:"] + reasons.map { "  " + $0 })
      throw ExitCode(2)
    }
    for warning in await draft.warnings() { StandardError.line("Warning: \(warning)") }
    let isNew: Bool = (try? await registry.version(nil, of: subject)) == nil
    self.target.print(result, or: [isNew ? "The schema is valid. Subject \(subject) has no version to compare it with." : "Compatible."])
  }
}

/// `apus schema register`
struct SchemaRegister: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "register", abstract: "Add a schema to a subject, unless it is already there.",
    discussion: "Example: apus schema register orders-value order.avsc\n\n" + SchemaCommand.exitCodes)

  @OptionGroup var submission: SchemaSubmission
  @Option(help: "In IMPORT mode: the schema's ID.") var id: Int64?
  @Option(help: ArgumentHelp("In IMPORT mode: its version.", valueName: "n")) var schemaVersion: Int64?
  @OptionGroup var target: SchemaTarget

  func run() async throws {
    let draft: SchemaDraft = try await self.submission.draft(self.target.registry())
    var more: [(String, JSONValue)] = []
    for case (let name, let number?) in [("id", self.id), ("version", self.schemaVersion)] { more.append((name, .integer(number))) }
    let result: JSONValue = try await draft.register(with: more)
    for warning in await draft.warnings() { StandardError.line("Warning: \(warning)") }
    let version: String = result["version"].map { " as version \($0.text)," } ?? ""
    self.target.print(result, or: ["Subject \(self.submission.subject) has the schema\(version) with ID \(result["id"]?.text ?? "?")."])
  }
}
