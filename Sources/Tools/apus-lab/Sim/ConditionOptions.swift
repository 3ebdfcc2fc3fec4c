import ArgumentParser
import ClusterSimulation

/// The options of `apus sim run` for conditions that last for a whole run.
struct ConditionOptions: ParsableArguments {
  private static let names = Conditions.Kind.allCases.map(\.rawValue).joined(separator: ", ")

  @Option(help: ArgumentHelp("Comma-separated conditions that last for the whole run: \(Self.names).", valueName: "names"))
  var conditions: String?
  @Option(help: ArgumentHelp("Delay every sync by this much, 1 to 2000. Default with slow-sync: chosen by the seed.", valueName: "ms"))
  var syncDelayMs: Int64?
  @Option(help: ArgumentHelp("Delay syncs on at most this many nodes. The seed chooses which.", valueName: "n"))
  var slowNodes: Int?
  @Option(
    help: ArgumentHelp("Delay every round trip by this much, 1 to 200. Default with slow-network: chosen by the seed.", valueName: "ms"))
  var roundTripMs: Int64?

  func resolve() throws -> Conditions {
    var result = Conditions(syncDelayMilliseconds: self.syncDelayMs, slowNodeCount: self.slowNodes, roundTripMilliseconds: self.roundTripMs)
    for name in self.conditions?.split(separator: ",", omittingEmptySubsequences: false) ?? [] {
      guard let kind = Conditions.Kind(rawValue: String(name)) else {
        throw ValidationError("unknown condition '\(name)'; valid values: \(Self.names)")
      }
      result.kinds.insert(kind)
    }
    if let delay = self.syncDelayMs, !(1...2_000).contains(delay) { throw ValidationError("--sync-delay-ms must be between 1 and 2000.") }
    if let delay = self.roundTripMs, !(1...200).contains(delay) { throw ValidationError("--round-trip-ms must be between 1 and 200.") }
    if let count = self.slowNodes {
      if count < 1 { throw ValidationError("--slow-nodes must be at least 1.") }
      if !result.hasSlowSyncs { throw ValidationError("--slow-nodes requires --sync-delay-ms or --conditions slow-sync.") }
    }
    return result
  }
}
