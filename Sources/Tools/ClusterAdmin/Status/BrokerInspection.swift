import ConfigCore
import KafkaClient
import Wire

/// What only a broker itself can report: its clock, its log directories and its configuration.
package struct BrokerInspection: Sendable {
  /// A log directory and its free space.
  package struct Directory: Sendable {
    package var path: String
    package var isOffline: Bool = false
    package var isFull: Bool = false
    /// Both are -1 if the broker does not report them.
    package var usableByteCount: Int64 = -1
    package var totalByteCount: Int64 = -1

    package var isAlmostFull: Bool { self.usableByteCount >= 0 && self.usableByteCount < self.totalByteCount / 10 }
  }

  private static let reserveKey: String = Keys.log.diskReserveBytes.name

  /// Why the broker did not respond.
  var failure: KafkaError?
  /// Milliseconds ahead of this machine.
  var clockOffset: Int64?
  package var directories: [Directory] = []
  /// Replicas of leaderless partitions that the broker keeps offline, because their logs are missing or outdated.
  var heldReplicas: [(partition: String, reason: String)] = []
  /// Nil if the broker did not describe them.
  var configs: [String: LayeredConfig]?
  /// Nil if the broker did not describe its log directories.
  var remoteStore: DescribeLogDirsResponse.RemoteStore?
  var tieredReplicas: [DescribeLogDirsResponse.TieredReplica] = []
  var registryProblem: String = ""
  var registryWarning: String = ""
  /// Nil if the broker is not Apus, or did not describe them.
  var mirrors: DescribeMirrorsResponse?
  /// Why tiered storage, the registry or the mirrors were not described.
  var omission: KafkaError?

  /// Asks all brokers concurrently. A broker whose probe failed is not asked again.
  static func take(
    _ brokers: [BrokerDescription], topics: [TopicDescription], _ liveness: ClusterLiveness, _ configuration: ClientConfiguration
  ) async -> [Int32: BrokerInspection] {
    let hasQuorum = (try? liveness.confirmedQuorum.get()) != nil
    let leaderless = topics.flatMap { topic in
      topic.partitions.filter { $0.leader == nil }.map { TopicPartition(topic: topic.name, partition: $0.partition) }
    }
    return await withTaskGroup(of: (Int32, BrokerInspection).self) { group in
      var inspections: [Int32: BrokerInspection] = [:]
      for broker in brokers {
        var own = configuration
        let probe = liveness.probe(of: broker)
        if probe?.description == nil {
          guard probe?.failure == nil, broker.isFenced == true, hasQuorum else {
            inspections[broker.id] = BrokerInspection(failure: probe?.failure ?? KafkaError(.timeout, "no response"))
            continue
          }
          // The probes do not wait for fenced brokers. One that is frozen should not delay the report for long.
          (own.connectTimeout, own.requestTimeout) = (own.connectTimeout / 6, own.requestTimeout / 6)
        }
        group.addTask { [own] in (broker.id, await Self.take(broker, leaderless, own)) }
      }
      for await (id, inspection) in group { inspections[id] = inspection }
      return inspections
    }
  }

  private static func take(_ broker: BrokerDescription, _ leaderless: [TopicPartition], _ configuration: ClientConfiguration) async
    -> BrokerInspection
  {
    let admin = KafkaAdmin(configuration, pinnedTo: broker.address)
    var inspection = BrokerInspection()
    do throws(KafkaError) { inspection.clockOffset = try await admin.clockOffset() } catch {
      if error.kind == .connection || error.kind == .timeout { return BrokerInspection(failure: error) }
    }
    // A broker may deny these requests.
    inspection.configs = try? await admin.layeredConfigs(of: broker.id, names: DurabilitySettings.brokerKeys + [Self.reserveKey])
    // Kafka and earlier releases do not flag a full directory.
    let reserve = inspection.configs?[Self.reserveKey].flatMap { Int64($0.value) } ?? 1 << 20
    do throws(KafkaError) {
      let response: DescribeMirrorsResponse = try await admin.cluster.send(DescribeMirrorsRequest(), to: .any)
      if response.errorCode != .none { throw KafkaError(response.errorCode, response.errorMessage) }
      inspection.mirrors = response
    } catch { if error.kind != .unsupportedVersion { inspection.omission = error } }
    let storage: DescribeLogDirsResponse
    do throws(KafkaError) { storage = try await admin.storage(of: leaderless) } catch {
      inspection.omission = error
      return inspection
    }
    inspection.registryProblem = storage.registryProblem
    inspection.registryWarning = storage.registryWarning
    (inspection.remoteStore, inspection.tieredReplicas) = (storage.remoteStore, storage.tieredReplicas)
    inspection.heldReplicas = storage.heldReplicas.map { ("\($0.topic)-\($0.partitionIndex)", $0.reason) }
    for result in storage.results.sorted(by: { $0.logDir < $1.logDir }) {
      inspection.directories.append(
        Directory(
          path: result.logDir, isOffline: result.errorCode != .none,
          isFull: result.isFull || (result.usableBytes >= 0 && result.usableBytes < reserve), usableByteCount: result.usableBytes,
          totalByteCount: result.totalBytes))
    }
    return inspection
  }
}
