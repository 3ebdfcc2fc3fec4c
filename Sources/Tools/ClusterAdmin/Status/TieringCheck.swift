import CommandSupport
import JSON
import KafkaClient
import Model
import Tiering
import Wire

/// The state of tiered storage, from the replicas that brokers report unasked: those with a fault or an upload lag.
package struct TieringCheck {
  private static let lagMillisecondsMax: Int64 = 300_000

  /// They make the cluster degraded.
  private(set) var faults: [Diagnosis] = []
  private(set) var warnings: [Diagnosis] = []
  /// Partitions whose leaders have not yet read the remote log that they have to continue.
  private(set) var unservedCount: Int = 0
  private let urls: [String]
  private var lagging: [String] = []
  private var lagByteCount: Int64 = 0
  private var lagMilliseconds: Int64 = 0
  /// Offsets that are not uploaded, whether or not they are due.
  private var pendingCount: Int64 = 0
  /// Some leader has not reported.
  private var isPartial: Bool = false

  /// Nil if tiered storage is off.
  package init?(_ state: ClusterState) {
    var brokersByURL: [String: [Int32]] = [:]
    var byKind: [String: (message: String, brokers: Set<Int32>, partitions: Set<String>)] = [:]
    for id in state.inspections.keys.sorted() {
      guard let inspection = state.inspections[id], let store = inspection.remoteStore else { continue }
      brokersByURL[store.url, default: []].append(id)
      self.pendingCount &+= store.pendingCount
      if store.unknownPartitionCount > 0 { self.isPartial = true }
      if !store.faultKind.isEmpty { byKind[store.faultKind, default: (store.fault, [], [])].brokers.insert(id) }
      for replica in inspection.tieredReplicas {
        let name = "\(replica.topic)-\(replica.partitionIndex)"
        if replica.lagBytes > 0 {
          self.lagging.append(name)
          (self.lagByteCount, self.lagMilliseconds) = (self.lagByteCount &+ replica.lagBytes, max(self.lagMilliseconds, replica.lagMs))
        }
        if replica.hold == TieringStatus.Hold.resuming.rawValue { self.unservedCount += 1 }
        if replica.faultKind.isEmpty { continue }
        byKind[replica.faultKind, default: (replica.fault, [], [])].brokers.insert(id)
        byKind[replica.faultKind]?.partitions.insert(name)
      }
    }
    self.urls = brokersByURL.keys.sorted().filter { !$0.isEmpty }
    if self.urls.isEmpty, byKind.isEmpty { return nil }
    self.compare(brokersByURL)
    self.findUnusedObjects(state)
    if state.topics.contains(where: { $0.partitions.contains { $0.leader.flatMap { state.inspections[$0]?.remoteStore } == nil } }) {
      self.isPartial = true
    }
    let isDisputed: Bool = state.inspections.values.contains { $0.remoteStore?.disputeId ?? .zero != .zero }
    for name in byKind.keys.sorted() {
      guard let (message, brokers, partitions) = byKind[name] else { continue }
      let kind = TieringFault.Kind(rawValue: name)
      let place = ClusterText.nodes(brokers.sorted()) + (partitions.isEmpty ? "" : " for \(ClusterText.some(partitions.sorted()))")
      let fault = Diagnosis(
        kind: .tieringFault, node: brokers.count == 1 ? brokers.first : nil, problem: "tiered storage fails on \(place): \(message)",
        advice: isDisputed && kind == .sharedPrefix ? "see `apus cluster bucket claim --help`" : Self.advice(kind))
      if kind == .conflict { self.warnings.append(fault) } else { self.faults.append(fault) }
    }
    guard !self.lagging.isEmpty, self.lagMilliseconds > Self.lagMillisecondsMax || !self.faults.isEmpty else { return }
    let advice =
      self.faults.isEmpty
      ? "check remote.log.manager.copy.max.bytes.per.second, the store's speed and `apus txn list`"
      : "watch the free disk space until tiered storage works again"
    let problem = "\(self.lag): these records of \(ClusterText.some(self.lagging.sorted())) stay on disk and have no backup"
    self.warnings.append(Diagnosis(kind: .uploadLag, problem: problem, advice: advice))
  }

  private mutating func findUnusedObjects(_ state: ClusterState) {
    let unknown: [String] = Set(state.inspections.values.flatMap { $0.remoteStore?.unknownTopics ?? [] }.map { $0.name }).sorted()
    if let first = unknown.first {
      self.warnings.append(
        Diagnosis(
          kind: .unknownObjects, problem: "the object store has topics that this cluster does not know: \(ClusterText.some(unknown))",
          advice: "`apus cluster restore --from \(self.urls.first ?? "URL") --topic \(first)`, or `apus cluster bucket discard`"))
    }
    let diverged: [String] = state.inspections.values.flatMap { $0.tieredReplicas }.filter { $0.divergedCount > 0 }
      .map { "\($0.topic)-\($0.partitionIndex)" }.sorted()
    if diverged.isEmpty { return }
    self.warnings.append(
      Diagnosis(
        kind: .unknownObjects, problem: "the object store has records of \(ClusterText.some(diverged)) that their logs have lost",
        advice: "they stay until retention ends, or a compacted topic is deleted; `zstd -d` and `apus log dump` read them"))
  }

  /// Some brokers have no URL while a rolling restart turns tiered storage on.
  private mutating func compare(_ brokersByURL: [String: [Int32]]) {
    guard brokersByURL.count > 1 else { return }
    let values = brokersByURL.map { "\($0.isEmpty ? "off" : $0) on \(ClusterText.nodes($1))" }.sorted().joined(separator: "; ")
    let mismatch = Diagnosis(
      kind: .storeMismatch, problem: "the brokers disagree on remote.storage.url: \(values)",
      advice: "enable tiered storage with the same URL on all brokers; a leader cannot read what another uploaded elsewhere")
    if self.urls.count > 1 { self.faults.append(mismatch) } else { self.warnings.append(mismatch) }
  }

  private static func advice(_ kind: TieringFault.Kind?) -> String {
    switch kind {
    case .unavailable: "check the object store and the network path to it; the brokers keep retrying"
    case .throttled: "raise the store's request limit, or lower remote.log.manager.copy.max.bytes.per.second"
    case .denied: "correct the brokers' credentials or the store's permissions, and test them with `apus config check`"
    case .misconfigured: "correct the remote.storage settings, and test them with `apus config check`"
    case .missing: "put intact objects back, for example from the bucket's versions, and check its lifecycle rules"
    case .corrupt: "put intact objects back; delete a corrupt catalog or manifest instead. `apus topic describe` has each partition's cause"
    case .conflict: "this is normal around a leader change; if it lasts, look for a copy of this cluster that uses the same prefix"
    case .sharedPrefix: "set remote.storage.url to an unused prefix, and restart the brokers"
    case .unconfirmed: "start one of the earlier brokers. If they are gone for good and this is no copy, run `apus cluster bucket claim`"
    case .localDisk: "check the broker's disk, and its files with `apus log verify`"
    case nil: "see the broker's log"
    }
  }

  private var lag: String {
    if !self.lagging.isEmpty { return "upload lag " + TieredPartition.lag(self.lagByteCount, milliseconds: self.lagMilliseconds) }
    if self.isPartial { return "upload lag not known for all partitions" }
    return self.pendingCount > 0
      ? "\(ClusterText.counted(Int(self.pendingCount), "record")) not uploaded yet, none overdue" : "no upload lag"
  }

  package var isWorking: Bool { self.faults.isEmpty && self.warnings.isEmpty }
  package var summary: String { "\(self.urls.isEmpty ? "off" : self.urls.joined(separator: " and ")), \(self.lag)" }

  var json: JSONValue {
    .object([
      ("urls", .array(self.urls.map(JSONValue.string))), ("lagBytes", .integer(self.lagByteCount)),
      ("lagMs", .integer(self.lagMilliseconds)), ("pendingRecords", self.isPartial ? .null : .integer(self.pendingCount)),
      ("laggingPartitions", .integer(Int64(self.lagging.count))), ("unservedPartitions", .integer(Int64(self.unservedCount))),
    ])
  }
}
