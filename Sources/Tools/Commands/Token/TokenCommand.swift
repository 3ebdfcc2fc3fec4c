import AccessControl
import ArgumentParser
import CommandSupport
import JSON
import KafkaClient
import Model

/// `apus token`
struct TokenCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "token", abstract: "Create, renew, expire and list delegation tokens.",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable, with the reason on stderr; 64 usage error.",
    subcommands: [TokenCreate.self, TokenRenew.self, TokenExpire.self, TokenList.self])

  static func principal(_ text: String) throws -> Principal {
    try NameCheck.validate([text])
    guard let principal = Principal(parsing: text), principal.type == "User", principal.name.first?.isWhitespace == false else {
      throw ValidationError("\(text.debugDescription) is not a principal. Write User:NAME.")
    }
    return principal
  }

  static func validate(_ period: DurationArgument?, flag: String) throws {
    if let period, period.duration < .milliseconds(1) { throw ValidationError("\(flag) must be at least 1ms.") }
  }
}

/// `apus token create`
struct TokenCreate: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "create", abstract: "Create a token, and print its ID and its HMAC, which is its password.",
    discussion: "Exit codes: 0 success; 1 the request was rejected; 64 usage error.")

  @Option(name: .long, help: ArgumentHelp("Whom the token logs in as, such as User:alice. Default: you.", valueName: "principal"))
  var owner: String?
  @Option(name: .long, help: ArgumentHelp("Who else may renew and expire the token; may be repeated.", valueName: "principal"))
  var renewer: [String] = []
  @Option(name: .long, help: ArgumentHelp("The limit for renewals, such as 12h. Default: the cluster's.", valueName: "duration"))
  var maxLifetime: DurationArgument?
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    _ = (try self.owner.map(TokenCommand.principal), try self.renewer.map(TokenCommand.principal))
    try TokenCommand.validate(self.maxLifetime, flag: "--max-lifetime")
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let token = try await admin.createDelegationToken(
        owner: try self.owner.map(TokenCommand.principal), renewers: try self.renewer.map(TokenCommand.principal),
        maxLifetime: self.maxLifetime?.duration)
      if self.json { Listing.print(TokenReport.json(token, showsHMAC: true)) } else { TokenReport.printTable([token], showsHMAC: true) }
    }
  }
}

/// The token that a command changes. The cluster tells its HMAC to everyone who may change it, so the command needs no secret.
struct TokenOptions: ParsableArguments {
  @Argument(help: "The token ID.") var id: String
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    // The argument is not repeated: it may be an HMAC.
    if KafkaUUID(self.id) == nil { throw ValidationError("Specify the token ID, as `apus token list` shows it, not the HMAC.") }
  }

  /// `change` takes the HMAC and returns the new expiry timestamp.
  func run(outcome: String, _ change: (KafkaAdmin, Secret) async throws -> Int64) async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let expiry = try await change(admin, try await self.hmac(admin))
      guard self.json else { return Listing.print(["ID", "EXPIRES"], [[self.id, TimeArgument.text(milliseconds: expiry)]]) }
      Listing.print(.object([("id", .string(self.id)), ("outcome", .string(outcome)), ("expiryTimestamp", .integer(expiry))]))
    }
  }

  /// A broker may not have heard of a new token yet.
  private func hmac(_ admin: KafkaAdmin) async throws -> Secret {
    for pause in [0, 100, 400, 1_000, 1_500] {
      try await Task.sleep(for: .milliseconds(pause))
      if let token = try await admin.describeDelegationTokens().first(where: { $0.id == self.id }) { return token.hmac }
    }
    throw CommandFailure("token \(self.id) does not exist, or you are neither its owner nor a renewer")
  }
}

/// `apus token renew`
struct TokenRenew: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "renew", abstract: "Extend a token that has not expired, up to its maximum lifetime.",
    discussion: "Exit codes: 0 success; 1 unknown or expired token, or the request was rejected; 64 usage error.")

  @Option(name: .long, help: ArgumentHelp("How long from now. Default and limit: delegation.token.expiry.time.ms.", valueName: "duration"))
  var period: DurationArgument?
  @OptionGroup var token: TokenOptions

  func validate() throws { try TokenCommand.validate(self.period, flag: "--period") }

  func run() async throws {
    try await self.token.run(outcome: "renewed") { try await $0.renewDelegationToken(hmac: $1, for: self.period?.duration) }
  }
}

/// `apus token expire`
struct TokenExpire: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "expire", abstract: "Revoke a token, now or later.",
    discussion: """
      Open connections work until they have to re-authenticate.

      Exit codes: 0 success; 1 unknown token, or the request was rejected; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("Let the token expire after this time. Default: remove it now.", valueName: "duration"))
  var after: DurationArgument?
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var token: TokenOptions

  func validate() throws { try TokenCommand.validate(self.after, flag: "--after") }

  func run() async throws {
    try self.confirmation.ask("Expire token \(self.token.id)?")
    try await self.token.run(outcome: self.after == nil ? "removed" : "expiring") {
      try await $0.expireDelegationToken(hmac: $1, after: self.after?.duration)
    }
  }
}

/// `apus token list`
struct TokenList: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List the tokens that you may see, oldest first.",
    discussion: "Exit codes: 0 success; 1 the request was rejected; 64 usage error.")

  @Option(name: .long, help: ArgumentHelp("Only tokens that this principal owns, requested or may renew.", valueName: "principal"))
  var owner: [String] = []
  @Flag(name: .long, help: "Also print the HMACs, which are the tokens' passwords.") var showHmac: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws { _ = try self.owner.map(TokenCommand.principal) }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let tokens = try await admin.describeDelegationTokens(owners: self.owner.isEmpty ? nil : try self.owner.map(TokenCommand.principal))
      guard self.json else { return TokenReport.printTable(tokens, showsHMAC: self.showHmac) }
      Listing.print(.array(tokens.map { TokenReport.json($0, showsHMAC: self.showHmac) }))
    }
  }
}
