import ArgumentParser
import CommandSupport
import FoundationEssentials
import JSON

/// `apus security`
struct SecurityCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "security", abstract: "Set up TLS, SASL and ACLs for a new cluster.",
    discussion: "Exit codes: 0 success; 1 the files cannot be written; 64 usage error.", subcommands: [SecurityInit.self])
}

/// `apus security init`
struct SecurityInit: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "init", abstract: "Write a CA, node certificates, an admin user and the configuration of a secure cluster.",
    discussion: """
      Example: apus security init secure --node a.example.com --node b.example.com --node c.example.com

      Clients use SASL_SSL with SCRAM, and nodes use mutual TLS. Only the admin has access until you add ACLs.

      Each node is a broker and a controller. It listens for clients on its port, for controllers on the next, and for brokers on the one \
      after. The default port is 9092, plus 100 for each earlier node on the same host.

      Exit codes: 0 success; 1 the directory is not empty or cannot be written; 64 usage error.
      """)

  @Argument(help: "A new or empty directory for the files.") var directory: String
  @Option(name: .customLong("node"), help: ArgumentHelp("A node's address; repeat for each node.", valueName: "host[:port]"))
  var nodes: [String] = ["127.0.0.1"]
  @Option(
    name: .customLong("san"), help: ArgumentHelp("Another name or IP address for all certificates; may be repeated.", valueName: "host"))
  var alternativeNames: [String] = []
  @Option(name: .long, help: ArgumentHelp("The admin's user name.", valueName: "name")) var admin: String = "admin"
  @Option(name: .long, help: "Days until the node certificates expire. The CA lasts ten years longer.") var days: Int = 730
  @Option(name: .long, help: ArgumentHelp("The absolute path of the directory on the nodes, if you copy it there.", valueName: "dir"))
  var installDir: String?
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false

  func validate() throws {
    _ = try NodeEndpoints.parse(self.nodes)
    for name in self.alternativeNames { _ = try NodeEndpoints.host(name.hasPrefix("*.") ? String(name.dropFirst(2)) : name) }
    guard !self.directory.isEmpty else { throw ValidationError("The directory name is empty.") }
    guard (1...36_500).contains(self.days) else { throw ValidationError("--days must be between 1 and 36500.") }
    guard self.installDir?.hasPrefix("/") != false else { throw ValidationError("--install-dir must be an absolute path.") }
    guard !self.admin.isEmpty, self.admin != "ANONYMOUS",
      self.admin.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-@".contains($0)) })
    else { throw ValidationError("--admin must consist of letters, digits and ._-@, and cannot be ANONYMOUS.") }
  }

  func run() throws {
    func absolute(_ path: String) -> String {
      let full = path.hasPrefix("/") ? path : "\(FileManager.default.currentDirectoryPath)/\(path)"
      return "/" + full.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }
    let (directory, installed) = (absolute(self.directory), absolute(self.installDir ?? self.directory))
    let cluster = SecureClusterFiles(
      nodes: try NodeEndpoints.parse(self.nodes), alternativeNames: self.alternativeNames, admin: self.admin, days: self.days,
      installDirectory: installed)
    let files = try cluster.generate()
    try PrivateDirectory.write(files, to: directory)

    var output = StandardOutput()
    if self.json {
      let paths = JSONValue.array(files.map { .string($0.path) })
      let fields: [(String, JSONValue)] = [
        ("directory", .string(directory)), ("bootstrap", .string(cluster.bootstrap)), ("admin", .string(self.admin)), ("files", paths),
      ]
      return output.line(JSONValue.object(fields).text)
    }
    let starts = cluster.nodes.map { "  apus start --config \(installed)/node-\($0.id)/server.properties --data data-\($0.id)" }
    output.unescaped(
      """
      Wrote \(directory). The node certificates expire in \(self.days) days.

      Give each node only its own directory, and start it:
      \(starts.joined(separator: "\n"))

      Connect as \(self.admin), whose password is in admin.password:
        apus cluster status --command-config \(directory)/client.properties

      Keep ca.key off the nodes. It can issue certificates with full access.
      """)
  }
}
