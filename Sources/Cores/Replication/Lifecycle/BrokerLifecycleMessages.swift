import Base
import Model

/// How patient a broker is with its cluster.
public struct BrokerLifecycleSettings: Sendable, Hashable {
  /// `broker.session.timeout.ms`
  public var session: Duration
  /// `broker.heartbeat.interval.ms`
  public var heartbeatInterval: Duration
  /// The same two under Kafka's controller, which does not report its session timeout.
  public var kafkaSession: Duration
  public var kafkaHeartbeatInterval: Duration
  /// `initial.broker.registration.timeout.ms`
  public var registrationTimeout: Duration
  /// By how many thousandths a clock may be wrong (`LeaseRule`).
  public var driftMaxPerMille: Int64 = 10
  /// Between a request that failed and the next, doubled with each in a row.
  public var retryBackoff: Duration = .milliseconds(20)
  public var retryBackoffMax: Duration = .milliseconds(500)
  /// Between two heartbeats of a broker that waits to be let go.
  public var leavingInterval: Duration = .milliseconds(20)
  /// How long a controlled shutdown may take.
  public var leavingTimeout: Duration = .seconds(30)
  /// How long a broker that wants to go waits for any controller to be heard of.
  public var leavingSilenceMax: Duration = .seconds(3)
  /// Heartbeats whose outcome is not known; with more, the next waits.
  public var beatsInFlightMax = 8
  /// How long a broker waits for the metadata that its next lease depends on, before it asks to be fenced.
  public var withheldMax: Duration = .seconds(3)
  /// How long a broker whose log directory failed waits for the controller to have heard of it.
  public var failureNoticeMax: Duration = .milliseconds(500)

  public init(session: Duration, heartbeatInterval: Duration, registrationTimeout: Duration) {
    (self.session, self.heartbeatInterval) = (session, heartbeatInterval)
    (self.kafkaSession, self.kafkaHeartbeatInterval) = (session, heartbeatInterval)
    self.registrationTimeout = registrationTimeout
  }
}

/// Where a broker stands in its cluster.
public enum BrokerPhase: Sendable, Hashable {
  case idle
  case registering
  /// Registered; the applied metadata does not know of it yet.
  case catchingUp
  case loading
  /// Ready, and waits to be unfenced.
  case fenced
  case unfenced
  /// In controlled shutdown.
  case leaving
  case left
  case failed
}

/// What a broker's membership is told.
public enum BrokerLifecycleInput: Sendable, Hashable {
  /// The process may take part.
  case started
  case registrationEnded(UInt64, RegistrationOutcome)
  case heartbeatEnded(UInt64, BeatOutcome)
  /// The partitions follow the metadata up to here.
  /// - knownEpoch: the epoch of this broker's registration in it, if that is of this incarnation.
  case metadataApplied(Offset, knownEpoch: BrokerEpoch?)
  /// What `load` asked for is done.
  case partitionsLoaded
  /// Log directories failed, and with them what this broker holds in them (KIP-858). `isTheEnd`: nothing is left to serve from.
  case directoriesFailed([KafkaUUID], isTheEnd: Bool)
  /// These log directories have no room for more records, and all others have.
  case directoriesFull([KafkaUUID])
  /// There is another active controller, or another way to it.
  case controllerChanged
  /// The process wants to end; `isControlled`: others are to take over first.
  case shutDown(isControlled: Bool)
  case timerFired
}

/// What became of a BrokerRegistration.
public enum RegistrationOutcome: Sendable, Hashable {
  case registered(BrokerEpoch)
  case refused(ErrorCode)
  case noAnswer
}

