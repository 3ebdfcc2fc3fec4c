import ConfigCore
import KafkaClient
import Model

/// Asks the other controllers of a node's configuration about their cluster.
struct ControllerSurvey: Sendable {
  typealias Report = ClusterIDDiscovery.Report

  private let security: NodeSecurity
  private let addresses: [BrokerAddress]

  /// Nil if there is no other controller.
  init?(_ config: BrokerConfig, security: NodeSecurity) {
    let cluster = config.cluster
    let others = cluster.isStatic ? cluster.quorumVoters.filter { $0.node != config.nodeID }.map(\.address) : cluster.bootstrapServers
    if others.isEmpty { return nil }
    self.security = security
    self.addresses = others.map { BrokerAddress(host: $0.host, port: Int($0.port)) }
  }

  func reports() async -> [Report] {
    await withTaskGroup(of: Report?.self) { group in
      for address in self.addresses { group.addTask { await self.report(of: address) } }
      var reports: [Report] = []
      for await case let report? in group { reports.append(report) }
      return reports
    }
  }

  /// From the first controller that knows a leader.
  func floatingAddresses() async -> [FloatingAddressDescription] {
    for address in self.addresses {
      if let cluster = await self.describe(address), cluster.controllerID != nil { return cluster.floatingAddresses }
    }
    return []
  }

  private func report(of address: BrokerAddress) async -> Report? {
    let cluster: ClusterDescription? = await self.describe(address)
    return cluster?.id.map { Report(address: address, clusterID: $0, hasLeader: cluster?.controllerID != nil) }
  }

  private func describe(_ address: BrokerAddress) async -> ClusterDescription? {
    var client = ClientConfiguration(bootstrap: [address], clientID: "apus-start")
    client.asksControllers = true
    self.security.secure(&client, listener: nil)
    (client.connectTimeout, client.requestTimeout) = (.seconds(2), .seconds(2))
    let admin = KafkaAdmin(client, pinnedTo: address)
    let cluster = try? await admin.describeCluster()
    await admin.close()
    return cluster
  }
}
