import ArgumentParser
import Auditing
import ClusterAdmin
import CommandSupport
import JSON
import NIOCore

/// `apus audit`
package struct AuditCommand: AsyncParsableCommand {
  package static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "audit", abstract: "Show who changed what, from the audit logs of all nodes.",
    discussion: """
      To see who deleted a topic, run `apus audit --topic orders --operation delete`. The nodes need audit.log.enable=true, and you \
      need ALTER on the cluster.

      Exit codes: 0 success; 1 rejected or failed; 2 lines may be missing, and a warning says why; 64 usage error.
      """)

  @Option(name: .shortAndLong, help: "Only this topic. Give one at most.") var topic: [String] = []
  @Option(name: .long, help: "Only this group. Give one at most.") var group: [String] = []
  @Option(name: .long, help: "Only the resources of this name, such as bob or subject:orders-value. Give one at most.")
  var resource: [String] = []
  @Option(name: .long, help: "Only what this principal did, such as alice or User:alice.") var principal: String?
  @Option(name: .long, help: "Only requests from this IP address.") var address: String?
  @Option(name: .long, help: "Only operations whose name contains this text, such as delete.") var operation: String?
  @Option(name: .long, help: "Only this result.") var result: AuditResult?
  @Option(name: .long, help: "The kind of line; repeat it for several. Default: changes, rejected, offsets and those of --operation.")
  var kind: [AuditKind] = []
  @Option(
    name: .long, parsing: .unconditional, help: ArgumentHelp("The earliest time, such as -2h or 2026-03-01.", valueName: "time"),
    transform: TimeArgument.parse)
  var since: TimeArgument?
  @Option(name: .long, parsing: .unconditional, help: ArgumentHelp("The latest time.", valueName: "time"), transform: TimeArgument.parse)
  var until: TimeArgument?
  @Option(name: .long, help: "Show the newest lines, at most this many.") var limit: Int = 100
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var options: QuorumOptions

  package init() {}

  package func validate() throws {
    if !AuditQuery.limits.contains(self.limit) { throw ValidationError("--limit must be 1 to \(AuditQuery.limits.upperBound).") }
    if self.names.count > 1 { throw ValidationError("Specify only one of --topic, --group and --resource, and only once.") }
    if self.since?.milliseconds ?? 0 > self.until?.milliseconds ?? .max { throw ValidationError("--since is later than --until.") }
    if self.operation?.utf8.count ?? 0 > 100 { throw ValidationError("--operation is longer than the name of any operation.") }
    if let operation = self.operation, !AuditOperations.isKnown(operation) {
      throw ValidationError("--operation must be part of one of these names: \(AuditOperations.names.joined(separator: ", ")).")
    }
    if let address = self.address, address.lowercased() != "localhost", (try? SocketAddress(ipAddress: address, port: 0)) == nil {
      throw ValidationError("--address takes an IP address without a port, or localhost. The log has no host names.")
    }
  }

  private var names: [String] { self.topic + self.group + self.resource }

  private var query: AuditQuery {
    let type: String? = !self.topic.isEmpty ? "topic" : !self.group.isEmpty ? "group" : nil
    let principal: String? = self.principal.map { $0.lowercased().hasPrefix("user:") ? "User:\($0.dropFirst(5))" : "User:\($0)" }
    var query: AuditQuery = AuditQuery(members: [
      ("resource", self.names.first), ("resourceType", type), ("principal", principal), ("address", self.address?.lowercased()),
      ("result", self.result?.rawValue),
    ])
    query.kinds = self.kind.isEmpty ? query.kinds + AuditOperations.furtherKinds(for: self.operation ?? "") : self.kind
    (query.operation, query.limit) = (self.operation ?? "", self.limit)
    (query.since, query.until) = (AuditEvent.time(self.since?.milliseconds ?? 0), AuditEvent.time(self.until?.milliseconds ?? .max))
    return query
  }

  package func run() async throws {
    let survey: AuditSurvey = try await AuditSurvey(self.query, self.options.configuration())
    let (lines, hasMore): ([JSONValue], Bool) = AuditSearch.merge(survey.reports.map { $0.report }, limit: self.limit)
    if self.json {
      let starts: [(String, JSONValue)] = survey.reports.map { ("\($0.node)", $0.report["start"] ?? JSONValue.null) }
      let warnings: [JSONValue] = survey.gaps.map { .string($0) }
      Listing.print(
        .object([("lines", .array(lines)), ("hasMore", .bool(hasMore)), ("warnings", .array(warnings)), ("starts", .object(starts))]))
    } else if lines.isEmpty {
      let kinds: String = self.query.kinds.map { $0.rawValue }.joined(separator: ", ")
      let advice: String = self.names.isEmpty ? "" : " A name must match in full; patterns are not supported."
      StandardError.line("No matching lines of kind \(kinds); --kind selects others.\(advice)")
    } else {
      var table: ResultTable = ResultTable(["time", "node", "principal", "address", "via", "operation", "resource", "result", "details"])
      for line in lines { table.add(Self.row(line)) }
      table.print(json: false)
      if hasMore { StandardError.line("There are older lines: raise --limit, or set --until.") }
    }
    for (node, report) in survey.reports where !self.json && report.auditText("start") > self.query.since {
      StandardError.line("The audit log of node \(node) begins at \(report.auditText("start")). Earlier operations may be missing.")
    }
    for gap in survey.gaps { StandardError.line("Warning: \(gap)") }
    if !survey.gaps.isEmpty { throw ExitCode(2) }
  }

  private static func row(_ line: JSONValue) -> [JSONValue] {
    // Quotes keep a name with spaces from imitating the next columns.
    func cell(_ value: JSONValue?) -> JSONValue {
      if case .string(let text)? = value, text.contains(where: { $0.isWhitespace }) {
        .string(JSONValue.string(text).text)
      } else {
        value ?? .null
      }
    }
    var details: [String] = line["error"] == nil ? [] : [line.auditText("error")]
    if case .array(let all)? = line["details"] {
      for case .string(let detail) in all.prefix(6) { details.append(detail) }
      if all.count > 6 { details.append("more with --json") }
    }
    let resource: JSONValue = .string("\(line.auditText("resourceType")):\(line.auditText("resource"))")
    return ["time", "node", "principal", "address", "via", "operation"].map { cell(line[$0]) }
      + [cell(resource), cell(line["result"]), .string(details.joined(separator: ", "))]
  }
}

extension AuditKind: ExpressibleByArgument {}
extension AuditResult: ExpressibleByArgument {}
