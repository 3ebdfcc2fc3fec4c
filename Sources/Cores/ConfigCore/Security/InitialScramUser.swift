import AccessControl
import Base

/// A SCRAM user from the configuration, in the syntax of `kafka-storage format --add-scram`.
public struct InitialScramUser: Sendable, Hashable {
  static let key: String = Keys.sasl.scramInitialUsers.name
  static let fileKey: String = Keys.sasl.scramInitialUsersFile.name

  public var name: String
  public var mechanism: ScramMechanism
  public var iterations: Int32
  /// Nil if `salt` and `saltedPassword` are set.
  public var password: Secret?
  public var salt: Secret?
  public var saltedPassword: Secret?

  /// Errors give the number of the entry and never its text, which contains a password.
  static func parse(_ settings: StaticConfig) throws(ConfigError) -> [InitialScramUser] {
    var users: [InitialScramUser] = []
    for (key, text) in [(Self.key, settings[Self.key]), (Self.fileKey, settings.initialUsersFile?.revealedText)] {
      var parser = ScramUserParser(key: key, rest: Array((text ?? "").utf8)[...])
      while let user = try parser.next() {
        if users.contains(where: { ExactName($0.name) == ExactName(user.name) && $0.mechanism == user.mechanism }) {
          throw parser.error("the user already has a \(user.mechanism.name) credential")
        }
        users.append(user)
      }
    }
    return users
  }
}

private struct ScramUserParser {
  let key: String
  var rest: ArraySlice<UInt8>
  var entry: Int = 0

  func error(_ reason: String) -> ConfigError { ConfigError(self.key, "Invalid entry \(self.entry) of \(self.key): \(reason)") }

  mutating func next() throws(ConfigError) -> InitialScramUser? {
    while true {
      if self.skip("#") { _ = self.read(until: "\r\n") } else if !self.skip(";,'") { break }
    }
    if self.rest.isEmpty { return nil }
    self.entry += 1
    let mechanism = SASLMechanism(rawValue: trimmed(self.read(until: "=")).uppercased())?.scram
    guard let mechanism, self.skip("="), self.skip("[") else {
      throw self.error("expected SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512")
    }
    let fields = try self.fields()
    guard let name = fields["name"] else { throw self.error("name is missing") }
    guard let iterations = Int32(fields["iterations"] ?? "4096"), ScramMechanism.iterationRange.contains(iterations) else {
      throw self.error("iterations must be from 4096 to 16384")
    }
    let user = InitialScramUser(
      name: name, mechanism: mechanism, iterations: iterations, password: fields["password"].map { Secret($0) },
      salt: try self.base64("salt", fields), saltedPassword: try self.base64("saltedpassword", fields))
    guard user.saltedPassword == nil ? user.password != nil : user.password == nil && user.salt != nil else {
      throw self.error("give either password, or salt and saltedpassword")
    }
    if let salted = user.saltedPassword, salted.revealedBytes.count != (mechanism == .sha256 ? 32 : 64) {
      throw self.error("saltedpassword has the wrong length for \(mechanism.name)")
    }
    return user
  }

  private mutating func fields() throws(ConfigError) -> [String: String] {
    var fields: [String: String] = [:]
    repeat {
      let name = trimmed(self.read(until: "=]")).lowercased()
      guard ["name", "password", "salt", "saltedpassword", "iterations"].contains(name), self.skip("=") else {
        throw self.error("expected name, password, salt, saltedpassword or iterations; quote a value that contains a comma")
      }
      let isQuoted = self.skip("\"")
      let value = isQuoted ? self.read(until: "\"\r\n") : trimmed(self.read(until: ",]\r\n"))
      if isQuoted, !self.skip("\"") { throw self.error("a closing quote is missing") }
      if value.isEmpty { throw self.error("\(name) is empty") }
      if fields.updateValue(value, forKey: name) != nil { throw self.error("\(name) is given twice") }
    } while self.skip(",")
    guard self.skip("]") else { throw self.error("the closing bracket is missing") }
    return fields
  }

  /// Skips white space, then one of `characters` if it comes next.
  private mutating func skip(_ characters: String) -> Bool {
    self.rest = self.rest.drop { $0 <= 0x20 }
    guard let byte = self.rest.first, characters.utf8.contains(byte) else { return false }
    self.rest.removeFirst()
    return true
  }

  private mutating func read(until characters: String) -> String {
    let bytes = self.rest.prefix { !characters.utf8.contains($0) }
    self.rest.removeFirst(bytes.count)
    return String(decoding: bytes, as: UTF8.self)
  }

  /// Accepts only the standard alphabet, with any padding.
  private func base64(_ name: String, _ fields: [String: String]) throws(ConfigError) -> Secret? {
    guard var digits = fields[name].map({ Array($0.utf8) }) else { return nil }
    while digits.last == UInt8(ascii: "=") { digits.removeLast() }
    guard !digits.isEmpty, !digits.contains(where: { "-_".utf8.contains($0) }),
      let bytes: [UInt8] = Base64Text.decode(String(decoding: digits, as: UTF8.self))
    else { throw self.error("\(name) is not valid Base64") }
    return Secret(bytes: bytes)
  }
}