/// What the active controller says to a heartbeat (KIP-631).
public struct HeartbeatAnswer: Sendable, Hashable {
  public var isFenced: Bool
  public var shouldShutDown: Bool
  /// The session that the controller applies; nil from Kafka's controller.
  public var session: Duration?
  /// The answer gives a lease only once the metadata are applied up to here; `unknown`: they are far enough.
  public var catchUpOffset: Offset
  /// Of the latest config change; `unknown` if the controller does not say.
  public var configOffset: Offset = .unknown
  /// The latest wall clock of another node. 0 means that none is known yet, and `none` that none will be.
  public var peerClock: Timestamp = .none
  public init(isFenced: Bool, shouldShutDown: Bool = false, session: Duration? = nil, catchUpOffset: Offset = .unknown) {
    (self.isFenced, self.shouldShutDown, self.session, self.catchUpOffset) = (isFenced, shouldShutDown, session, catchUpOffset)
  }
}

/// What became of a BrokerHeartbeat.
public enum BeatOutcome: Sendable, Hashable {
  case answered(HeartbeatAnswer)
  case refused(ErrorCode)
  case noAnswer
}

/// A heartbeat to be sent (KIP-631).
public struct BrokerLifecycleHeartbeat: Sendable, Hashable {
  public var number: UInt64
  public var epoch: BrokerEpoch
  public var metadataOffset: Offset
  public var wantsFence: Bool
  public var wantsShutdown: Bool
  /// Log directories that failed since the broker registered.
  public var offlineDirectories: [KafkaUUID]
  /// Log directories that have no room for more records.
  public var fullDirectories: [KafkaUUID]
  public init(
    number: UInt64, epoch: BrokerEpoch, metadataOffset: Offset, wantsFence: Bool, wantsShutdown: Bool,
    offlineDirectories: [KafkaUUID] = [], fullDirectories: [KafkaUUID] = []
  ) {
    (self.number, self.epoch, self.metadataOffset) = (number, epoch, metadataOffset)
    (self.wantsFence, self.wantsShutdown, self.offlineDirectories) = (wantsFence, wantsShutdown, offlineDirectories)
    self.fullDirectories = fullDirectories
  }
}

/// What a broker's membership wants done.
public enum BrokerLifecycleEffect: Sendable, Hashable {
  /// Ask the active controller to register this broker.
  case register(UInt64)
  case heartbeat(BrokerLifecycleHeartbeat)
  case registered(BrokerEpoch)
  /// Load the partitions as the metadata applied by now has them.
  case load
  /// Unfenced for the first time: the broker serves.
  case serving
  /// `isRevived`: it was not live, and is now, so that partitions which wait for it are to be told.
  case leaseChanged(BrokerLease, isRevived: Bool)
  case event(BrokerLifecycleEvent)
  /// The process may end.
  case left(BrokerLeaving)
  /// The process cannot be a member of this cluster.
  case failed(BrokerLifecycleFailure)
}

/// Why a broker is not registered yet.
public enum RegistrationRefusal: Sendable, Hashable {
  case error(ErrorCode)
  case noAnswer
}

/// What people should know of a broker's membership.
public enum BrokerLifecycleEvent: Sendable, Hashable {
  /// Once for each reason in a row.
  case registrationDelayed(RegistrationRefusal)
  /// The controller does not know this broker under its epoch any more; it registers anew.
  case registrationLost(ErrorCode)
  case heartbeatRefused(ErrorCode)
  /// The applied metadata have not reached a leadership that was lost within `withheldMax`. The broker asks to be fenced.
  case metadataStuck(at: Offset)
  case fenced
  case unfenced
}

/// How a broker left its cluster.
public enum BrokerLeaving: Sendable, Hashable {
  /// The controller let it go: it leads nothing, and everybody has read of it.
  case allowed
  /// It did not within the time for it.
  case timedOut
  /// No controller was heard of.
  case noController
  case notRegistered
  /// A controlled shutdown was not wanted.
  case unasked
}

/// Why a broker cannot be a member.
public enum BrokerLifecycleFailure: Error, Sendable, Hashable {
  case registrationRefused(ErrorCode)
  /// `initial.broker.registration.timeout.ms` has passed.
  case registrationTimedOut(RegistrationRefusal)
  /// The broker was unregistered or replaced after it had begun to load its logs.
  case registrationLost
  /// There is no log directory left to serve from.
  case directoriesFailed
}
