import Base
import Broker
import Controller
import Environment
import Metadata
import Model
import VirtualWorld

/// A cluster with everybody who works on it, in one world.
final class SimCluster: Sendable {
  let seed: UInt64
  let plan: SimulationPlan
  let world: World
  let board: Board
  let ledger: Ledger
  let nodes: [SimNode]
  /// Those of them that hold partitions.
  let brokers: [SimNode]
  let admin: SimAdmin
  let producers: [SimProducer]
  /// Writes only when a checker asks it to.
  let probe: SimProducer
  let consumers: [SimConsumer]
  /// A group of each protocol, where there are any.
  let groups: [GroupBook]
  let members: [SimMember]
  let transactions: TransactionBook
  let writers: [SimWriter]
  /// Nil where nobody writes in transactions.
  let ledgerReader: SimCommittedReader?
  /// Nil without the `security` condition.
  let security: SecurityWorkload?
  /// Nil without the `tokens` condition.
  let tokens: TokenWorkload?
  let pusher: SimPusher?
  /// Nil without the `adopted` condition.
  let adoption: AdoptionWorkload?
  /// Nil without the `share-groups` condition.
  let queue: QueueWorkload?
  /// Nil without the `tiered-storage` condition.
  let remoteCheck: RemoteLogCheck?
  let quorumCheck: QuorumCheck
  let metadataCheck: MetadataCheck
  let retentionCheck: RetentionCheck
  /// The machines of the clients.
  let clientMachines: [Int]
  private let clientEnvironments: [WorldNode]
  private let bootstrap: [NodeAddress]

  /// - Parameter site: puts this cluster into the world of that board.
  init(seed: UInt64, options: SimulationOptions, site: (plan: SitePlan, board: Board)? = nil) {
    self.seed = seed
    var plan = SimulationPlan(seed: seed, options: options)
    if let site = site?.plan {
      (plan.site, plan.topics, plan.producers, plan.upkeep, plan.isSecured) = (site, [], [], site.settings, site.hasAuthorizer)
    }
    let world = site?.board.world ?? World(seed: seed ^ 0x5EED)
    let board = Board(world: world, traceCapacity: options.traceCapacity, parent: site.map { ($0.board, $0.plan.name) })
    let ledger = Ledger(board: board, unclean: Set(plan.topics.filter(\.isUnclean).map(\.name)))
    if site == nil { world.net.setLatency(plan.frameLatency) }
    let ids = (1...options.nodeCount + plan.brokerCount).map { NodeID(Int32($0)) }
    let controllers = Array(ids.prefix(options.nodeCount))
    let (quorumCheck, leaseCheck) = (QuorumCheck(board: board), LeaseCheck(board: board))
    let remoteCheck = RemoteLogCheck(plan, seed: seed, ledger: ledger, board: board, world: world)
    self.remoteCheck = remoteCheck
    let floats: Bool = site == nil && options.conditions.kinds.contains(.floatingAddresses)
    let subnet: SimSubnet? = floats ? SimSubnet(usesCommand: seed % 2 == 0, board: board) : nil
    let disturbances: Disturbances = Disturbances()
    let changeCheck: ChangeCheck? = plan.hasChanges ? ChangeCheck(plan, ledger: ledger, board: board) : nil
    self.nodes = ids.map { id in
      let settings = NodeSettings(
        id: id, controllers: controllers, isBroker: plan.brokerCount == 0 || !controllers.contains(id), plan: plan,
        mutant: options.mutantName, elector: options.elector, subnet: subnet, disturbances: disturbances, changeCheck: changeCheck)
      return SimNode(settings, seed: seed, world: world, board: board, ledger: ledger, quorumCheck, leaseCheck, remoteCheck)
    }
    let brokers = self.nodes.filter(\.settings.isBroker)
    changeCheck?.watch(brokers)
    self.brokers = brokers
    self.quorumCheck = quorumCheck
    self.retentionCheck = RetentionCheck(plan, ledger: ledger, board: board)
    self.metadataCheck = MetadataCheck(self.nodes, board: board)
    // Some clients may be cut off from a node while others are not.
    self.clientEnvironments = (0..<2).map { number in
      let host: String = (plan.site.map { "\($0.name)-" } ?? "") + "client-\(number)"
      return WorldNode(world.addMachine(), host: host, disk: FaultyDisk(seed: seed), bucket: plan.site?.bucket, in: world)
    }
    self.clientMachines = self.clientEnvironments.map(\.machine)
    let bootstrap = brokers.map { NodeAddress(host: $0.host, port: NodeSettings.clientPort) }
    self.bootstrap = bootstrap
    let environments = self.clientEnvironments
    let topics = plan.topics.map(\.name)
    func client(_ name: String, _ number: Int, retryMax: Int64? = nil) -> SimClient {
      SimClient(
        name, environments[number % environments.count], bootstrap: bootstrap, topics: topics, retryMax: retryMax ?? plan.retryMax,
        extraTimeout: plan.delays.extraTimeout, seed: seed &* 31 &+ UInt64(number), board: board)
    }
    self.admin = SimAdmin(
      client("admin", 0), plan.clientTopics, beginsStatic: plan.isRaised, self.metadataCheck, remoteCheck)
    self.producers = plan.producers.enumerated().map { index, producer in
      SimProducer(producer, client("producer-\(producer.number)", index + 1), ledger, seed: seed &* 17 &+ UInt64(index))
    }
    self.probe = SimProducer(plan.probe, client("probe", 9, retryMax: 100), ledger, seed: seed)
    let partitions = plan.topics.flatMap(\.partitions)
    self.consumers = (0..<plan.consumerCount).map { SimConsumer(client("consumer-\($0)", 10 + $0), partitions, ledger) }
    self.groups = plan.groups.map { group in
      GroupBook(group: group.name, partitions: plan.groupPartitions, board: board)
    }
    self.members = self.groups.enumerated().flatMap { place, book in
      (0..<plan.groupSize).map { number in
        SimMember(client("\(book.group)-\(number)", 20 + place * 10 + number), book, plan.groups[place].kind, restMax: plan.restMax)
      }
    }
    let accounts = TransactionBook(partitions: plan.ledger?.partitions ?? [], board: board)
    func accountant(_ name: String, _ number: Int) -> SimClient {
      SimClient(
        name, environments[number % environments.count], bootstrap: bootstrap, topics: [SimWriter.topic], retryMax: plan.retryMax,
        seed: seed &* 37 &+ UInt64(number), board: board)
    }
    self.writers = (0..<plan.writerCount).map { SimWriter($0, restMax: plan.restMax, accountant("writer-\($0)", Int($0)), accounts) }
    self.ledgerReader = plan.writerCount == 0 ? nil : SimCommittedReader(accountant("reader", 9), accounts)
    self.transactions = accounts
    let intruder = SimulatedLogin.clientID(of: SimIntruder.user)
    self.security =
      plan.isSecured && site == nil
      ? SecurityWorkload(client("security", 100), intruder: client(intruder, 101), brokers: brokers, topic: topics[0]) : nil
    let (owner, delegate) = (SimulatedLogin.clientID(of: TokenWorkload.user), SimulatedLogin.clientID(withTokenOf: TokenWorkload.user))
    self.tokens = plan.hasTokens ? TokenWorkload(client(owner, 102), delegate: client(delegate, 103)) : nil
    self.pusher = plan.hasTelemetry ? SimPusher(client("pusher", 110)) : nil
    self.queue = plan.deadLetters == nil ? nil : QueueWorkload(world: world, board: board)
    self.adoption = plan.adoption.map { AdoptionWorkload($0, client("migration", 110), topic: topics[0]) }
    (self.plan, self.world, self.board, self.ledger) = (plan, world, board, ledger)
  }

