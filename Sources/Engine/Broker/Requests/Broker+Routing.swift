import Environment
import Metadata
import Model
import NIOCore
import Wire

// Requests from their frame to the code that serves them. Whatever a client sends ends in an answer or in a closed connection.
extension Broker: RequestHandler {
  public typealias File = Env.Disk.File

  public func connected(_ client: ClientContext) {}

  public func disconnected(_ client: ClientContext) {
    if client.role == .controller { return self.heartbeatConnections.ended(client, self.controller) }
    self.endFollowerSession(connectionID: client.connectionID)
    for fetch in self.connectionWaits.take(connectionID: client.connectionID) { fetch.abandon() }
  }

  public func handle(_ frame: ByteBuffer, from client: ClientContext, reply: Reply<Env.Disk.File>) {
    var reader = WireReader(frame)
    reader.stringByteCountMax = WireReader.requestStringByteCountMax
    reader.decodedByteCountMax = self.config.decodedRequestBytesMax
    let header: RequestHeader
    do { header = try RequestHeader(from: &reader) } catch {
      let reason = "request header: \(error)"
      if self.controlRefusals.isNews(endFor: client.host, key: nil, now: self.environment.now()) {
        self.events.record(.connectionRefused(client: client, clientID: nil, reason: reason))
      }
      return reply.sink.close(reason: reason)
    }
    let exchange = Exchange(header: header, client: client, reply: reply, byteCount: frame.readableBytes)
    guard let key = ApiKey(rawValue: header.apiKey), let entry = ServedApis.entry(key, for: client.role),
      entry.versions.contains(header.apiVersion)
    else {
      return self.handleUnserved(exchange, reader)
    }
    do throws(WireError) {
      if client.role == .controller { return try self.routeControl(key, exchange, reader) }
      // Who asks for the versions learns that the process lives; anything else would be told of a cluster that is not known yet.
      if self.isLoading, key != .apiVersions { return exchange.close(reason: "the broker is starting") }
      if entry.isForwarded { return try self.routeForwarded(key, exchange, frame: frame, body: reader) }
      try self.route(key, exchange, reader)
    } catch {
      self.refuse(exchange, "\(key.name) v\(header.apiVersion): \(error)")
    }
  }

  private func route(_ key: ApiKey, _ exchange: Exchange<Env.Disk.File>, _ body: WireReader) throws(WireError) {
    let version = exchange.version
    // Bytes behind the message are left unread, as Kafka leaves them: librdkafka 2.16 sends three with a Metadata v13 for all topics.
    var reader = body
    switch key {
    case .produce: self.handleProduce(exchange, try ProduceRequest(from: &reader, version: version))
    case .fetch: self.handleFetch(exchange, try FetchRequest(from: &reader, version: version))
    case .listOffsets: self.handleListOffsets(exchange, try ListOffsetsRequest(from: &reader, version: version))
    case .metadata: self.handleMetadata(exchange, try MetadataRequest(from: &reader, version: version))
    case .apiVersions: self.handleApiVersions(exchange, try ApiVersionsRequest(from: &reader, version: version))
    case .deleteRecords: self.handleDeleteRecords(exchange, try DeleteRecordsRequest(from: &reader, version: version))
    case .initProducerId: self.handleInitProducerId(exchange, try InitProducerIdRequest(from: &reader, version: version))
    case .offsetForLeaderEpoch:
      self.handleOffsetForLeaderEpoch(exchange, try OffsetForLeaderEpochRequest(from: &reader, version: version))
    case .describeConfigs: self.handleDescribeConfigs(exchange, try DescribeConfigsRequest(from: &reader, version: version))
    case .alterReplicaLogDirs:
      self.handleAlterReplicaLogDirs(exchange, try AlterReplicaLogDirsRequest(from: &reader, version: version))
    case .describeLogDirs: self.handleDescribeLogDirs(exchange, try DescribeLogDirsRequest(from: &reader, version: version))
    case .describeCluster: self.handleDescribeCluster(exchange, try DescribeClusterRequest(from: &reader, version: version))
    case .listConfigResources:
      self.handleListConfigResources(exchange, try ListConfigResourcesRequest(from: &reader, version: version))
    case .describeTopicPartitions:
      self.handleDescribeTopicPartitions(exchange, try DescribeTopicPartitionsRequest(from: &reader, version: version))
    case .fetchSnapshot: self.handleSnapshotFetch(exchange, try FetchSnapshotRequest(from: &reader, version: version))
    case .getReplicaLogInfo: self.handleGetReplicaLogInfo(exchange, try GetReplicaLogInfoRequest(from: &reader, version: version))
    default: try self.routeGroups(key, exchange, body)
    }
  }

