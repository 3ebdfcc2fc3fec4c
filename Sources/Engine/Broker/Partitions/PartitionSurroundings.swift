import Environment
import Model

/// What the partitions of one broker share, those of one log directory in so far as that matters.
struct PartitionSurroundings: Sendable {
  var node: NodeID
  var environment: any Environment
  var directory: ServedDirectory
  var deadlines: DeadlineQueue
  var lease: ServingLease
  var leaseWaits: LeaseWaits
  var proposals: InSyncProposals
  var fetchers: ReplicaFetchers
  var leaderThrottle: ReplicationThrottle
  var scrubber: LogScrubber
  var events: any BrokerEvents
  var tiering: TieredStorage
  var unsyncedTopics: UnsyncedTopics
}
