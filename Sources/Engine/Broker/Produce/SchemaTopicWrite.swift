import AccessControl
import Model
import NIOCore
import Records
import Wire

/// A batch for `_schemas` that this broker would append, and that is not the built-in registry's. It could overwrite schemas.
struct SchemaTopicWrite: Sendable {
  private let topic: HostedTopic
  private let partition: Partition
  private let batch: ByteBuffer

  init?(_ context: RequestContext, _ request: ProduceRequest, _ catalog: Catalog) {
    guard let topic = catalog.schemaTopic,
      let data = request.topicData.first(where: { Self.isAddressed(topic, by: $0, context) })?
        .partitionData.first(where: { $0.index == 0 && $0.expectedOffset < 0 }),
      case .bytes(let batch)? = data.records, case .success(let partition) = topic.partition(PartitionID(0)),
      context.allows(.write, .id(topic.id), in: catalog)
    else { return nil }
    (self.topic, self.partition, self.batch) = (topic, partition, batch)
  }

  /// A batch that has passed may follow only the records that it was compared with, so `done` gets the request with that condition.
  func submit(
    to review: KnownSchemas.Review, _ context: RequestContext, _ request: ProduceRequest,
    _ done: @escaping @Sendable (ProduceRequest, KnownSchemas.Verdict) -> Void
  ) {
    let end: Int64 = LeaderLogWriter(self.partition).logRange.end.offset.rawValue
    review(context.clientID, context.client.connectionID, self.batch, end) { verdict in
      var request: ProduceRequest = request
      if case .failure(let error) = verdict, let header = self.batch.withUnsafeReadableBytes({ BatchHeader(reading: $0) }) {
        LeaderLogWriter(self.partition).noteRejection(of: header, isFinal: error.code == .invalidRecord)
      } else if case .success(true) = verdict {
        for (row, data) in request.topicData.enumerated() where Self.isAddressed(self.topic, by: data, context) {
          for column in data.partitionData.indices where data.partitionData[column].index == 0 {
            request.topicData[row].partitionData[column].expectedOffset = end
          }
        }
      }
      done(request, verdict)
    }
  }

  private static func isAddressed(_ topic: HostedTopic, by data: ProduceRequest.TopicProduceData, _ context: RequestContext) -> Bool {
    context.version >= 13 ? data.topicId == topic.id : data.name == topic.name
  }
}
