import ArgumentParser
import ClusterAdmin
import CommandSupport
import KafkaClient
import Metadata
import Mirroring
import Mirrors
import Wire

/// `apus mirror resync`
struct MirrorResync: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "resync", abstract: "Delete the records that the source lacks from stopped partitions, and continue copying.",
    discussion: """
      Without --execute, it only lists the offsets. This may be the last copy of those records: save them with `apus consume`.

      A compacted partition is first saved in a new topic, named __resync-..., which stays until you delete it. A partition is not \
      emptied, and a tiered one is not cut, while the mirror is paused or the source does not respond.

      \(MirrorCommand.exitCodes)
      """)

  @Flag(help: "Delete the records.") var execute: Bool = false
  @Flag(help: "Save nothing. Until a partition is copied again, only the source then has its records.") var noSave: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var selection: MirrorSelection

  private static func isRetrying(_ row: MirrorStatus.Partition) -> Bool { MirrorFault.Kind(rawValue: row.fault)?.isTransient == true }

  /// An emptied partition would stay so without its source. A tiered one also gives up a transaction that is open at the cut.
  private static func requireSource(_ mirror: MirrorAdmin, for status: MirrorStatus) async throws {
    let (topics, key): ([String], String) = (status.resyncs().map { $0.name }, "remote.storage.enable")
    let configs: [String: [String: String]]? = try? await mirror.admin.topicConfigs(topics, names: [key])
    var waiting: [(topic: String, index: Int32)] = status.topics(in: .copying).flatMap { topic in
      let isTiered: Bool = configs?[topic.name]?[key] != "false"
      return topic.partitions.filter { SavedCopy.isEmptied($0) || isTiered && $0.resyncOffset > 0 }.map { (topic.name, $0.partitionIndex) }
    }
    let start: ContinuousClock.Instant = .now
    while !waiting.isEmpty {
      let elapsed: Duration = .now - start
      let refusal: String = "nothing was deleted: \(TopicPlan.list(waiting.map { "\($0.topic)-\($0.index)" })) cannot be copied again now"
      if elapsed > .seconds(12) {
        throw CommandFailure("\(refusal). The source does not respond. If it is gone, `apus mirror promote --force` keeps what is here")
      }
      let fresh: MirrorStatus = try await mirror.status(of: topics, refreshing: true)
      if fresh.isPaused { throw CommandFailure("\(refusal). Run `apus mirror resume \(mirror.name)` first") }
      waiting.removeAll { topic, index in
        let age: Int64 = fresh.topics.first { $0.name == topic }?.partitions.first { $0.partitionIndex == index }?.sourceEndAgeMs ?? -1
        return age >= 0 && Duration.milliseconds(age) < elapsed
      }
      try await Task.sleep(for: .milliseconds(150))
    }
  }

  /// What the operator has agreed to. Leaders may change meanwhile.
  private static func cuts(_ status: MirrorStatus) -> [String] {
    status.topics(in: .copying).flatMap { topic in
      topic.partitions.filter { $0.resyncOffset >= 0 }.map {
        "\(topic.topicId) \($0.partitionIndex) \($0.resyncOffset) \($0.resyncEmptiesLog)"
      }
    }
  }

  /// Everything before the deletion. Returns the latest status. After a failure, no saved copy remains.
  private static func prepare(_ mirror: MirrorAdmin, _ status: MirrorStatus, _ copies: inout [SavedCopy]) async throws -> MirrorStatus {
    var progress: MirrorProgress = MirrorProgress()
    func save(_ step: (inout SavedCopy, (String) -> Void) async throws -> Void) async throws {
      defer { progress.line.clear() }
      for index in copies.indices {
        do { try await step(&copies[index]) { progress.show($0) } } catch {
          throw CommandFailure("nothing was deleted, because the records of \(copies[index].topic.name) cannot be saved: \(error)")
        }
      }
    }
    do {
      try await Self.requireSource(mirror, for: status)
      try await save { try await $0.begin(progress: $1) }
      try await save { try await $0.waitForUpload($1) }
      if !copies.isEmpty { try await Self.requireSource(mirror, for: status) }
      try await save { try await $0.finish(progress: $1) }
      // Groups can have read on since the preview.
      try await GroupRewind(mirror, status).apply { throw CommandFailure("no record was deleted, because \($1)") }
      if copies.isEmpty { return status }
      let latest: MirrorStatus = try await mirror.status(of: status.resyncs().map { $0.name })
      if Self.cuts(latest) == Self.cuts(status) { return latest }
      throw CommandFailure("nothing was deleted, because the partitions have changed meanwhile. Try again")
    } catch {
      for copy in copies {
        do { try await copy.discard() } catch {
          StandardError.line(TerminalText.escaped("Warning: delete the unneeded topic \(copy.name). That failed here: \(error)"))
        }
      }
      throw error
    }
  }

  func run() async throws {
    try await self.selection.target.run { mirror in
      let status: MirrorStatus = try await self.selection.status(mirror)
      let rows: [[String]] = status.topics(in: .copying).flatMap { topic in
        topic.partitions.filter { $0.resyncOffset >= 0 }.map { row in
          let first: Int64 = row.resyncEmptiesLog ? row.logStartOffset : max(row.resyncOffset, row.logStartOffset)
          return [topic.name, "\(row.partitionIndex)", "\(first)", "\(row.highWatermark - first)", row.fault]
        }
      }
      for topic in status.topics(in: .copying) where rows.isEmpty {
        guard let row = topic.partitions.first(where: { $0.sourceEnd < 0 && !$0.fault.isEmpty || Self.isRetrying($0) }) else { continue }
        let hint: String = Self.isRetrying(row) ? ". Try again" : ""
        throw CommandFailure("it is not known whether \(topic.name)-\(row.partitionIndex) needs a resync: \(row.faultMessage)\(hint)")
      }
      if rows.isEmpty { return MirrorCommand.print("No partition needs a resync.") }
      Listing.print(["TOPIC", "PARTITION", "DELETE-FROM", "OFFSETS", "CAUSE"], rows)
      for topic in status.topics(in: .copying) {
        for row in topic.partitions where row.resyncEmptiesLog {
          MirrorCommand.print(TerminalText.escaped("\(topic.name)-\(row.partitionIndex) is emptied first: \(row.faultMessage)."))
        }
      }
      // Other topics need no right to read their configs. If this fails, the controller refuses for a compacted one.
      let key: String = "cleanup.policy"
      let policies: [String: [String: String]]? = try? await mirror.admin.topicConfigs(status.resyncs().map { $0.name }, names: [key])
      var copies: [SavedCopy] = status.topics(in: .copying).compactMap {
        self.noSave ? nil : SavedCopy(of: $0, isCompacted: policies?[$0.name]?[key]?.contains("compact") ?? (policies != nil), mirror)
      }
      if !copies.isEmpty {
        MirrorCommand.print("Compacted partitions are first saved in a new topic: \(TopicPlan.list(copies.flatMap { $0.partitions }))")
      }
      let rewind: GroupRewind = try await GroupRewind(mirror, status)
      let groups: [String] = rewind.names
      let summary: String = "Groups that have read records which the source lacks go back before them: \(TopicPlan.list(groups))"
      if !groups.isEmpty { MirrorCommand.print(TerminalText.escaped(summary)) }
      guard self.execute else { return MirrorCommand.print("Nothing was changed. Save the records that you need, then add --execute.") }
      if let obstacle = rewind.obstacle { throw CommandFailure("no record was deleted, because \(obstacle)") }
      try self.confirmation.ask("Delete these records?")
      let latest: MirrorStatus = try await Self.prepare(mirror, status, &copies)
      for copy in copies {
        MirrorCommand.print("Saved \(copy.recordCount) record(s) in \(copy.name). `apus mirror status` says when you can delete it.")
      }
      try await mirror.send(.resync, topics: latest.resyncs(isPrepared: self.noSave || policies != nil))
      MirrorCommand.print("Resyncing \(rows.count) partition(s).")
    }
  }
}
