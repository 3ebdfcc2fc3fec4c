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
