import CommandSupport
import ConfigCore

/// A `--command-config` file, written for the Java client or for librdkafka.
struct ClientProperties {
  private struct Files: ConfigFiles {
    func text(at path: String) throws(ConfigError) -> String {
      do { return try TextFile.read(path) } catch { throw ConfigError("config.providers", "\(error)") }
    }
  }

  private static let librdkafkaKeys: [String] = [
    "sasl.username", "sasl.password", "sasl.mechanisms", "sasl.oauthbearer.client.secret", "ssl.ca.location", "ssl.key.location",
  ]

  /// librdkafka's second names. The later line counts, whichever name it uses.
  private static let aliases: [String: String] = ["metadata.broker.list": "bootstrap.servers", "sasl.mechanisms": "sasl.mechanism"]

  /// Keys are in lower case. As in Java, the last value of a key counts.
  private(set) var values: [String: String] = [:]
  private(set) var usesTLS: Bool = false
  private(set) var usesSASL: Bool = false

  var bootstrap: String? { self.values["bootstrap.servers"].flatMap { $0.isEmpty ? nil : $0 } }

  init() {}

  init(file path: String, environment: [String: String], isForMirror: Bool = false) throws(CommandFailure) {
    let text = try TextFile.read(path)
    do { try self.init(text: text, environment: environment, isForMirror: isForMirror) } catch {
      throw CommandFailure("\(path): \(TerminalText.escaped("\(error)"))")
    }
  }

  init(text: String, environment: [String: String] = [:], isForMirror: Bool = false) throws {
    for property in try parseProperties(Self.javaSyntax(text)) {
      // The name of a config provider is case-sensitive.
      let key = property.key.hasPrefix("config.providers.") ? property.key : property.key.lowercased()
      self.values[key] = property.value
      if let name = Self.aliases[key] { self.values[name] = property.value }
    }
    var providers = try ConfigProviders(self.values, environment: environment.map { ($0, $1) }, files: Files())
    for (key, value) in self.values where !(isForMirror && MirrorSecrets.hasReference(value)) {
      self.values[key] = try providers.resolve(value)
    }
    guard let name = self.values["security.protocol"]?.uppercased() else {
      // Kafka's clients would silently connect without security.
      let prefixes = Self.librdkafkaKeys + ["sasl.jaas.config", "ssl.truststore.", "ssl.keystore.", "ssl.ca."]
      guard let key = self.values.keys.filter({ prefixes.contains(where: $0.hasPrefix) }).min() else { return }
      throw CommandFailure("\(key) is set, but security.protocol is not; set it to SSL, SASL_SSL or SASL_PLAINTEXT")
    }
    guard ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(name) else {
      throw CommandFailure("security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, without quotes or a trailing comment")
    }
    (self.usesTLS, self.usesSASL) = (name.hasSuffix("SSL"), name.hasPrefix("SASL"))
  }

  /// librdkafka's files have no escapes, so a backslash in a user name or password stands for itself.
  private static func javaSyntax(_ text: String) -> String {
    let lines = text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r" || $0 == "\r\n" }
    let keys = lines.map { $0.drop { $0.isWhitespace }.prefix { $0 != "=" && !$0.isWhitespace }.lowercased() }
    guard keys.contains(where: Self.librdkafkaKeys.contains) else { return text }
    return zip(keys, lines).map { key, line in
      let isLiteral = [".username", ".password", ".secret"].contains(where: key.hasSuffix)
      return isLiteral ? line.map { $0 == "\\" ? "\\\\" : String($0) }.joined() : String(line)
    }.joined(separator: "\n")
  }
}
