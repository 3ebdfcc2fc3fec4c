import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Synchronization
import VirtualWorld
import Wire

// What operators do. Whatever the state of the cluster, each request is asked once: it may fail, as long as it says so.
extension SimAdmin {
  /// Gives a partition of the clients' topics other replicas, or cancels what is under way. Returns one of the new replicas.
  func reassign(_ choice: UInt64, among nodes: [NodeID]) -> NodeID? {
    let topic = self.topics[Int(choice % UInt64(self.topics.count))]
    let partition = Int32(choice >> 8 % UInt64(topic.partitionCount))
    var generator = SeededGenerator(seed: choice)
    let isCancelled = choice >> 16 % 6 == 0
    let replicas = Array(nodes.shuffled(using: &generator).prefix(Int(topic.replicationFactor))).map(\.rawValue)
    let request = AlterPartitionReassignmentsRequest(
      timeoutMs: 2_000,
      topics: [.init(name: topic.name, partitions: [.init(partitionIndex: partition, replicas: isCancelled ? nil : replicas)])])
    self.client.board.count(.reassignment)
    let target = isCancelled ? "what it was on" : "\(replicas)"
    self.client.board.record(.note("\(topic.name)-\(partition) is to be on \(target)"), self.client.subject)
    self.ask(request) { response in
      self.expect(response.errorCode, "a reassignment")
      for topic in response.responses { for answer in topic.partitions { self.expect(answer.errorCode, "a reassignment") } }
    }
    return isCancelled ? nil : replicas.randomElement(using: &generator).map { NodeID($0) }
  }

  /// Moves one of a broker's replicas, of any topic, to the log directory `path`.
  func moveReplica(_ choice: UInt64, on node: NodeID, to path: String) {
    guard let image = self.metadata.newest else { return }
    let replicas = image.topicsByName.flatMap { topic in
      topic.partitions.enumerated().filter { $0.element.isReplica(node) }.map { (topic.name, Int32($0.offset)) }
    }
    if replicas.isEmpty { return }
    let (topic, partition) = replicas[Int(choice % UInt64(replicas.count))]
    self.client.board.record(.note("moves \(topic)-\(partition) on node \(node) to \(path)"), self.client.subject)
    let request = AlterReplicaLogDirsRequest(dirs: [.init(path: path, topics: [.init(name: topic, partitions: [partition])])])
    let peer = self.client.peer(at: NodeAddress(host: NodeSettings.host(node), port: NodeSettings.clientPort))
    peer.call(request, timeout: .seconds(4) + self.client.extraTimeout) { result in
      guard case .success(let response) = result else { return }
      for result in response.results.flatMap(\.partitions) { self.expect(result.errorCode, "a move to \(path)") }
    }
  }

  /// Changes a `replica.repair` key, which ends the pause after a cancelled repair.
  func resumeRepairs() {
    self.client.board.record(.note("resumes the repairs"), self.client.subject)
    let rate: BrokerKey<Int64> = Keys.repair.throttledRate
    let request: IncrementalAlterConfigsRequest = .init(resources: [
      .init(resourceType: 4, resourceName: "", configs: [.init(name: rate.name, value: "\(rate.defaultValue + 1)")])
    ])
    self.client.anyPeer().call(request, timeout: .seconds(4) + self.client.extraTimeout) { result in
      // The connection may be to a process that has ended since.
      guard case .success(let response) = result else { return self.resumeRepairs() }
      for answer in response.responses { self.expect(answer.errorCode, "a new repair rate") }
    }
  }

  // MARK: - Voters

  /// Takes a vote away, or gives one to a node that has none: whichever the leader of the quorum names.
  func changeVoters(_ choice: UInt64, among controllers: [NodeID]) {
    let request = DescribeQuorumRequest(topics: [.init(topicName: TopicName.clusterMetadata, partitions: [.init(partitionIndex: 0)])])
    self.ask(request) { response in
      guard response.errorCode == .none, let quorum = response.topics.first?.partitions.first, quorum.errorCode == .none else { return }
      func node(_ replicas: [DescribeQuorumResponse.ReplicaState]) -> DescribeQuorumResponse.ReplicaState? {
        replicas.isEmpty ? nil : replicas[Int(choice >> 8 % UInt64(replicas.count))]
      }
      // Observers that are gone are still named for a while; brokers alone observe for good.
      let observers = quorum.observers.filter { controllers.contains(NodeID($0.replicaId)) }
      if let observer = node(observers), choice % 3 != 0 || quorum.currentVoters.count == 1 {
        self.addVoter(NodeID(observer.replicaId), observer.replicaDirectoryId)
      } else if quorum.currentVoters.count > 1, let voter = node(quorum.currentVoters) {
        self.removeVoter(NodeID(voter.replicaId), voter.replicaDirectoryId)
      }
    }
  }

