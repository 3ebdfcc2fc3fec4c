import ConfigCore
import Environment
import LogCore
import Model
import RemoteLog
import Storage
import Synchronization
import Tiering

/// Connects a broker to `RemoteLogs`, which exist only if tiered storage is enabled or a partition needs them.
///
/// A broker that has a tiered partition but no store keeps that partition's segments, applies total retention, and reports why.
final class TieredStorage: Sendable {
  private struct State: Sendable {
    var logs: RemoteLogs?
    var isStarted: Bool = false
  }

  private let node: NodeContext
  private let lease: ServingLease
  private let cluster: ClusterBackup
  private let background: BackgroundWork
  private let remover: LogRemover
  private let state: Mutex<State> = Mutex(State())

  init(node: NodeContext, lease: ServingLease, cluster: ClusterBackup, background: BackgroundWork, remover: LogRemover) {
    (self.node, self.cluster, self.background, self.remover) = (node, cluster, background, remover)
    self.lease = lease
  }

  var isConfigured: Bool { self.node.config.tiering != nil }

  var measures: TieringMeasures? {
    guard let measures = self.state.withLock({ $0.logs })?.measures else { return nil }
    return self.node.config.tiering == nil && measures.partitions.isEmpty ? nil : measures
  }

  func start() {
    self.state.withLock { state in
      if self.node.config.tiering != nil { _ = self.logs(&state) }
      state.isStarted = true
      state.logs?.start(interval: self.taskInterval)
    }
  }

  func stop() { self.state.withLock { $0.logs }?.stop() }

  /// Applies the dynamic broker configuration.
  func configure() { if let logs = self.state.withLock({ $0.logs }) { self.limit(logs) } }

  /// Nil if the log has no use for it. Runs under the partition lock.
  func attach(_ partition: Partition, _ log: borrowing PartitionLog) -> RemotePartition? {
    guard log.isTiered || log.config.backup != nil || self.node.config.tiering != nil else { return nil }
    return self.state.withLock { self.logs(&$0) }.attach(LocalTier(partition), name: partition.topicPartition, key: partition.key)
  }

  func readManifest(of key: TopicIDPartition, timeout: Duration, _ done: @escaping @Sendable (RemoteManifest?) -> Void) {
    let isDone: Mutex<Bool> = Mutex(false)
    let finish: @Sendable (RemoteManifest?) -> Void = { manifest in if !isDone.withLock({ exchange(&$0, with: true) }) { done(manifest) } }
    _ = self.node.environment.schedule(after: timeout) { finish(nil) }
    self.state.withLock { $0.logs }?.readManifest(of: key, finish)
  }

  func applyRetention(to partition: Partition, _ done: @escaping @Sendable () -> Void) {
    self.background.soon {
      LogRetention(partition).run(self.remover)
      done()
    }
  }

  private var taskInterval: Duration { self.node.config.tiering?.taskInterval ?? .seconds(5) }

  private func limit(_ logs: RemoteLogs) {
    let settings: DynamicBrokerSettings = self.node.dynamicConfig.settings
    logs.limit(copyRate: settings.remoteCopyRate, fetchRate: settings.remoteFetchRate)
  }

  private func logs(_ state: inout State) -> RemoteLogs {
    if let logs = state.logs { return logs }
    let (config, events): (TieringConfig?, any BrokerEvents) = (self.node.config.tiering, self.node.events)
    let environment: any Environment = self.node.environment
    let logs: RemoteLogs = RemoteLogs(
      runtime: RemoteRuntime(environment, isEnabled: config != nil) { [lease = self.lease] in lease.timestamp(environment) },
      url: config?.url ?? "", cacheByteCount: config?.cacheBytes ?? 1 << 20, taskInterval: self.taskInterval, cluster: self.cluster
    ) { events.record(.tiering($0)) }
    self.limit(logs)
    state.logs = logs
    if state.isStarted { logs.start(interval: self.taskInterval) }
    return logs
  }
}
