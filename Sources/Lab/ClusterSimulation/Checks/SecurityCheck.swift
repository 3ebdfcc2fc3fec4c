import AccessControl
import Broker
import Metadata
import Model

/// Every node enforces all acknowledged changes of ACLs, credentials and quotas, and none that the intruder requested.
struct SecurityCheck {
  let present: [SecurityItem]
  let absent: [SecurityItem]

  func differences(in image: MetadataImage) -> [String] {
    let missing = self.present.filter { !$0.exists(in: image) }.map { "lacks \($0)" }
    let extra = self.absent.filter { $0.exists(in: image) }.map { "has \($0)" }
    return missing + extra + (image.topic(SimIntruder.user) == nil ? [] : ["has the intruder's topic"])
  }

  func differences(on nodes: [SimNode]) -> [String] {
    nodes.flatMap { node -> [String] in
      guard let broker = node.servingBroker, let image = broker.securityImage else { return ["node \(node.id) is not serving"] }
      let stale = broker.quotaTable == image.clientQuotas ? [] : ["enforces outdated quotas"]
      return (self.differences(in: image) + stale).map { "node \(node.id) \($0)" }
    }
  }
}