  private func addVoter(_ node: NodeID, _ directory: KafkaUUID) {
    self.client.board.record(.note("gives node \(node) a vote"), self.client.subject)
    let request = AddRaftVoterRequest(
      clusterId: nil, timeoutMs: 2_000, voterId: node.rawValue, voterDirectoryId: directory,
      listeners: [.init(name: "CONTROLLER", host: NodeSettings.host(node), port: NodeSettings.controllerPort)])
    self.ask(request) { self.expect($0.errorCode, "adding voter \(node)", .voterChange, isVoterChange: true) }
  }

  private func removeVoter(_ node: NodeID, _ directory: KafkaUUID) {
    self.client.board.record(.note("takes the vote of node \(node)"), self.client.subject)
    let request = RemoveRaftVoterRequest(clusterId: nil, voterId: node.rawValue, voterDirectoryId: directory)
    self.ask(request) { self.expect($0.errorCode, "removing voter \(node)", .voterChange, isVoterChange: true) }
  }

  /// Moves the voters from the configuration into the log.
  func raiseQuorum(_ check: QuorumCheck) {
    self.client.board.record(.note("raises kraft.version"), self.client.subject)
    let request = UpdateFeaturesRequest(
      timeoutMs: 2_000,
      featureUpdates: [.init(feature: KRaftVersion.feature, maxVersionLevel: KRaftVersion.dynamicVoters.rawValue, upgradeType: 1)])
    self.ask(request) { response in
      if response.errorCode == .none { check.raised(to: .dynamicVoters) }
      self.expect(response.errorCode, "kraft.version \(KRaftVersion.dynamicVoters)", .quorumRaised)
    }
  }

  // MARK: - Topics

  func electPreferred() {
    self.ask(ElectLeadersRequest(electionType: 0, topicPartitions: nil, timeoutMs: 2_000)) { response in
      self.expect(response.errorCode, "an election", .electionAsked)
    }
  }

  /// What the runbook says to do where a replaced disk had the only replica in sync: `apus cluster elect --unclean`. The audit still
  /// wants every acknowledged record. With `flush.policy=os` it also comes to that if the others stopped uncleanly meanwhile. With `fsync`
  /// and `min.insync.replicas` above 1 it must not, and nobody helps.
  ///
  /// - Parameter forked: partitions that wait for an operator although no disk is gone.
  func electForOrphans(
    in image: MetadataImage, isAnyExpected: Bool = false, forked: [TopicPartition] = [], isGone: (NodeID, KafkaUUID) -> Bool
  ) {
    var orphans = PartitionCheck.orphans(in: image, isGone: isGone).filter { orphan in
      let configs = [ConfigResource.topic(orphan.topic), .defaultBroker].map { image.configs(of: $0) }
      let minISR = configs.compactMap { $0[Keys.topic.minInSyncReplicas.name] }.first
      let hasLostLog: Bool = orphan == ChangeCheck.partition && self.client.board.coverage[.logLost] > 0
      let isExpected = isAnyExpected || hasLostLog || minISR == "1" || configs[0][Keys.topic.flushPolicy.name] == "os"
      return isExpected && configs[0][Keys.topic.uncleanLeaderElectionEnable.name] != "true"
    }
    orphans += forked.filter { !orphans.contains($0) }
    if orphans.isEmpty { return }
    self.client.board.record(.note("asks for an unclean election of \(orphans)"), self.client.subject)
    let request = ElectLeadersRequest(
      electionType: 1, topicPartitions: orphans.byTopic.map { .init(topic: $0.topic, partitions: $0.partitions) }, timeoutMs: 2_000)
    self.ask(request) { self.expect($0.errorCode, "an unclean election") }
  }

