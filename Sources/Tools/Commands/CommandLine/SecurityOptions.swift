import ArgumentParser

/// The TLS and SASL flags of every command that connects.
struct SecurityOptions: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("A Java or librdkafka client properties file.", valueName: "file")) var commandConfig: String?
  @Flag(name: .long, help: "Use TLS. Implied by the other --tls options.") var tls: Bool = false
  @Option(name: .long, help: ArgumentHelp("The CAs to trust. Default: the system's.", valueName: "file")) var tlsCa: String?
  @Option(name: .long, help: ArgumentHelp("The client certificate, for mutual TLS.", valueName: "file")) var tlsCert: String?
  @Option(name: .long, help: ArgumentHelp("The client's private key or key store.", valueName: "file")) var tlsKey: String?
  @Option(name: .long, help: ArgumentHelp("Log in with SASL as this user.", valueName: "name")) var username: String?
  @Option(name: .long, help: ArgumentHelp("The user's password. Default: $APUS_PASSWORD, or a prompt.", valueName: "file"))
  var passwordFile: String?
  @Option(
    name: .long,
    help: ArgumentHelp("PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 (default), GSSAPI for Kerberos, or AWS_MSK_IAM.", valueName: "name"))
  var saslMechanism: String?
  @Option(name: .long, help: ArgumentHelp("Log in with OAUTHBEARER and this token.", valueName: "file")) var tokenFile: String?

  func validate() throws {
    if self.username != nil, self.tokenFile != nil { throw ValidationError("Specify --username or --token-file, not both.") }
    for (key, value) in self.settings where value.isEmpty { throw ValidationError("--\(key.rawValue) must not be empty.") }
  }

  var settings: SecuritySettings {
    let all: [SecurityKey: String?] = [
      .commandConfig: self.commandConfig, .tls: self.tls ? "true" : nil, .tlsCA: self.tlsCa, .tlsCert: self.tlsCert, .tlsKey: self.tlsKey,
      .username: self.username, .passwordFile: self.passwordFile, .mechanism: self.saslMechanism, .tokenFile: self.tokenFile,
    ]
    return all.compactMapValues { $0 }
  }
}

/// The settings from one source: the flags, the environment or a context.
typealias SecuritySettings = [SecurityKey: String]

/// The raw value is the name of the flag, and of the key in the contexts file. Passwords have no flag.
enum SecurityKey: String, CaseIterable {
  case commandConfig = "command-config"
  case tls
  case tlsCA = "tls-ca"
  case tlsCert = "tls-cert"
  case tlsKey = "tls-key"
  case tlsKeyPassword = "tls-key-password"
  case mechanism = "sasl-mechanism"
  case username
  case password
  case passwordFile = "password-file"
  case tokenFile = "token-file"
  /// Its URL can hold a login.
  case schemaRegistry = "schema-registry"

  var variable: String { "APUS_" + String(self.rawValue.uppercased().map { $0 == "-" ? "_" : $0 }) }
  var isSecret: Bool { self == .password || self == .tlsKeyPassword }
  var isPath: Bool { [.commandConfig, .tlsCA, .tlsCert, .tlsKey, .passwordFile, .tokenFile].contains(self) }

  /// An empty variable counts as unset.
  static func settings(in environment: [String: String]) -> SecuritySettings {
    var settings: SecuritySettings = [:]
    for key in Self.allCases where environment[key.variable] != "" { settings[key] = environment[key.variable] }
    return settings
  }
}
