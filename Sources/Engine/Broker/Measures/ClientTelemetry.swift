import Base
import Compression
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Synchronization
import Telemetry
import Wire

/// What clients have pushed to one broker.
public struct TelemetryMeasures: Sendable {
  public var applications: [ApplicationReport] = []
  /// By the error of the response.
  public var pushCounts: [ErrorCode: Int] = [:]
  public var droppedPointCount: Int = 0
}

/// GetTelemetrySubscriptions and PushTelemetry (KIP-714). Pushes are decompressed and decoded on the monitoring lane.
final class ClientTelemetry: Sendable {
  private struct State: Sendable {
    var machine: TelemetryMachine
    /// From ApiVersions, by connection.
    var software: [UInt64: (name: String, version: String)] = [:]
    var pushCounts: [ErrorCode: Int] = [:]
    /// As of `offset` in the metadata log.
    var subscriptions: (offset: Offset, configs: [ConfigValues], parsed: [ClientSubscription]) = (.unknown, [], [])
  }

  private let node: NodeContext
  private let cache: MetadataCache
  private let state: Mutex<State>
  /// Event loops never take this lock.
  private let table: Mutex<ApplicationTable>

  private var config: MonitoringConfig { self.node.config.monitoring }

  init(node: NodeContext, cache: MetadataCache) {
    (self.node, self.cache) = (node, cache)
    #if APUS_MUTANTS
      let mutant: TelemetryMutant? = node.environment.mutant.flatMap { TelemetryMutant(rawValue: $0) }
    #else
      let mutant: TelemetryMutant? = nil
    #endif
    self.state = Mutex(State(machine: TelemetryMachine(byteCountMax: node.config.monitoring.telemetryByteCountMax, mutant: mutant)))
    self.table = Mutex(ApplicationTable(mutant: mutant))
  }

  /// Not for event loops.
  var measures: TelemetryMeasures {
    let (counts, now): ([ErrorCode: Int], Instant) = (self.state.withLock { $0.pushCounts }, self.node.environment.now())
    return self.table.withLock {
      TelemetryMeasures(applications: $0.reports(now: now), pushCounts: counts, droppedPointCount: $0.droppedCount)
    }
  }

  func identify(_ connectionID: UInt64, _ request: ApiVersionsRequest) {
    guard self.config.offersTelemetry, self.cache.catalog.image.hasClientSubscriptions, !request.clientSoftwareName.isEmpty else { return }
    let software: (String, String) = (ClientPush.text(request.clientSoftwareName.utf8), ClientPush.text(request.clientSoftwareVersion.utf8))
    self.state.withLock { $0.software[connectionID] = software }
  }

  func disconnected(_ connectionID: UInt64) { if self.config.offersTelemetry { self.state.withLock { $0.software[connectionID] = nil } } }

  func handleGetSubscriptions(_ context: RequestContext, _ request: GetTelemetrySubscriptionsRequest) {
    var generator: SeededGenerator = SeededGenerator(seed: self.node.environment.entropy())
    let id: KafkaUUID = request.clientInstanceId == .zero ? .random(using: &generator) : request.clientInstanceId
    let order: TelemetryOrder = self.subscribe(id, context).order
    let codecs: [CompressionCodec] = [.zstd, .lz4, .gzip, .snappy]
    context.respond(
      GetTelemetrySubscriptionsResponse(
        clientInstanceId: id, subscriptionId: order.id, acceptedCompressionTypes: codecs.map { Int8($0.rawValue) },
        pushIntervalMs: Int32(order.interval.wholeMilliseconds), telemetryMaxBytes: Int32(self.config.telemetryByteCountMax),
        deltaTemporality: true, requestedMetrics: order.metrics))
  }

  func handlePush(_ context: RequestContext, _ request: PushTelemetryRequest) {
    let (client, order): (TelemetryClient, TelemetryOrder) = self.subscribe(request.clientInstanceId, context)
    let codec: CompressionCodec? = CompressionCodec(rawValue: Int16(request.compressionType))
    let error: ErrorCode = self.state.withLock { state in
      let error: ErrorCode =
        codec == nil
        ? .unsupportedCompressionType
        : state.machine.admit(
          client.instanceID, order, subscriptionID: request.subscriptionId, isTerminating: request.terminating,
          byteCount: request.metrics.readableBytes, now: self.node.environment.now())
      state.pushCounts[error, default: 0] += 1
      return error
    }
    if error == .none, let codec {
      // A copy, so that the queue does not hold the loop's read buffer.
      let (bytes, interval): ([UInt8], Duration?) = (Array(request.metrics.readableBytesView), request.terminating ? nil : order.interval)
      self.node.environment.submit(to: .monitoring) {
        let failure: ErrorCode? = self.store(bytes, codec, from: client, interval: interval)
        self.state.withLock { $0.machine.finish(client.instanceID, byteCount: bytes.count, error: failure) }
      }
    }
    context.respond(PushTelemetryResponse(errorCode: error))
  }

  private func store(_ bytes: [UInt8], _ codec: CompressionCodec, from client: TelemetryClient, interval: Duration?) -> ErrorCode? {
    do {
      var message: [UInt8] = []
      try bytes.withUnsafeBytes {
        try Decompressor().decompress($0, codec: $0.isEmpty ? .none : codec, limit: 8 * self.config.telemetryByteCountMax, into: &message)
      }
      let push: ClientPush = try ClientPush(message)
      self.table.withLock { $0.add(push, from: client, interval: interval, now: self.node.environment.now()) }
      return nil
    } catch CompressionError.tooLarge {
      return .telemetryTooLarge
    } catch {
      return .invalidRecord
    }
  }

  private func subscribe(_ id: KafkaUUID, _ context: RequestContext) -> (client: TelemetryClient, order: TelemetryOrder) {
    var client: TelemetryClient = .init(id, clientID: context.clientID ?? "", host: context.client.host, port: context.client.port)
    let image: MetadataImage = self.cache.catalog.image
    let subscriptions: [ClientSubscription] = self.state.withLock { state in
      if let software = state.software[context.client.connectionID] { (client.softwareName, client.softwareVersion) = software }
      if self.config.offersTelemetry, image.offset > state.subscriptions.offset {
        let configs: [ConfigValues] = image.clientSubscriptions
        // Kafka may have stored a pattern that Apus rejects. `apus migrate check` warns of it.
        if configs != state.subscriptions.configs { state.subscriptions.parsed = configs.compactMap { try? ClientSubscription($0) } }
        (state.subscriptions.offset, state.subscriptions.configs) = (image.offset, configs)
      }
      return state.subscriptions.parsed
    }
    return (client, TelemetryOrder(for: client, subscriptions))
  }
}