  func node(_ id: NodeID) -> SimNode? { self.nodes.first { $0.id == id } }

  /// Every node serves and knows all of the metadata, and every partition has all its replicas in sync, of which there are several.
  var isWhole: Bool {
    guard let image = self.metadataCheck.newest else { return false }
    return self.nodes.allSatisfy { $0.servingBroker?.controller.image.offset == image.offset }
      && image.topicsByName.allSatisfy { topic in
        topic.partitions.allSatisfy { partition in
          partition.hasLeader && partition.inSyncReplicas.count > 1 && !partition.isReassigning
            && partition.inSyncReplicas.count == partition.assignedReplicas.count
        }
      }
  }

  /// Its topic allows unclean elections, and it has had one.
  func mayHaveLostRecords(_ name: TopicPartition) -> Bool {
    self.ledger.isUnclean(name) && self.metadataCheck.newest?.topic(name.topic)?[name.partition]?.uncleanLeaderEpoch != .unknown
  }

  /// Lets go of everything, also of what refers to itself in circles.
  func end() {
    for node in self.nodes { node.kill() }
    self.world.end()
    self.nodes.first?.settings.changeCheck?.watch([])
    for node in self.nodes { node.disk.erase() }
  }

  /// A client for a checker's own topic.
  func client(_ name: String, topic: String, number: Int = 0) -> SimClient {
    SimClient(
      name, self.clientEnvironments[number % 2], bootstrap: self.bootstrap, topics: [topic], retryMax: 100,
      seed: self.seed &+ UInt64(number), board: self.board)
  }

  /// A consumer that reads everything once more and keeps it.
  func auditor() -> SimConsumer {
    let client = SimClient(
      "auditor", self.clientEnvironments[0], bootstrap: self.bootstrap, topics: self.plan.topics.map(\.name), retryMax: self.plan.retryMax,
      extraTimeout: self.plan.delays.extraTimeout, seed: self.seed, board: self.board)
    return SimConsumer(client, self.plan.topics.flatMap(\.partitions), self.ledger, keepsRecords: true)
  }
}
