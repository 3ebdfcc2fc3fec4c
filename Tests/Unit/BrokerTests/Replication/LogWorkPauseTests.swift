import Metadata
import Model
import Testing
import VirtualWorld

@testable import Broker

/// Log work pauses for 150 ms when the connection to another broker ends.
@Suite struct LogWorkPauseTests {
  /// Broker 2 follows broker 1, and leads the topic "old".
  private func cluster(secondsPerBatch: Int64) throws -> TestCluster {
    let cluster = try TestCluster([[:], [:]])
    try cluster.createTopic(replicas: [1, 2])
    try cluster.createTopic("old", number: 2, replicas: [2])
    cluster.run(.milliseconds(50))
    cluster[2].slowLogWork(seconds: secondsPerBatch)
    return cluster
  }

  @Test(arguments: [true, false]) func logWorkWaitsOnlyDuringAFailover(killsLeader: Bool) throws {
    let cluster = try self.cluster(secondsPerBatch: 0)
    func logs() -> [String] { ["old-0", "new-0"].filter(cluster.disk(2).names(in: "/data").contains) }
    if killsLeader { cluster.kill(1) }
    cluster.run(.milliseconds(5))
    try cluster.commit([.removeTopic(id: TestCluster.topicID(2))])
    try cluster.createTopic("new", number: 3, replicas: [2])
    cluster.run(.milliseconds(135))
    #expect(logs() == [killsLeader ? "old-0" : "new-0"])
    cluster.run(.milliseconds(20))
    #expect(logs() == ["new-0"])
  }

  @Test func runningLogWorkPausesBetweenBatches() throws {
    let cluster = try self.cluster(secondsPerBatch: 1)
    try cluster.createTopic("new", number: 3, partitions: 33, replicas: [2])
    cluster.run(.milliseconds(950))
    cluster.kill(1)
    // The first batch of 32 ends at 1 s and the pause at 1.1 s, so the second batch ends at 2.1 s.
    cluster.run(.milliseconds(1_100))
    #expect(cluster[2].broker.measures.pendingLogCount == 1)
    cluster.run(.milliseconds(100))
    #expect(cluster[2].broker.measures.pendingLogCount == 0)
  }
}
