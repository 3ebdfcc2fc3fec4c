import ConfigCore
import Dispatch
import KafkaClient
import Logging
import PosixDisk
import Synchronization
import Wire

/// The quorum that a node finds whose command line says that it begins one (`--standalone`).
///
/// The first node of a cluster is often started in the same way for ever. With another disk it would begin the cluster anew, beside the one
/// that has gone on without it, and clients that ask this node first would end up there. So it asks the others first.
enum ExistingQuorum {
  /// A cluster that works tells at once; nobody has to be there yet where one begins.
  private static let patience = Duration.milliseconds(1_500)

  /// The id of the cluster to join; nil: there is none, or the directory is not new and says where the node belongs.
  ///
  /// - Parameter clusterID: only this one is joined, if it is known.
  static func clusterID(toJoinInsteadOf clusterID: String?, _ config: BrokerConfig, _ security: NodeSecurity, _ log: Logger) -> String? {
    let cluster = config.cluster
    let others = cluster.bootstrapServers.filter { server in
      !(cluster.controllerListeners + cluster.advertisedControllerListeners).contains { $0.host == server.host && $0.port == server.port }
    }
    let isUsed = try? PosixDisk().kind(of: config.metadataLogDirectory + "/meta.properties") != nil
    guard cluster.isController, !cluster.isStatic, !others.isEmpty, isUsed == false else { return nil }
    var client = ClientConfiguration(bootstrap: others.map { BrokerAddress(host: $0.host, port: Int($0.port)) }, clientID: "apus-start")
    client.asksControllers = true
    security.secure(&client, listener: nil)
    (client.operationTimeout, client.unreachableTimeout, client.connectTimeout) = (self.patience, self.patience, self.patience)
    guard let found = self.wait({ [client] in await Self.ask(client) }), clusterID == nil || clusterID == found else { return nil }
    log.notice(
      "ignoring --standalone and joining the existing quorum: the data directory is new",
      metadata: ["cluster": "\(found)"])
    return found
  }

  private static func ask(_ client: ClientConfiguration) async -> String? {
    let admin = KafkaAdmin(client)
    var id: String?
    if let quorum = try? await admin.describeQuorum(), quorum.leader != nil { id = try? await admin.describeCluster().id }
    await admin.close()
    if let id { return id }
    return await withTaskGroup(of: String?.self) { group in
      for address in client.bootstrap { group.addTask { await Self.ask(address, client) } }
      return await group.compactMap { $0 }.first { _ in true }
    }
  }

  /// The quorum may have no leader just now. A controller takes `kraft.version` from its log, so only a member has one.
  private static func ask(_ address: BrokerAddress, _ client: ClientConfiguration) async -> String? {
    let admin: KafkaAdmin = KafkaAdmin(client, pinnedTo: address)
    var id: String?
    if let features = try? await admin.apiVersions(of: nil).finalizedFeatures,
      features.contains(where: { $0.name == "kraft.version" && $0.maxVersionLevel > 0 })
    {
      id = try? await admin.describeCluster().id
    }
    await admin.close()
    return id
  }

  /// The process has nothing else to do yet.
  private static func wait(_ body: @escaping @Sendable () async -> String?) -> String? {
    let answer = Mutex<String?>(nil)
    let done = DispatchSemaphore(value: 0)
    Task.detached {
      let found = await body()
      answer.withLock { $0 = found }
      done.signal()
    }
    done.wait()
    return answer.withLock { $0 }
  }
}
