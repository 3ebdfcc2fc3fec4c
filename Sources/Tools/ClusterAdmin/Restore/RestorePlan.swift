import AccessControl
import CommandSupport
import ConfigCore
import KafkaClient
import Metadata
import Mirroring
import Model
import RemoteLog
import Tiering
import Wire

/// What `apus cluster restore` brings into a cluster. `RestoreRun` records the outcomes in it.
package final class RestorePlan {
  package struct Options {
    /// Nil for the whole cluster.
    let topics: [String]?
    let replicationFactor: Int16?
    let configs: [String: String]
    package var restoresRightsAgain: Bool = false

    package init(topics: [String]?, replicationFactor: Int16?, configs: [String: String]) {
      (self.topics, self.replicationFactor, self.configs) = (topics, replicationFactor, configs)
    }
  }

  struct Group {
    /// The names appear in JSON and must not change.
    enum Outcome: String { case planned, restored, exists, active, failed }

    let name: String
    let isShareGroup: Bool
    let offsets: [KafkaClient.TopicPartition: RemoteOffsetsObject.Commit]
    var outcome: Outcome = .planned
  }

  let source: RestoreSource
  let topics: [RestoredTopic]
  var groups: [Group] = []
  /// Those that the cluster lacks.
  private(set) var acls: [AclBinding] = []
  var createdAclCount: Int = 0
  /// For `remote.restore.finished`; nil if that must not change.
  private(set) var receipt: String?
  private(set) var settings: [(key: ClientSetting, value: String)] = []
  private(set) var users: [RemoteCatalogObject.User] = []
  private(set) var gaps: [StateGap] = []
  /// The prefixes with the records: the source's, and those that it was restored from.
  private(set) var prefixes: Set<String>
  /// Besides those of the topics.
  var warnings: [String] = []
  var errors: [String] = []

  /// Changes nothing.
  package init(from source: RestoreSource, into target: RestoreTarget, _ options: Options, _ admin: KafkaAdmin) async throws {
    self.topics = try source.topics(named: options.topics ?? source.topicNames, onlyLost: target.takesBack).map {
      RestoredTopic($0, source, target, options)
    }
    (self.source, self.prefixes) = (source, [source.url])
    // If the source is running, manifests that are read later cover more of these.
    let offsets: [RemoteOffsetsObject] = await source.offsets(in: RemoteFormat.offsetsDirectory, errors: &self.errors)
    let queues: [RemoteOffsetsObject] = await source.offsets(in: RemoteFormat.sharesDirectory, errors: &self.errors)
    await self.readManifests(target)
    if target.isSource {
      self.warnings.append("this is the cluster's own backup; the preview shows what an empty cluster would get")
    } else {
      try await self.findExistingTopics(admin)
      try await RestoreRun.create(self.topics, validateOnly: true, admin)
    }
    let isPartial: Bool = options.topics != nil
    if !isPartial, self.topics.contains(where: { $0.name == TopicName.schemas && $0.hasRecords && $0.outcome == .conflict }) {
      throw CommandFailure(
        "this cluster has schemas of its own, whose IDs would decode the restored records wrongly. Delete the topic \(TopicName.schemas) "
          + "here, or select topics without schemas with --topic")
    }
    for kind in ApplicationState.allCases {
      switch kind {
      case .records:
        let empty: [String] = self.topics.filter { !$0.hasRecords }.map { $0.name }
        if !empty.isEmpty {
          self.gaps.append(StateGap(kind, "\(ClusterText.some(empty)) had no backup"))
        }
      // The leaders take these from the manifests, and `RestoredTopic` has the configs.
      case .producers, .transactions, .topicConfigs: break
      case .consumerOffsets: self.addGroups(offsets, areShareGroups: false)
      case .shareState: self.addGroups(queues, areShareGroups: true)
      case .schemas: self.checkSchemas(takesBack: target.takesBack)
      case .acls:
        try self.addAcls(isPartial: isPartial)
        if !target.isSource { try await self.removeExistingAcls(admin) }
      case .groupConfigs, .quotas: self.addSettings(kind, isPartial: isPartial)
      case .users: self.addUsers(isPartial: isPartial)
      }
      if source.catalog.topicDefaults.isEmpty, [.shareState, .groupConfigs, .users, .quotas].contains(kind) {
        self.gaps.append(StateGap(kind, "the release that wrote this backup stored none"))
      }
    }
    self.omitRestoredRights(options.restoresRightsAgain || target.isSource ? nil : target.finishedRestore, isPartial: isPartial)
  }

  /// What has gone missing since a complete restore was revoked on purpose.
  private func omitRestoredRights(_ finished: String?, isPartial: Bool) {
    let (all, withoutAcls): (String, String) = (self.source.catalog.clusterId, self.source.catalog.clusterId + " without ACLs")
    if !isPartial, finished != all { self.receipt = self.gaps.contains { $0.kind == .acls } ? withoutAcls : all }
    guard finished == all || finished == withoutAcls else { return }
    (self.users, self.settings) = ([], [])
    if finished == all { self.acls = [] }
    self.warnings.append("users, quotas, group configs and ACLs that an earlier run restored are not created again without --rights-again")
  }

  private func checkSchemas(takesBack: Bool) {
    guard self.source.topicNames.contains(TopicName.schemas),
      !self.topics.contains(where: { $0.name == TopicName.schemas && $0.error == nil && $0.recordCount > 0 })
    else { return }
    let problem: String =
      takesBack
      ? "schemas that this cluster lost with these topics do not come back, and their IDs are unknown or wrong here"
      : "\(TopicName.schemas) is not restored, so the records' schema IDs are unknown or wrong here"
    self.gaps.append(StateGap(.schemas, problem))
  }

  /// A part of a cluster brings the configs of its groups, and the quotas and credentials of the users in its ACLs.
  private func addSettings(_ kind: ApplicationState, isPartial: Bool) {
    for stored in self.source.catalog.settings {
      guard let key = ClientSetting(path: stored.path), key.isQuota == (kind == .quotas) else { continue }
      let isUsed: Bool =
        switch key.subject {
        case .group(let name): self.groups.contains { ExactName($0.name) == name }
        case .quota(let entity): entity.user?.text.map(self.hasAcl) == true
        }
      if isUsed || !isPartial { self.settings.append((key, stored.value)) }
    }
  }

  private func addUsers(isPartial: Bool) {
    self.users = self.source.catalog.users.filter { !isPartial || self.hasAcl($0.name) }
    let count: Int = Int(self.source.catalog.tokenCount)
    if count > 0 { self.gaps.append(StateGap(.users, "\(ClusterText.counted(count, "delegation token")) must be created again")) }
  }

  private func hasAcl(_ user: String) -> Bool { self.acls.contains { $0.principal.description == "User:\(user)" } }

  private func readManifests(_ target: RestoreTarget) async {
    var rest = self.topics.filter { $0.hasRecords }.flatMap { topic in (0..<topic.partitionCount).map { (topic, PartitionID($0)) } }[...]
    while !rest.isEmpty {
      let manifests = await self.source.manifests(of: rest.prefix(256).map { TopicIDPartition($0.sourceID, $1) })
      for result in manifests {
        let (topic, partition) = rest.removeFirst()
        if case .failure(let fault) = result { topic.fail(fault.message) }
        let checked = (try? result.get()) ?? RestoreSource.CheckedManifest()
        let manifest = checked.manifest
        if !checked.missing.isEmpty {
          let (offsets, start): (String, Offset) = (
            ClusterText.some(checked.missing.map { "\($0.baseOffset)" }), manifest?.startOffset ?? .zero
          )
          for segment in checked.missing { topic.missingCount &+= segment.endOffset - max(segment.baseOffset, start) }
          if topic.isDownloaded { topic.fail("a compacted topic cannot be restored with a hole") }
          self.errors.append(
            "\(topic.name)-\(partition): objects are missing at offset \(offsets)"
              + (topic.isDownloaded ? "" : "; consumers stop there until they are back"))
        }
        if let lost = manifest?.diverged.first {
          topic.warnings.append(
            "partition \(partition) has objects from offset \(lost.baseOffset) on with records that the source's log had lost. They "
              + "are not restored; `zstd -d` and `apus log dump` read them")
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
    let configs = try await admin.topicConfigs(
      names, names: [Keys.topic.remoteRestoreSource.name, Keys.topic.remoteRestorePartitions.name, Keys.topic.cleanupPolicy.name])
    for topic in self.topics {
      if let other = existing[topic.name], let own = configs[topic.name] { topic.compare(with: other, configs: own) }
    }
  }

  private func addGroups(_ objects: [RemoteOffsetsObject], areShareGroups: Bool) {
    var byID: [KafkaUUID: RestoredTopic] = [:]
    for topic in self.topics where topic.error == nil { byID[topic.sourceID] = topic }
    var offsets: [ExactName: [KafkaClient.TopicPartition: RemoteOffsetsObject.Commit]] = [:]
    var ahead: Set<String> = []
    for group in objects.flatMap({ $0.groups }) {
      for var commit in group.commits where commit.offset >= 0 || areShareGroups {
        guard let topic = byID[commit.topicId], (0..<topic.partitionCount).contains(commit.partitionIndex) else { continue }
        let end = topic.hasRecords ? topic.offsets[Int(commit.partitionIndex)].upperBound : 0
        if commit.offset > end { ahead.insert(group.groupId) }
        let progress: QueueProgress = QueueProgress(start: Offset(commit.offset), deliveries: commit.deliveries).clamped(to: Offset(end))
        (commit.offset, commit.deliveries) = (progress.start.rawValue, progress.deliveries)
        offsets[ExactName(group.groupId), default: [:]][.init(topic: topic.name, partition: commit.partitionIndex)] = commit
      }
    }
    self.groups += offsets.keys.sorted().map { Group(name: $0.text, isShareGroup: areShareGroups, offsets: offsets[$0] ?? [:]) }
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
      self.gaps.append(StateGap(.acls, "this cluster has no authorizer"))
      self.acls = []
    }
  }
}
