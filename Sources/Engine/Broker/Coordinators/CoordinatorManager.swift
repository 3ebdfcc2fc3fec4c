import Environment
import Metadata

/// Owns a broker's group, share and transaction coordinators, and their connections to other brokers.
final class CoordinatorManager: Sendable {
  let groups: GroupCoordinators
  let shares: ShareCoordinators
  let transactions: TransactionCoordinators
  let markerWriter: TransactionMarkerWriter
  let verifier: TransactionVerifier
  /// Separate connections: responses come in request order, and a marker takes as long as a commit.
  let markerPeers: BrokerClient
  let verificationPeers: BrokerClient

  init(node: NodeContext, cache: MetadataCache) {
    self.markerPeers = BrokerClient("markers", node: node)
    self.verificationPeers = BrokerClient("transactions", node: node)
    self.groups = GroupCoordinators(node: node, cache: cache)
    self.shares = ShareCoordinators(node: node, cache: cache)
    self.markerWriter = TransactionMarkerWriter(node: node, cache: cache, groups: self.groups)
    self.transactions = TransactionCoordinators(node: node, cache: cache, markerWriter: self.markerWriter, markerPeers: self.markerPeers)
    self.verifier = TransactionVerifier(
      node: node, cache: cache, transactions: self.transactions, verificationPeers: self.verificationPeers)
  }

  /// Starts the coordinators of the partitions that were loaded at startup.
  func start(_ image: MetadataImage) {
    self.groups.topicsChanged(image)
    self.groups.followGroups()
    self.shares.followState()
    self.transactions.followTransactions()
  }

  /// Loads or unloads coordinators if one of `topics`, whose partitions changed, is theirs.
  func partitionsChanged(of topics: [String]) {
    if topics.contains(InternalTopic.offsets.rawValue) { self.groups.followGroups() }
    if topics.contains(InternalTopic.shareState.rawValue) { self.shares.followState() }
    if topics.contains(InternalTopic.transactions.rawValue) { self.transactions.followTransactions() }
  }

  /// Closes the connections to brokers that were fenced or restarted.
  func applyBrokerChanges(_ update: MetadataUpdate) {
    self.markerPeers.apply(update)
    self.verificationPeers.apply(update)
  }

  func closeConnections() {
    self.markerPeers.close()
    self.verificationPeers.close()
  }

  /// Fails the requests that still wait, after the partitions are closed.
  func resign() {
    self.groups.leadersChanged()
    self.shares.leadersChanged()
    self.transactions.leadersChanged()
  }
}
