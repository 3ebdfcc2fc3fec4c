import CommandSupport
import ConfigCore
import KafkaClient
import Model
import RemoteLog
import Tiering
import Wire

/// One topic of a restore: how it is created, what the source has of it, and how far it got.
final class RestoredTopic {
  /// The names appear in JSON and must not change.
  enum Outcome: String { case planned, restored, createdEmpty, exists, conflict, failed }

  let sourceID: KafkaUUID
  let isTiered: Bool
  /// It is compacted, and its leaders download it.
  let isDownloaded: Bool
  var hasRecords: Bool { self.isTiered || self.isDownloaded }
  /// Offsets whose objects are gone.
  var missingCount: Int64 = 0
  /// An earlier run did not see the end of the download.
  private(set) var isIncomplete: Bool = false
  private(set) var request: NewTopic
  /// By partition; empty unless it has records.
  private(set) var offsets: [Range<Int64>] = []
  private(set) var byteCount: Int64 = 0
  private(set) var expiringCount: Int64 = 0
  /// In milliseconds since 1970; -1 if there is none.
  private(set) var newestRecord: Int64 = -1
  private(set) var newestUpload: Int64 = -1
  private(set) var error: String?
  var outcome: Outcome = .planned
  var warnings: [String] = []
  /// Set if the source had itself restored the topic.
  private let inheritedSource: String?
  private let storedPartitions: [Int32]

  var name: String { self.request.name }
  var partitionCount: Int32 { self.request.partitions ?? 0 }
  var recordCount: Int64 { self.offsets.reduce(0 &- self.missingCount) { $0 &+ Int64($1.count) } }
  var partitions: [KafkaClient.TopicPartition] { self.offsets.indices.map { .init(topic: self.name, partition: Int32($0)) } }

  init(_ topic: RemoteCatalogObject.Topic, _ source: RestoreSource, _ target: RestoreTarget, _ options: RestorePlan.Options) {
    let keys = Keys.topic
    var configs: [String: String] = [:]
    for each in source.catalog.topicDefaults where each.value != target.topicDefaults[each.name] { configs[each.name] = each.value }
    if topic.retentionMs != target.retentionMs { configs[keys.retentionMs.name] = "\(topic.retentionMs)" }
    if topic.retentionBytes != target.retentionBytes { configs[keys.retentionBytes.name] = "\(topic.retentionBytes)" }
    for config in topic.configs { configs[config.name] = config.value }
    // Turning tiering off deletes the objects.
    self.isTiered = topic.hasObjects && configs[keys.remoteStorageEnable.name]?.lowercased().contains("true") == true
    (self.isDownloaded, self.storedPartitions) = (topic.isBackedUp, topic.storedPartitions)
    if self.isTiered, (configs[keys.cleanupPolicy.name] ?? target.topicDefaults[keys.cleanupPolicy.name])?.contains("compact") == true {
      configs[keys.cleanupPolicy.name] = "delete"
    }
    // The controller does not know the defaults in the brokers' files.
    if self.isDownloaded {
      configs[keys.cleanupPolicy.name] = configs[keys.cleanupPolicy.name] ?? target.topicDefaults[keys.cleanupPolicy.name]
    }
    configs[keys.remoteRestorePartitions.name] = nil
    (self.sourceID, self.inheritedSource) = (topic.topicId, configs[keys.remoteRestoreSource.name])
    configs[keys.leaderReplicationThrottledReplicas.name] = nil
    configs[keys.followerReplicationThrottledReplicas.name] = nil
    for (name, value) in options.configs { configs[name] = value }
    configs[keys.remoteRestoreSource.name] =
      self.isTiered || self.isDownloaded ? RemoteFormat.source(url: source.url, topic: topic.topicId) : nil
    let factor = options.replicationFactor ?? min(topic.replicationFactor, Int16(clamping: target.brokerCount))
    self.request = NewTopic(topic.name, partitions: topic.partitionCount, replicationFactor: factor, configs: configs)

    self.fitRacks(to: target, factor: Int(factor), keeping: options.configs.map { $0.0 })
    if !self.hasRecords { self.warnings.append("not tiered, so the store has none of the records: created empty") }
    if self.hasRecords, configs[keys.remoteLogCopyDisable.name]?.lowercased().contains("true") == true {
      self.warnings.append("remote.log.copy.disable=true: its later records were not uploaded, and new ones will not be")
    }
    if self.hasRecords, topic.isMirrored {
      let loss: String = self.isDownloaded ? "any key can be missing or old" : "records from before LAST UPLOAD can be missing"
      self.warnings.append("a mirror's copy, and not known to have caught up: \(loss)")
    }
    if SavedCopyName(topic.name) != nil {
      self.warnings.append("saved by `apus mirror resync`. Unless that had finished, run `apus mirror recover` for the topic that it names")
    }
    if topic.isLost { self.warnings.append("lost by the source cluster, for example in a quorum recovery") }
    if options.replicationFactor == nil, factor < topic.replicationFactor {
      self.warnings.append("replication factor \(factor) instead of \(topic.replicationFactor), because there are no more brokers")
    }
    let minimum = self.number(keys.minInSyncReplicas.name) ?? target.minInSyncReplicas
    if minimum > factor { self.warnings.append("min.insync.replicas=\(minimum) acts as \(factor) until there are more replicas") }
  }

