import ArgumentParser
import CommandSupport
import KafkaClient

/// `--pattern`: selects topics by a regular expression, like `--topic` of kafka-topics.sh.
struct TopicPattern: ParsableArguments {
  @Option(
    name: .customLong("pattern"),
    help: ArgumentHelp("Select the topics whose whole name matches, such as 'orders-.*'.", valueName: "regex"))
  var text: String?

  func validate() throws {
    do { _ = try self.filter([""]) } catch {
      throw ValidationError(TerminalText.escaped("--pattern is not a regular expression such as 'orders-.*': \(error)."))
    }
  }

  func validate(hasNames: Bool, needsOne: Bool) throws {
    if hasNames, self.text != nil { throw ValidationError("Specify topics or --pattern, not both.") }
    if needsOne, !hasNames, self.text == nil { throw ValidationError("Specify at least one topic, or --pattern.") }
  }

  /// Without a pattern, every name matches.
  func filter(_ names: [String]) throws -> [String] {
    guard let text else { return names }
    let regex = try Regex(text)
    return try names.filter { try regex.wholeMatch(in: $0) != nil }
  }

  /// The cluster's matching topics, or nil without a pattern.
  func resolve(_ admin: KafkaAdmin, includesInternal: Bool = true, allowsNone: Bool = false) async throws -> [String]? {
    guard let text else { return nil }
    let topics = try await admin.describeTopics().compactMap { try? $0.get() }
    let names = try self.filter(topics.filter { includesInternal || !$0.isInternal }.map { $0.name })
    if names.isEmpty, !allowsNone {
      throw CommandFailure("no \(includesInternal ? "" : "non-internal ")topic's whole name matches the regular expression '\(text)'")
    }
    return names
  }
}
