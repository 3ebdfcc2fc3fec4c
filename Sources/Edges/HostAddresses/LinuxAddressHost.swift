import ConfigCore
import Dispatch
import Logging
import Metadata
import Model
import Synchronization
import Takeover

/// Moves floating addresses with the broker's own capabilities.
public final class LinuxAddressHost: AddressHost {
  private typealias Done = @Sendable (Bool) -> Void

  private let config: FloatingConfig
  private let log: Logger
  private let closeConnections: @Sendable () -> Void
  private let queue: DispatchQueue = DispatchQueue(label: "apus.addresses")
  private let pendingCount: Atomic<Int> = Atomic(0)
  /// A lasting failure is logged once a minute.
  private let failures: Mutex<[String: ContinuousClock.Instant]> = Mutex([:])

  /// - Parameter closeConnections: closes those to the broker's own address. It may block.
  public init(_ config: FloatingConfig, log: Logger, closeConnections: @escaping @Sendable () -> Void) {
    (self.config, self.log, self.closeConnections) = (config, log, closeConnections)
  }

  public func perform(_ effect: AddressKeeper.Effect, connections: [AcceptedConnection], done: @escaping @Sendable (Bool) -> Void) {
    let finish: Done = {
      self.pendingCount.subtract(1, ordering: .relaxed)
      done($0)
    }
    guard self.pendingCount.add(1, ordering: .relaxed).newValue <= 256 else {
      return self.run(effect, on: .global(), finish) { throw AddressError("the kernel has not finished earlier changes") }
    }
    self.queue.async {
      // Before the removal, so that the clients hear of it.
      if effect.action == .remove, effect.address == self.config.address { self.closeConnections() }
      do { try self.begin(effect, SubnetInterface(of: effect.address), connections, finish) } catch { self.fail(effect, error, finish) }
    }
  }

  /// What takes long leaves the queue, so that it delays no renewal.
  private func begin(
    _ effect: AddressKeeper.Effect, _ interface: SubnetInterface, _ connections: [AcceptedConnection], _ done: @escaping Done
  ) throws {
    let fields: Logger.Metadata = Self.fields(effect, "interface", interface.name)
    if effect.action == .take || effect.action == .renew { try interface.add() }
    if [.take, .announce, .reset].contains(effect.action), self.config.command == nil { try interface.announce() }
    switch effect.action {
    case .renew, .announce: done(true)
    case .remove:
      try interface.remove()
      self.log.notice("released a floating address", metadata: fields)
      done(true)
    case .take:
      self.run(effect, on: DispatchQueue(label: "apus.address-command"), done) {
        if let command = self.config.command { try interface.run(command, timeout: self.config.commandTimeout) }
        self.log.notice("took a floating address", metadata: fields)
      }
    case .reset:
      self.run(effect, on: DispatchQueue(label: "apus.address-resets"), done) {
        if connections.isEmpty { return }
        try interface.reset(connections)
        self.log.info("resetting a lost broker's connections", metadata: Self.fields(effect, "count", "\(connections.count)"))
      }
    }
  }

  private func run(
    _ effect: AddressKeeper.Effect, on queue: DispatchQueue, _ done: @escaping Done, _ work: @escaping @Sendable () throws -> Void
  ) {
    queue.async {
      do { try work() } catch { return self.fail(effect, error, done) }
      done(true)
    }
  }

  private func fail(_ effect: AddressKeeper.Effect, _ error: any Error, _ done: Done) {
    let isNew: Bool = self.failures.withLock { failures in
      let key: String = "\(effect.address) \(error)"
      failures = failures.filter { .now - $0.value < .seconds(60) }
      return failures[key] == nil && failures.updateValue(.now, forKey: key) == nil
    }
    if isNew { self.log.error("a floating address does not work", metadata: Self.fields(effect, "reason", "\(error)")) }
    done(false)
  }

  private static func fields(_ effect: AddressKeeper.Effect, _ key: String, _ value: String) -> Logger.Metadata {
    ["address": "\(effect.address.ip)", "owner": "\(effect.order.owner)", key: "\(value)"]
  }
}
