import ArgumentParser
import ClusterAdmin
import CommandSupport
import Metadata
import Mirroring
import Mirrors
import Wire

/// Some or all topics of a mirror.
struct MirrorSelection: ParsableArguments {
  @OptionGroup var target: MirrorTarget
  @Argument(help: "Default: all topics of the mirror.") var topics: [String] = []

  func status(_ mirror: MirrorAdmin) async throws -> MirrorStatus {
    let status: MirrorStatus = try await mirror.status(of: self.topics)
    if status.topics.isEmpty { throw CommandFailure("mirror '\(mirror.name)' has no topics; see `apus mirror status`") }
    return status
  }
}

/// Progress on standard error: one line at a terminal, and otherwise a new line every five seconds.
struct MirrorProgress {
  var line: StatusLine = StatusLine()
  private var printedAt: ContinuousClock.Instant = .now

  mutating func show(_ text: String) {
    self.line.show(String(text.prefix(120)))
    guard !StandardError.isTerminal, .now - self.printedAt > .seconds(5) else { return }
    StandardError.line(text)
    self.printedAt = .now
  }
}

/// `apus mirror promote`
struct MirrorPromote: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "promote", abstract: "End copying, and open topics for writes.",
    discussion: """
      Stop the producers and consumers on the source first. The command waits until the source is idle, the lag is zero, no transaction \
      is open and the groups' offsets are copied. Interrupting it until then changes nothing.

      It stops for state that is not carried, such as missing users, until you add that here or pass --accept. Even --force \
      stops if a resync may have left a group past the end of the copy, and it cannot be moved back.

      \(MirrorCommand.exitCodes)
      """)

  @Flag(help: "The source is gone: do not wait, abort open transactions, and accept and report what is missing.") var force: Bool = false
  @Flag(help: "Show what --force would lose now, and change nothing.") var preview: Bool = false
  @Option(help: ArgumentHelp("Promote without these kinds of state, such as users,quotas.", valueName: "kinds")) var accept: [String] = []
  @Option(help: ArgumentHelp("How long the source must be unchanged. Consumers commit every 5s.", valueName: "duration")) var idle:
    DurationArgument = .init(
      .seconds(6))
  @Option(help: ArgumentHelp("When to give up waiting.", valueName: "duration")) var wait: DurationArgument = .init(.seconds(300))
  @Flag(help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var selection: MirrorSelection

  private var accepted: [String] { self.accept.flatMap { $0.lowercased().split { $0 == "," || $0 == " " } }.map(String.init) }

  func validate() throws {
    guard let unknown = self.accepted.first(where: { ApplicationState(rawValue: $0) == nil }) else { return }
    throw ValidationError("--accept takes \(ApplicationState.allCases.map { $0.rawValue }.joined(separator: ", ")); not '\(unknown)'.")
  }

  private func check(_ gaps: [StateGap]) throws {
    for gap in gaps { StandardError.line(TerminalText.escaped(gap.line)) }
    let open: [String] = Set(gaps.map { $0.kind.rawValue }).subtracting(self.accepted).sorted()
    if self.force || open.isEmpty { return }
    throw CommandFailure("nothing was promoted. Make this cluster match the source, or pass --accept \(open.joined(separator: ","))")
  }

  /// A group that stayed past the end would skip new records. A preview only names them.
  /// Returns the topics that it could check. The controller refuses to promote any other during a resync.
  @discardableResult
  private func rewindGroups(_ mirror: MirrorAdmin) async throws -> Set<String> {
    let advice: String = "A group that is past the end skips new records, until `apus group reset-offsets` moves it"
    let rewind: GroupRewind
    do { rewind = try await GroupRewind(toEndsOf: self.selection.topics, mirror) } catch {
      StandardError.line(TerminalText.escaped("Warning: cannot check the groups' offsets: \(error). \(advice)."))
      return []
    }
    if rewind.names.isEmpty { return rewind.checkedTopics }
    StandardError.line(TerminalText.escaped("Groups that are past the end of the copy go back to it: \(TopicPlan.list(rewind.names))"))
    if self.preview { return [] }
    try await rewind.apply { kind, cause in
      if self.accepted.contains(kind.rawValue) { return StandardError.line(TerminalText.escaped("Warning: \(cause). \(advice).")) }
      throw CommandFailure("nothing was promoted, because \(cause). With --accept \(kind.rawValue), it would skip new records")
    }
    return rewind.checkedTopics
  }

  func run() async throws {
    try await self.selection.target.run { mirror in
      var status: MirrorStatus = try await self.selection.status(mirror)
      if self.preview {
        for line in await SavedCopyName.advice(on: status.topics, mirror.admin) { StandardError.line(line) }
        try await self.rewindGroups(mirror)
        return Listing.print(MirrorPromotion(previewing: status), json: self.json)
      }
      var checked: Set<String>?
      if self.force {
        for note in MirrorReport.notes(on: status) { StandardError.line(TerminalText.escaped("Warning: \(note)")) }
        let isLive: Bool = status.topics.contains { $0.partitions.contains { $0.isCopying && $0.sourceEndAgeMs < 2_000 } }
        if isLive { StandardError.line("Warning: the source still responds. Without --force, nothing would be lost.") }
        if status.link.roundAgeMs < 0 { StandardError.line("Warning: it is not known whether groups, ACLs and users are complete.") }
        try self.check(status.gaps + status.lateStarts)
        try self.confirmation.ask("Promote \(status.topics.count) topic(s), although records may be missing?")
        checked = try await self.rewindGroups(mirror)
        if self.accepted.contains(ApplicationState.consumerOffsets.rawValue) { checked = nil }
      } else {
        var progress: MirrorProgress = MirrorProgress()
        func ready() async throws -> MirrorStatus {
          defer { progress.line.clear() }
          return try await MirrorPromotion.waitUntilReady(
            mirror, topics: self.selection.topics, quietTime: self.idle.duration, limit: self.wait.duration
          ) { progress.show("Waiting: \($0)") }
        }
        status = try await ready()
        if let note = MirrorReport.notes(on: status).first {
          StandardError.line(TerminalText.escaped("Warning: \(note)"))
          let askedAt: ContinuousClock.Instant = .now
          try self.confirmation.ask("Promote with those offsets?")
          // The source can have changed while the question was open.
          if .now - askedAt > self.idle.duration { status = try await ready() }
        }
        try self.check(status.gaps + status.lateStarts)
      }
      let timeout: Duration = self.selection.target.client.timeout.duration
      let report: MirrorPromotion = try await MirrorPromotion(mirror, status, isForced: self.force, checked: checked, timeout: timeout)
      Listing.print(report, json: self.json)
      for line in await SavedCopyName.advice(on: report.topics, mirror.admin) { StandardError.line(line) }
    }
  }
}