  /// `apus storage give-up` for the only replicas that never had a leader. A broker that starts without one of its disks cannot tell that
  /// their logs never existed, and asks.
  func giveUpUnusedReplicas(of node: SimNode, in image: MetadataImage) {
    for topic in image.topicsByName {
      for (index, partition) in topic.partitions.enumerated() where partition.assignedReplicas == [node.id] {
        let name: TopicPartition = TopicPartition(topic.name, PartitionID(Int32(index)))
        guard partition.directory(of: node.id) == .lostDirectory, node.ledger.lastLeadership(of: name) == nil else { continue }
        self.client.board.record(.note("gives up \(name), which never had a leader"), self.client.subject)
        let request: AlterReplicaLogDirsRequest = .init(
          dirs: [.init(topics: [.init(name: name.topic, partitions: [name.partition.rawValue])])], giveUp: true)
        let address: NodeAddress = NodeAddress(host: NodeSettings.host(node.id), port: NodeSettings.clientPort)
        self.client.peer(at: address).call(request, timeout: .seconds(2)) { _ in }
      }
    }
  }

  /// Creates a topic, lets one grow, or deletes one.
  func changeTopics(_ choice: UInt64) {
    let (name, what) = self.side.withLock { side -> (String, UInt64) in
      let what = side.names.isEmpty ? 0 : choice % 3
      if what == 0 {
        side.made += 1
        side.names.append("side-\(side.made)")
        return (side.names.last!, what)
      }
      let index = Int(choice >> 8 % UInt64(side.names.count))
      return (what == 1 ? side.names[index] : side.names.remove(at: index), what)
    }
    let board = self.client.board
    switch what {
    case 0:
      let request = CreateTopicsRequest(
        topics: [.init(name: name, numPartitions: Int32(1 + choice >> 16 % 3), replicationFactor: self.topics[0].replicationFactor)],
        timeoutMs: 2_000)
      self.ask(request) { response in
        for topic in response.topics {
          self.expect(topic.errorCode, "the creation of \(name)", .topicCreated)
          if topic.errorCode == .topicAlreadyExists { board.violate(.process, "the new topic \(name) was reported to exist already") }
          // It may have been deleted before the answer came.
          if topic.errorCode == .none, self.side.withLock({ $0.names.contains(name) }) { self.metadata.created(name) }
        }
      }
    case 1:
      let request = CreatePartitionsRequest(
        topics: [.init(name: name, count: Int32(3 + choice >> 16 % 4), assignments: nil)], timeoutMs: 2_000, validateOnly: false)
      self.ask(request) { response in
        for topic in response.results { self.expect(topic.errorCode, "adding partitions to \(name)", .partitionsAdded) }
      }
    default:
      // It has a backup if it inherits compaction.
      self.remote?.allowDeletion(of: name)
      self.deleteTopic(name)
    }
    board.record(.note("\(["creates", "lets grow", "deletes"][Int(what)]) \(name)"), self.client.subject)
  }

  /// Repeats the deletions that a fault has interrupted.
  func finishDeletions() {
    let kept: [String] = self.side.withLock { $0.names }
    for topic in self.metadata.newest?.topicsByName ?? [] where topic.name.hasPrefix("side-") && !kept.contains(topic.name) {
      self.deleteTopic(topic.name)
    }
  }

  private func deleteTopic(_ name: String) {
    self.ask(DeleteTopicsRequest(topics: [.init(name: name)], topicNames: [name], timeoutMs: 2_000)) { response in
      for topic in response.responses { self.expect(topic.errorCode, "the deletion of \(name)", .topicDeleted) }
    }
  }

  private func ask<Request: ApiRequest>(_ request: Request, _ body: @escaping @Sendable (Request.Response) -> Void) {
    self.client.anyPeer().call(request, timeout: .seconds(4) + self.client.extraTimeout) { result in
      if case .success(let response) = result { body(response) }
    }
  }

  /// - Parameter mark: counted where it was done.
  private func expect(_ error: ErrorCode, _ what: String, _ mark: Coverage.Mark? = nil, isVoterChange: Bool = false) {
    switch error {
    case .none: if let mark { self.client.board.count(mark) }
    // Voters of the configuration have no directories by which they could be named.
    case .unsupportedVersion where isVoterChange && self.beginsStatic, .invalidRequest where isVoterChange && self.beginsStatic:
      self.client.board.record(.note("\(what) was rejected: \(error)"), self.client.subject)
    case .unknownServerError, .invalidRequest, .unsupportedVersion:
      self.client.board.violate(.process, "\(what) was rejected: \(error)")
    default: self.client.board.record(.note("\(what) was rejected: \(error)"), self.client.subject)
    }
  }
}
