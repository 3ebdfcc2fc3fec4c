import AccessControl
import ArgumentParser
import ClusterAdmin
import CommandSupport
import FoundationEssentials
import JSON
import KafkaClient

/// `apus user`
struct UserCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "user", abstract: "Create, list and delete SCRAM users, and change their passwords.",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable, with the reason on stderr; 64 usage error.",
    subcommands: [UserCreate.self, UserAlter.self, UserList.self, UserDelete.self])
}

/// The credentials that a command changes.
struct UserOptions: ParsableArguments {
  @Argument(help: "The user name, without the User: prefix.") var name: String
  @Option(name: .long, help: ArgumentHelp("SCRAM-SHA-256 or SCRAM-SHA-512; may be repeated.", valueName: "name"))
  var mechanism: [String] = []
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  var label: String { "user \(TerminalText.escaped(self.name))" }
  /// Both, if none is given.
  var mechanisms: [ScramMechanism] {
    ScramMechanism.allCases.filter { known in self.mechanism.isEmpty || self.mechanism.contains { $0.uppercased() == known.name } }
  }

  func validate() throws {
    try NameCheck.validate([self.name])
    if self.mechanism.contains(where: { AccessControl.SASLMechanism(rawValue: $0.uppercased())?.scram == nil }) {
      throw ValidationError("--mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512.")
    }
  }

  func account(_ admin: KafkaAdmin) -> UserAccount {
    UserAccount(self.name, mechanisms: self.mechanism.isEmpty ? nil : self.mechanisms, admin)
  }

  func report(_ outcome: String, _ mechanisms: [ScramMechanism]) {
    guard self.json else { return }
    let names = JSONValue.array(mechanisms.map { .string($0.name) })
    Listing.print(.object([("name", .string(self.name)), ("outcome", .string(outcome)), ("mechanisms", names)]))
  }
}

struct NewPasswordOptions: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("The new password; - is stdin. Default: $APUS_NEW_PASSWORD, or a prompt.", valueName: "file"))
  var newPasswordFile: String?
  @Option(name: .long, help: ArgumentHelp("SCRAM iterations, 4096 to 16384. Default: unchanged, or 4096.", valueName: "count"))
  var iterations: Int32?

  func validate() throws {
    if let iterations, !ScramMechanism.iterationRange.contains(iterations) { throw ValidationError("--iterations must be 4096 to 16384.") }
  }

  func set(for user: UserOptions, isNew: Bool) async throws {
    try await TopicCommand.withAdmin(user.client) { admin in
      let (mechanisms, unchanged) = try await user.account(admin).setPassword(isNew: isNew, iterations: self.iterations) {
        try self.read(for: user)
      }
      for other in unchanged where !isNew { StandardError.line("Warning: the old \(other.name) password of \(user.label) still works") }
      user.report(isNew ? "created" : "altered", mechanisms)
    }
  }

  private func read(for user: UserOptions) throws(CommandFailure) -> Secret {
    if let newPasswordFile { return try SecretInput.read(file: newPasswordFile) }
    if let password = ProcessInfo.processInfo.environment["APUS_NEW_PASSWORD"], !password.isEmpty { return Secret(password) }
    guard let password = SecretInput.prompt("New password for \(user.label): ") else {
      throw CommandFailure("no new password: use --new-password-file, set APUS_NEW_PASSWORD, or run in a terminal")
    }
    guard SecretInput.prompt("Repeat the password: ") == password else { throw CommandFailure("the passwords do not match") }
    return password
  }
}

/// `apus user create`
struct UserCreate: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "create", abstract: "Create a user, by default for both SCRAM mechanisms.",
    discussion: "Exit codes: 0 success; 1 the user exists, or the request was rejected; 64 usage error.")

  @OptionGroup var password: NewPasswordOptions
  @OptionGroup var user: UserOptions

  func validate() throws {
    if self.user.name.hasPrefix("User:") { throw ValidationError("Specify the user name without the User: prefix.") }
  }

  func run() async throws { try await self.password.set(for: self.user, isNew: true) }
}

/// `apus user alter`
struct UserAlter: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "alter", abstract: "Change a user's password, by default for every mechanism that the user has.",
    discussion: "Exit codes: 0 success; 1 unknown user, or the request was rejected; 64 usage error.")

  @OptionGroup var password: NewPasswordOptions
  @OptionGroup var user: UserOptions

  func run() async throws { try await self.password.set(for: self.user, isNew: false) }
}

/// `apus user delete`
struct UserDelete: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "delete", abstract: "Delete a user's credentials, by default for both mechanisms.",
    discussion: """
      The user's ACLs and quotas remain. Open connections work until they have to re-authenticate.

      Exit codes: 0 success; 1 unknown user, or the request was rejected; 64 usage error.
      """)

  @OptionGroup var confirmation: Confirmation
  @OptionGroup var user: UserOptions

  func run() async throws {
    try self.confirmation.ask("Delete the credentials of user \(self.user.name)?")
    try await TopicCommand.withAdmin(self.user.client) { admin in
      self.user.report("deleted", try await self.user.account(admin).delete())
    }
  }
}

/// `apus user list`
struct UserList: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List SCRAM users, one row per credential.",
    discussion: "Exit codes: 0 success; 1 unknown user, or the request was rejected; 64 usage error.")

  @Argument(help: "User names. Default: all.") var names: [String] = []
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws { try NameCheck.validate(self.names) }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let found = try await admin.describeScramCredentials(users: self.names.isEmpty ? nil : self.names)
      if self.json {
        Listing.print(.array(found.map(UserAccount.json)))
      } else {
        Listing.print(["USER", "MECHANISM", "ITERATIONS"], found.map { [$0.user, $0.mechanism.name, "\($0.iterations)"] })
      }
      let missing = self.names.filter { name in !found.contains { ExactName($0.user) == ExactName(name) } }
      for name in missing { StandardError.line("Error: user \(TerminalText.escaped(name)) does not exist") }
      if !missing.isEmpty { throw ExitCode.failure }
    }
  }
}
