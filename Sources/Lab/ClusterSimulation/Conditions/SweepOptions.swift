import Base

/// Each seed of the sweep draws its own cluster, load, length and conditions. Costly ones are drawn less often.
public enum SweepOptions {
  public static func of(seed: UInt64) -> SimulationOptions {
    var generator: SeededGenerator = SeededGenerator(seed: seed ^ 0x5_0EE9_0000_0000)
    if Int.random(in: 0..<6, using: &generator) == 0 {
      return SimulationOptions(
        nodeCount: Int.random(in: 0..<3, using: &generator) == 0 ? 3 : 1, duration: .seconds(Int.random(in: 20...24, using: &generator)),
        faults: Set(FaultKind.allCases), load: .recovery, traceCapacity: 1)
    }
    while true {
      let options: SimulationOptions = Self.candidate(using: &generator)
      // Above the budget, each mix gets about the same CPU time instead of the same number of seeds.
      if Int.random(in: 0..<Self.eventCount(options), using: &generator) < 20_000 { return options }
    }
  }

  /// A rough estimate.
  private static func eventCount(_ options: SimulationOptions) -> Int {
    func sum(_ table: KeyValuePairs<Conditions.Kind, Int>) -> Int {
      table.reduce(0) { $0 + (options.conditions.kinds.contains($1.key) ? $1.value : 0) }
    }
    let afterFaults: Int = sum([
      .silentHost: 8, .floatingAddresses: 10, .racks: 20, .tieredStorage: 12, .mistakes: 15, .mirror: 25, .newAddresses: 40,
      .leaderPolicy: 60,
    ])
    let perNode: Int = (options.load == .mixed ? 300 : 170) + sum([.tieredStorage: 100, .shareGroups: 130, .mirror: 170])
    return (Int(options.duration.components.seconds) - 10 + afterFaults) * perNode
      * (options.nodeCount + (options.roles == .separate ? 2 : 0))
  }

  private static func candidate(using generator: inout SeededGenerator) -> SimulationOptions {
    func draw<Value>(_ values: Value...) -> Value { values[Int.random(in: values.indices, using: &generator)] }
    let cluster: Int = Int.random(in: 0..<20, using: &generator)
    var options: SimulationOptions = SimulationOptions(
      nodeCount: cluster < 2 ? 1 : cluster == 4 ? 5 : 3, duration: .seconds(draw(26, 26, 30, 30, 30, 36, 45, 75)),
      faults: Set(FaultKind.allCases), load: draw(.varied, .mixed), traceCapacity: 1)
    options.roles = cluster == 5 ? .separate : .combined
    for kind in Conditions.Kind.allCases.shuffled(using: &generator) where Int.random(in: 0..<100, using: &generator) < Self.percent(kind) {
      options.conditions.kinds.insert(kind)
      if ConditionRules.objection(to: options) != nil { options.conditions.kinds.remove(kind) }
    }
    // Only then has a rack two brokers, and a repair somewhere to go.
    if options.conditions.kinds.contains(.racks), cluster >= 10 { options.roles = .separate }
    // Only then does the quorum outlast the brokers that an operator stops.
    if options.conditions.kinds.contains(.changes), cluster >= 8 { options.roles = .separate }
    return options
  }

  private static func percent(_ kind: Conditions.Kind) -> Int {
    switch kind {
    case .tieredStorage: 45
    case .changes: 60
    case .logDirectories, .retention, .shareGroups, .floatingAddresses, .racks: 30
    case .security, .tokens, .telemetry, .mistakes, .mirror, .slowSync, .slowNetwork: 20
    case .adopted, .silentHost: 15
    case .leaderPolicy, .newAddresses: 8
    }
  }
}
