import AccessControl
import AuditedRequests
import Auditing
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Synchronization
import Wire

/// Passes requests and their responses to the audit log, which decodes them on its own thread. It exists only if the log is on.
final class RequestAuditor: Sendable {
  private struct Access: Hashable, Sendable {
    var topic: KafkaUUID
    var api: ApiKey
    var isAllowed: Bool
  }

  private let node: NodeContext
  private let cache: MetadataCache
  private let log: any AuditRecorder
  private let recordsTopicAccess: Bool
  private let connections: PerLoop<[UInt64: ConnectionSummary<Access>]>

  init?(node: NodeContext, cache: MetadataCache) {
    guard let log = node.audit else { return nil }
    (self.node, self.cache, self.log, self.recordsTopicAccess) = (node, cache, log, node.config.audit.recordsTopicAccess)
    self.connections = PerLoop(node.environment.loops) { [:] }
  }

  /// The context to serve the request with. What this process asks of its own controller was recorded when its broker received it.
  func observing(_ context: RequestContext, _ key: ApiKey, frame: ByteBuffer, body: WireReader) -> RequestContext {
    guard let type = AuditedApis.request(key), !context.client.isThisProcess, !self.isRoutine(context, key, body) else { return context }
    var client: AuditClient = AuditClient(context.client, clientID: context.clientID)
    let envelope: CapturedReply? = context.reply.sink as? CapturedReply
    if let broker = envelope?.forwarder {
      (client.via, client.forwardedBy) = (AuditClient.forwarded, "\(broker.principal) at \(broker.host)")
    }
    // A small frame would keep a whole read buffer alive.
    let request: ByteBuffer = frame.readableBytes > 1 << 20 ? frame : ByteBuffer(bytes: frame.readableBytesView)
    let (image, limit): (MetadataImage, Int) = (self.cache.catalog.image, self.node.config.decodedRequestBytesMax)
    let sink: AuditedReply = AuditedReply(context.reply.sink) { [log, client] response in
      let byteCount: Int = request.readableBytes + (response?.readableBytes ?? 0)
      log.record(AuditedApis.kind(key), by: client, byteCount: byteCount) {
        type.events(request: request, response: response, decodedByteCountMax: response == nil ? 1 << 20 : limit) { image.topic($0)?.name }
      }
    }
    return context.with(reply: Reply(sink: sink, slot: context.reply.slot))
  }

  /// Administrators share these APIs with coordinators and consumers.
  private func isRoutine(_ context: RequestContext, _ key: ApiKey, _ body: WireReader) -> Bool {
    if key == .writeTxnMarkers { return context.isFromTransactionCoordinator }
    guard key == .offsetCommit else { return false }
    var reader: WireReader = body
    _ = try? reader.readString("groupId", flexible: key.isFlexible(context.version))
    guard let generation = try? reader.readInteger("generation", as: Int32.self), generation < 0 else { return true }
    let id: UInt64 = context.client.connectionID
    return !self.connections.part(of: id).state.withLock { $0[id, default: .init()].admitsCommit(now: self.node.environment.now()) }
  }

  func noteAccess(_ context: RequestContext, _ request: ProduceRequest) {
    guard self.recordsTopicAccess, !context.isFromBroker(for: "handover"), !context.isFromBroker(for: "dead-letters") else { return }
    for topic in request.topicData { self.note(context, .produce, context.version >= 13 ? .id(topic.topicId) : .name(topic.name)) }
  }

  func noteAccess(_ context: RequestContext, _ request: FetchRequest) {
    guard self.recordsTopicAccess, !context.isFromBroker(for: "repair") else { return }
    if (context.version < 15 ? request.replicaId : request.replicaState.replicaId) >= 0 { return }
    for topic in request.topics { self.note(context, .fetch, context.version >= 13 ? .id(topic.topicId) : .name(topic.topic)) }
  }

  func noteAccess(_ context: RequestContext, _ request: ShareFetchRequest) {
    guard self.recordsTopicAccess else { return }
    for topic in request.topics { self.note(context, .shareFetch, .id(topic.topicId)) }
  }

  /// A client without any permission on a topic gets no further than this request.
  func noteAccess(_ context: RequestContext, _ request: MetadataRequest) {
    guard self.recordsTopicAccess, context.access != nil else { return }
    for topic in request.topics ?? [] { self.note(context, .metadata, topic.name.map { .name($0) } ?? .id(topic.topicId)) }
  }

  private func note(_ context: RequestContext, _ api: ApiKey, _ reference: TopicReference) {
    guard let topic = self.cache.catalog.topic(reference) else { return }
    let operation: AclOperation = api == .produce ? .write : api == .metadata ? .describe : .read
    let isAllowed: Bool = context.access?.allows(operation, .topic, topic.name, logsDenial: false) ?? true
    if isAllowed, api == .metadata { return }
    let (id, access): (UInt64, Access) = (context.client.connectionID, Access(topic: topic.id, api: api, isAllowed: isAllowed))
    guard self.connections.part(of: id).state.withLock({ $0[id, default: .init()].isFirst(access) }) else { return }
    let event: AuditEvent = AuditEvent(api.name, "topic", topic.name, result: isAllowed ? .ok : .denied)
    self.log.record(.access, by: AuditClient(context.client, clientID: context.clientID), event)
  }

  func disconnected(_ client: ClientContext) {
    guard client.role == .broker else { return }
    let id: UInt64 = client.connectionID
    let count: Int = self.connections.part(of: id).state.withLock { $0.removeValue(forKey: id) }?.omittedCommitCount ?? 0
    if count > 0 {
      self.log.record(.offsets, by: AuditClient(client), AuditEvent("OffsetCommitsOmitted", "requests", "\(count)", result: .unknown))
    }
  }
}
