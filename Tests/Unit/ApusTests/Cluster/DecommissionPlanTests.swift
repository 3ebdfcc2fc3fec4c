import KafkaClient
import Testing

@testable import ClusterAdmin

@Suite struct DecommissionPlanTests {
  private typealias Broker = DecommissionSurvey.Broker

  private func id(_ partition: Int) -> TopicPartition { TopicPartition(topic: "t", partition: Int32(partition)) }

  /// Broker 4 leaves. Each partition has 100 bytes, and its first replica on a live broker leads.
  private func plan(_ assignments: [[Int32]], _ brokers: [Broker], allowsFewerRacks: Bool = false) -> DecommissionPlan {
    var replicas = ReplicaSurvey()
    for (number, assignment) in assignments.enumerated() {
      replicas.assignments[self.id(number)] = assignment
      replicas.leaders[self.id(number)] = assignment.first { id in brokers.contains { $0.id == id && !$0.isDown } }
      replicas.byteCounts[assignment[0], default: [:]][self.id(number)] = 100
    }
    return DecommissionPlan(DecommissionSurvey(node: 4, brokers: brokers, replicas: replicas), allowsFewerRacks: allowsFewerRacks)
  }

  @Test func unavailableBrokersAreNamed() {
    let brokers = [Broker(id: 1), Broker(id: 2, isDown: true), Broker(id: 3, placement: .init(isCordoned: true)), Broker(id: 4)]
    let plan = self.plan([[4, 1], [4], [1, 2]], brokers)
    #expect(plan.targets == [self.id(1): [1]])
    #expect(plan.obstacles.mapValues(\.kind) == [self.id(0): .replicationFactor])
    #expect(plan.obstacles[self.id(0)]?.text.contains("(broker 2 is down, broker 3 is cordoned)") == true)
  }

  @Test func freeSpaceIsCountedOnce() {
    let plan = self.plan([[4], [4], [4]], [Broker(id: 1, spareBytes: 250), Broker(id: 2, spareBytes: 0), Broker(id: 4)])
    #expect(plan.targets == [self.id(0): [1], self.id(1): [1]])
    #expect(plan.obstacles.mapValues(\.kind) == [self.id(2): .diskSpace])
  }

  @Test func aRackIsGivenUpOnlyOnRequest() {
    let brokers = [Broker(id: 1, rack: "a"), Broker(id: 2, rack: "a"), Broker(id: 4, rack: "b")]
    #expect(self.plan([[1, 4]], brokers).obstacles.mapValues(\.kind) == [self.id(0): .racks])
    #expect(self.plan([[1, 4]], brokers, allowsFewerRacks: true).targets == [self.id(0): [1, 2]])
    #expect(self.plan([[1, 4]], brokers + [Broker(id: 5, rack: "b")]).targets == [self.id(0): [1, 5]])
    #expect(self.plan([[1, 4]], brokers + [Broker(id: 5, rack: "b", spareBytes: 0)]).obstacles[self.id(0)]?.kind == .diskSpace)
  }

  @Test func allUnregisteredBrokersAreReplacedTogether() {
    let plan = self.plan([[4, 5, 1], [4]], [Broker(id: 1), Broker(id: 2), Broker(id: 3)])
    #expect(plan.targets.mapValues { $0.sorted() } == [self.id(0): [1, 2, 3]])
    #expect(plan.obstacles.mapValues(\.kind) == [self.id(1): .offline])
  }

  @Test func aCordonedBrokerKeepsItsReplicasAndGetsNoOthers() throws {
    let targets: [ReassignmentPlanner.Broker] = [.init(1), .init(2), .init(3, isCordoned: true)]
    var current: [TopicPartition: [Int32]] = [self.id(0): [3]]
    for number in 1..<9 { current[self.id(number)] = [1] }
    let plan = try ReassignmentPlanner.plan(current, targets: targets)
    #expect(plan.filter { $0.value == [3] }.map(\.key) == [self.id(0)])
    #expect(plan.values.count { $0 == [2] } == 4)
    #expect(throws: ReassignmentPlanner.Failure.self) { try ReassignmentPlanner.plan([self.id(0): [1, 2, 4]], targets: targets) }
  }
}
