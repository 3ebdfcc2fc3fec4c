import Model
import Records
import Synchronization
import VirtualWorld
import Wire

/// Writes transactions of one record. As the manual asks, it is restarted when the bootstrap name moves.
final class MovingWriter: Sendable {
  private typealias Identity = (id: Int64, epoch: Int16, era: Int)
  typealias Done = @Sendable () -> Void

  private let client: ApplicationClient
  /// Nil during a transaction, so that a failure leads to a restart.
  private let identity: Mutex<Identity?> = Mutex(nil)

  init(_ client: ApplicationClient) { self.client = client }

  private var application: Application { self.client.application }

  func takeTurn(_ done: @escaping Done) {
    let era: Int = self.application.era
    if let identity = self.identity.withLock({ $0.take() }), identity.era == era { return self.write(as: identity, done) }
    self.send(FindCoordinatorRequest(key: self.client.name, keyType: 1), version: 3, era, done, code: \.errorCode) { _ in
      let request: InitProducerIdRequest = .init(transactionalId: self.client.name, transactionTimeoutMs: 3_000)
      self.send(request, version: 5, era, done, code: \.errorCode) { self.write(as: ($0.producerId, $0.producerEpoch, era), done) }
    }
  }

  private func write(as identity: Identity, _ done: @escaping Done) {
    let number: Int = self.application.ledger.withLock { $0.nextNumber() }
    let request: ProduceRequest = self.client.produce(
      [(nil, Application.value(number))], to: Application.orders,
      as: .init(producerID: ProducerID(identity.id), producerEpoch: ProducerEpoch(identity.epoch), baseSequence: 0, isTransactional: true))
    self.send(request, version: 12, identity.era, done, code: \.responses[0].partitionResponses[0].errorCode) { response in
      let offset: Int64 = response.responses[0].partitionResponses[0].baseOffset
      self.application.ledger.withLock {
        $0.add(.init(number: number, offset: offset, fate: .hidden, writer: self.client.name), to: Application.orders)
      }
      self.application.after(50...500) { self.end(number, commits: self.application.world.draw(0...2) > 0, as: identity, done) }
    }
  }

  private func end(_ number: Int, commits: Bool, as identity: Identity, _ done: @escaping Done) {
    guard identity.era == self.application.era else { return done() }
    if commits { self.application.ledger.withLock { $0.decide(number, in: Application.orders, .unknown) } }
    let request: EndTxnRequest = .init(
      transactionalId: self.client.name, producerId: identity.id, producerEpoch: identity.epoch, committed: commits)
    self.send(request, version: 5, identity.era, done, code: \.errorCode) { response in
      if commits { self.application.ledger.withLock { $0.decide(number, in: Application.orders, .visible) } }
      self.application.board.count(commits ? .transactionCommitted : .transactionAborted)
      self.application.board.record(.note("\(commits ? "committed" : "aborted") record \(number)"), .client(self.client.name))
      self.identity.withLock { $0 = (response.producerId, response.producerEpoch, identity.era) }
      done()
    }
  }

  /// Calls `giveUp` after a fatal error, or if the name has moved.
  private func send<Request: ApiRequest>(
    _ request: Request, version: Int16, _ era: Int, _ giveUp: @escaping Done, code: @escaping @Sendable (Request.Response) -> ErrorCode,
    _ next: @escaping @Sendable (Request.Response) -> Void
  ) {
    self.client.insist(request, version: version, for: Request.apiKey.name) { response in
      let error: ErrorCode = response.map(code) ?? .networkException
      if era == self.application.era, error.isRetriable || error == .concurrentTransactions { return false }
      if let response, error == .none { next(response) } else { giveUp() }
      return true
    }
  }
}
