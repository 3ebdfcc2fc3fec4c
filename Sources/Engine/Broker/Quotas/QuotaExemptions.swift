import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import Wire

// Requests between nodes are not charged. Any client can send a node's client ID, so that alone exempts nothing.
extension RequestContext {
  /// Whether the client has CLUSTER_ACTION. Without an authorizer every client has.
  var hasClusterAction: Bool { self.access?.mayActAsNode ?? true }

  /// A repair looks like a consumer's fetch, so only a login and an authorizer can tell it from one.
  var isRepairFetch: Bool { self.isFromBroker(for: "repair") && self.client.principal != .anonymous }

  /// Whether a request on a broker listener is exempt from all quotas.
  func isExemptFromQuotas(_ key: ApiKey, body: WireReader, node: NodeContext, cache: MetadataCache) -> Bool {
    var reader = body
    switch key {
    // Every connection between nodes starts with it, before the login.
    case .apiVersions: return true
    case .writeTxnMarkers, .getReplicaLogInfo: return self.hasClusterAction
    case .initializeShareGroupState, .readShareGroupState, .writeShareGroupState, .deleteShareGroupState, .readShareGroupStateSummary:
      return self.hasClusterAction
    case .addPartitionsToTxn: return self.version >= 4 && self.hasClusterAction
    case .listOffsets: return (try? reader.readInteger("replicaId", as: Int32.self)) ?? -1 >= 0 && self.hasClusterAction
    case .fetch:
      guard self.hasClusterAction, let request = try? FetchRequest(from: &reader, version: self.version) else { return false }
      return (self.version < 15 ? request.replicaId : request.replicaState.replicaId) >= 0 || self.isRepairFetch
    case .produce:
      guard self.clientID?.hasPrefix("broker-") == true else { return false }
      let isInterBroker = [node.config.interBrokerListenerName, node.config.interBrokerFallbackName].contains(self.client.listener)
      if isInterBroker, self.claimedBroker("dead-letters") != nil, self.access?.isDeclaredNode ?? true {
        guard let topics = try? ProduceRequest(from: &reader, version: self.version).topicData, topics.count == 1 else { return false }
        return cache.catalog.topic(self.version >= 13 ? .id(topics[0].topicId) : .name(topics[0].name))?.config.acceptsDeadLetters == true
      }
      // The broker that relays the request has already charged its client.
      guard let sender = self.claimedBroker("handover"), self.hasClusterAction else { return false }
      return isInterBroker && node.quotas.isHandingOver(sender, now: node.environment.now())
    default: return false
    }
  }

  /// The broker in a client ID of `BrokerClient`.
  private func claimedBroker(_ purpose: Substring) -> NodeID? {
    guard let id = self.clientID, id.hasPrefix("broker-") else { return nil }
    let parts = id.split(separator: "-", maxSplits: 2)
    return parts.count == 3 && parts[2] == purpose ? Int32(parts[1]).map { NodeID($0) } : nil
  }
}
