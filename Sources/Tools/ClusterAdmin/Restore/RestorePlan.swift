import AccessControl
import CommandSupport
import ConfigCore
import KafkaClient
import Model
import Tiering
import Wire

/// What `apus cluster restore` brings into a cluster. `RestoreRun` records the outcomes in it.
package final class RestorePlan {
  package struct Options {
    /// Nil for the whole cluster.
    let topics: [String]?
    let replicationFactor: Int16?
    let configs: [String: String]

    package init(topics: [String]?, replicationFactor: Int16?, configs: [String: String]) {
      (self.topics, self.replicationFactor, self.configs) = (topics, replicationFactor, configs)
    }
  }

  struct Group {
    /// The names appear in JSON and must not change.
    enum Outcome: String { case planned, restored, exists, active, failed }

    let name: String
    let offsets: [KafkaClient.TopicPartition: Int64]
    var outcome: Outcome = .planned
  }

  let source: RestoreSource
  let topics: [RestoredTopic]
  var groups: [Group] = []
  /// Those that the cluster lacks.
  private(set) var acls: [AclBinding] = []
  var createdAclCount: Int = 0
  /// The prefixes with the records: the source's, and those that it was restored from.
  private(set) var prefixes: Set<String>
  /// Besides those of the topics.
  var warnings: [String] = []
  var errors: [String] = []

  /// Changes nothing.
  package init(from source: RestoreSource, into target: RestoreTarget, _ options: Options, _ admin: KafkaAdmin) async throws {
    self.topics = try source.topics(named: options.topics ?? source.topicNames).map { RestoredTopic($0, url: source.url, target, options) }
    (self.source, self.prefixes) = (source, [source.url])
    // If the source is running, manifests that are read later cover more of these.
    let offsets = await source.offsets(errors: &self.errors)
    await self.readManifests(target)
    if target.isSource {
      self.warnings.append("this is the cluster's own backup; the preview shows what an empty cluster would get")
    } else {
      try await self.findExistingTopics(admin)
      try await RestoreRun.create(self.topics, validateOnly: true, admin)
    }
    self.addGroups(offsets)
    try self.addAcls(isPartial: options.topics != nil)
    if !target.isSource { try await self.removeExistingAcls(admin) }
  }

  private func readManifests(_ target: RestoreTarget) async {
    var rest = self.topics.filter { $0.isTiered }.flatMap { topic in (0..<topic.partitionCount).map { (topic, PartitionID($0)) } }[...]
    while !rest.isEmpty {
      let manifests = await self.source.manifests(of: rest.prefix(256).map { TopicIDPartition($0.sourceID, $1) })
      for result in manifests {
        let (topic, partition) = rest.removeFirst()
        if case .failure(let fault) = result { topic.fail(fault.message) }
        let checked = (try? result.get()) ?? RestoreSource.CheckedManifest()
        let manifest = checked.manifest
        if !checked.missing.isEmpty {
          let offsets = ClusterText.some(checked.missing.map { "\($0)" })
          self.errors.append(
            "\(topic.name)-\(partition): objects are missing at offset \(offsets); consumers stop there until they are back")
        }
        if checked.laterCount > 0 {
          topic.warnings.append("partition \(partition) has later objects that are not restored: an interrupted upload, or an old manifest")
        }
        topic.add(manifest, target, now: WallClock.milliseconds())
        for source in manifest?.sources ?? [] {
          self.prefixes.insert(source.split(separator: "/", omittingEmptySubsequences: false).dropLast(2).joined(separator: "/"))
        }
      }
    }
  }

  private func findExistingTopics(_ admin: KafkaAdmin) async throws {
    var existing: [String: TopicDescription] = [:]
    for case .success(let topic) in try await admin.describeTopics() { existing[topic.name] = topic }
    let names = self.topics.map { $0.name }.filter { existing[$0] != nil }
    let configs = try await admin.topicConfigs(names, names: [Keys.topic.remoteRestoreSource.name, Keys.topic.cleanupPolicy.name])
    for topic in self.topics {
      if let other = existing[topic.name], let own = configs[topic.name] { topic.compare(with: other, configs: own) }
    }
  }

  private func addGroups(_ objects: [RemoteOffsetsObject]) {
    var byID: [KafkaUUID: RestoredTopic] = [:]
    for topic in self.topics where topic.error == nil { byID[topic.sourceID] = topic }
    var offsets: [String: [KafkaClient.TopicPartition: Int64]] = [:]
    var ahead: Set<String> = []
    for group in objects.flatMap({ $0.groups }) {
      for commit in group.commits where commit.offset >= 0 {
        guard let topic = byID[commit.topicId], topic.offsets.indices.contains(Int(commit.partitionIndex)) else { continue }
        let end = topic.offsets[Int(commit.partitionIndex)].upperBound
        offsets[group.groupId, default: [:]][.init(topic: topic.name, partition: commit.partitionIndex)] = min(commit.offset, end)
        if commit.offset > end { ahead.insert(group.groupId) }
      }
    }
    self.groups = offsets.keys.sorted().map { Group(name: $0, offsets: offsets[$0] ?? [:]) }
    if ahead.isEmpty { return }
    self.warnings.append("groups that had read past the uploaded records continue at their end: \(ClusterText.some(ahead.sorted()))")
  }

  private func addAcls(isPartial: Bool) throws {
    let restored = self.topics.filter { $0.error == nil }
    let foreign = self.topics.filter { $0.outcome == .conflict }.map { AclPattern(.topic, $0.name) }
    for stored in self.source.catalog.acls {
      let acl = try AclBinding(
        resourceType: stored.resourceType, name: stored.resourceName, patternType: stored.patternType, principal: stored.principal,
        host: stored.host, operation: stored.operation, permission: stored.permissionType)
      // A denial stays, because it may limit a wildcard.
      if acl.permission == .allow, foreign.contains(acl.pattern) { continue }
      let isWanted =
        !isPartial || restored.contains { acl.pattern.covers(.topic, $0.name) }
        || self.groups.contains { acl.pattern.covers(.group, $0.name) }
      if isWanted { self.acls.append(acl) }
    }
  }

  private func removeExistingAcls(_ admin: KafkaAdmin) async throws {
    if self.acls.isEmpty { return }
    do {
      let existing = Set(try await admin.describeAcls())
      self.acls.removeAll { existing.contains($0) }
    } catch {
      guard error.code == .securityDisabled else { throw error }
      self.warnings.append(
        "this cluster has no authorizer, so it lacks the source's \(ClusterText.counted(self.acls.count, "ACL")) and every client has full "
          + "access; set authorizer.class.name and repeat the command")
      self.acls = []
    }
  }
}
