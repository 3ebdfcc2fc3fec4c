import Base

/// What can be done to a cluster, by the part a node plays and not by its number, so that one script serves every algorithm.
public enum Fault: Hashable, Sendable {
  /// On whom it falls.
  public enum Target: Hashable, Sendable {
    /// Whom most take for the leader; if there is none, any member that runs.
    case leader
    /// Any member that runs and does not lead.
    case follower
    /// Those that `dropConnections` has hit.
    case unreachable
    /// Those that only help, like the store of a lease.
    case helpers
    /// The member of this number, from 0.
    case member(Int)
    /// As many running members, the leader among them.
    case leaderAndOthers(Int)
  }
  /// The process dies, and its system closes its connections.
  case kill(Target)
  /// The machine loses power: silence.
  case powerOff(Target)
  /// Everybody who is dead comes back.
  case restartAll
  case pause(Target)
  case resumeAll
  /// Cut off from everybody, helpers too.
  case isolate(Target)
  /// In two parts that do not hear each other, the smaller one with half of the members, rounded down. Helpers are in the larger one.
  case split(leaderIsInSmaller: Bool)
  /// Nothing reaches it; it is heard by all.
  case deafen(Target)
  /// It hears all, and nobody hears it.
  case silence(Target)
  /// It can connect to the others, and they cannot connect to it.
  case dropConnections(Target)
  case mend
  /// Of 1,000 messages so many are lost.
  case lose(perMille: Int)
  /// Of 1,000 messages so many come later, by up to a span.
  case delay(perMille: Int, upTo: Duration)
  /// How much too fast its clock is, in parts per million; never as slow as to stand still.
  case drift(Target, partsPerMillion: Int64)
  /// From now on every sync takes this much longer, on all nodes. Writes that wait for the disk share one sync.
  case slowDisks(by: Duration)
}

/// Faults that happen at one moment of a scenario.
public struct FaultStep: Hashable, Sendable {
  /// When it begins.
  public enum Time: Hashable, Sendable {
    /// So long after the step before.
    case after(Duration)
    /// As soon as there is a leader again.
    case onceElected
  }
  public var time: Time
  public var faults: [Fault]
  /// Whether the time until the next leader is to be measured from here.
  public var isMeasured: Bool

  public init(_ time: Time, _ faults: [Fault], isMeasured: Bool = false) {
    (self.time, self.faults, self.isMeasured) = (time, faults, isMeasured)
  }
}
