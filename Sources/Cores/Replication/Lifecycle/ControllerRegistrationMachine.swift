import Base
import Model

/// Keeps a controller registered with the active one, itself included (KIP-919): registers until the metadata knows of this incarnation,
/// and again where another one has taken its id.
///
/// Whoever drives it sends what it says and tells the outcome by its number, exactly once.
public struct ControllerRegistrationMachine: Sendable, Equatable {
  public struct Settings: Sendable, Hashable {
    /// Between a request that failed and the next, doubled with each in a row. Kafka's.
    public var retryBackoff: Duration = .milliseconds(100)
    public var retryBackoffMax: Duration = .seconds(120)
    /// How long the metadata may take to tell of a registration that was answered as done.
    public var visibleWithin: Duration = .seconds(10)
    public init() {}
  }
  public enum Input: Sendable, Hashable {
    /// What the metadata says now.
    /// - isPossible: `metadata.version` has registrations of controllers.
    case metadataApplied(isPossible: Bool, isRegistered: Bool)
    /// There is another active controller.
    case controllerChanged
    /// Nil: nobody answered, or nobody who decides.
    case registrationEnded(UInt64, ErrorCode?)
    case timerFired
    case stopped
  }
  public enum Effect: Sendable, Hashable {
    case register(UInt64)
    case event(ControllerRegistrationEvent)
  }

  public let settings: Settings
  public private(set) var isRegistered = false
  private var isPossible = false
  private var isStopped = false
  private var lastNumber: UInt64 = 0
  private var request: UInt64?
  private var dueAt = Instant.origin
  /// Failures in a row, and registrations that did not last.
  private var failures = 0
  private var registeredAt: Instant?
  private var toldError: ErrorCode?

  public init(_ settings: Settings = Settings()) { self.settings = settings }

  private var wantsToRegister: Bool { self.isPossible && !self.isRegistered && !self.isStopped && self.request == nil }

  /// When `timerFired` is due; nil: not at all.
  public var nextDeadline: Instant? { self.wantsToRegister ? self.dueAt : nil }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    switch input {
    case .metadataApplied(let isPossible, let isRegistered):
      self.isPossible = isPossible
      if isRegistered != self.isRegistered { self.noteRegistration(isRegistered, now, into: &effects) }
    case .controllerChanged:
      // It has not refused anything yet.
      if self.toldError == nil, self.registeredAt == nil { self.dueAt = min(self.dueAt, now) }
    case .registrationEnded(let number, let error):
      guard number == self.request else { break }
      self.request = nil
      if error == ErrorCode.none { self.dueAt = now + self.settings.visibleWithin } else { self.fail(error, now, into: &effects) }
    case .timerFired: break
    case .stopped: self.isStopped = true
    }
    if self.wantsToRegister, self.dueAt <= now {
      self.lastNumber += 1
      self.request = self.lastNumber
      effects.append(.register(self.lastNumber))
    }
  }

  private mutating func noteRegistration(_ isRegistered: Bool, _ now: Instant, into effects: inout [Effect]) {
    self.isRegistered = isRegistered
    if isRegistered {
      self.registeredAt = now
      self.toldError = nil
      return effects.append(.event(.registered))
    }
    // Two processes of one id take it from each other again and again: that must not fill the log.
    if let since = self.registeredAt, now - since >= self.settings.retryBackoffMax { self.failures = 0 }
    effects.append(.event(.replaced))
    self.backOff(now)
  }

  private mutating func fail(_ error: ErrorCode?, _ now: Instant, into effects: inout [Effect]) {
    self.backOff(now)
    guard let error, error != .notController, error != self.toldError else { return }
    self.toldError = error
    effects.append(.event(.refused(error)))
  }

  private mutating func backOff(_ now: Instant) {
    let backoff: ExponentialBackoff = .init(from: self.settings.retryBackoff, upTo: self.settings.retryBackoffMax, doublingsMax: 16)
    self.dueAt = now + backoff.delay(step: self.failures)
    self.failures += 1
  }
}

/// What people should hear of a controller's registration.
public enum ControllerRegistrationEvent: Sendable, Hashable {
  /// The metadata knows of it.
  case registered
  case refused(ErrorCode)
  /// Another process has registered under this controller's id.
  case replaced
}
