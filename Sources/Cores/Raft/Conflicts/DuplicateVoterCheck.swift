import Base
import Model

/// Finds two running processes with one node ID among the replicas that fetch from a leader.
struct DuplicateVoterCheck {
  private let leading: Leading
  private let timeout: Duration
  private let now: Instant

  /// - Parameter timeout: how long after its last fetch a replica counts as running.
  init(_ leading: Leading, timeout: Duration, now: Instant) { (self.leading, self.timeout, self.now) = (leading, timeout, now) }

  /// The voter of a static quorum that fetches under the node ID of `replica` from another directory.
  func runningVoter(rivaledBy replica: ReplicaKey) -> ReplicaProgress? {
    guard replica.directory != .zero else { return nil }
    return self.leading.voters.first { voter in
      voter.replica.node == replica.node && voter.directory != .zero && voter.directory != replica.directory && self.isRunning(voter)
    }
  }

  /// Whether a voter of a dynamic quorum and an observer with its node ID both run. With auto-join, they would keep replacing each other.
  func hasRunningRival(_ replica: ReplicaKey) -> Bool {
    guard let voter = self.leading.voters.first(where: { $0.replica == replica }), voter.hasFetched, self.isRunning(voter) else {
      return false
    }
    return self.leading.observers.contains { $0.replica.node == replica.node && $0.firstHeard < voter.lastHeard && self.isRunning($0) }
  }

  private func isRunning(_ replica: ReplicaProgress) -> Bool { self.now < replica.lastHeard + self.timeout }
}
