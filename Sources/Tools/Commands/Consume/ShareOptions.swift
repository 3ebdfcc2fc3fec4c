import ArgumentParser
import KafkaClient

/// The options of `apus consume` for share groups.
struct ShareOptions: ParsableArguments {
  @Flag(name: .customLong("share"), help: "Join --group as a share group, and accept each record once it is printed.")
  var isEnabled: Bool = false
  @Flag(name: .long, help: "With --share, release printed records. They return until they reach the delivery limit.")
  var release: Bool = false
  @Flag(name: .long, help: "With --share, reject printed records.") var reject: Bool = false

  var acknowledgeType: AcknowledgeType { self.release ? .release : self.reject ? .reject : .accept }

  /// Rejects the command's options that a share group cannot honor.
  func check(_ command: ConsumeCommand) throws {
    guard self.isEnabled else {
      if self.release || self.reject { throw ValidationError("--release and --reject require --share.") }
      return
    }
    if command.group == nil { throw ValidationError("--share requires --group.") }
    if self.release, self.reject { throw ValidationError("Specify --release or --reject, not both.") }
    if command.offset != nil || command.fromTime != nil {
      throw ValidationError("--share cannot be used with --offset or --from-time; set the start with `apus group reset-offsets --share`.")
    }
    if command.readCommitted {
      throw ValidationError("--share cannot be used with --read-committed; set share.isolation.level with `apus group config`.")
    }
    if !command.partition.isEmpty || command.exitAtEnd || command.groupProtocol != nil {
      throw ValidationError("--share cannot be used with --partition, --exit-at-end or --group-protocol.")
    }
  }
}
