import AccessControl
import Base
import Console
import NIOCore
import SASL

/// A console user's SASL login. It runs in memory against a listener's SASL server, so it also works while the cluster is down.
struct ConsoleLogin: Sendable {
  struct Failure: Error {
    var isTemporary: Bool
    /// For the log only: it may reveal whether the user exists.
    var reason: String
    var delay: Duration = .zero
    var claimedUser: String?

    var refusal: ConsoleRefusal {
      self.isTemporary
        ? ConsoleRefusal(503, "credentials cannot be checked now; retry later") : ConsoleRefusal(401, "login failed: invalid credentials")
    }
  }

  let server: SASLServer
  let client: SASLClient

  /// Tries each enabled mechanism that fits the credential, the strongest first.
  static func attempt(_ credential: ConsoleCredential, on server: SASLServer) async throws(Failure) -> (ConsoleLogin, Principal) {
    let (mechanisms, credentials): ([SASLMechanism], SASLClientSettings.Credentials) =
      switch credential {
      case .password(let user, let password): ([.scramSHA512, .scramSHA256, .plain], .password(user: user, password: password))
      case .token(let token): ([.oauthBearer], .token(token))
      }
    var failure = Failure(isTemporary: false, reason: "no enabled SASL mechanism accepts this kind of credential")
    for mechanism in mechanisms where server.settings.mechanisms.contains(mechanism) {
      let login = ConsoleLogin(
        server: server, client: SASLClient(settings: SASLClientSettings(mechanism: mechanism, credentials: credentials)))
      do throws(Failure) { return (login, try await login.run()) } catch {
        if !failure.isTemporary, failure.claimedUser == nil || error.claimedUser != nil || error.isTemporary { failure = error }
      }
    }
    // An unstructured task, so that a client cannot skip the delay by disconnecting.
    await Task { [delay = failure.delay] in try? await Task.sleep(for: delay) }.value
    throw failure
  }

  func run() async throws(Failure) -> Principal {
    let (login, authenticator) = (SASLLogin(client: self.client, clientID: "apus-console"), SASLAuthenticator(server: self.server))
    // The authenticator needs the time only for re-authentication, which never happens here.
    let now = Instant(nanoseconds: 0)
    var step = login.start()
    while true {
      switch step {
      case .work(let work):
        await Self.finish(work)
        step = login.resume()
      case .send(let request):
        var action = authenticator.handle(Self.withoutLength(request), now: now)
        while case .work(let work) = action {
          await Self.finish(work)
          action = authenticator.resume(now: now)
        }
        switch action {
        case .authenticated(_, let principal, _): return principal
        case .respond(let response): step = login.receive(Self.withoutLength(response))
        case .fail(let failure):
          throw Failure(
            isTemporary: failure.kind == .unavailable, reason: failure.reason, delay: failure.delay, claimedUser: failure.claimedUser)
        case .serve, .work: throw Failure(isTemporary: false, reason: "unexpected SASL request")
        }
      case .failed(let error): throw Failure(isTemporary: error.isRetriable, reason: error.description)
      case .done: throw Failure(isTemporary: false, reason: "the SASL exchange ended without a principal")
      }
    }
  }

  private static func finish(_ work: SASLWork) async {
    await withCheckedContinuation { continuation in work.start { continuation.resume() } }
  }

  private static func withoutLength(_ frame: ByteBuffer) -> ByteBuffer { ByteBuffer(frame.readableBytesView.dropFirst(4)) }
}
