import AccessControl

/// One identity, shared by all connections that log in with it. It caches salted passwords, access tokens and Kerberos tickets.
public final class SASLClient: Sendable {
  public let settings: SASLClientSettings
  let start: @Sendable (_ host: String) -> ClientStep

  /// - Parameters:
  ///   - peers: hosts for which Kerberos tickets are fetched before they are needed.
  ///   - warn: receives failures to renew tickets.
  public init(settings: SASLClientSettings, peers: [String] = [], warn: @escaping @Sendable (String) -> Void = { _ in }) {
    self.settings = settings
    let queue = WorkQueue()
    let oauth = OAuthClient(extensions: settings.extensions)
    if let needed = settings.missingCredentials {
      self.start = { _ in .failed(SASLError("a \(settings.mechanism.rawValue) login requires \(needed)")) }
      return
    }
    switch settings.credentials {
    case .password(let user, let password):
      let passwords = SaltedPasswordCache(password: password)
      self.start = { _ in
        guard let scram = settings.mechanism.scram else { return .send("\0\(user)\0\(password.revealedText)") { _ in .done } }
        let isToken = settings.isDelegationToken
        return ScramClient(mechanism: scram, user: user, passwords: passwords, queue: queue, isDelegationToken: isToken).start()
      }
    case .kerberos(let kerberos): self.start = KerberosClient(settings: kerberos, peers: peers, warn: warn).start
    case .token(let token): self.start = { _ in oauth.send(token) }
    case .tokenFile(let path):
      self.start = { _ in
        .work(queue) {
          do throws(SASLError) { return oauth.send(Secret(try TextFile.read(path))) } catch { return .failed(error) }
        }
      }
    case .signedToken(let signer):
      self.start = { host in
        .work(queue) {
          do throws(SASLError) { return oauth.send(try signer.sign(host).get()) } catch { return .failed(error) }
        }
      }
    case .clientCredentials(let grant):
      let tokens = AccessTokenCache(queue: queue, request: grant.requestToken)
      self.start = { _ in
        if let token = tokens.cached() { return oauth.send(token) { tokens.discard(token) } }
        return .work(queue) {
          switch tokens.refresh() {
          case .success(let token): oauth.send(token) { tokens.discard(token) }
          case .failure(let error): .failed(error)
          }
        }
      }
    }
  }
}
