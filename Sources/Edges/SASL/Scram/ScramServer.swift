import AccessControl

/// The server's side of SCRAM (RFC 5802). With the extension `tokenauth=true`, the user name is the ID of a delegation token.
struct ScramServer: Sendable {
  private let users: UserDirectory
  private let tokens: TokenDirectory?
  private let isTokenLogin: Bool
  private let user: String
  private let header: String
  private let clientFirst: String
  private let clientNonce: String
  private let nonce: String
  private let parameters: SaltedPasswordCache.Key

  /// Reads the client's first message.
  init(
    _ mechanism: ScramMechanism, message: String, users: UserDirectory, tokens: TokenDirectory? = nil, nonce: String = Scram.randomNonce()
  ) throws(SASLError) {
    let header = GS2Header(message)
    let fields = Text.split(header?.rest ?? "", at: ",")
    guard let header, fields.count >= 2, let user = Text.after("n=", in: fields[0]).flatMap(GS2Header.decode(name:)), !user.isEmpty,
      let clientNonce = Text.after("r=", in: fields[1]), Text.isVisibleASCII(clientNonce)
    else { throw SASLError("malformed SCRAM client-first message") }
    let isTokenLogin = fields.contains { $0.lowercased() == "tokenauth=true" }
    if isTokenLogin, tokens == nil { throw SASLError("delegation tokens are disabled: this node has no delegation.token.secret.key") }
    try GS2Header.check(authorizationID: header.authorizationID, user: user)
    let credential = isTokenLogin ? nil : users.account(user, mechanism).credential
    (self.tokens, self.isTokenLogin) = (tokens, isTokenLogin)
    (self.users, self.user, self.header, self.clientFirst) = (users, user, header.text, header.rest)
    (self.clientNonce, self.nonce) = (clientNonce, clientNonce + nonce)
    self.parameters = SaltedPasswordCache.Key(
      mechanism: mechanism, salt: credential?.salt ?? DelegationTokenKey.salt(ofToken: user),
      iterations: credential?.iterations ?? DelegationTokenKey.iterations)
  }

  var challenge: String { "r=\(self.nonce),s=\(Text.base64(self.parameters.salt.revealedBytes)),i=\(self.parameters.iterations)" }

  /// Reads the client's final message.
  func finish(_ message: String) -> ServerStep {
    let fields = Text.split(message, at: ",")
    guard fields.count >= 3, fields[0] == "c=" + Text.base64(Array(self.header.utf8)),
      let proof = Text.after("p=", in: fields[fields.count - 1]).flatMap(Text.bytes(base64:))
    else { return .failed(SASLError("malformed SCRAM client-final message")) }
    // librdkafka before 2.6.1 repeats its own nonce in front.
    guard Text.isVisibleASCII(fields[1]), fields[1] == "r=\(self.nonce)" || fields[1] == "r=\(self.clientNonce)\(self.nonce)" else {
      return .failed(SASLError("wrong SCRAM nonce from user \(Text.quoted(self.user))"))
    }
    let transcript = ([self.clientFirst, self.challenge] + fields.dropLast()).joined(separator: ",")
    if self.isTokenLogin, let tokens = self.tokens {
      return tokens.verify(self.user, self.parameters.mechanism) { self.signature(proof, $0, transcript) }
    }
    // Looked up again: the user may have been deleted since the first message.
    let account = self.users.account(self.user, self.parameters.mechanism)
    if let step = self.verify(proof, account.credential, transcript), account.exists { return step }
    guard let node = self.users.nodePassword(for: self.user) else {
      // With the challenge's salt, no password could have matched.
      if account.exists, !account.credential.salt.matches(self.parameters.salt) {
        return .failed(SASLError("the credential of user \(Text.quoted(self.user)) changed during the login", isRetriable: true))
      }
      if !account.exists, self.tokens?.contains(self.user) == true {
        return .failed(SASLError("\(Text.quoted(self.user)) is a delegation token, but the client did not set tokenauth=true"))
      }
      return .failed(self.users.rejection(of: self.user, exists: account.exists))
    }
    let verifyNode: @Sendable () -> ServerStep = {
      let key = self.parameters
      let credential = (try? node.derive(key)).map {
        Scram.credential(key.mechanism, saltedPassword: $0, salt: key.salt, iterations: key.iterations)
      }
      return credential.flatMap { self.verify(proof, $0, transcript) } ?? .failed(self.users.rejection(of: self.user, exists: true))
    }
    return node.cached(self.parameters) == nil ? .work(self.users.nodeQueue, verifyNode) : verifyNode()
  }

  private func verify(_ proof: [UInt8], _ credential: ScramCredential, _ transcript: String) -> ServerStep? {
    self.signature(proof, credential, transcript).map { .verified(user: self.user, response: $0) }
  }

  /// The server's final message. Nil if the proof is wrong.
  private func signature(_ proof: [UInt8], _ credential: ScramCredential, _ transcript: String) -> String? {
    let mechanism = self.parameters.mechanism
    guard Scram.isValid(mechanism, proof: proof, credential: credential, transcript: transcript) else { return nil }
    return "v=" + Text.base64(Scram.hmac(mechanism, key: credential.serverKey, transcript))
  }
}
