import Base
import Compression
import Environment
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// One client's connections to whichever cluster has the application's bootstrap name.
final class ApplicationClient: Sendable {
  let name: String
  let application: Application
  private let clients: Mutex<[Int: SimClient]> = Mutex([:])
  /// By purpose: the broker that served it last.
  private let brokers: Mutex<[String: Int]> = Mutex([:])

  init(_ name: String, of application: Application) { (self.name, self.application) = (name, application) }

  private var client: SimClient {
    self.clients.withLock { clients in
      let client: SimClient = clients[self.application.era] ?? self.application.cluster.client(self.name, topic: "")
      clients = [self.application.era: client]
      return client
    }
  }

  /// One attempt. `done` gets nil if there was no response.
  func call<Request: ApiRequest>(
    _ request: Request, version: Int16 = .max, to node: SimNode, _ done: @escaping @Sendable (Request.Response?) -> Void
  ) {
    let era: Int = self.application.era
    self.client.peer(at: NodeAddress(host: node.host, port: NodeSettings.clientPort)).call(request, notAbove: version, timeout: .seconds(2))
    {
      done(self.application.state.withLock { $0.era == era && !$0.losesResponses } ? try? $0.get() : nil)
    }
  }

  /// Asks the brokers in turn, until `isFinal` accepts a response or the lack of one.
  func insist<Request: ApiRequest>(
    _ request: Request, version: Int16 = .max, for purpose: String, failureCount: Int = 0,
    until isFinal: @escaping @Sendable (Request.Response?) -> Bool
  ) {
    let (nodes, era): ([SimNode], Int) = (self.application.cluster.brokers, self.application.era)
    self.call(request, version: version, to: nodes[self.brokers.withLock { $0[purpose, default: 0] } % nodes.count]) { response in
      if isFinal(response) { return }
      self.brokers.withLock { $0[purpose, default: 0] += 1 }
      self.application.after(failureCount < nodes.count ? 1...20 : 50...400) {
        if era != self.application.era, isFinal(nil) { return }
        self.insist(request, version: version, for: purpose, failureCount: failureCount + 1, until: isFinal)
      }
    }
  }

  /// One batch, for version 12.
  func produce(
    _ records: [(key: [UInt8]?, value: [UInt8]?)], to name: TopicPartition, as attributes: RecordBatchBuilder.Attributes = .init(),
    expectedOffset: Int64 = -1
  ) -> ProduceRequest {
    var builder: RecordBatchBuilder = RecordBatchBuilder(attributes, capacity: 1_024)
    var data: ProduceRequest.PartitionProduceData = .init(index: name.partition.rawValue, expectedOffset: expectedOffset)
    do {
      for (key, value) in records {
        try builder.append(
          timestamp: self.client.environment.wallClock(), key: key.map { ByteBuffer(bytes: $0) }, value: value.map { ByteBuffer(bytes: $0) }
        )
      }
      data.records = .bytes(try builder.finish(using: Compressor()))
    } catch { fatalError("a batch cannot be made: \(error)") }
    return ProduceRequest(
      transactionalId: attributes.isTransactional ? self.name : nil, acks: -1, timeoutMs: 1_500,
      topicData: [.init(name: name.topic, partitionData: [data])])
  }
}
