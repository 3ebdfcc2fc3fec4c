import Base

/// Each seed of the sweep draws its own cluster, load, length and conditions. Costly ones are drawn less often.
public enum SweepOptions {
  public static func of(seed: UInt64) -> SimulationOptions {
    var generator: SeededGenerator = SeededGenerator(seed: seed ^ 0x5_0EE9_0000_0000)
    func draw<Value>(_ values: Value...) -> Value { values[Int.random(in: values.indices, using: &generator)] }
    let cluster: Int = Int.random(in: 0..<20, using: &generator)
    var options: SimulationOptions = SimulationOptions(
      nodeCount: cluster < 4 ? 1 : cluster == 4 ? 5 : 3, duration: .seconds(draw(26, 26, 30, 30, 30, 36, 45, 75)),
      faults: Set(FaultKind.allCases), load: draw(.varied, .mixed), traceCapacity: 1)
    options.roles = cluster == 5 ? .separate : .combined
    for kind in Conditions.Kind.allCases.shuffled(using: &generator) where Int.random(in: 0..<100, using: &generator) < Self.percent(kind) {
      options.conditions.kinds.insert(kind)
      if ConditionRules.objection(to: options) != nil { options.conditions.kinds.remove(kind) }
    }
    return options
  }

  private static func percent(_ kind: Conditions.Kind) -> Int {
    switch kind {
    case .tieredStorage: 45
    case .logDirectories, .retention, .shareGroups: 30
    case .security, .tokens, .telemetry, .mistakes, .mirror, .slowSync, .slowNetwork: 20
    case .adopted, .silentHost: 15
    case .leaderPolicy, .newAddresses: 8
    }
  }
}
