import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Peers
import Shares
import Storage
import Wire

/// Produces rejected and exhausted records to their group's dead-letter topic (KIP-1191), with `acks=all`.
///
/// The broker writes in its own name. The topic's prefix and `errors.deadletterqueue.group.enable` are what keep someone who may configure
/// a group from writing to any topic.
final class DeadLetterWriter: Sendable {
  let peers: BrokerClient
  private let node: NodeContext
  private let cache: MetadataCache
  private let appender: ProduceAppender
  private let topicCreator: TopicCreator

  init(node: NodeContext, cache: MetadataCache, appender: ProduceAppender, topicCreator: TopicCreator) {
    (self.node, self.cache, self.appender, self.topicCreator) = (node, cache, appender, topicCreator)
    self.peers = BrokerClient("dead-letters", node: node)
  }

  var isAllowed: Bool { self.cache.catalog.image.allowsDeadLetters }

  /// Writes as many letters as fit into one batch, and reports which. Blocks.
  func write(
    _ letters: [DeadLetters], of log: Partition, group: String, _ config: ShareGroupConfig,
    _ done: @escaping @Sendable (Result<[Range<Offset>], ApiError>) -> Void
  ) {
    guard let name = config.deadLetterTopic else { return done(.success([])) }
    @Sendable func fail(_ error: ApiError) { done(.failure(Self.naming(name, error))) }
    do {
      guard let topic = try self.destination(name, for: log.topicPartition.topic) else {
        return self.topicCreator.createDeadLetterTopic(name) { error in
          if let error { return fail(error) }
          done(self.cache.catalog.image.topicID(name) == nil ? .failure(ApiError(.leaderNotAvailable)) : .success([]))
        }
      }
      var batch: DeadLetterBatch = DeadLetterBatch(
        group: group, source: log.topicPartition, time: log.surroundings.lease.timestamp(self.node.environment),
        byteCountMax: min(topic.config.maxMessageBytes, topic.config.segmentBytes), copiesRecords: config.copiesDeadLetters)
      let source: VerifiedBatchReader = VerifiedBatchReader(log: log)
      let bytes: ByteBuffer = try batch.build(letters) { config.copiesDeadLetters ? try source.batch(at: $0) : nil }
      let partition: PartitionID = PartitionID(log.topicPartition.partition.rawValue % Int32(topic.slots.count))
      self.produce(bytes, to: topic, partition) { [ranges = batch.ranges] error in
        if let error { fail(error) } else { done(.success(ranges)) }
      }
    } catch { fail(error as? ApiError ?? ApiError(.kafkaStorageError, "\(error)")) }
  }

  /// What in the configuration would stop the next dead letter.
  func problem(_ config: ShareGroupConfig, source: String) -> ApiError? {
    guard let name = config.deadLetterTopic else { return nil }
    do { _ = try self.destination(name, for: source) } catch { return (error as? ApiError).map { Self.naming(name, $0) } }
    return nil
  }

  private static func naming(_ topic: String, _ error: ApiError) -> ApiError {
    ApiError(error.code, "Cannot write dead letters to \(topic): \(error.message ?? "\(error.code)")")
  }

  /// Nil if the topic has to be created.
  private func destination(_ name: String, for source: String) throws -> HostedTopic? {
    let catalog: Catalog = self.cache.catalog
    let reader: BrokerConfigReader = BrokerConfigReader(layers: self.node.configLayers(catalog.image))
    let prefix: String = reader.text(Keys.shares.deadLetterTopicPrefix) ?? ""
    guard name.hasPrefix(prefix) else {
      throw ApiError(.invalidConfig, "its name must start with \(prefix) (\(Keys.shares.deadLetterTopicPrefix.name)).")
    }
    if name == source { throw ApiError(.invalidConfig, "the group reads that topic, so its records would circle forever.") }
    let enable: String = "\(Keys.topic.errorsDeadletterqueueGroupEnable.name)=true"
    guard let topic = catalog.topic(.name(name)) else {
      if try reader.read(Keys.shares.deadLetterAutoCreate) { return nil }
      throw ApiError(.invalidConfig, "the topic does not exist. Create it with \(enable).")
    }
    guard topic.config.acceptsDeadLetters else { throw ApiError(.invalidConfig, "the topic needs the config \(enable).") }
    if topic.schemas != nil { throw ApiError(.invalidConfig, "schema validation would reject letters. Turn it off for this topic.") }
    if topic.config.cleanupPolicy.contains(.compact) {
      throw ApiError(.invalidConfig, "compaction would drop letters, and rejects those without a key. Set cleanup.policy=delete.")
    }
    return topic
  }

  private func produce(
    _ batch: ByteBuffer, to topic: HostedTopic, _ partition: PartitionID, _ done: @escaping @Sendable (ApiError?) -> Void
  ) {
    let request: ProduceRequest = ProduceRequest(
      transactionalId: nil, acks: -1, timeoutMs: 5000,
      topicData: [.init(name: topic.name, topicId: topic.id, partitionData: [.init(index: partition.rawValue, records: .bytes(batch))])])
    @Sendable func conclude(_ response: ProduceResponse?) {
      guard let result = response?.responses.first?.partitionResponses.first else { return done(ApiError(.networkException)) }
      done(result.errorCode == .none ? nil : ApiError(result.errorCode, result.errorMessage))
    }
    let leader: NodeID = self.cache.catalog.leader(.id(topic.id), partition)?.0 ?? .none
    guard leader == self.node.config.nodeID else {
      guard let peer = self.peers.peer(to: leader, self.cache.catalog.image) else { return done(ApiError(.leaderNotAvailable)) }
      return peer.call(request, timeout: .seconds(10)) { conclude(try? $0.get()) }
    }
    let version: Int16 = ProduceRequest.supportedVersions.upperBound
    let sink: CapturedReply = CapturedReply { outcome in
      guard case .frame(let frame) = outcome else { return conclude(nil) }
      var reader: WireReader = WireReader(frame)
      _ = try? ResponseHeader(from: &reader, apiKey: .produce, version: version)
      conclude(try? ProduceResponse(from: &reader, version: version))
    }
    let context: RequestContext = RequestContext(
      header: RequestHeader(.produce, version: version, correlationId: 0, clientId: nil),
      client: .thisProcess(listener: self.node.config.interBrokerListenerName), reply: Reply(sink: sink, slot: 0), byteCount: 0)
    self.appender.serveProduce(context, request)
  }
}
