@testable import ClusterSimulation
import Metadata
import Model
import Testing

/// One partition that nobody leads, with replicas on brokers 1, 2 and 3.
@Suite("Who could lead and does not")
struct PartitionCheckTests {
  private static let nodes = [1, 2, 3].map { NodeID(Int32($0)) }

  private static func directory(of node: NodeID) -> KafkaUUID { KafkaUUID(high: 7, low: UInt64(node.rawValue)) }

  /// What the check says where all brokers live but those that are fenced.
  private func leaderless(
    leader: Int32 = -1, inSync: [Int32] = [], eligible: [Int32] = [], fenced: [Int32] = [], lostDirectories: [Int32] = []
  ) throws -> [String] {
    var partition = PartitionImage(
      assignedReplicas: Self.nodes, inSyncReplicas: inSync.map { NodeID($0) }, leader: NodeID(leader),
      directories: Self.nodes.map { Self.directory(of: $0) })
    partition.eligibleLeaderReplicas = eligible.map { NodeID($0) }
    let topic = KafkaUUID(high: 1, low: 1)
    var records: [MetadataChange] = Self.nodes.map { node -> MetadataChange in
      let directories = lostDirectories.contains(node.rawValue) ? [] : [Self.directory(of: node)]
      return .registerBroker(
        BrokerRegistration(
          nodeID: node, incarnationID: KafkaUUID(high: 3, low: UInt64(node.rawValue)), epoch: BrokerEpoch(1), endpoints: [],
          isFenced: fenced.contains(node.rawValue), logDirectories: directories))
    }
    records += [.topic(name: "side", id: topic), .partition(TopicIDPartition(topic, PartitionID(0)), partition)]
    return PartitionCheck.leaderless(in: try MetadataImage(clusterID: "simulated", snapshot: records, offset: Offset(4)))
  }

  @Test("A partition has a leader where one of its ISR or ELR lives")
  func live() throws {
    #expect(try self.leaderless(inSync: [2], fenced: [1, 3]) == ["side-0 (eligible replicas: [2])"])
    #expect(try self.leaderless(eligible: [3]) == ["side-0 (eligible replicas: [3])"])
    #expect(try self.leaderless(leader: 1, inSync: [1, 2], fenced: [1]) == ["side-0 (eligible replicas: [2])"])
    #expect(try self.leaderless(leader: 1, inSync: [1, 2]).isEmpty)
  }

  @Test("It need not have one where all of them are dead, or have lost the disk it was on")
  func gone() throws {
    #expect(try self.leaderless(inSync: [2], fenced: [2]).isEmpty)
    #expect(try self.leaderless(eligible: [3], lostDirectories: [3]).isEmpty)
    #expect(try self.leaderless().isEmpty)
  }
}
