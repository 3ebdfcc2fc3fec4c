import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Wire

/// While the cluster is adopted, checks a change of broker configs against the file of each broker that it affects. Kafka asks only the
/// broker that receives the request, and the others find out at their next start.
struct KafkaConfigCheck: Sendable {
  private let node: NodeContext
  private let image: MetadataImage

  private static var timeout: Duration { .seconds(2) }

  init(node: NodeContext, image: MetadataImage) { (self.node, self.image) = (node, image) }

  /// Calls `done` once, from any thread, with the errors by position in the request.
  func run(_ changes: [BrokerConfigCheck.Change], _ done: @escaping @Sendable ([Int: ApiError]) -> Void) {
    if changes.isEmpty { return done([:]) }
    let affected = self.image.brokers.filter { broker in
      changes.contains { $0.resource == .defaultBroker || $0.resource == .broker(broker.nodeID) }
    }
    let peers = BrokerClient("configs", node: self.node)
    let collector = ResponseCollector<KafkaNodeRules>(count: affected.count) { brokers in
      peers.close()
      done(self.errors(of: changes, on: brokers))
    }
    for (place, broker) in affected.enumerated() { self.askForFile(broker, peers) { collector.note($0, at: place) } }
  }

  /// A broker that is down or does not answer must not block a change. Its file is assumed to be like this broker's.
  private func askForFile(_ broker: BrokerRegistration, _ peers: BrokerClient, _ done: @escaping @Sendable (KafkaNodeRules) -> Void) {
    let id = broker.nodeID
    let assumed = KafkaNodeRules(nodeID: id, staticConfig: self.node.staticConfig)
    guard id != self.node.config.nodeID, !broker.isFenced else { return done(assumed) }
    let resource = ConfigResource.broker(id)
    let request = DescribeConfigsRequest(
      resources: [.init(resourceType: resource.kind.rawValue, resourceName: resource.name, configurationKeys: nil)], includeSynonyms: true)
    peers.call(request, to: id, self.image, timeout: Self.timeout) { result in
      guard let described = try? result.get().results.first, described.errorCode == .none else { return done(assumed) }
      var file = ConfigValues()
      for config in described.configs {
        for synonym in config.synonyms where synonym.source == ConfigSource.staticBroker.rawValue { file[synonym.name] = synonym.value }
      }
      done(KafkaNodeRules(nodeID: id, file: file))
    }
  }

  private func errors(of changes: [BrokerConfigCheck.Change], on brokers: [KafkaNodeRules]) -> [Int: ApiError] {
    var stored = brokers.map { KafkaNodeRules.Stored(self.image, node: $0.nodeID) }
    var errors: [Int: ApiError] = [:]
    for change in changes {
      do throws(ApiError) {
        var next = stored
        for index in brokers.indices { next[index] = try brokers[index].applying(change.proposed, to: change.resource, in: stored[index]) }
        stored = next
      } catch {
        errors[change.place] = error
      }
    }
    return errors
  }
}
