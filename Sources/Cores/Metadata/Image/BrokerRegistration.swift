import ConfigCore
import Model

/// A broker as it registered: who and where it is, and whether it may lead.
public struct BrokerRegistration: Sendable, Hashable {
  /// The versions of a feature a broker can work with.
  public struct FeatureRange: Sendable, Hashable {
    public var name: String
    public var versions: ClosedRange<Int16>
    public init(name: String, versions: ClosedRange<Int16>) { (self.name, self.versions) = (name, versions) }
  }

  public var nodeID: NodeID
  /// Drawn anew by each process.
  public var incarnationID: KafkaUUID
  public var epoch: BrokerEpoch
  public var endpoints: [Listener]
  public var features: [FeatureRange] = []
  public var rack: String?
  /// A fenced broker leads nothing, and clients are not told of it for longer than `fenced.broker.linger.ms`.
  public var isFenced: Bool
  public var isInControlledShutdown: Bool
  public var logDirectories: [KafkaUUID]
  /// Also of directories that the broker had before.
  public var directoryGenerations: [DirectoryGeneration] = []
  /// Nil until this incarnation reports some, and below `MetadataVersion.cordonedDirectories`.
  public var cordonedDirectories: [KafkaUUID]?
  /// Nil without `floating.address`.
  public var floating: AddressPlacement?

  public init(
    nodeID: NodeID, incarnationID: KafkaUUID, epoch: BrokerEpoch, endpoints: [Listener], features: [FeatureRange] = [],
    rack: String? = nil, isFenced: Bool = true, isInControlledShutdown: Bool = false, logDirectories: [KafkaUUID] = []
  ) {
    self.nodeID = nodeID
    self.incarnationID = incarnationID
    self.epoch = epoch
    self.endpoints = endpoints
    self.features = features
    self.rack = rack
    self.isFenced = isFenced
    self.isInControlledShutdown = isInControlledShutdown
    self.logDirectories = logDirectories
  }

  /// Whether it may be in an ISR and lead.
  public var isActive: Bool { !self.isFenced && !self.isInControlledShutdown }

  public func endpoint(_ listenerName: String) -> Listener? { self.endpoints.first { $0.name == listenerName } }
}

// Lookups in `MetadataImage.brokers`, which is ordered by ID. They copy no registration: a fencing makes several for each partition.
extension [BrokerRegistration] {
  func place(of id: NodeID) -> Int? {
    var (low, high) = (0, self.count)
    while low < high {
      let middle = (low + high) / 2
      if self[middle].nodeID == id { return middle }
      if self[middle].nodeID < id { low = middle + 1 } else { high = middle }
    }
    return nil
  }

  func isActive(_ id: NodeID) -> Bool { self.place(of: id).map { self[$0].isActive } ?? false }
  func logDirectories(of id: NodeID) -> [KafkaUUID] { self.place(of: id).map { self[$0].logDirectories } ?? [] }
  public func rack(of id: NodeID) -> String? { self.place(of: id).flatMap { self[$0].rack } }

  /// A broker without a rack counts for none.
  func rackCount(of nodes: [NodeID]) -> Int {
    nodes.indices.count { index in
      guard let rack = self.rack(of: nodes[index]) else { return false }
      return !nodes[..<index].contains { self.rack(of: $0) == rack }
    }
  }

  /// The directory of a new replica. A broker with several chooses one itself and reports it.
  func onlyDirectory(of id: NodeID) -> KafkaUUID {
    let directories = self.logDirectories(of: id)
    return directories.count == 1 ? directories[0] : .zero
  }
}
