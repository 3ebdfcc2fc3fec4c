import NIOCore

/// Connects to the first of several addresses that answers. The next is tried when one fails, or has said nothing for a moment: a host that
/// is cut off, or a process that stands still, would else cost the whole time that a connection may take (as RFC 8305 does for one host's
/// addresses). Belongs to one event loop.
final class ConnectionRace {
  private let headStart: TimeAmount
  private let eventLoop: any EventLoop
  private let connect: (BrokerAddress) -> EventLoopFuture<BrokerConnection>
  private let promise: EventLoopPromise<BrokerConnection>
  private var rest: ArraySlice<BrokerAddress>
  private var runningCount = 0
  private var isOver = false
  private var failure = KafkaError(.invalidArgument, "no broker address is known")

  /// - Parameter connect: also the connections that come too late stay with whoever gave this.
  init(
    _ addresses: [BrokerAddress], headStart: TimeAmount, on eventLoop: any EventLoop,
    connect: @escaping (BrokerAddress) -> EventLoopFuture<BrokerConnection>
  ) {
    self.headStart = headStart
    self.rest = addresses[...]
    self.eventLoop = eventLoop
    self.connect = connect
    self.promise = eventLoop.makePromise()
  }

  func run() -> EventLoopFuture<BrokerConnection> {
    self.next()
    return self.promise.futureResult
  }

  private func next() {
    if self.isOver { return }
    guard let address = self.rest.popFirst() else {
      if self.runningCount == 0 { self.end(.failure(self.failure)) }
      return
    }
    self.runningCount += 1
    let timer = self.eventLoop.assumeIsolated().scheduleTask(in: self.headStart) { self.next() }
    self.connect(address).assumeIsolated().whenComplete { result in
      timer.cancel()
      self.runningCount -= 1
      switch result {
      case .success: self.end(result)
      case .failure(let error):
        // A broker that is down must not hide that another one rejected the credentials.
        if !self.failure.isAuthenticationFailure { self.failure = KafkaError(wrapping: error) }
        self.next()
      }
    }
  }

  private func end(_ result: Result<BrokerConnection, any Error>) {
    if self.isOver { return }
    self.isOver = true
    self.promise.completeWith(result)
  }
}