  /// The controller would refuse the topic for rack configs that only the lost cluster could meet.
  private func fitRacks(to target: RestoreTarget, factor: Int, keeping given: [String]) {
    let racks: [String] = target.racks
    let (minimum, leaders): (String, String) = (RackLayout.minimumKey, RackLayout.leadersKey)
    let possible: Int = max(1, min(factor, racks.count))
    if !given.contains(minimum), let wanted = self.number(minimum) ?? target.minInSyncRacks, wanted > possible {
      self.request.configs[minimum] = "\(possible)"
      self.warnings.append("\(minimum)=\(possible) instead of \(wanted), because the replicas cannot be in more racks")
    }
    if !given.contains(leaders), let text = self.request.configs[leaders], !configList(text).allSatisfy(racks.contains) {
      let kept: String = configList(text).filter(racks.contains).joined(separator: ",")
      self.request.configs[leaders] = kept.isEmpty ? nil : kept
      self.warnings.append("\(leaders)=\(text) \(kept.isEmpty ? "is left out" : "becomes \(kept)"), because this cluster has other racks")
    }
  }

  func fail(_ error: String, as outcome: Outcome = .failed) { if self.error == nil { (self.outcome, self.error) = (outcome, error) } }

  /// Adds the next partition.
  func add(_ found: RemoteManifest?, _ target: RestoreTarget, now: Int64) {
    if found == nil, self.storedPartitions.contains(Int32(self.offsets.count)) {
      self.fail("topics/\(self.sourceID)/\(self.offsets.count)/ had records, but its manifest is missing")
    } else if found == nil, let inheritedSource {
      self.warnings.append("partition \(self.offsets.count) is empty: the source had not yet restored it from \(inheritedSource)")
    }
    let manifest = found ?? RemoteManifest()
    let start = manifest.startOffset.rawValue
    let ageMax = self.number(Keys.topic.retentionMs.name) ?? target.retentionMs ?? -1
    let byteCountMax = self.number(Keys.topic.retentionBytes.name) ?? target.retentionBytes ?? -1
    var (rest, keptFrom) = (manifest.segments.reduce(0) { $0 + $1.byteCount }, start)
    self.byteCount += rest
    for segment in manifest.segments {
      self.newestRecord = max(self.newestRecord, segment.maxTimestamp.rawValue)
      self.newestUpload = max(self.newestUpload, segment.uploadTime.rawValue)
      rest -= segment.byteCount
      let isFromArrival: Bool = self.request.configs[Keys.topic.retentionFromArrival.name]?.lowercased() == "true"
      let time: Int64 = max(segment.retentionTime.rawValue, isFromArrival ? segment.uploadTime.rawValue : 0)
      let expires = ageMax >= 0 && now - time > ageMax || byteCountMax >= 0 && rest >= byteCountMax
      let deletes: Bool = self.request.configs[Keys.topic.cleanupPolicy.name]?.contains("delete") ?? true
      if expires, deletes, segment.baseOffset.rawValue <= keptFrom { keptFrom = segment.endOffset.rawValue }
    }
    self.expiringCount &+= keptFrom - start
    self.offsets.append(start..<manifest.endOffset.rawValue)
  }

  /// Decides whether an earlier run created the topic of this name. Only a topic with records names its source.
  func compare(with existing: TopicDescription, configs: [String: String]) {
    let partitionCount = existing.partitions.count
    let (source, policy) = (Keys.topic.remoteRestoreSource.name, Keys.topic.cleanupPolicy.name)
    let hasPolicy = self.request.configs[policy].map { $0.contains("compact") == configs[policy]?.contains("compact") } ?? true
    (self.warnings, self.expiringCount) = ([], 0)
    if configs[source] != self.request.configs[source] || !self.hasRecords && (partitionCount != self.partitionCount || !hasPolicy) {
      self.fail("another topic has this name, and is left alone; to restore this one, delete that and repeat the command", as: .conflict)
    } else if partitionCount < self.partitionCount {
      self.fail("the source has got more partitions since; to restore them too, delete the topic and repeat the command")
    } else if self.error == nil {
      self.outcome = .exists
      self.isIncomplete = self.isDownloaded && configs[Keys.topic.remoteRestorePartitions.name] != "0"
      self.request.replicationFactor = existing.partitions.first.map { Int16(clamping: $0.replicas.count) }
    }
  }

  private func number(_ key: String) -> Int64? { self.request.configs[key].flatMap { Int64($0.filter { !$0.isWhitespace }) } }
}
