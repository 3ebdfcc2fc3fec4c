import AccessControl

/// The server's side of PLAIN (RFC 4616).
struct PlainServer: Sendable {
  private let staticUsers: [ExactName: Secret]
  private let users: UserDirectory
  /// The stored credentials that a password is checked against.
  private let mechanisms: [ScramMechanism]
  private let queue: WorkQueue = WorkQueue()

  init(settings: SASLServerSettings, users: UserDirectory) {
    (self.staticUsers, self.users) = (settings.plainUsers, users)
    // A listener that lists its users must not admit anyone whom Kafka would keep out with the same settings.
    self.mechanisms = settings.plainUsers.isEmpty ? ScramMechanism.allCases : settings.mechanisms.compactMap { $0.scram }
  }

  func evaluate(_ message: String) throws(SASLError) -> ServerStep {
    let parts = Text.split(message, at: "\0", maxSplits: 3)
    guard parts.count == 3 else { throw SASLError("malformed PLAIN message") }
    let (user, password) = (parts[1], Secret(parts[2]))
    guard !user.isEmpty, !password.isEmpty else { throw SASLError("empty user name or password") }
    try GS2Header.check(authorizationID: parts[0], user: user)
    let listed = self.staticUsers[ExactName(user)]
    if password.matches(listed ?? self.users.nodePassword(for: user)?.password ?? Secret("")) { return .verified(user: user) }
    if self.mechanisms.isEmpty { throw self.users.rejection(of: user, exists: listed != nil, needsMetadata: false) }
    return .work(self.queue) { self.checkStored(user: user, password: password, isListed: listed != nil) }
  }

  /// A failure hashes once for each mechanism, whether or not the user exists.
  private func checkStored(user: String, password: Secret, isListed: Bool) -> ServerStep {
    let accounts = self.mechanisms.map { ($0, self.users.account(user, $0)) }
    let stored = accounts.filter { $0.1.exists }
    for (mechanism, (credential, exists)) in stored + accounts.filter({ !$0.1.exists }) {
      let (salt, iterations) = (credential.salt, credential.iterations)
      guard let salted = try? Scram.saltedPassword(mechanism, password: password, salt: salt, iterations: iterations) else { continue }
      let derived = Scram.credential(mechanism, saltedPassword: salted, salt: salt, iterations: iterations)
      if derived.storedKey.matches(credential.storedKey), exists, !isListed { return .verified(user: user) }
    }
    return .failed(self.users.rejection(of: user, exists: isListed || !stored.isEmpty))
  }
}
