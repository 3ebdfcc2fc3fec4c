import AccessControl
import Environment
import Model
import NIOCore
import Records
import Wire

/// Produce: chooses between a plain append, a transactional one and the relay of a controlled shutdown.
final class ProduceApi: Sendable {
  private let appender: ProduceAppender
  private let transactionalAppender: TransactionalAppender
  private let relay: ProduceRelay
  private let prompts: ClientPrompts?

  init(
    appender: ProduceAppender, transactionalAppender: TransactionalAppender, relay: ProduceRelay,
    prompts: ClientPrompts?
  ) {
    self.appender = appender
    self.transactionalAppender = transactionalAppender
    self.relay = relay
    self.prompts = prompts
  }

  func handleProduce(_ context: RequestContext, _ request: ProduceRequest) {
    if self.prompts?.interceptProduce(context, request) == true { return }
    guard let access = context.access else { return self.serve(context, request) }
    if context.isFromBroker(for: "handover") || context.isFromBroker(for: "dead-letters") {
      // The broker that handed the request over has authorized it as its client. One that sends dead letters has checked their topic.
      let authorized = RequestContext(header: context.header, client: context.client, reply: context.reply, byteCount: context.byteCount)
      return self.serve(authorized, request)
    }
    guard Self.hasTransactionalBatch(request), request.transactionalId.map({ access.allows(.write, .transactionalID, $0) }) != true else {
      return self.serve(context, request)
    }
    let denial = ApiError.denied(.write, .transactionalID)
    var response = request.refusal(denial.code, message: denial.message, version: context.version)
    for topic in response.responses.indices {
      for index in response.responses[topic].partitionResponses.indices {
        response.responses[topic].partitionResponses[index].fail(denial.code, denial.message)
      }
    }
    if request.acks == 0 { self.appender.endUnacknowledged(context, response) } else { context.respond(response) }
  }

  private static func hasTransactionalBatch(_ request: ProduceRequest) -> Bool {
    for topic in request.topicData {
      for partition in topic.partitionData {
        guard case .bytes(var records)? = partition.records else { continue }
        while let header = records.withUnsafeReadableBytes({ BatchHeader(reading: $0) }), header.magic == 2 {
          if header.attributes.isTransactional { return true }
          records.moveReaderIndex(forwardBy: min(records.readableBytes, max(header.totalByteCount, BatchHeader.byteCount)))
        }
      }
    }
    return false
  }

  private func serve(_ context: RequestContext, _ request: ProduceRequest) {
    if self.relay.isActive { return self.relay.handOver(context, request) }
    if request.transactionalId != nil { return self.transactionalAppender.handleTransactionalProduce(context, request) }
    self.appender.serveProduce(context, request)
  }
}
