import Replication

/// What a replica will lead with once it has prepared its log. A class, so that other partitions pay one word for it.
final class DeferredElection: Sendable {
  let registration: PartitionRegistration
  let standings: [BrokerStanding]

  init(_ registration: PartitionRegistration, _ standings: [BrokerStanding]) {
    (self.registration, self.standings) = (registration, standings)
  }

  /// A replica's broker can register only after the election.
  func updated(_ standing: BrokerStanding) -> DeferredElection {
    DeferredElection(self.registration, self.standings.filter { $0.node != standing.node } + [standing])
  }
}
