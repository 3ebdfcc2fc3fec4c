import AccessControl
import CommandSupport
import ConfigCore
import KafkaClient
import Metadata
import Model
import Wire

/// Executes a `RestorePlan`. No step replaces anything, so a repeated run finishes an interrupted one.
package struct RestoreRun {
  private typealias Offsets = [KafkaClient.TopicPartition: Int64]

  private let plan: RestorePlan
  private let admin: KafkaAdmin
  private let timeout: Duration

  /// - Parameter timeout: how long it waits while no further topic comes online.
  package init(_ plan: RestorePlan, admin: KafkaAdmin, timeout: Duration) { (self.plan, self.admin, self.timeout) = (plan, admin, timeout) }

  package func execute(log: (String) -> Void) async {
    let topics = self.plan.topics.filter { $0.error == nil }
    do {
      try await Self.create(topics, validateOnly: false, self.admin)
      try await self.applySettings()
      try await self.createUsers()
      let tiered = topics.filter { $0.hasRecords && $0.error == nil }
      if !tiered.isEmpty { log("waiting for the leaders of \(ClusterText.counted(tiered.count, "topic"))") }
      var ends: Offsets = try await self.wait(for: tiered)
      let empty: Set<String> = Set(topics.filter { !$0.hasRecords && $0.error == nil }.map { $0.name })
      let read: [KafkaClient.TopicPartition] = self.plan.groups.flatMap { $0.offsets.keys }.filter { empty.contains($0.topic) }
      // This waits for their leaders.
      if !read.isEmpty { _ = try await self.list(read, .latest) }
      for partition in read { ends[partition] = 0 }
      for topic in tiered where topic.isDownloaded && topic.error == nil {
        try await self.admin.alterConfigs(.topic(topic.name), [Keys.topic.remoteRestorePartitions.name: .set("0")])
      }
      for index in self.plan.groups.indices { self.plan.groups[index].outcome = try await self.commit(self.plan.groups[index], ends) }
      guard self.plan.acls.isEmpty || topics.allSatisfy({ $0.error == nil }) else {
        return self.plan.errors.append("the ACLs are not restored yet, because they could deny the rest of the restore")
      }
      try await self.createAcls()
      await self.storeReceipt()
    } catch {
      self.plan.errors.append("\(error); repeat the command to continue")
    }
  }

  /// The restored ACLs may deny this.
  private func storeReceipt() async {
    guard let receipt = self.plan.receipt, self.plan.errors.isEmpty, self.plan.topics.allSatisfy({ $0.error == nil }) else { return }
    do { try await self.admin.alterConfigs(.allBrokers, [Keys.tiering.finishedRestore.name: .set(receipt)]) } catch {
      self.plan.warnings.append(
        "a repeated restore would bring back users and ACLs that you remove, because this one was not recorded: \(error)")
    }
  }

  /// The controller limits the records of one request.
  static func create(_ topics: [RestoredTopic], validateOnly: Bool, _ admin: KafkaAdmin) async throws {
    var rest = topics.filter { $0.outcome == .planned }[...]
    while !rest.isEmpty {
      var (batch, recordCount): ([NewTopic], Int) = ([], 0)
      for topic in rest {
        recordCount += 1 + Int(topic.partitionCount) + topic.request.configs.count
        if recordCount > 1_000, !batch.isEmpty { break }
        batch.append(topic.request)
      }
      for result in try await admin.createTopics(batch, validateOnly: validateOnly) {
        let topic = rest.removeFirst()
        if case .failure(let error) = result { topic.fail("\(error)") }
        if topic.error == nil, !validateOnly, !topic.hasRecords { topic.outcome = .createdEmpty }
      }
    }
  }

  /// Returns the end offsets of the topics that are served.
  private func wait(for topics: [RestoredTopic]) async throws -> Offsets {
    var (waiting, served, deadline) = (topics, Offsets(), ContinuousClock.now + self.timeout)
    var downloaded: Int64 = 0
    while !waiting.isEmpty {
      let ends = try await self.list(waiting.flatMap { $0.partitions }, .latest)
      let starts = try await self.list(Array(ends.keys), .earliest)
      var late: [(topic: RestoredTopic, problem: String)] = []
      for topic in waiting {
        if let problem = Self.check(topic, starts: starts, ends: ends) {
          late.append((topic, problem))
        } else {
          for partition in topic.partitions { served[partition] = ends[partition] }
          deadline = .now + self.timeout
        }
      }
      waiting = late.map { $0.topic }
      // A download can take long.
      if waiting.contains(where: { $0.isDownloaded }) {
        let sizes: [Int64]? = try? await self.admin.describeLogDirectories(topics: waiting.flatMap { $0.partitions })
          .flatMap { $0.replicas }.map { $0.byteCount }
        if let sum = sizes?.reduce(0, &+), sum > downloaded { (downloaded, deadline) = (sum, .now + self.timeout) }
      }
      if .now >= deadline {
        let faults = await self.faults()
        for (topic, problem) in late { topic.fail(problem + (faults[topic.name] ?? "")) }
        break
      }
      if !waiting.isEmpty { try await Task.sleep(for: .milliseconds(200)) }
    }
    return served
  }

  /// Returns what is wrong, or marks the topic as restored.
  private static func check(_ topic: RestoredTopic, starts: Offsets, ends: Offsets) -> String? {
    var warnings: Set<String> = []
    for (partition, wanted) in zip(topic.partitions, topic.offsets) {
      guard let start = starts[partition], let end = ends[partition] else {
        return "partition \(partition.partition) is not served yet. The brokers keep trying; repeat the command to continue"
      }
      // A running source moves on after the first run.
      let isNew = topic.outcome == .planned
      if isNew || end == 0 || topic.isIncomplete, start < wanted.lowerBound || end < wanted.upperBound {
        return "partition \(partition.partition) has the offsets \(start) to \(end) instead of \(wanted.lowerBound) to "
          + "\(wanted.upperBound). Check that the brokers see the same objects at the source's URL, then delete the topic and repeat"
      }
      if end < wanted.upperBound { warnings.insert("the source has later records, which a repeated restore does not add") }
      if isNew, start > wanted.lowerBound { warnings.insert("retention has already moved the start offset") }
    }
    topic.warnings += warnings.sorted()
    if topic.outcome == .planned { topic.outcome = .restored }
    return nil
  }

  /// Omits the partitions that are not served.
  private func list(_ partitions: [KafkaClient.TopicPartition], _ spec: OffsetSpec) async throws -> Offsets {
    var (specs, offsets): ([KafkaClient.TopicPartition: OffsetSpec], Offsets) = ([:], [:])
    for partition in partitions { specs[partition] = spec }
    for (partition, result) in try await self.admin.listOffsets(specs) {
      do { offsets[partition] = try result.get().offset } catch { if error.isAuthorizationFailure { throw error } }
    }
    return offsets
  }

  /// By topic, as a sentence to append.
  private func faults() async -> [String: String] {
    var faults: [String: String] = [:]
    for broker in (try? await self.admin.liveBrokers()) ?? [] {
      for replica in (try? await self.admin.storage(of: broker))?.tieredReplicas ?? [] where !replica.fault.isEmpty {
        faults[replica.topic] = ". Broker \(broker) reports: \(replica.fault)"
      }
    }
    return faults
  }

  private func commit(_ group: RestorePlan.Group, _ ends: Offsets) async throws -> RestorePlan.Group.Outcome {
    do throws(KafkaError) {
      let existing: Set<KafkaClient.TopicPartition> =
        if group.isShareGroup {
          Set(try await self.admin.shareGroups.offsets(group.name).filter { $1.startOffset ?? 0 > 0 || !$1.deliveries.isEmpty }.keys)
        } else {
          Set(try await self.admin.groupOffsets(group.name).keys)
        }
      var (missing, isWhole): ([KafkaClient.TopicPartition: (QueueProgress, metadata: String)], Bool) = ([:], true)
      for (partition, commit) in group.offsets where !existing.contains(partition) {
        let progress: QueueProgress = QueueProgress(start: Offset(commit.offset), deliveries: commit.deliveries)
        if let end = ends[partition] { missing[partition] = (progress.clamped(to: Offset(end)), commit.metadata) } else { isWhole = false }
      }
      if group.isShareGroup, !missing.isEmpty {
        for case let error? in try await self.admin.shareGroups.setProgress(group.name, missing.mapValues { $0.0 }).values { throw error }
      } else if !missing.isEmpty {
        let offsets: [KafkaClient.TopicPartition: CommittedGroupOffset] = missing.mapValues {
          .init(offset: $0.start.rawValue, metadata: $1)
        }
        for case let error? in try await self.admin.setGroupOffsets(group.name, offsets).values { throw error }
      }
      return !isWhole ? .failed : missing.isEmpty ? .exists : .restored
    } catch {
      // The coordinator accepts a commit from outside only for a group without members.
      let isActive = error.code == .unknownMemberId || error.code == .rebalanceInProgress || error.code == .nonEmptyGroup
      if !isActive, error.isRetriable { throw error }
      self.plan.errors.append("group \(group.name): " + (isActive ? "it has members; stop them and repeat the command" : "\(error)"))
      return isActive ? .active : .failed
    }
  }

  private func applySettings() async throws {
    let quotas: [QuotaDescription] = self.plan.settings.contains { $0.key.isQuota } ? try await self.admin.describeQuotas() : []
    for (key, value) in self.plan.settings {
      do throws(KafkaError) {
        switch key.subject {
        case .group(let group):
          let own: [ConfigEntry] = try await self.admin.describeConfigs(in: .group(group.text), names: [key.name])
          if own.contains(where: { $0.source == .other }) { continue }
          try await self.admin.alterConfigs(in: .group(group.text), [key.name: .set(value)], validateOnly: false)
        case .quota(let entity):
          guard let name = QuotaKey(rawValue: key.name), let number = Double(value) else { throw KafkaError(.malformed, "unknown quota") }
          if !quotas.contains(where: { $0.entity == entity && $0.values[name] != nil }) {
            try await self.admin.alterQuotas(entity, set: [name: number])
          }
        }
      } catch {
        if error.isRetriable { throw error }
        self.plan.errors.append("\(key): \(error)")
      }
    }
  }

  private func createUsers() async throws {
    if self.plan.users.isEmpty { return }
    let existing: [ScramCredentialDescription] = try await self.admin.describeScramCredentials()
    for user in self.plan.users where !existing.contains(where: { $0.user == user.name && $0.mechanism.rawValue == user.mechanism }) {
      let entry: AlterUserScramCredentialsRequest.ScramCredentialUpsertion = .init(
        name: user.name, mechanism: user.mechanism, iterations: user.iterations, salt: user.salt, storedKey: user.storedKey,
        serverKey: user.serverKey)
      try await self.admin.alter(user.name, AlterUserScramCredentialsRequest(upsertions: [entry]))
    }
  }

  /// Denials come first. The cluster's own ACLs come last and together, because they can deny further requests.
  private func createAcls() async throws {
    var stages: [ArraySlice<AclBinding>] = [[], [], []]
    for acl in self.plan.acls { stages[acl.pattern.resourceType == .cluster ? 2 : acl.permission == .allow ? 1 : 0].append(acl) }
    for var rest in stages {
      while !rest.isEmpty {
        let results = try await self.admin.createAcls(Array(rest.prefix(1_000)))
        self.plan.createdAclCount += results.count { $0 == nil }
        for case let error? in results { throw error }
        rest = rest.dropFirst(results.count)
      }
    }
  }
}
