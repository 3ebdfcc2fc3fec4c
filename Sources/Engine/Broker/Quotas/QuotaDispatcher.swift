import AccessControl
import Base
import Environment
import Wire

/// Runs a request on a broker listener and charges it to its client's quotas.
enum QuotaDispatcher {
  /// The connection is muted before the handler runs: pipelined requests must not pass while the response waits for replication.
  /// The handler's time is known only afterwards, so it throttles the client's next request.
  static func dispatch(
    _ route: Route, _ context: RequestContext, body: WireReader, node: NodeContext, cache: MetadataCache,
    handle: (RequestContext) throws(WireError) -> Void
  ) throws(WireError) {
    let (quotas, client) = (node.quotas, context.client)
    let usage = Self.usageKey(of: route.key).flatMap { quotas.resolve($0, client, clientID: context.clientID) }
    var time = quotas.resolve(.requestPercentage, client, clientID: context.clientID)
    if time != nil, route.key == .produce, Self.acks(body, version: context.version) == 0 { time = nil }
    if usage == nil && time == nil || context.isExemptFromQuotas(route.key, body: body, node: node, cache: cache) {
      return try handle(context)
    }

    let began = node.environment.now()
    var throttle = time.map { quotas.throttle(0, to: $0, connectionID: client.connectionID, now: began) } ?? .zero
    if let usage, usage.key == .producerByteRate {
      throttle = max(throttle, quotas.throttle(Double(context.byteCount), to: usage, connectionID: client.connectionID, now: began))
    }
    if throttle > .zero { context.reply.sink.mute(for: throttle) }

    var charged = context
    if throttle > .zero || usage != nil && route.key != .produce {
      let sink = ThrottledReply(context, key: route.key, throttle: throttle, usage: usage, node: node)
      charged = context.with(reply: Reply(sink: sink, slot: context.reply.slot))
    }
    defer {
      if let time {
        let now = node.environment.now()
        quotas.record((now - began) / .milliseconds(10), to: time, now: now)
      }
    }
    try handle(charged)
  }

  private static func usageKey(of key: ApiKey) -> QuotaKey? {
    switch key {
    case .produce: .producerByteRate
    case .fetch, .shareFetch: .consumerByteRate
    case .createTopics, .deleteTopics, .createPartitions: .controllerMutationRate
    default: nil
    }
  }

  private static func acks(_ body: WireReader, version: Int16) -> Int16? {
    var reader = body
    _ = try? reader.readNullableString("transactionalId", flexible: ProduceRequest.isFlexible(version))
    return try? reader.readInteger("acks")
  }
}
