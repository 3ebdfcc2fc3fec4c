import Base
import Model
import TestSupport
import Testing

@testable import ConfigCore
@testable import Metadata

/// The controller model, started with one broker and the internal topics. All checks of `ControllerModelTests` apply too.
@Suite struct GrowthModelTests {
  static let mutants: [ControllerMutant] = [
    .retryIsDecidedAgain, .internalTopicNeverGrows, .growthOverridesOperator, .growthRaisesMinimumEarly,
  ]

  @Test(arguments: 0..<UInt64(Campaign.isLong ? 120 : 4)) func internalTopicsGrowSafely(_ seed: UInt64) {
    #expect(Self.live(seed: seed, mutant: nil).violations == [])
  }

  #if APUS_MUTANTS
    @Test(arguments: Self.mutants) func mutantsAreFound(_ mutant: ControllerMutant) {
      #expect((0..<20).contains { !Self.live(seed: $0, mutant: mutant).violations.isEmpty })
    }
  #endif

  static func live(seed: UInt64, mutant: ControllerMutant?) -> ClusterWorld {
    var world = ClusterWorld(seed: seed, mutant: mutant)
    let first = ClusterWorld.ids[0]
    world.start(first)
    world.register(first)
    world.readMetadata(first)
    world.heartbeat(first)
    world.createWithRetry(.offsets, factor: seed % 3 == 2 ? 1 : -1)
    world.createWithRetry(.transactions, factor: -1)
    if seed % 2 == 1, let (_, id, _) = world.anyPartition() { world.reassign(id, to: [first]) }
    for _ in 0..<ControllerModelTests.steps where world.violations.isEmpty { world.step() }
    if world.violations.isEmpty { world.settle() }
    if world.violations.isEmpty { world.checkGrown() }
    return world
  }
}

extension ClusterWorld {
  /// The first response is lost in a controller failover.
  mutating func createWithRetry(_ kind: InternalTopic, factor: Int16) {
    let request = Deduplicated(
      CreateTopics([.init(kind.rawValue, numPartitions: 2, replicationFactor: factor)]), id: .random(using: &self.generator))
    self.run(request)
    self.changeController()
    guard let created = try? self.run(request).get()[0].outcome.get() else { return self.fail("the retry for \(kind) failed") }
    if factor != -1 { self.pinned.formUnion(self.partitions.map(\.id).filter { $0.topicID == created.topicID }) }
  }

  mutating func reassign(_ id: TopicIDPartition, to replicas: [NodeID]?) {
    let request = AlterPartitionReassignments([.init(self.image.topic(id.topicID)?.name ?? "", id.partition, replicas)])
    if case .success(let results) = self.run(request), results[0].error == nil { self.pinned.insert(id) }
  }

  /// Growth only adds replicas, and only where the operator has not chosen them.
  mutating func checkGrowth() {
    for transition in self.harness.delta.transitions where transition.reason == .internalTopicGrowth && transition.after.isReassigning {
      let (id, after) = (transition.partition, transition.after)
      if self.pinned.contains(id) { self.fail("\(id) grows against the operator's choice") }
      if !TopicName.isInternal(self.image.topic(id.topicID)?.name ?? "") { self.fail("\(id) grows and is not internal") }
      if after.assignedReplicas.count > 3 || !after.removingReplicas.isEmpty { self.fail("\(id) grows to \(after)") }
    }
  }

  /// Runs a round of growth. It may change a topic's configs only once every partition can lose a replica and stay writable.
  mutating func grow(_ request: GrowInternalTopics) {
    let before = self.image
    self.run(request)
    for topic in before.topicsByName where before.configs(of: .topic(topic.name)) != self.image.configs(of: .topic(topic.name)) {
      if topic.partitions.contains(where: { $0.inSyncReplicas.count < 3 }) { self.fail("\(topic.name) got its minimum ISR too early") }
      if before.configs(of: .topic(topic.name))["min.insync.replicas"] != nil { self.fail("\(topic.name) lost its own minimum ISR") }
    }
  }

  mutating func checkGrown() {
    for (id, partition) in self.partitions where TopicName.isInternal(self.image.topic(id.topicID)?.name ?? "") {
      if !self.pinned.contains(id), partition.assignedReplicas.count != 3 { self.fail("\(id) has not grown: \(partition)") }
    }
  }
}
