import Environment
import Synchronization

/// A fetch that waits.
protocol WaitingFetch: AnyObject, Sendable {
  /// What it holds while it waits.
  var partitionCount: Int { get }
  /// The connection is gone: nobody is left to be answered.
  func abandon()
  /// Responds now, with what there is.
  func finishEarly()
}

extension WaitingFetch {
  func finishEarly() {}
}

/// The fetches that wait, by connection, so that those of a connection that is gone are dropped: a client may ask to wait for weeks.
final class ConnectionWaits: Sendable {
  /// Partitions that the waiting fetches of one connection may watch, all together; one fetch may always wait. A fetch session makes
  /// many partitions of a request of a few bytes, so that the size of the requests is no bound for what they hold.
  static var partitionsMax: Int { 10_000 }
  /// The same for the whole node. It applies only to fetches of more than `partitionsMax` partitions, so that others can always wait.
  static var nodePartitionsMax: Int { 500_000 }

  private struct Waits: Sendable {
    var fetches: [any WaitingFetch] = []
    var partitionCount = 0
  }
  /// The fetches that wait for the disk instead of for records.
  let coldFetches = ColdFetchQuota()
  let implicitSessions: ImplicitSessions
  private let connections: PerLoop<[UInt64: Waits]>
  /// Held while a fetch is checked against `nodePartitionsMax` and added.
  private let admittingLarge: Mutex<Void> = Mutex(())

  init(loops: EventLoops = .single) { (self.connections, self.implicitSessions) = (PerLoop(loops) { [:] }, ImplicitSessions(loops: loops)) }

  /// Notes that `fetch` waits. False: it must not, for the connection has enough that wait.
  func add(_ fetch: any WaitingFetch, connectionID: UInt64) -> Bool {
    if fetch.partitionCount <= Self.partitionsMax { return self.insert(fetch, connectionID: connectionID) }
    return self.admittingLarge.withLock { _ in
      self.sum { $0.partitionCount } + fetch.partitionCount <= Self.nodePartitionsMax && self.insert(fetch, connectionID: connectionID)
    }
  }

  private func insert(_ fetch: any WaitingFetch, connectionID: UInt64) -> Bool {
    self.connections.part(of: connectionID).state.withLock { connections in
      let held = connections[connectionID]?.partitionCount ?? 0
      if held > 0, held + fetch.partitionCount > Self.partitionsMax { return false }
      connections[connectionID, default: Waits()].fetches.append(fetch)
      connections[connectionID]?.partitionCount += fetch.partitionCount
      return true
    }
  }

  func remove(_ fetch: any WaitingFetch, connectionID: UInt64) {
    self.connections.part(of: connectionID).state.withLock { connections in
      guard let index = connections[connectionID]?.fetches.firstIndex(where: { $0 === fetch }) else { return }
      connections[connectionID]?.fetches.remove(at: index)
      connections[connectionID]?.partitionCount -= fetch.partitionCount
      if connections[connectionID]?.fetches.isEmpty == true { connections[connectionID] = nil }
    }
  }

  func take(connectionID: UInt64) -> [any WaitingFetch] {
    self.connections.part(of: connectionID).state.withLock { $0.removeValue(forKey: connectionID) }?.fetches ?? []
  }

  func finishFetches(connectionID: UInt64) {
    let fetches = self.connections.part(of: connectionID).state.withLock { $0[connectionID]?.fetches }
    for fetch in fetches ?? [] { fetch.finishEarly() }
  }

  var count: Int { self.sum { $0.fetches.count } }

  private func sum(_ figure: (Waits) -> Int) -> Int {
    self.connections.parts.reduce(0) { sum, part in part.state.withLock { $0.values.reduce(sum) { $0 + figure($1) } } }
  }
}