  /// Groups or transactions that one request may name. Each takes a few bytes there, and a hundred times as much in the answer.
  private static var namesMax: Int { 10_000 }

  /// Leaves each of them once: what is told of one may be long. False if there are too many, and the request is refused.
  private func mayName<Item>(
    _ items: inout [Item], _ exchange: Exchange<Env.Disk.File>, _ things: String = "groups", by name: (Item) -> String
  ) -> Bool {
    if items.count > Self.namesMax {
      self.refuse(exchange, "the request lists \(items.count) \(things); the limit is \(Self.namesMax)")
      return false
    }
    var names: Set<String> = []
    items.removeAll { !names.insert(name($0)).inserted }
    return true
  }

  /// What a group's coordinator serves, and how it is found.
  private func routeGroups(_ key: ApiKey, _ exchange: Exchange<Env.Disk.File>, _ body: WireReader) throws(WireError) {
    let version = exchange.version
    var reader = body
    switch key {
    case .findCoordinator:
      var request = try FindCoordinatorRequest(from: &reader, version: version)
      if self.mayName(&request.coordinatorKeys, exchange, by: \.self) { self.handleFindCoordinator(exchange, request) }
    case .joinGroup: self.handleJoinGroup(exchange, try JoinGroupRequest(from: &reader, version: version))
    case .syncGroup: self.handleSyncGroup(exchange, try SyncGroupRequest(from: &reader, version: version))
    case .heartbeat: self.handleHeartbeat(exchange, try HeartbeatRequest(from: &reader, version: version))
    case .consumerGroupHeartbeat:
      self.handleConsumerGroupHeartbeat(exchange, try ConsumerGroupHeartbeatRequest(from: &reader, version: version))
    case .consumerGroupDescribe:
      var request = try ConsumerGroupDescribeRequest(from: &reader, version: version)
      if self.mayName(&request.groupIds, exchange, by: \.self) { self.handleConsumerGroupDescribe(exchange, request) }
    case .leaveGroup: self.handleLeaveGroup(exchange, try LeaveGroupRequest(from: &reader, version: version))
    case .offsetCommit: self.handleOffsetCommit(exchange, try OffsetCommitRequest(from: &reader, version: version))
    case .offsetFetch:
      var request = try OffsetFetchRequest(from: &reader, version: version)
      if self.mayName(&request.groups, exchange, by: \.groupId) { self.handleOffsetFetch(exchange, request) }
    case .offsetDelete: self.handleOffsetDelete(exchange, try OffsetDeleteRequest(from: &reader, version: version))
    case .listGroups: self.handleListGroups(exchange, try ListGroupsRequest(from: &reader, version: version))
    case .describeGroups:
      var request = try DescribeGroupsRequest(from: &reader, version: version)
      if self.mayName(&request.groups, exchange, by: \.self) { self.handleDescribeGroups(exchange, request) }
    case .deleteGroups:
      var request = try DeleteGroupsRequest(from: &reader, version: version)
      if self.mayName(&request.groupsNames, exchange, by: \.self) { self.handleDeleteGroups(exchange, request) }
    default: try self.routeTransactions(key, exchange, body)
    }
  }

