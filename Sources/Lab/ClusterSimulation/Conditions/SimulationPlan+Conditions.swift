import Base
import ConfigCore
import Model

extension SimulationPlan {
  /// Draws from a generator of its own, so that a seed has the same faults with and without conditions.
  mutating func apply(_ options: SimulationOptions, seed: UInt64) {
    var generator = SeededGenerator(seed: seed ^ 0xC0_4D17)
    self.delays = Delays(options.conditions, nodeCount: self.clocks.count, using: &generator)
    if self.delays.isSlow { self.reduceTopics() }
    if options.conditions.kinds.contains(.retention) { self.addExpiringTopic(nodeCount: options.nodeCount, using: &generator) }
    if options.conditions.kinds.contains(.logDirectories) { self.directories = LogDirectoryPlan(span: self.trouble, using: &generator) }
    if options.conditions.kinds.contains(.mistakes) { self.addMistakes(using: &generator) }
    if self.delays.isSlow { self.scaleToDelays() }
    if options.conditions.kinds.contains(.adopted) { self.adopt(seed: seed) }
    if options.conditions.kinds.contains(.shareGroups) { self.addQueue(nodeCount: options.nodeCount) }
    if options.conditions.kinds.contains(.tieredStorage) { self.addTiering(seed: seed) }
    if options.conditions.kinds.contains(.racks) {
      self.racks = RackPlan(seed: seed)
      // So that the racks alone protect it.
      if seed % 2 == 1 { self.topics[0].minInSyncReplicas = 1 }
      for index in self.topics.indices where self.topics[index].replicationFactor == 1 || self.topics[index].isUnclean {
        self.topics[index].ignoresRacks = true
      }
    }
    if options.conditions.kinds.contains(.changes) { self.addChanges() }
    if self.hasChanges || self.faults.kinds.contains(.lateMetadata) {
      self.upkeep.append(Keys.cluster.brokerMetadataLagMaxMs.line(500 << Int(seed % 5)))
    }
    self.isSecured = options.conditions.kinds.contains(.security)
    self.hasTokens = options.conditions.kinds.contains(.tokens)
    self.hasTelemetry = options.conditions.kinds.contains(.telemetry)
    self.hasMirror = options.conditions.kinds.contains(.mirror)
    self.hasSilentHost = options.conditions.kinds.contains(.silentHost)
    if options.conditions.kinds.contains(.newAddresses) {
      self.changesAddresses = true
      self.healing += NewAddressCheck.staleTimeMax
    }
    if options.conditions.kinds.contains(.leaderPolicy) {
      (self.runsLeaderPolicy, self.balancesLoad) = (true, seed % 2 == 0)
      // A broker that was demoted several times has to prove its recovery for longer.
      self.healing += .seconds(100)
    }
  }

  /// The producer with which checkers test that partitions accept `acks=all`.
  var probe: Producer {
    Producer(
      number: UInt32(self.producers.count + 1), acks: -1, isIdempotent: false, inFlightMax: 2, interval: 0...0, batchesPerRound: 1...1,
      recordsPerBatch: 1...1, valueBytesMax: 16,
      partitions: self.delays.isSlow ? self.topics[0].partitions : self.topics.flatMap(\.partitions),
      requestTimeout: .seconds(4) + self.delays.extraTimeout)
  }

  var conditionsSummary: String {
    var parts = self.delays.summary
    if self.directories.hasSeveral { parts.append("\(self.directories.paths.count) log directories") }
    for topic in self.topics where topic.hasRetention {
      parts.append("retention.ms=\(topic.retentionMilliseconds ?? -1), retention.bytes=\(topic.retentionBytes ?? -1)")
    }
    if self.runsLeaderPolicy { parts.append("leader policy on, by \(self.balancesLoad ? "load" : "count")") }
    if let adoption = self.adoption { parts.append(adoption.finalizesAfter == nil ? "adopted" : "adopted, then finalized") }
    if let racks = self.racks { parts.append("leader.racks=\(racks.preferred.joined(separator: ","))") }
    if self.changesAddresses { parts.append("new addresses") }
    if self.isSecured { parts.append("authorizer on") }
    if self.deadLetters != nil { parts.append("a share group") }
    if self.tiering != nil { parts.append("tiered storage") }
    if self.hasTokens { parts.append("delegation tokens") }
    if self.hasMirror { parts.append("a mirror") }
    if self.hasTelemetry { parts.append("client telemetry") }
    if self.hasChanges { parts.append("changing settings") }
    return parts.map { "; " + $0 }.joined()
  }

