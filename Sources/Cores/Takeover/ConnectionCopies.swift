import Metadata
import Model

/// A broker's copies of the `ConnectionList` of each broker whose first or second heir it is.
public struct ConnectionCopies: Sendable {
  /// A request for what has changed.
  public struct Fetch: Sendable {
    public let owner: NodeID
    public let incarnationID: KafkaUUID
    public let version: Int64
  }

  private struct Copy: Sendable {
    let owner: NodeID
    var incarnationID: KafkaUUID
    var list: ConnectionList = ConnectionList()
    /// The list of a fenced broker stays as it was, also when that broker restarts.
    var isFinal: Bool = false
  }

  private let node: NodeID
  private let mutant: TakeoverMutant?
  private var copies: [Copy] = []
  private var fetching: [NodeID] = []

  public init(node: NodeID, mutant: TakeoverMutant? = nil) { (self.node, self.mutant) = (node, mutant) }

  public func connections(of owner: NodeID) -> [AcceptedConnection] { self.copies.first { $0.owner == owner }?.list.connections ?? [] }

  public mutating func apply(_ brokers: [BrokerRegistration]) {
    self.copies = brokers.compactMap { owner in
      var old: Copy? = self.copies.first { $0.owner == owner.nodeID }
      old?.isFinal = owner.isFenced
      if owner.isFenced { return old }
      guard owner.heirs(among: brokers).prefix(2).contains(self.node) else { return nil }
      return old?.incarnationID == owner.incarnationID ? old : Copy(owner: owner.nodeID, incarnationID: owner.incarnationID)
    }
  }

  /// Each must be ended.
  public mutating func takeFetches() -> [Fetch] {
    let due: [Copy] = self.copies.filter { !$0.isFinal && !self.fetching.contains($0.owner) }
    self.fetching += due.map { $0.owner }
    return due.map { Fetch(owner: $0.owner, incarnationID: $0.incarnationID, version: $0.list.version) }
  }

  public mutating func end(_ fetch: Fetch, pages: [ConnectionList.Page]) {
    self.fetching.removeAll { $0 == fetch.owner }
    guard let index = self.copies.firstIndex(where: { $0.incarnationID == fetch.incarnationID && $0.list.version == fetch.version }),
      !self.copies[index].isFinal, fetch.version == 0 || !self.mutant.is(.copiesConnectionsOnce)
    else { return }
    self.copies[index].list.apply(pages)
  }
}
