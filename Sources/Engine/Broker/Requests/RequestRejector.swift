import AccessControl
import Environment
import Model
import Wire

/// Rejects requests and logs why, without letting a client that keeps retrying flood the log.
final class RequestRejector: Sendable {
  private let node: NodeContext
  private let controlRefusals = ControlRefusals()

  init(node: NodeContext) {
    self.node = node
  }

  /// Closes the connection for a reason that is recorded, unless the like was of this host and API not long ago.
  func refuse(_ context: RequestContext, _ reason: String) {
    if self.controlRefusals.isNews(endFor: context.client.host, key: context.header.apiKey, now: self.node.environment.now()) {
      self.node.events.record(.connectionRefused(client: context.client, clientID: context.clientID, reason: reason))
    }
    context.close(reason: reason)
  }

  /// Groups or transactions that one request may name. Each takes a few bytes there, and a hundred times as much in the answer.
  private static var namesMax: Int { 10_000 }

  /// Leaves each of them once: what is told of one may be long. False if there are too many, and the request is refused.
  func mayName<Item>(
    _ items: inout [Item], _ context: RequestContext, _ things: String = "groups", by name: (Item) -> String
  ) -> Bool {
    if items.count > Self.namesMax {
      self.refuse(context, "the request lists \(items.count) \(things); the limit is \(Self.namesMax)")
      return false
    }
    var names: Set<ExactName> = []
    items.removeAll { !names.insert(ExactName(name($0))).inserted }
    return true
  }

  /// A refusal that says that the other side is not what it takes itself for is told to people, once.
  func note(_ error: ErrorCode, _ node: Int32, _ context: RequestContext) {
    guard self.controlRefusals.isNews(error, node: node, key: context.header.apiKey, now: self.node.environment.now()) else { return }
    guard let key = ApiKey(rawValue: context.header.apiKey) else { return }
    self.node.events.record(
      .controlRequestRefused(
        client: context.client, node: NodeID(node), api: key.name, error: error,
        isOrdinary: ControlRefusals.isOrdinary(error, key: key.rawValue)))
  }

  /// The same of an answer about the metadata log, which may refuse as a whole or for that one partition.
  func note(_ error: ErrorCode, _ partitionError: ErrorCode?, _ node: Int32, _ context: RequestContext) {
    self.note(error == .none ? partitionError ?? .none : error, node, context)
  }

  /// Closes a connection whose request has no valid header.
  func refuseHeader(from client: ClientContext, _ error: WireError, reply: Reply) {
    let reason = "request header: \(error)"
    if self.controlRefusals.isNews(endFor: client.host, key: nil, now: self.node.environment.now()) {
      self.node.events.record(.connectionRefused(client: client, clientID: nil, reason: reason))
    }
    reply.sink.close(reason: reason)
  }
}
