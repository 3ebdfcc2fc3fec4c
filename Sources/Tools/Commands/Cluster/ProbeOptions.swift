import ArgumentParser
import ClusterAdmin
import CommandSupport

/// The options of the commands that probe every broker.
struct ProbeOptions: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("How long a node may take to respond before it counts as down.", valueName: "duration"))
  var probeTimeout = DurationArgument(LivenessProber.defaultTimeout)

  func validate() throws {
    if self.probeTimeout.duration <= .zero { throw ValidationError("--probe-timeout must be greater than 0.") }
  }
}
