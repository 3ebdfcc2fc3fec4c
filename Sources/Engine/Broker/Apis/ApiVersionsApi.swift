import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Raft
import Wire

/// ApiVersions (KIP-35, KIP-511, KIP-584, KIP-1242): the first request of every client.
final class ApiVersionsApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let quorum: RaftDriver
  /// Computed once, because nodes probe each other with this request.
  private let served: [ListenerRole: [(api: ApiVersionsResponse.ApiVersion, key: ApiKey, isPrivate: Bool)]]

  init(node: NodeContext, cache: MetadataCache, quorum: RaftDriver, routes: RouteTable) {
    self.node = node
    self.cache = cache
    self.quorum = quorum
    self.served = [.broker: routes.served(on: .broker), .controller: routes.served(on: .controller)].mapValues { routes in
      routes.map {
        (.init(apiKey: $0.key.rawValue, minVersion: $0.advertisedMin, maxVersion: $0.versions.upperBound), $0.key, $0.isPrivate)
      }
    }
  }

  func handleApiVersions(_ context: RequestContext, _ request: ApiVersionsRequest) {
    // Other nodes learn by the answer that the process lives. A client would take it for a broker that serves, and lose its next request
    // with the connection: that ends aiokafka's transactional producer for good, which tries again after a failed handshake.
    if self.node.isLoading, context.client.role == .broker, request.clientSoftwareName != "apus" {
      return context.close(reason: "the broker is starting")
    }
    if context.version >= 3, !Self.isValidSoftware(request.clientSoftwareName) || !Self.isValidSoftware(request.clientSoftwareVersion) {
      return context.respond(self.apiVersionsResponse(.invalidRequest, version: context.version, context.client.role))
    }
    if (request.clusterId == nil) != (request.nodeId == -1) { return context.respond(ApiVersionsResponse(errorCode: .invalidRequest)) }
    if let clusterID = request.clusterId, clusterID != self.node.clusterID || request.nodeId != self.node.config.nodeID.rawValue {
      return context.respond(ApiVersionsResponse(errorCode: .rebootstrapRequired))
    }
    let isApus = request.clientSoftwareName == "apus"
    context.respond(self.apiVersionsResponse(.none, version: context.version, context.client.role, isApus: isApus))
  }

  /// A version newer than ours: the client learns which there are, in the version that everybody reads.
  func refuseApiVersions(_ context: RequestContext) {
    context.respond(self.apiVersionsResponse(.unsupportedVersion, version: 0, context.client.role), version: 0)
  }

  private func apiVersionsResponse(_ error: ErrorCode, version: Int16, _ role: ListenerRole, isApus: Bool = false) -> ApiVersionsResponse {
    var response = ApiVersionsResponse(errorCode: error)
    if error == .invalidRequest { return response }
    // A Java client that sees these APIs asks for its subscription at every interval, and logs each response.
    let offersTelemetry: Bool = self.node.config.monitoring.offersTelemetry && self.cache.catalog.image.hasClientSubscriptions
    let hidden: [ApiKey] = offersTelemetry ? [] : [.getTelemetrySubscriptions, .pushTelemetry]
    response.apiKeys = self.served[role, default: []].filter { (isApus || !$0.isPrivate) && !hidden.contains($0.key) }.map { $0.api }
    if error != .none { return response }
    let image = self.cache.catalog.image
    // Clients of the versions before 4 do not take a range that begins at 0.
    let features = (SupportedFeatures.all + [KRaftVersion.supported]).filter { version >= 4 || $0.versions.lowerBound > 0 }
    response.supportedFeatures = features.map {
      .init(name: $0.name, minVersion: $0.versions.lowerBound, maxVersion: $0.versions.upperBound)
    }
    response.finalizedFeatures = image.effectiveFeatures.map { .init(name: $0.name, maxVersionLevel: $0.level, minVersionLevel: $0.level) }
    // The level of the quorum is in its log's own records.
    let kraft = self.quorum.machine.log.version.rawValue
    if kraft > 0 {
      response.finalizedFeatures.append(.init(name: KRaftVersion.feature, maxVersionLevel: kraft, minVersionLevel: kraft))
    }
    response.brokerIncarnationId = self.node.incarnationID
    response.finalizedFeaturesEpoch = max(0, image.offset.rawValue)
    return response
  }

  /// KIP-511: letters and digits, and dots and dashes between them.
  private static func isValidSoftware(_ text: String) -> Bool {
    func isWord(_ byte: UInt8) -> Bool {
      switch byte {
      case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"): true
      default: false
      }
    }
    guard let first = text.utf8.first, let last = text.utf8.last, isWord(first), isWord(last) else { return false }
    return text.utf8.allSatisfy { isWord($0) || $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: "-") }
  }
}
