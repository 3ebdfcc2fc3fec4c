import Synchronization

/// What a broker is about, and how far it is with it.
public enum BrokerCondition: Sendable, Hashable, CustomStringConvertible {
  /// Too few controllers can be reached to know the cluster's metadata.
  case waitingForQuorum
  /// The controller has not admitted this broker yet.
  case registering
  /// Logs are opened, and checked where the broker was not stopped in good order.
  case loadingPartitions(done: Int, of: Int)
  /// All is loaded; the controller lets the broker lead once it has read the metadata up to now.
  case catchingUp
  case serving
  /// It has no word from the controller, which lets others lead: nothing is acknowledged meanwhile.
  case fenced
  /// The stored configs of this listener cannot be applied.
  case listenerClosed(String)
  case shuttingDown

  public var isReady: Bool { self == .serving }

  public var description: String {
    switch self {
    case .waitingForQuorum: "waiting for the controller quorum"
    case .registering: "registering with the active controller"
    case .loadingPartitions(let done, let count): "loading partitions: \(done) of \(count)"
    case .catchingUp: "waiting to be unfenced"
    case .serving: "ready"
    case .fenced: "waiting for a heartbeat response from the controller; leadership may have moved to other brokers"
    case .listenerClosed(let name): "listener \(name) is closed because its dynamic configs cannot be applied; see the log"
    case .shuttingDown: "shutting down"
    }
  }
}

/// How many partitions were opened at the start, and how many there are to open.
final class LoadingProgress: Sendable {
  private let done = Atomic<Int>(0)
  private let total = Atomic<Int>(0)

  func begin(_ count: Int) { self.total.store(count, ordering: .relaxed) }
  func note(_ count: Int) { self.done.add(count, ordering: .relaxed) }
  var condition: BrokerCondition {
    .loadingPartitions(done: self.done.load(ordering: .relaxed), of: self.total.load(ordering: .relaxed))
  }
}
