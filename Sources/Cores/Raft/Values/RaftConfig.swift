import Base
import Model

/// Who says that a replica leads.
public enum Leadership: Hashable, Sendable {
  /// The votes of a majority.
  case votes
  /// Somebody outside, by `RaftInput.appoint`: only to see what other elections would be worth, and reached by no configuration key.
  ///
  /// A majority still has to vote for who is appointed, so that the log of the new leader has all that is committed; unless
  /// `commitsAlone`: then what the leader and those that follow it have on disk counts as committed, be they a majority or not. Two parts
  /// of a cluster then commit different things.
  case appointment(commitsAlone: Bool)
}

/// Who this replica is and how patient. Durations are Kafka's `controller.quorum.*` settings under their names there.
public struct RaftConfig: Hashable, Sendable {
  /// This replica. Its directory is zero only if it does not know it.
  public var local: ReplicaKey
  /// Where this replica is reached; what a voter set ought to say of it.
  public var endpoints: [Endpoint]
  public var versions = SupportedVersions(.staticVoters, .dynamicVoters)
  /// Whether this process may ever be a voter: it runs the controller role. Brokers observe and neither vote nor stand.
  public var isController: Bool
  /// The listener of the quorum: peers are called at their endpoint of this name.
  public var listener: String
  public var clusterID: String
  /// `controller.quorum.bootstrap.servers`: whom to ask for the leader when no voter is known or answers.
  public var bootstrapServers: [Address] = []
  /// `controller.quorum.auto.join.enable`: a controller that is no voter asks to become one.
  public var joinsAutomatically = false
  /// Whether this voter may start a log with other empty voters. If not, it stands only once it has heard of a log with entries.
  public var mayBootstrap: Bool = true
  /// This newcomer has lost a part of a dynamic quorum's log. The machine clears it when it has caught up with a leader.
  public var hasOutdatedVoters: Bool = false

  /// Whether a candidate first asks if it would be elected (KIP-996). False only where its worth is to be measured.
  public var usesPreVote = true

  public var leadership = Leadership.votes

  /// `controller.quorum.election.timeout.ms`: how long a round of (pre-)votes may take; drawn from here up to twice as long.
  public var electionTimeout: Duration = .milliseconds(1000)
  /// `controller.quorum.election.backoff.max.ms`
  public var electionBackoffMax: Duration = .milliseconds(1000)
  /// `controller.quorum.fetch.timeout.ms`: a leader that was not reached for so long is given up.
  public var fetchTimeout: Duration = .milliseconds(2000)
  /// `controller.quorum.request.timeout.ms`
  public var requestTimeout: Duration = .milliseconds(2000)
  /// Replace the four timeouts above while Kafka replicas respond to this one.
  public var kafkaTimeouts: QuorumTimeouts?
  /// `controller.quorum.retry.backoff.ms`
  public var retryBackoff: Duration = .milliseconds(20)
  /// How long a leader may let a fetch wait for something to tell.
  public var fetchWaitMax: Duration = .milliseconds(500)
  /// Bytes of entries asked for in one fetch. Few: an answer that takes longer than `fetchTimeout` is thrown away, every time.
  public var fetchBytesMax: Int32 = 1 << 20
  /// Bytes asked for in one FetchSnapshot.
  public var snapshotChunkBytesMax: Int32 = 1 << 20
  /// How long a leader remembers an observer that fetches no more.
  public var observerSession: Duration = .seconds(300)

  /// Observers a leader keeps track of; more are served all the same.
  public var observersMax = 4096
  /// Fetches that may wait at a leader; more are answered at once.
  public var waitingFetchesMax = 8192
  /// Reads that may wait for confirmation; more are refused.
  public var waitingReadsMax = 65536
  /// Entries a leader takes beyond the high watermark; more are refused.
  public var uncommittedEntriesMax: Int64 = 1 << 20

  public init(local: ReplicaKey, endpoints: [Endpoint], isController: Bool, listener: String, clusterID: String) {
    (self.local, self.endpoints, self.isController) = (local, endpoints, isController)
    (self.listener, self.clusterID) = (listener, clusterID)
  }

  /// A leader that a majority has not fetched from for so long steps down: half as long again as a follower's patience.
  public var checkQuorumTimeout: Duration { .nanoseconds(self.fetchTimeout.wholeNanoseconds / 2 * 3) }
  /// A voter that has not fetched for so long is told who leads.
  var announceTimeout: Duration { .nanoseconds(self.fetchTimeout.wholeNanoseconds / 2) }
  /// What a voter set ought to say of this replica.
  public var voter: Voter { Voter(key: self.local, endpoints: self.endpoints, versions: self.versions) }
}
