import Environment
import Wire

/// Produce: chooses between a plain append, a transactional one and the relay of a controlled shutdown.
final class ProduceApi<Env: Environment>: Sendable {
  private let appender: ProduceAppender<Env>
  private let transactionalAppender: TransactionalAppender<Env>
  private let relay: ProduceRelay<Env>

  init(appender: ProduceAppender<Env>, transactionalAppender: TransactionalAppender<Env>, relay: ProduceRelay<Env>) {
    self.appender = appender
    self.transactionalAppender = transactionalAppender
    self.relay = relay
  }

  func handleProduce(_ context: RequestContext<Env>, _ request: ProduceRequest) {
    if self.relay.isActive { return self.relay.handOver(context, request) }
    if request.transactionalId != nil { return self.transactionalAppender.handleTransactionalProduce(context, request) }
    self.appender.serveProduce(context, request)
  }
}