/// `apus mirror verify`
struct MirrorVerify: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "verify", abstract: "Compare the copied records with the source's, by checksum.",
    discussion: """
      The brokers read both sides completely, without the throttle. The counts include transaction markers. In a compacted topic, a \
      record on one side only is no difference.

      Exit codes: 0 equal; 1 request rejected or cluster unreachable; 2 a partition differs or was not verified; 64 usage error.
      """)

  @Flag(help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var selection: MirrorSelection

  func run() async throws {
    try await self.selection.target.run { mirror in
      let (status, start): (MirrorStatus, ContinuousClock.Instant) = (try await self.selection.status(mirror), .now)
      var progress: MirrorProgress = MirrorProgress()
      let report: MirrorVerification = await MirrorVerification(mirror, status, timeout: self.selection.target.client.timeout.duration) {
        progress.show(ProgressBar.text($0, of: $1, "offsets", elapsed: .now - start))
      }
      progress.line.clear()
      Listing.print(report, json: self.json)
      if !report.isGood { throw ExitCode(2) }
    }
  }
}

/// `apus mirror reverse`
struct MirrorReverse: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "reverse", abstract: "Make a former source follow the topics that were promoted from it.",
    discussion: """
      Create a mirror on the former source first. Its topics become read-only, and keep their records and their retention. It lists the \
      offsets that the promoted site never got; `apus mirror resync` deletes those. If the mirror has --acls, rights that the \
      promoted site lacks are removed.

      \(MirrorCommand.exitCodes)
      """)

  @Flag(help: "Only list the topics and those offsets.") var preview: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var selection: MirrorSelection

  func run() async throws {
    try await self.selection.target.run { mirror in
      let (status, names): (MirrorStatus, [String]) = (try await mirror.freshStatus(), self.selection.topics)
      let topics: [AlterMirrorRequest.Topic] = status.reversals.filter { names.isEmpty || names.contains($0.name) }
      let missing: String? = Set(names).subtracting(topics.map { $0.name }).min()
      guard missing == nil, !topics.isEmpty else {
        let cause: String =
          "\(missing.map { "'\($0)' is not a" } ?? "there is no") writable topic here from which the source's was promoted"
          + "; run this on the former source"
        let done: [String] = status.topics(in: .copying).filter { $0.copyEpoch > 1 && missing ?? $0.name == $0.name }.map { $0.name }
        let reason: String = done.isEmpty ? cause : "nothing is left to reverse. Already read-only here: \(TopicPlan.list(done))"
        throw CommandFailure(([reason] + status.link.problems).joined(separator: ". "))
      }
      let rows: [[String]] = try await mirror.uncopiedOffsets(of: topics)
      if !rows.isEmpty {
        Listing.print(["TOPIC", "PARTITION", "ONLY-HERE-FROM", "OFFSETS"], rows)
        MirrorCommand.print("Their partitions stop until you run `apus mirror resync`, except for abort markers in an uncompacted topic.")
        MirrorCommand.print("If compaction has used them, that copies the whole partition again.")
      }
      if self.preview {
        return MirrorCommand.print("Would make read-only, and delete no record of: \(topics.map { $0.name }.joined(separator: ", "))")
      }
      try self.confirmation.ask("Make \(topics.count) topic(s) read-only here?", details: topics.prefix(20).map { $0.name })
      try await mirror.send(.reverse, topics: topics)
      if status.isPaused {
        return MirrorCommand.print(
          "\(topics.count) topic(s) are now read-only. Nothing is copied until `apus mirror resume \(mirror.name)`.")
      }
      MirrorCommand.print("\(topics.count) topic(s) are now read-only and follow the source. See `apus mirror status`.")
    }
  }
}