  /// What transactions are made of.
  private func routeTransactions(_ key: ApiKey, _ exchange: Exchange<Env.Disk.File>, _ body: WireReader) throws(WireError) {
    let version = exchange.version
    var reader = body
    switch key {
    case .addPartitionsToTxn: self.handleAddPartitionsToTxn(exchange, try AddPartitionsToTxnRequest(from: &reader, version: version))
    case .addOffsetsToTxn: self.handleAddOffsetsToTxn(exchange, try AddOffsetsToTxnRequest(from: &reader, version: version))
    case .endTxn: self.handleEndTxn(exchange, try EndTxnRequest(from: &reader, version: version))
    case .writeTxnMarkers: self.handleWriteTxnMarkers(exchange, try WriteTxnMarkersRequest(from: &reader, version: version))
    case .txnOffsetCommit: self.handleTxnOffsetCommit(exchange, try TxnOffsetCommitRequest(from: &reader, version: version))
    case .describeProducers: self.handleDescribeProducers(exchange, try DescribeProducersRequest(from: &reader, version: version))
    case .describeTransactions:
      var request = try DescribeTransactionsRequest(from: &reader, version: version)
      if self.mayName(&request.transactionalIds, exchange, "transactions", by: \.self) {
        self.handleDescribeTransactions(exchange, request)
      }
    case .listTransactions: self.handleListTransactions(exchange, try ListTransactionsRequest(from: &reader, version: version))
    // Not in `ServedApis`, so that they do not come here.
    default: self.handleUnserved(exchange, body)
    }
  }

  /// The largest body in bytes that is refused in its own form. Each element of a request becomes one of the refusal, and a byte of the
  /// one can be a few hundred of the other.
  private static var refusedByteCountMax: Int { 64 << 10 }

  /// An API or a version of it that is not served. What has a schema here is refused in its own form, and the connection goes on. Of
  /// anything else it cannot be told how an answer would be read, so that the connection is closed, as Kafka's brokers do.
  func handleUnserved(_ exchange: Exchange<Env.Disk.File>, _ body: WireReader) {
    let version = exchange.version
    guard let key = ApiKey(rawValue: exchange.header.apiKey) else {
      return self.refuse(exchange, "unknown API key \(exchange.header.apiKey)")
    }
    do throws(WireError) {
      switch key {
      case .apiVersions: self.refuseApiVersions(exchange)
      case .produce where (0...2).contains(version): self.refuseLegacyProduce(exchange, body)
      default:
        guard let request = KnownApis.request(key), request.supportedVersions.contains(version) else {
          return self.refuse(exchange, "\(key.name) v\(version) is not supported")
        }
        guard self.canRefuseInForm(exchange, key, body) else { return }
        try self.refuse(request, exchange, body)
      }
    } catch {
      self.refuse(exchange, "\(key.name) v\(version): \(error)")
    }
  }

  /// Closes the connection if the body is too large to be refused in its own form.
  private func canRefuseInForm(_ exchange: Exchange<Env.Disk.File>, _ key: ApiKey, _ body: WireReader) -> Bool {
    if body.remaining <= Self.refusedByteCountMax { return true }
    self.refuse(
      exchange, "\(key.name) v\(exchange.version) is not supported and too large (\(body.remaining) bytes) for an error response")
    return false
  }

  /// Answers a request of an API that is not served with UNSUPPORTED_VERSION.
  private func refuse<Request: ApiRequest>(
    _: Request.Type, _ exchange: Exchange<Env.Disk.File>, _ body: WireReader
  ) throws(WireError) {
    var reader = body
    let request = try Request(from: &reader, version: exchange.version)
    let message = "\(Request.apiKey.name) is not supported by this broker."
    exchange.respond(request.refusal(.unsupportedVersion, message: message, version: exchange.version))
  }

  /// Closes the connection for a reason that is recorded, unless the like was of this host and API not long ago.
  func refuse(_ exchange: Exchange<Env.Disk.File>, _ reason: String) {
    if self.controlRefusals.isNews(endFor: exchange.client.host, key: exchange.header.apiKey, now: self.environment.now()) {
      self.events.record(.connectionRefused(client: exchange.client, clientID: exchange.clientID, reason: reason))
    }
    exchange.close(reason: reason)
  }
}
