import ConfigCore
import Environment
import Metadata
import Model
import Transactions

/// The transaction coordinators on this broker: one for each hosted partition of `__transaction_state`.
final class TransactionCoordinators: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let coordinators: Coordinators<TransactionMachine<TransactionReply>>
  private let markers: TransactionMarkers

  init(node: NodeContext, cache: MetadataCache, markerWriter: TransactionMarkerWriter, markerPeers: BrokerClient) {
    self.node = node
    self.cache = cache
    self.coordinators = Coordinators(loadingThreads: node.coordinatorLoadingThreads)
    self.markers = TransactionMarkers(node: node, cache: cache, coordinators: self.coordinators, writer: markerWriter, peers: markerPeers)
  }

  var all: [TransactionCoordinator] { self.coordinators.all }

  /// Fails the waiting requests of partitions that this broker no longer leads.
  func leadersChanged() { self.coordinators.leadersChanged() }

  /// Ids are stored with two bytes for their length.
  static func isUsable(_ transactionalID: String?) -> Bool {
    transactionalID.map { !$0.isEmpty && $0.utf8.count <= Int(Int16.max) } ?? true
  }

  /// The partitions of `__transaction_state` that are here have changed, or who leads them.
  func followTransactions() {
    let (config, mutant) = (self.node.config.transactions, self.node.environment.mutantName)
    let settings = TransactionSettings(
      timeoutMax: config.timeoutMax, idExpiration: config.idExpiration, idExpirationCheckInterval: config.idExpirationCheckInterval)
    let mark: @Sendable (TransactionOutcome, ErrorCode) -> Void = { [weak self] outcome, error in
      guard let self else { return }
      if error == .none { return self.markers.send(outcome) }
      // Too few replicas are in sync, perhaps. If others decide now, this coordinator's machine is gone, and the question with it.
      self.markers.coordinator(of: outcome)?.markAgain(outcome)
    }
    let trade = TransactionCoordinator.Trade(
      make: { seed, now in
        #if APUS_MUTANTS
          var machine = TransactionMachine<TransactionReply>(settings: settings, seed: seed, now: now)
          machine.mutant = mutant.flatMap { TransactionMutant(rawValue: $0) }
          return machine
        #else
          return TransactionMachine(settings: settings, seed: seed, now: now)
        #endif
      },
      interpret: { effect in
        switch effect {
        case .write(let id, let stored): return .write(key: StoredTransaction.key(id), value: stored?.value)
        case .answer(let reply, let answer): return .conclude { error in reply(error == .none ? answer : answer.refused(error)) }
        case .tell(let event): return .tell(.transaction(event))
        case .mark(let outcome): return .conclude { error in mark(outcome, error) }
        }
      },
      loadByteCount: config.loadBufferBytes)
    self.coordinators.follow(self.cache.catalog.topic(.name(InternalTopic.transactions.rawValue)), trade)
  }

  /// Whether this broker coordinates the id and is telling partitions how its transaction ended.
  func isBeingCompleted(_ id: String) -> Bool {
    self.cache.transactionsPartition(of: id).flatMap { self.coordinators[$0] }?.ask { $0.isBeingCompleted(id) } ?? false
  }

  /// Asks the coordinator of the transactional id, which has to be this broker.
  func askTransactions(_ id: String, _ request: TransactionRequest, _ reply: @escaping TransactionReply) {
    guard let partition = self.cache.transactionsPartition(of: id), let coordinator = self.coordinators[partition] else {
      return reply(request.refusal(.notCoordinator))
    }
    coordinator.handle(request, reply)
  }
}
