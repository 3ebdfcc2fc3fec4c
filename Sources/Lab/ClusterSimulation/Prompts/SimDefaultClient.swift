import Base
import Compression
import Environment
import Model
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// A client with a default client's timeouts: it refreshes its metadata only after an error or a closed connection.
///
/// The producer behaves like librdkafka without idempotence: it pipelines its batches, and resends from the first one that failed.
final class SimDefaultClient: Sendable {
  enum Role: Sendable { case producer, consumer }

  private struct Line: Sendable {
    var peer: Peer?
    var leader: NodeID = .none
    /// The number of the next record, and its offset if nothing is duplicated or reordered.
    var next: Int64 = 0
    var isFetching: Bool = false
    var resumesAt: Instant = .origin
    var lastSuccess: Instant = .origin
  }

  private struct State: Sendable {
    var lines: [Line]
    var failureCount: Int = 0
    /// The partitions in which a record got another offset than its number.
    var disordered: Set<Int> = []
    var isStopped: Bool = false
  }

  private static let timeout: Duration = .seconds(60)

  let client: SimClient
  private let role: Role
  private let topic: String
  private let state: Mutex<State>

  init(_ role: Role, _ client: SimClient, topic: String, partitionCount: Int) {
    (self.role, self.client, self.topic) = (role, client, topic)
    self.state = Mutex(State(lines: Array(repeating: Line(), count: partitionCount)))
  }

  var failureCount: Int { self.state.withLock { $0.failureCount } }
  var disordered: Set<Int> { self.state.withLock { $0.disordered } }

  /// Whether every partition has had a successful response after `time`.
  func hasProgressed(since time: Instant) -> Bool { self.state.withLock { $0.lines.allSatisfy { $0.lastSuccess > time } } }

  func start() {
    self.client.start {}
    self.step()
  }

  func stop() {
    let peers: [Peer] = self.state.withLock { state in
      state.isStopped = true
      return state.lines.compactMap { $0.peer }
    }
    for peer in peers { peer.close() }
  }

  private func step() {
    guard let count = self.state.withLock({ $0.isStopped ? nil : $0.lines.count }) else { return }
    _ = self.client.environment.schedule(after: .milliseconds(50)) { self.step() }
    guard let topicID = self.client.view.topics[self.topic]?.id else { return }
    for index in 0..<count {
      guard let peer = self.connection(index), self.state.withLock({ $0.lines[index].resumesAt }) <= self.client.environment.now() else {
        continue
      }
      if self.role == .consumer { self.fetch(index, topicID, peer) } else { for _ in 0..<2 { self.produce(index, topicID, peer) } }
    }
  }

  /// Abandons the requests to a former leader.
  private func connection(_ index: Int) -> Peer? {
    let view: ClusterView = self.client.view
    let line: Line = self.state.withLock { $0.lines[index] }
    guard let leader = view[TopicPartition(self.topic, PartitionID(Int32(index)))]?.leader, leader != line.leader,
      let address = view.addresses[leader]
    else { return line.peer }
    line.peer?.close()
    let peer = Peer(address, for: .data, clientID: self.client.name, environment: self.client.environment)
    peer.call(ApiVersionsRequest(clientSoftwareName: "librdkafka", clientSoftwareVersion: "2.10.0"), timeout: Self.timeout) { _ in }
    self.state.withLock { ($0.lines[index].peer, $0.lines[index].leader) = (peer, leader) }
    return peer
  }

  private func produce(_ index: Int, _ topicID: KafkaUUID, _ peer: Peer) {
    var builder = RecordBatchBuilder(RecordBatchBuilder.Attributes())
    let value = RecordID(producer: 0, number: 0).value(byteCountMax: 0)
    guard (try? builder.append(timestamp: self.client.environment.wallClock(), key: nil, value: value)) != nil,
      let batch = try? builder.finish(using: Compressor())
    else { return self.client.board.violate(.process, "\(self.client.name) could not build a batch") }
    let number: Int64 = self.state.withLock { state in
      defer { state.lines[index].next += 1 }
      return state.lines[index].next
    }
    var request = ProduceRequest(acks: -1, timeoutMs: 30_000)
    request.topicData = [.init(name: self.topic, topicId: topicID, partitionData: [.init(index: Int32(index), records: .bytes(batch))])]
    peer.call(request, timeout: Self.timeout) { result in
      let answer = (try? result.get())?.responses.first?.partitionResponses.first
      self.state.withLock { state in
        if answer?.errorCode != ErrorCode.none {
          state.lines[index].next = min(state.lines[index].next, number)
        } else if answer?.baseOffset != number {
          state.disordered.insert(index)
        }
      }
      self.complete(index, answer?.errorCode)
    }
  }

  private func fetch(_ index: Int, _ topicID: KafkaUUID, _ peer: Peer) {
    let offset: Int64? = self.state.withLock { state in
      defer { state.lines[index].isFetching = true }
      return state.lines[index].isFetching ? nil : state.lines[index].next
    }
    guard let offset else { return }
    let partition = FetchRequest.FetchPartition(partition: Int32(index), fetchOffset: offset, partitionMaxBytes: 1 << 16)
    let request = FetchRequest(maxWaitMs: 500, minBytes: 1, maxBytes: 1 << 16, topics: [.init(topicId: topicID, partitions: [partition])])
    peer.call(request, timeout: Self.timeout) { result in
      let answer = (try? result.get())?.responses.first?.partitions.first
      self.state.withLock { ($0.lines[index].isFetching, $0.lines[index].next) = (false, max(offset, answer?.highWatermark ?? 0)) }
      self.complete(index, answer?.errorCode)
    }
  }

  /// - Parameter error: nil if the connection ended.
  private func complete(_ index: Int, _ error: ErrorCode?) {
    let now: Instant = self.client.environment.now()
    let refreshes: Bool = self.state.withLock { state in
      if error == ErrorCode.none {
        state.lines[index].lastSuccess = now
        return false
      }
      state.failureCount += 1
      state.lines[index].resumesAt = now + .milliseconds(100)
      return !state.isStopped
    }
    if refreshes { self.client.askForMetadata() }
  }
}
