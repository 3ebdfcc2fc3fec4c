import Environment
import Model

/// What the partitions of one broker share, those of one log directory in so far as that matters.
struct PartitionSurroundings<Env: Environment>: Sendable {
  var node: NodeID
  var environment: Env
  var directory: ServedDirectory<Env>
  var deadlines: DeadlineQueue<Env>
  var lease: ServingLease
  var leaseWaits: LeaseWaits<Env>
  var proposals: InSyncProposals<Env>
  var fetchers: ReplicaFetchers<Env>
  var leaderThrottle: ReplicationThrottle<Env>
  var scrubber: LogScrubber<Env>
  var events: any BrokerEvents
  var tiering: TieredStorage<Env>
}
