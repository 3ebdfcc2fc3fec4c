import KafkaClient

/// What the probes of one health check have found so far. Metadata alone does not show who is alive: it lags behind a failure, and
/// stops changing when the quorum is lost.
struct ClusterLiveness: Sendable {
  /// The latest results from one address.
  struct Probe: Sendable {
    let address: BrokerAddress
    var cluster: Result<ClusterDescription, KafkaError>?
    /// The time that the first successful request took, including the connection setup.
    var latency: Duration?
    var reachesController = false

    var description: ClusterDescription? { try? self.cluster?.get() }
    var failure: KafkaError? { if case .failure(let error)? = self.cluster { error } else { nil } }
  }

  /// The bootstrap addresses in their order, then the advertised addresses.
  private(set) var probes: [Probe] = []
  private var quorum: QuorumDescription?
  /// A DescribeQuorum error that retries cannot fix.
  private var quorumRejection: KafkaError?
  /// The active controller's clock at its first response.
  private var baseline: Int64?

  init(bootstrap: [BrokerAddress]) { self.add(bootstrap) }

  private mutating func add(_ addresses: [BrokerAddress]) {
    var known = Set(self.probes.map(\.address))
    self.probes += addresses.filter { known.insert($0).inserted }.map { Probe(address: $0) }
  }

  mutating func record(cluster result: Result<ClusterDescription, KafkaError>, probe index: Int, latency: Duration) {
    self.probes[index].cluster = result
    guard case .success(let cluster) = result else { return }
    self.probes[index].latency = self.probes[index].latency ?? latency
    self.add(cluster.brokers.map(\.address))
  }

  mutating func record(quorum result: Result<QuorumDescription, KafkaError>, probe index: Int) {
    switch result {
    case .failure(let error):
      self.probes[index].reachesController = false
      if !error.isRetriable { self.quorumRejection = error }
    case .success(let quorum):
      self.probes[index].reachesController = quorum.leader != nil
      guard quorum.leader != nil, quorum.leaderEpoch >= self.quorum?.leaderEpoch ?? .min else { return }
      if quorum.leaderEpoch != self.quorum?.leaderEpoch {
        self.baseline = quorum.voters.flatMap { [$0.lastFetch, $0.lastCaughtUp] }.compactMap { $0 }.max()
      }
      self.quorum = quorum
    }
  }

  func probe(of broker: BrokerDescription) -> Probe? { self.probes.first { $0.address == broker.address } }

  /// The probes that got a response. Brokers in contact with the controller come first, because their metadata is current.
  var sources: [Probe] {
    let responding = self.probes.filter { $0.description != nil }
    return responding.filter(\.reachesController) + responding.filter { !$0.reachesController }
  }

  private var brokers: [BrokerDescription] { self.sources.first?.description?.brokers ?? [] }

  /// The nodes that responded to a probe, or fetched from the active controller during the check.
  var liveNodes: Set<Int32> {
    var nodes = Set(self.brokers.filter { self.probe(of: $0)?.description != nil }.map(\.id))
    guard let quorum else { return nodes }
    for replica in quorum.voters + quorum.observers {
      // Clusters before KIP-836 report no times. The extra millisecond allows for rounding.
      let hasFetched = self.baseline.map { (replica.lastFetch ?? .min) > $0 + 1 } ?? true
      if hasFetched || replica.id == quorum.leader { nodes.insert(replica.id) }
    }
    return nodes
  }

  /// The quorum, if a majority of its voters is alive. A leader that has just lost its majority still responds to DescribeQuorum.
  var confirmedQuorum: Result<QuorumDescription, KafkaError> {
    guard let quorum else {
      return .failure(self.quorumRejection ?? KafkaError(.timeout, "no reachable broker gets a response from an active controller"))
    }
    let live = self.liveNodes
    let missing = quorum.voters.map(\.id).filter { !live.contains($0) }
    if missing.count * 2 < quorum.voters.count { return .success(quorum) }
    return .failure(KafkaError(.timeout, "\(missing.count) of \(quorum.voters.count) voters do not respond (\(ClusterText.list(missing)))"))
  }

  /// True once the quorum and every unfenced broker are accounted for.
  var isConclusive: Bool {
    let unfenced = self.brokers.filter { $0.isFenced != true }
    guard !self.sources.isEmpty else { return self.probes.allSatisfy { $0.failure?.isRetriable == false } }
    if case .failure(let error) = self.confirmedQuorum {
      return !error.isRetriable && unfenced.allSatisfy { self.probe(of: $0)?.cluster != nil }
    }
    let live = self.liveNodes
    return unfenced.allSatisfy { broker in
      guard let probe = self.probe(of: broker) else { return false }
      return probe.failure == nil ? probe.reachesController : live.contains(broker.id)
    }
  }
}