  private mutating func addChanges() {
    self.hasChanges = true
    // The operator cuts the power. Only `ChangeCheck` knows what a topic without syncs may lose then.
    for index in self.topics.indices { self.topics[index].flushPolicy = "fsync" }
    self.upkeep = [Keys.log.retentionCheckIntervalMs.line(300), Keys.cluster.reassignmentTargetTimeoutMs.line(1_000)] + self.upkeep
    self.upkeep += [Keys.requests.producerIDExpirationCheckIntervalMs.line(300), Keys.shares.minRecordLockDurationMs.line(1_000)]
  }

  /// Keeps one ordinary topic of three partitions. With more of them, the time of their syncs would hide that of a failover.
  private mutating func reduceTopics() {
    self.topics[0].partitionCount = 3
    self.topics = [self.topics[0]] + self.topics.filter(\.isUnclean)
    let names = self.topics.map(\.name)
    for index in self.producers.indices { self.producers[index].partitions.removeAll { !names.contains($0.topic) } }
    self.producers[0].partitions = self.topics[0].partitions
  }

  /// Scales the workload and the checkers' deadlines. The timeouts of elections and broker sessions keep their defaults.
  private mutating func scaleToDelays() {
    let oneWay = self.delays.roundTrip / 2
    self.frameLatency = (self.frameLatency.lowerBound + oneWay)...(self.frameLatency.upperBound + oneWay)
    self.healing += self.delays.step * 100
    // These three approach the server's defaults.
    self.heartbeat = 100
    self.checkpointInterval = 5_000
    self.replicaLag = min(30_000, self.replicaLag + self.delays.extraTimeout.wholeMilliseconds)
    let pause = self.delays.step.wholeNanoseconds * 4
    for index in self.producers.indices {
      let interval = self.producers[index].interval
      self.producers[index].interval = (interval.lowerBound + pause)...(interval.upperBound + pause)
      self.producers[index].requestTimeout += self.delays.extraTimeout
    }
  }

  /// Its producer is not idempotent: as in Kafka, a replica that restarts at the leader's log start offset loses earlier sequence numbers.
  private mutating func addExpiringTopic(nodeCount: Int, using generator: inout SeededGenerator) {
    let replicas = min(3, nodeCount)
    var topic = Topic(
      name: "expiring", partitionCount: Int32.random(in: 1...2, using: &generator), replicationFactor: Int16(replicas),
      minInSyncReplicas: (replicas + 1) / 2, flushPolicy: self.topics[0].flushPolicy,
      segmentBytes: 1 << Int.random(in: 12...13, using: &generator))
    let limits = Int.random(in: 0..<3, using: &generator)
    if limits != 0 { topic.retentionMilliseconds = Int64.random(in: 1_000...8_000, using: &generator) }
    if limits != 1 { topic.retentionBytes = Int.random(in: 2_000...20_000, using: &generator) }
    self.topics.append(topic)
    self.producers.append(
      Producer(
        number: UInt32(self.producers.count + 1), acks: -1, isIdempotent: false, inFlightMax: 3, interval: 50_000_000...400_000_000,
        batchesPerRound: 1...2, recordsPerBatch: 2...8, valueBytesMax: 400, partitions: topic.partitions, requestTimeout: .seconds(2)))
    // One metadata batch creates all topics, and with this one it can exceed the smallest segment.
    let segmentBytes = Keys.node.metadataLogSegmentBytes
    self.upkeep = self.upkeep.map { $0 == segmentBytes.line(4096) ? segmentBytes.line(8192) : $0 }
    self.upkeep += [
      Keys.log.retentionCheckIntervalMs.line(Int.random(in: 200...2_000, using: &generator)),
      Keys.topic.fileDeleteDelayMs.brokerLine(Int.random(in: 500...3_000, using: &generator)),
    ]
  }
}
