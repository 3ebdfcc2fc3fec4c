import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Mirroring
import Mirrors
import Model
import NIOCore
import Synchronization
import Wire

/// DescribeMirrors, VerifyMirror, and a broker's part of AlterMirror.
final class MirrorApis: Sendable {
  private static var verifiedByteCount: Int { 4 << 20 }

  private let manager: MirrorManager
  private let forwarding: ForwardingManager
  private let openCount: Atomic<Int> = Atomic(0)

  init(manager: MirrorManager, forwarding: ForwardingManager) { (self.manager, self.forwarding) = (manager, forwarding) }

  private var mirrors: MirrorContext { self.manager.context }

  /// Runs `body` on a lane. It replies once, or throws.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  private func serve<Request: ApiRequest>(
    _ context: RequestContext, _ request: Request, limit: Int,
    _ body: @escaping @Sendable (@escaping @Sendable (Result<Request.Response, ApiError>) -> Void) throws(ApiError) -> Void
  ) {
    @Sendable func reply(_ result: Result<Request.Response, ApiError>) {
      self.openCount.subtract(1, ordering: .relaxed)
      do { context.respond(try result.get()) } catch { context.reject(request, error) }
    }
    guard self.openCount.add(1, ordering: .relaxed).newValue <= limit else {
      return reply(.failure(ApiError(.throttlingQuotaExceeded, "Too many requests about mirrors; retry later.")))
    }
    self.mirrors.node.environment.submit(to: .mirroring(worker: 1)) {
      do throws(ApiError) { try body(reply) } catch { reply(.failure(error)) }
    }
  }

  func handleDescribe(_ context: RequestContext, _ request: DescribeMirrorsRequest) {
    self.serve(context, request, limit: 256) { reply in
      if let link = try? self.mirrors.image.mirrors.link(named: request.refresh) { self.manager.task(link.id)?.hurry() }
      reply(.success(self.manager.describe()))
    }
  }

  // MARK: - Connecting

  /// Tries a new address or new credentials before the controller stores them. Returns false, without responding, for other requests.
  func intercept(_ context: RequestContext, _ request: AlterMirrorRequest) -> Bool {
    let operation: MirrorOperation? = MirrorOperation(rawValue: request.operation)
    let connects: Bool = request.credentials != nil || request.configs.contains { $0.name == MirrorSettings.Key.source.rawValue }
    guard [.create, .alter, .preview].contains(operation), connects, context.hasClusterPermission(.alter) else { return false }
    self.serve(context, request, limit: 16) { reply throws(ApiError) in
      let link: MirrorLink = try request.linkChange(operation == .alter ? .alter : .create).result(in: self.mirrors.image)
      let settings: MirrorSettings = try MirrorSettings(link.configs)
      let source: MirrorSource = MirrorSource(link, settings, node: self.mirrors.node)
      source.describe(attempts: min(settings.source.count, 4)) { result in
        var checked: AlterMirrorRequest = request
        do throws(ApiError) { checked.sourceClusterId = try self.sourceID(result.map { $0.cluster }) } catch {
          source.close()
          return reply(.failure(error))
        }
        if operation == .preview, case .success(let found) = result {
          let round: TopicFollower = .init(
            link: link, settings: settings, source: source, context: self.mirrors, cluster: found.cluster, node: found.node)
          return SourceSurvey(round).run { response in
            source.close()
            reply(.success(response))
          }
        }
        source.close()
        self.forwarding.forward(part: checked, of: context, answer: reply)
      }
    }
    return true
  }

  private func sourceID(_ result: Result<SourceCluster, MirrorFault>) throws(ApiError) -> String {
    let cluster: SourceCluster
    do { cluster = try result.get() } catch {
      let hint: String = error.kind.isTransient ? " Check the address, and security.protocol in --source-config." : ""
      throw ApiError(.invalidConfig, "Broker \(self.mirrors.node.config.nodeID) cannot use the source: \(error).\(hint)")
    }
    // Container images give many clusters the same ID.
    let image: MetadataImage = self.mirrors.image
    if cluster.id == image.clusterID, cluster.topics.count <= image.topicCount, cluster.topics.allSatisfy({ image.topic($1.id) != nil }) {
      throw ApiError(.invalidConfig, "The source is this cluster. Run the command against the cluster that gets the copy.")
    }
    return cluster.id
  }

  // MARK: - Verifying

  func handleVerify(_ context: RequestContext, _ request: VerifyMirrorRequest) {
    self.serve(context, request, limit: 16) { reply throws(ApiError) in
      let key: TopicIDPartition = TopicIDPartition(request.topicId, PartitionID(request.partitionIndex))
      guard let topic = self.mirrors.image.mirrors[key.topicID], request.startOffset < request.endOffset else {
        throw ApiError(.invalidRequest, "The topic is not mirrored, or the range is empty.")
      }
      guard let partition = self.mirrors.partition(key), let source = self.manager.task(topic.linkID)?.source, let cluster = source.cluster
      else { throw ApiError(.notLeaderOrFollower, "the broker has no connection to the source, or does not host the partition") }
      let leader: NodeID
      do throws(MirrorFault) { leader = try cluster.leader(of: partition.topicPartition, topicID: topic.sourceTopicID).node } catch {
        throw Self.error(error)
      }
      let wanted: FetchRequest.FetchPartition = .init(
        partition: request.partitionIndex, fetchOffset: request.startOffset, partitionMaxBytes: Int32(Self.verifiedByteCount))
      let fetch: FetchRequest = FetchRequest(
        maxWaitMs: 1_000, minBytes: 1,
        topics: [.init(topic: partition.topicPartition.topic, topicId: topic.sourceTopicID, partitions: [wanted])])
      source.fetch(fetch, from: leader, connection: -3, timeout: .seconds(15)) { result in
        self.mirrors.node.environment.submit(to: .mirroring(worker: 1)) {
          var response: VerifyMirrorResponse = VerifyMirrorResponse(nextOffset: request.startOffset)
          do throws(MirrorFault) { response = try self.compare(partition, result.get(), request, source) } catch {
            guard error.kind == .sourceUnavailable, source.throttleDelay != nil else { return reply(.failure(Self.error(error))) }
          }
          response.sourceThrottleMs = Int32(clamping: source.throttleDelay?.wholeMilliseconds ?? 0)
          reply(.success(response))
        }
      }
    }
  }

  private static func error(_ fault: MirrorFault) -> ApiError {
    ApiError(fault.kind.isTransient ? .leaderNotAvailable : .invalidRequest, fault.description)
  }

  /// Makes no progress while one side waits for its object store.
  private func compare(
    _ partition: Partition, _ response: FetchResponse, _ request: VerifyMirrorRequest, _ source: MirrorSource
  ) throws(MirrorFault) -> VerifyMirrorResponse {
    let data: FetchResponse.PartitionData? = response.responses.first?.partitions.first
    if let code = data?.errorCode, code != .none { throw MirrorFault(code) }
    let (topic, start): (TopicReference, Offset) = (.id(request.topicId), Offset(request.startOffset))
    let read: FetchRead = PartitionReader(partition).read(
      FetchInterest(topic: topic, partition: partition.key.partition, fetchOffset: start, maxByteCount: Self.verifiedByteCount),
      for: FetchingConsumer(), maxBytes: Self.verifiedByteCount, takesOversizedBatch: true, isPatient: true)
    if read.error != .none { throw MirrorFault(.localUnavailable, "cannot read the copy: \(read.error)") }
    var local: ByteBuffer = ByteBuffer()
    switch read.slice {
    case .file(let slice): do { local = try slice.bytes() } catch { throw MirrorFault(.localUnavailable, "\(error)") }
    case .memory(let pieces): for piece in pieces { local.writeImmutableBuffer(piece) }
    case nil: break
    }
    var comparison: LogComparison = source.comparison
    let next: Offset = try comparison.all(local, SourceMessages.records(data), in: start..<Offset(request.endOffset))
    let isCompacted: Bool = self.mirrors.cache.catalog.topic(topic)?.config.cleanupPolicy.contains(.compact) == true
    return VerifyMirrorResponse(
      nextOffset: next.rawValue, equalCount: comparison.equalCount, onlyHereCount: comparison.onlyHereCount,
      onlySourceCount: comparison.onlySourceCount,
      differentOffset: ((isCompacted ? nil : comparison.oneSidedOffset) ?? comparison.differentOffset)?.rawValue ?? -1)
  }
}
