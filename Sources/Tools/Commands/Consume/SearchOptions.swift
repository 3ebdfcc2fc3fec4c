import ArgumentParser
import ClusterAdmin
import CommandSupport
import KafkaClient

/// The options of `apus consume` that select records, and that end the reading.
struct SearchOptions: ParsableArguments {
  @Option(
    name: .long, parsing: .unconditionalSingleValue,
    help: ArgumentHelp("Only records with exactly this key; repeat it for any of several.", valueName: "key"))
  var key: [String] = []
  @Option(
    name: .long, parsing: .unconditionalSingleValue,
    help: ArgumentHelp("Only records with this literal text in the key, the value or a header; may be repeated.", valueName: "text"))
  var grep: [String] = []
  @Flag(name: [.short, .long], help: "Let --grep ignore letter case.") var ignoreCase: Bool = false
  @Option(
    name: .long, parsing: .singleValue, help: ArgumentHelp("Only records with this header; may be repeated.", valueName: "name[=value]"))
  var header: [String] = []
  @Option(
    name: .long, parsing: .singleValue,
    help: ArgumentHelp("Only JSON values with this field, such as user.id=42; may be repeated.", valueName: "path[=value]"))
  var field: [String] = []
  @Option(
    name: .long, parsing: .unconditional, help: ArgumentHelp("Only records before this time.", valueName: "time"),
    transform: TimeArgument.parse)
  var toTime: TimeArgument?
  @Option(name: [.long, .customLong("to-offset")], help: ArgumentHelp("Only records before this offset.", valueName: "n"))
  var endOffset: Int64?
  @Flag(name: .long, help: "Search new records as they arrive, and do not exit at the end.") var follow: Bool = false

  private var hasEnd: Bool { self.toTime != nil || self.endOffset != nil }

  func filter(_ decoder: RecordDecoder? = nil) throws -> RecordFilter {
    do {
      return try RecordFilter(
        keys: self.key, texts: self.grep, ignoresCase: self.ignoreCase, headers: self.header, fields: self.field, decoder: decoder)
    } catch {
      throw ValidationError(TerminalText.escaped("\(error)."))
    }
  }

  /// Nil unless the command is a search with an end.
  func range(of command: ConsumeCommand) throws -> SearchRange? {
    guard try self.hasEnd || !self.filter().isEmpty && !self.follow else { return nil }
    do { return try SearchRange(from: command.start ?? .earliest, endOffset: self.endOffset, endTime: self.toTime?.milliseconds) } catch {
      throw ValidationError("\(error).")
    }
  }

  func check(_ command: ConsumeCommand) throws {
    if self.ignoreCase, self.grep.isEmpty { throw ValidationError("--ignore-case requires --grep.") }
    if self.endOffset ?? 0 < 0 { throw ValidationError("--end-offset cannot be negative.") }
    if self.follow, self.hasEnd || command.exitAtEnd {
      throw ValidationError("--follow cannot be used with --to-time, --end-offset or --exit-at-end.")
    }
    if command.group != nil, try self.hasEnd || !self.filter().isEmpty {
      throw ValidationError("A search cannot use --group: the group would lose the records that do not match.")
    }
    _ = try self.range(of: command)
  }
}
