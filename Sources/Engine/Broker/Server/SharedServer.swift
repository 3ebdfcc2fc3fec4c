import AccessControl
import Controller
import Environment

/// The parts that a node has in either role. Only the assemblies see all of them; each part is given the ones that it uses.
struct SharedServer: Sendable {
  let node: NodeContext
  /// This node's replica of the metadata log: a voter on a controller, an observer on a broker.
  let controller: ControllerDriver
  let metadata: MetadataSubscription
  let cache: MetadataCache
  let logs: LogManager
  let connectionWaits: ConnectionWaits
  let apis: CommonApis
  let tokenKeyCheck: TokenKeyCheck

  init(
    node: NodeContext, controller: ControllerDriver, metadata: MetadataSubscription, directories: ServedDirectories,
    logLevels: (any LogLevels)?, tokenSigner: (any DelegationTokenSigner)?
  ) {
    (self.node, self.controller, self.metadata) = (node, controller, metadata)
    self.cache = MetadataCache(image: controller.image, loops: node.environment.loops)
    self.logs = LogManager(node: node, cache: self.cache, quorum: controller.quorum, directories: directories)
    self.connectionWaits = ConnectionWaits(loops: node.environment.loops)
    self.apis = CommonApis(
      node: node, cache: self.cache, quorum: controller.quorum, metadata: metadata, connectionWaits: self.connectionWaits,
      logLevels: logLevels, tokenSigner: tokenSigner)
    self.tokenKeyCheck = TokenKeyCheck(fingerprint: tokenSigner?.keyFingerprint, events: node.events)
  }
}
