import Base
import Broker
import Compression
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// Writes one record at a time to the topic of `ChangeOperator`, with `acks=all`, and never retries. Each key gets two values, and then
/// every other key a tombstone. Under `retention.from.arrival`, the records are dated two hours back.
final class ChangeWriter: Sendable {
  private struct State: Sendable {
    var count: Int = 0
    var openCount: Int = 0
    var isStopped: Bool = false
  }

  private let cluster: SimCluster
  private let client: SimClient
  private let check: ChangeCheck
  private let state: Mutex<State> = Mutex(State())

  init(_ cluster: SimCluster, check: ChangeCheck) {
    self.cluster = cluster
    self.client = cluster.client("change-writer", topic: ChangeCheck.partition.topic, number: 1)
    self.check = check
  }

  func start() {
    if self.state.withLock({ $0.isStopped }) { return }
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(40...90))) { self.start() }
    guard let image = self.cluster.metadataCheck.newest, let leader = ChangeCheck.registration(in: image)?.leader else { return }
    // A broker with late metadata may still take itself for the leader.
    let brokers: [SimNode] = self.cluster.brokers
    let other: SimNode = brokers[Int(self.client.random(0...Int64(brokers.count - 1)))]
    let claims: Bool = other.life?.broker.flatMap { ChangeCheck.registration(in: $0.appliedImage) }?.leader == other.id
    guard let node = claims ? other : self.cluster.node(leader), self.state.withLock({ $0.openCount < 4 }) else { return }
    let isFromArrival: Bool = image.configs(of: .topic(ChangeCheck.partition.topic))[Keys.topic.retentionFromArrival.name] == "true"
    self.write(to: node, backdating: isFromArrival ? .seconds(2 * 3_600) : .zero)
  }

  func stop() { self.state.withLock { $0.isStopped = true } }

  private func write(to node: SimNode, backdating: Duration) {
    let number: Int = self.state.withLock { state in
      state.openCount += 1
      state.count += 1
      return state.count
    }
    // A key's three records are several segments apart.
    let (key, turn): (Int, Int) = (number / 3 - number % 3 * 6, number % 3)
    let isTombstone: Bool = turn == 2 && key % 2 == 0
    let timestamp: Timestamp = Timestamp(self.client.environment.wallClock().rawValue - backdating.wholeMilliseconds)
    var builder: RecordBatchBuilder = RecordBatchBuilder(.init(codec: number % 4 == 0 ? .lz4 : .none), capacity: 256)
    var data: ProduceRequest.PartitionProduceData = .init(index: 0)
    do {
      let value: ByteBuffer? = isTombstone ? nil : ByteBuffer(string: "\(number)")
      try builder.append(timestamp: timestamp, key: ByteBuffer(string: "\(key)"), value: value)
      data.records = .bytes(try builder.finish(using: Compressor()))
    } catch { fatalError("a batch cannot be made: \(error)") }
    let acknowledged: @Sendable (Offset, Timestamp) -> Void = self.check.sends(
      key: key, isTombstone: isTombstone, timestamp: timestamp, backdating: backdating, to: node)
    let request: ProduceRequest = ProduceRequest(
      transactionalId: nil, acks: -1, timeoutMs: 1_000, topicData: [.init(name: ChangeCheck.partition.topic, partitionData: [data])])
    let peer: Peer = self.client.peer(at: NodeAddress(host: node.host, port: NodeSettings.clientPort))
    peer.call(request, notAbove: 12, timeout: .milliseconds(1_500)) { result in
      self.state.withLock { $0.openCount -= 1 }
      guard let response = (try? result.get())?.responses.first?.partitionResponses.first else { return }
      if response.errorCode != .none { return self.cluster.board.record(.note("\(number): \(response.errorCode)"), self.client.subject) }
      acknowledged(Offset(response.baseOffset), Timestamp(response.logAppendTimeMs))
    }
  }
}
