import ArgumentParser
import Base
import ClusterAdmin
import CommandSupport
import JSON
import SchemaRegistry
import Schemas

/// `apus schema`
struct SchemaCommand: AsyncParsableCommand {
  static let exitCodes: String = "Exit codes: 0 success; 1 request rejected or registry unreachable; 64 usage error."
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "schema", abstract: "Manage the subjects of any Confluent-compatible schema registry.",
    discussion: "For a cluster at 127.0.0.1:9092, the default registry is http://127.0.0.1:8081.\n\n" + Self.exitCodes,
    subcommands: [SchemaList.self, SchemaShow.self, SchemaCheck.self, SchemaRegister.self, SchemaDelete.self, SchemaConfig.self])
}

/// The options that all schema commands have.
struct SchemaTarget: ParsableArguments {
  @Flag(help: "Print JSON.") var json: Bool = false
  @OptionGroup var options: RegistryOptions
  @OptionGroup var client: ClientOptions

  func registry() throws -> RegistryClient { try self.options.client(self.client) }

  /// A printed schema must still parse: JSON and Protobuf both read `\uXXXX` in a string, and neither in an indentation.
  private static func escaped(_ line: String) -> String {
    TerminalText.escapedAsJSON(line.replacing("\t", with: "  "))
  }

  func print(_ json: JSONValue, or lines: [String]) {
    var output: StandardOutput = StandardOutput()
    for line in self.json ? [json.text] : lines.map(Self.escaped) { output.line(line) }
  }
}

/// `apus schema list`
struct SchemaList: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List the subjects, or the versions of one.", discussion: SchemaCommand.exitCodes)

  @Argument(help: "The subject whose versions to list.") var subject: String?
  @Flag(help: "Include soft-deleted ones.") var deleted: Bool = false
  @OptionGroup var target: SchemaTarget

  func run() async throws {
    let path: [String] = ["subjects"] + (self.subject.map { [$0, "versions"] } ?? [])
    let found: JSONValue = try await self.target.registry().call("GET", path, query: "deleted=\(self.deleted)")
    self.target.print(found, or: found.elements.map { $0.stringValue ?? $0.text })
  }
}

/// `apus schema show`
struct SchemaShow: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "show", abstract: "Print a schema. Its version, ID and references go to stderr.", discussion: SchemaCommand.exitCodes)

  @Argument(help: "The subject.") var subject: String?
  @Argument(help: ArgumentHelp("Default: the latest.", valueName: "version")) var number: Int64?
  @Option(help: "A schema ID or GUID, instead of a subject.") var id: String?
  @Flag(help: "Show what changed since the previous version.") var diff: Bool = false
  @OptionGroup var target: SchemaTarget

  private var tag: SchemaTag? { self.id.flatMap { $0.count < 32 ? Int32($0).map(SchemaTag.id) : SchemaTag(guid: $0) } }

  func validate() throws {
    guard self.subject == nil ? self.tag != nil && !self.diff : self.id == nil else {
      throw ValidationError("Specify a subject, or only --id with a number or a GUID.")
    }
  }

  func run() async throws {
    if let tag {
      let document: JSONValue = try await self.target.registry().document(tag)
      return self.target.print(document, or: SubjectReport.lines(of: document))
    }
    let report: SubjectReport = try await SubjectReport(self.subject ?? "", version: self.number, against: nil, self.target.registry())
    if !self.target.json { for line in [report.summary] + report.references { StandardError.line(line) } }
    self.target.print(report.json, or: self.diff ? report.difference ?? report.text.map { "+" + $0 } : report.text)
  }
}

/// `apus schema delete`
struct SchemaDelete: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "delete", abstract: "Soft-delete a subject or one version. Its records can still be decoded.",
    discussion: SchemaCommand.exitCodes)

  @Argument(help: "The subject.") var subject: String
  @Argument(help: ArgumentHelp("Default: all.", valueName: "version")) var number: Int64?
  @Flag(help: "Remove what was soft-deleted. Nobody can decode its records afterwards.") var permanent: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var target: SchemaTarget

  func run() async throws {
    let what: String = (self.number.map { "version \($0) of " } ?? "") + "subject \(self.subject)"
    try self.confirmation.ask(self.permanent ? "Delete \(what) for good, so that its records cannot be decoded?" : "Soft-delete \(what)?")
    let path: [String] = ["subjects", self.subject] + (self.number.map { ["versions", "\($0)"] } ?? [])
    let result: JSONValue = try await self.target.registry().call("DELETE", path, query: "permanent=\(self.permanent)")
    self.target.print(result, or: ["\(self.permanent ? "Deleted" : "Soft-deleted") \(what)."])
  }
}

/// `apus schema config`
struct SchemaConfig: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "config", abstract: "Show or set the compatibility level and the mode.", discussion: SchemaCommand.exitCodes)

  @Argument(help: "Default: the whole registry.") var subject: String?
  @Option(help: ArgumentHelp("BACKWARD, FORWARD or FULL, each also with _TRANSITIVE, or NONE.", valueName: "level")) var compatibility:
    String?
  @Option(help: "READWRITE, READONLY or IMPORT.") var mode: String?
  @Flag(help: "Allow IMPORT although subjects exist.") var force: Bool = false
  @OptionGroup var target: SchemaTarget

  /// An unset shell variable must not change the whole registry.
  func validate() throws { if self.subject == "" { throw ValidationError("The subject is empty.") } }

  func run() async throws {
    let (registry, scope): (RegistryClient, [String]) = (try self.target.registry(), self.subject.map { [$0] } ?? [])
    var shown: [(String, JSONValue)] = []
    for (path, name, value) in [("config", "compatibility", self.compatibility), ("mode", "mode", self.mode)] {
      if let value {
        _ = try await registry.call(
          "PUT", [path] + scope, query: self.force ? "force=true" : "", body: .object([(name, .string(value.uppercased()))]))
      }
      let current: JSONValue = try await registry.call("GET", [path] + scope, query: "defaultToGlobal=true")
      shown.append((name, current[name] ?? current[name + "Level"] ?? .null))
    }
    if let subject, (try? await registry.version(nil, of: subject)) == nil { StandardError.line("Note: subject \(subject) has no schema.") }
    self.target.print(.object(shown), or: shown.map { "\($0)=\($1.stringValue ?? "")" })
  }
}
