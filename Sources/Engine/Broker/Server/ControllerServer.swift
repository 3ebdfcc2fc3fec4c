import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Replication

/// The controller role: serves the controller listeners and registers this controller with the active one.
final class ControllerServer: Sendable {
  private let apis: ControllerApis
  /// A broker that is its own controller has no listener for others, and does not register.
  private let registrar: ControllerRegistrar?

  init(node: NodeContext, apis: ControllerApis, channel: QuorumChannel, endpoints: [Listener]) {
    self.apis = apis
    let registration = ControllerRegistration(
      nodeID: node.config.nodeID, incarnationID: node.incarnationID, endpoints: endpoints,
      features: SupportedFeatures.all + [KRaftVersion.supported], rack: node.config.rack)
    let registrar = ControllerRegistrar(registration, environment: node.environment, channel: channel) {
      node.events.record(.controllerRegistration($0))
    }
    self.registrar = endpoints.isEmpty ? nil : registrar
  }

  func handle(_ frame: ByteBuffer, from client: ClientContext, reply: Reply) {
    self.apis.handle(frame, from: client, reply: reply)
  }
  func disconnected(_ client: ClientContext) { self.apis.heartbeats.disconnected(client) }

  func metadataApplied(_ image: MetadataImage) { self.registrar?.applied(image) }
  func controllerChanged() { self.registrar?.tell(.controllerChanged) }
  func stop() { self.registrar?.tell(.stopped) }
}
