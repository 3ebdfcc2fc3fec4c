import AccessControl

/// The start of the first SCRAM or OAUTHBEARER message (RFC 5801): `n,[a=name],`.
struct GS2Header {
  let text: String
  let authorizationID: String
  /// The message after the header.
  let rest: String

  init?(_ message: String) {
    let parts = Text.split(message, at: ",", maxSplits: 2)
    // "y" means that the client could use channel binding, but the server did not offer it.
    guard parts.count == 3, parts[0] == "n" || parts[0] == "y",
      let name = parts[1].isEmpty ? "" : Text.after("a=", in: parts[1]).flatMap(Self.decode(name:))
    else { return nil }
    (self.text, self.authorizationID, self.rest) = ("\(parts[0]),\(parts[1]),", name, parts[2])
  }

  /// A user cannot act as another.
  static func check(authorizationID: String, user: String) throws(SASLError) {
    if authorizationID.isEmpty || ExactName(authorizationID) == ExactName(user) { return }
    throw SASLError("user \(Text.quoted(user)) requested the authorization id \(Text.quoted(authorizationID))")
  }

  static func encode(name: String) -> String { name.unicodeScalars.map { $0 == "=" ? "=3D" : $0 == "," ? "=2C" : String($0) }.joined() }

  static func decode(name: String) -> String? {
    let parts = Text.split(name, at: "=")
    var decoded = parts[0]
    for part in parts.dropFirst() {
      guard let text = Text.after("2C", in: part).map({ "," + $0 }) ?? Text.after("3D", in: part).map({ "=" + $0 }) else { return nil }
      decoded += text
    }
    return decoded
  }
}
