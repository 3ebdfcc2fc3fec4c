import AccessControl

/// The client's side of OAUTHBEARER (RFC 7628).
struct OAuthClient: Sendable {
  let extensions: [String: String]

  func send(_ token: Secret, onRejection: @escaping @Sendable () -> Void = {}) -> ClientStep {
    let token = Text.trimmed(token.revealedText)
    guard Text.isVisibleASCII(token) else { return .failed(SASLError("the OAuth token is empty, or is not one word of ASCII text")) }
    var message = "n,,\u{1}auth=Bearer \(token)\u{1}"
    for (name, value) in self.extensions {
      guard !name.isEmpty, name != "auth", name.allSatisfy({ $0.isASCII && $0.isLetter }), !value.utf8.contains(1) else {
        return .failed(SASLError("invalid SASL extension \(Text.quoted(name))"))
      }
      message += "\(name)=\(value)\u{1}"
    }
    return .send(message + "\u{1}") { error in
      if error.isEmpty { return .done }
      onRejection()
      // The server sends its error code after this acknowledgement.
      return .send("\u{1}") { _ in .failed(SASLError("the server rejected the OAuth token: \(Text.escaped(error))")) }
    }
  }
}
