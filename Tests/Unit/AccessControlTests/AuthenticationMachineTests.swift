import AccessControl
import Base
import Testing

/// Judges a connection's decisions from its history alone.
private struct AuthenticationChecker {
  static let policy: AuthenticationPolicy = AuthenticationPolicy(
    mechanisms: [.plain, .oauthBearer], failureDelay: .milliseconds(100), sessionLifetimesMax: [.plain: .seconds(3)])

  var violations: Set<String> = []
  var logins: [Principal] = []
  private var mechanisms: [SASLMechanism] = []
  private var validUntil: Instant = .origin
  private var isExchanging: Bool = false
  private var isClosed: Bool = false

  private mutating func require(_ condition: Bool, _ rule: String) { if !condition { self.violations.insert(rule) } }

  mutating func check(
    _ decision: AuthenticationMachine.Decision, _ request: AuthenticationMachine.Request, credential: Duration?, now: Instant
  ) {
    if case .close = decision {} else { self.require(!self.isClosed, "a failure is final") }
    let hasSession = !self.isClosed && !self.isExchanging && now < self.validUntil
    switch decision {
    case .serve:
      if case .apiVersions = request, self.mechanisms.isEmpty { return }
      self.require(hasSession, "only a valid session is served")
    case .beginExchange(let mechanism):
      self.mechanisms.append(mechanism)
      self.require(Self.policy.mechanisms.contains(mechanism) && mechanism == self.mechanisms[0], "one enabled mechanism")
      self.isExchanging = true
    case .evaluate: self.require(self.isExchanging, "tokens follow a handshake")
    case .illegalState: self.require(hasSession && request != .other, "only SASL requests are out of place in a session")
    case .accept(let principal, let lifetime, let isReauthentication):
      self.logins.append(principal)
      self.require(principal == self.logins[0] && isReauthentication == (self.logins.count > 1), "one principal")
      self.validUntil = min(
        credential.map { now + $0 } ?? .distantFuture, self.mechanisms.last == .plain ? now + .seconds(3) : .distantFuture)
      self.require(lifetime.map { now + $0 } ?? .distantFuture == self.validUntil, "the client learns the session's end")
      self.isExchanging = false
    case .close(let rejection, let delay):
      self.require(!hasSession || request != .other, "a valid session stays open")
      self.require(rejection != .invalidCredentials || delay == Self.policy.failureDelay, "a wrong guess is delayed")
      self.isClosed = true
    }
  }

  /// One connection that mostly follows the protocol.
  static func run(seed: UInt64, configure: (inout AuthenticationMachine) -> Void = { _ in }) -> AuthenticationChecker {
    var (random, checker, now) = (SeededGenerator(seed: seed), AuthenticationChecker(), Instant.origin)
    var machine = AuthenticationMachine(policy: self.policy)
    configure(&machine)
    let handshake = AuthenticationMachine.Request.handshake(self.policy.mechanisms[Int(seed % 2)], version: 1)
    let all: [AuthenticationMachine.Request] =
      [.other, .token, .apiVersions(isSupportedVersion: true), .apiVersions(isSupportedVersion: false), .handshake(nil, version: 1)]
      + SASLMechanism.allCases.map { .handshake($0, version: 0) }
    for _ in 0..<30 {
      now = now + .milliseconds(250 * Int.random(in: 0...4, using: &random))
      let usual = checker.isExchanging ? .token : checker.logins.isEmpty || random.next() % 3 == 0 ? handshake : .other
      let request = random.next() % 6 == 0 ? all.randomElement(using: &random)! : usual
      let decision = machine.receive(request, now: now)
      checker.check(decision, request, credential: nil, now: now)
      guard decision == .evaluate, random.next() % 3 != 0 else { continue }
      let credential: Duration? = [nil, .seconds(2), .seconds(9)].randomElement(using: &random)!
      let user = Principal(user: random.next() % 8 == 0 ? "bob" : "alice")
      let outcome =
        random.next() % 8 == 0 ? machine.reject(.invalidCredentials) : machine.verified(user, credentialLifetime: credential, now: now)
      checker.check(outcome, request, credential: credential, now: now)
    }
    return checker
  }
}

struct AuthenticationMachineTests {
  @Test func randomConnectionsKeepTheInvariants() {
    let runs = (0..<2_000).map { AuthenticationChecker.run(seed: $0) }
    #expect(runs.flatMap(\.violations) == [])
    #expect(runs.count { $0.logins.count > 1 } > 100, "too few runs re-authenticate")
  }

  #if APUS_MUTANTS
    @Test(arguments: AuthenticationMutant.allCases) func checkerFinds(mutant: AuthenticationMutant) {
      #expect((0..<2_000).contains { seed in !AuthenticationChecker.run(seed: seed) { $0.mutant = mutant }.violations.isEmpty })
    }
  #endif

  @Test(arguments: [(true, 1), (false, 4)]) func apiVersionsIsLimitedBeforeLogin(isSupported: Bool, served: Int) {
    var machine = AuthenticationMachine(policy: AuthenticationChecker.policy)
    let decisions = (0...served).map { _ in machine.receive(.apiVersions(isSupportedVersion: isSupported), now: .origin) }
    #expect(decisions == Array(repeating: .serve, count: served) + [.close(.unexpectedRequest, delay: .zero)])
  }

  @Test func reauthenticationNeedsAnExpiryAndIsLimitedToOneASecond() {
    func accepted(_ mechanism: SASLMechanism) -> [Int] {
      var machine = AuthenticationMachine(policy: AuthenticationChecker.policy)
      return [0, 1, 1_000, 1_001, 60_000].filter { time in
        let now = Instant.origin + .milliseconds(time)
        if machine.receive(.handshake(mechanism, version: 1), now: now) == .illegalState { return false }
        _ = machine.verified(Principal(user: "alice"), credentialLifetime: nil, now: now)
        return machine.isAuthenticated
      }
    }
    #expect(accepted(.plain) == [0, 1, 1_001, 60_000])
    #expect(accepted(.oauthBearer) == [0])
  }
}
