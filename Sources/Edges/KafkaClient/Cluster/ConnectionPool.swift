import Base
import NIOCore

/// At most one connection per address, opened on demand, with a backoff after failures. Belongs to one event loop.
final class ConnectionPool: @unchecked Sendable {
  enum Event {
    case connected
    case failed(KafkaError)
    case closed(KafkaError, wasBusy: Bool)
  }

  private struct Slot {
    var connection: BrokerConnection?
    var attempt: (connection: BrokerConnection, future: EventLoopFuture<BrokerConnection>)?
    var backoff: Backoff
    var notBefore: NIODeadline = .distantPast
    /// Until then, a closed connection is reopened only after the backoff.
    var unstableUntil: NIODeadline = .distantPast
    /// The next connection finds out whether the last one was closed for lack of a login.
    var checksForSASL: Bool = false
  }

  var onEvent: (BrokerAddress, Event) -> Void = { _, _ in }
  /// See `BrokerConnection.onWait`.
  var onWait: ((NIODeadline) -> Void)?

  private let configuration: ClientConfiguration
  private let eventLoop: any EventLoop
  private var slots: [BrokerAddress: Slot] = [:]
  private var generator: SeededGenerator
  private var isClosed: Bool = false

  init(_ configuration: ClientConfiguration, on eventLoop: any EventLoop) {
    (self.configuration, self.eventLoop) = (configuration, eventLoop)
    self.generator = SeededGenerator(seed: .random(in: .min ... .max))
  }

  var open: [BrokerConnection] { self.slots.values.compactMap { $0.connection }.filter { $0.isOpen } }
  /// The open connections, and those being opened for a caller that can use no other broker.
  var watched: [BrokerConnection] { self.open + self.slots.values.compactMap { $0.attempt?.connection }.filter { $0.isRequired } }

  func openConnection(to address: BrokerAddress) -> BrokerConnection? {
    self.slots[address]?.connection.flatMap { $0.isOpen ? $0 : nil }
  }

  /// Whether a request to this address would have to wait: a response or a connection is overdue, or the backoff has not ended.
  func isStalled(_ address: BrokerAddress) -> Bool {
    guard let slot = self.slots[address] else { return false }
    return slot.notBefore > .now() || (slot.attempt?.connection ?? slot.connection)?.isSilent == true
  }

  /// - Parameter isRequired: the caller needs this broker, and is not just looking for one that responds.
  func connection(to address: BrokerAddress, isRequired: Bool = false) -> EventLoopFuture<BrokerConnection> {
    self.eventLoop.preconditionInEventLoop()
    if self.isClosed { return self.eventLoop.makeFailedFuture(KafkaError(.closed, "the client is closed")) }
    if let connection = self.openConnection(to: address) { return self.eventLoop.makeSucceededFuture(connection) }
    let (connection, future) = self.slots[address]?.attempt ?? self.connect(to: address)
    if isRequired, let overdueAt = connection.overdueAt {
      connection.isRequired = true
      self.onWait?(overdueAt)
    }
    return future
  }

  private func connect(to address: BrokerAddress) -> (connection: BrokerConnection, future: EventLoopFuture<BrokerConnection>) {
    let fresh = Backoff(base: self.configuration.reconnectBackoff, maximum: self.configuration.reconnectBackoffMax)
    var slot = self.slots[address] ?? Slot(backoff: fresh)
    let connection = BrokerConnection(address, self.configuration, on: self.eventLoop)
    let future = connection.open(notBefore: slot.notBefore, checksForSASL: slot.checksForSASL)
    (slot.connection, slot.attempt) = (nil, (connection, future))
    self.slots[address] = slot
    future.whenComplete { self.finishedConnecting(to: address, $0) }
    return (connection, future)
  }

  private func finishedConnecting(to address: BrokerAddress, _ result: Result<BrokerConnection, any Error>) {
    self.slots[address]?.attempt = nil
    switch result {
    case .success(let connection):
      self.slots[address]?.connection = connection
      self.slots[address]?.backoff.reset()
      connection.onWait = self.onWait
      connection.onClose = { [weak self, weak connection] reason, wasBusy in
        self?.slots[address]?.checksForSASL = connection?.mayRequireSASL == true
        self?.closed(address, reason, wasBusy: wasBusy)
      }
      self.onEvent(address, .connected)
    case .failure(let error):
      let error = KafkaError(wrapping: error)
      if error.isRetriable { self.slots[address]?.checksForSASL = false }
      self.backOff(from: address)
      self.onEvent(address, .failed(error))
    }
  }

  /// Healthy brokers close connections too, for example to make clients refresh their metadata. One close alone causes no backoff.
  private func closed(_ address: BrokerAddress, _ reason: KafkaError, wasBusy: Bool) {
    let now = NIODeadline.now()
    if let slot = self.slots[address], now < slot.unstableUntil { self.backOff(from: address) }
    self.slots[address]?.connection = nil
    self.slots[address]?.unstableUntil = now + TimeAmount(self.configuration.reconnectBackoffMax)
    self.onEvent(address, .closed(reason, wasBusy: wasBusy))
  }

  private func backOff(from address: BrokerAddress) {
    guard let wait = self.slots[address]?.backoff.next(using: &self.generator) else { return }
    self.slots[address]?.notBefore = .now() + TimeAmount(wait)
  }

  /// Fails everything that waits, and every later call, with `.closed`.
  func close() {
    self.isClosed = true
    let slots = self.slots
    self.slots = [:]
    for slot in slots.values { (slot.attempt?.connection ?? slot.connection)?.abandon(KafkaError(.closed, "the client was closed")) }
  }
}
