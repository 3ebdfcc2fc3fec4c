import Model
import NIOCore
import Synchronization

/// A member of a share group (KIP-932). Members take records from the same partitions, as from a queue, and acknowledge each one.
///
/// ```swift
/// let consumer = KafkaShareConsumer(ShareConsumerConfiguration(client, group: "workers"), topics: ["jobs"])
/// while let records = try await consumer.poll() {
///   for record in records { consumer.acknowledge(record, as: process(record) ? .accept : .release) }
/// }
/// ```
///
/// Nothing is accepted implicitly. One task polls and commits; any task may acknowledge.
public final class KafkaShareConsumer: Sendable {
  public let configuration: ShareConsumerConfiguration
  /// The ID of this member in the group's description.
  public let memberID: String
  private let cluster: ClusterClient
  private let fetcher: ShareFetcher
  private let membership: ShareMembership
  private let heartbeats: Task<Void, Never>
  private let pool: DecompressorPool = DecompressorPool()
  private let unsent: Mutex<[ShareAcknowledgement]> = Mutex([])

  /// Joins the group in the background.
  ///
  /// - Parameter onConnectivity: called when a broker is lost or unreachable, and when it is back, on the client's own thread.
  public init(
    _ configuration: ShareConsumerConfiguration, topics: [String], onConnectivity: (@Sendable (ConnectivityChange) -> Void)? = nil
  ) {
    var generator: SystemRandomNumberGenerator = SystemRandomNumberGenerator()
    let member: String = "\(KafkaUUID.random(using: &generator))"
    let cluster: ClusterClient = ClusterClient(configuration.client)
    cluster.onConnectivity = onConnectivity
    for topic in topics { cluster.follow(topic) }
    let fetcher: ShareFetcher = ShareFetcher(configuration, member: member, cluster)
    let membership: ShareMembership = ShareMembership(
      ClusterClient(configuration.client, on: cluster.eventLoop), group: configuration.group, member: member, topics: topics)
    (self.configuration, self.memberID, self.cluster, self.fetcher, self.membership) = (configuration, member, cluster, fetcher, membership)
    self.heartbeats = Task { await membership.run { result in fetcher.perform { $0.heartbeatEnded(result) } } }
  }

  deinit {
    self.heartbeats.cancel()
    self.disconnect()
  }

  /// Sends the acknowledgements, and waits for at least one record. Returns nil once the consumer is closed or the task cancelled.
  ///
  /// Records that arrive after a cancellation go to the next poll.
  ///
  /// - Parameter recordCountMax: replaces that of the configuration for this call.
  public func poll(recordCountMax: Int? = nil) async throws(KafkaError) -> [ShareRecord]? {
    let count: Int32 = Int32(clamping: recordCountMax ?? self.configuration.recordCountMax)
    guard count > 0 else { throw KafkaError(.invalidArgument, "recordCountMax must be at least 1") }
    while !Task.isCancelled {
      self.sendAcknowledgements()
      let deliveries: [ShareDelivery] = try await self.deliveries(count: count).get()
      if deliveries.isEmpty { break }
      let records: [ShareRecord] = self.decode(deliveries)
      if !records.isEmpty { return records }
    }
    return nil
  }

  /// Notes the outcome of a record. The next `poll`, `commit` or `close` sends it.
  public func acknowledge(_ record: ShareRecord, as type: AcknowledgeType = .accept) {
    self.unsent.withLock {
      $0.append(ShareAcknowledgement(delivery: record.source.delivery, first: record.offset, last: record.offset, type: type))
    }
  }

  /// Sends the acknowledgements and waits for the leaders. Returns an error, or nil, for each partition with an acknowledgement since the
  /// last commit. After an error, that partition's records may be delivered again.
  public func commit() async -> [TopicPartition: KafkaError?] {
    self.sendAcknowledgements()
    return await withUnsafeContinuation { continuation in
      self.fetcher.perform { $0.sessions.commit { continuation.resume(returning: $0) } }
    }
  }

  /// Commits, releases the records that were not acknowledged, and leaves the group. Returns the results of the commit.
  @discardableResult
  public func close() async -> [TopicPartition: KafkaError?] {
    self.sendAcknowledgements()
    self.fetcher.perform { $0.close() }
    let results: [TopicPartition: KafkaError?] = await self.commit()
    // Leaving only saves the group a session timeout, which is not worth a long wait.
    let limit: Scheduled<Void> = self.cluster.eventLoop.scheduleTask(in: .seconds(3)) { self.disconnect() }
    self.heartbeats.cancel()
    await self.heartbeats.value
    await self.membership.leave()
    limit.cancel()
    self.disconnect()
    return results
  }

  /// Nil unless a poll waits. At other times the consumer does not try to connect.
  package func currentWait() async -> ShareWait? {
    await withUnsafeContinuation { continuation in self.fetcher.perform { continuation.resume(returning: $0.currentWait) } }
  }

  private func disconnect() {
    self.fetcher.perform { [cluster, membership] fetcher in
      fetcher.close()
      cluster.close()
      membership.cluster.close()
    }
  }

  private func sendAcknowledgements() {
    // Under the lock, so that a `close` in another task cannot overtake them.
    self.unsent.withLock { unsent in
      if !unsent.isEmpty { self.fetcher.perform { [unsent] in $0.sessions.add(unsent) } }
      unsent = []
    }
  }

  private func deliveries(count: Int32) async -> Result<[ShareDelivery], KafkaError> {
    let id: UInt64 = .random(in: .min ... .max)
    let cancel: @Sendable () -> Void = { self.fetcher.perform { $0.cancel(poll: id) } }
    return await withTaskCancellationHandler {
      await withUnsafeContinuation { (continuation: UnsafeContinuation<Result<[ShareDelivery], KafkaError>, Never>) in
        self.fetcher.perform { $0.begin(ShareFetcher.Poll(id: id, count: count) { continuation.resume(returning: $0) }) }
        // The handler may have run before the poll began.
        if Task.isCancelled { cancel() }
      }
    } onCancel: {
      cancel()
    }
  }

  /// Decompresses in the caller's task, not on the event loop. The next poll throws the error of a corrupt batch.
  private func decode(_ deliveries: [ShareDelivery]) -> [ShareRecord] {
    var records: [ShareRecord] = []
    var skipped: [ShareAcknowledgement] = []
    for delivery in deliveries {
      if let error = delivery.decode(into: &records, &skipped, self.configuration, self.pool) { self.fetcher.perform { $0.fail(error) } }
    }
    self.unsent.withLock { [skipped] in $0 += skipped }
    return records
  }
}
