import Base
import ElectionLab

/// What a run is to be like, as far as the seed does not decide.
public struct SimulationOptions: Sendable {
  public var nodeCount: Int
  public var roles = NodeRoles.combined
  /// Virtual time in all: the beginning, the trouble, and the quiet in which everything must heal. Less where that is soon.
  public var duration: Duration
  /// What may be done to the cluster; each seed takes a part of it. Nil: `FaultKind.usual`.
  public var faults: Set<FaultKind>?
  public var load: ClientLoad
  public var conditions = Conditions()
  /// Entries of the trace that are kept.
  public var traceCapacity: Int
  /// A good run tells its story, too.
  public var isVerbose = false
  /// Who elects the controller in the place of its own votes.
  public var elector: Contender?
  #if APUS_MUTANTS
    /// A bug that every node has.
    public var mutant: SimulationMutant?
  #endif

  public init(
    nodeCount: Int = 3, duration: Duration = .seconds(60), faults: Set<FaultKind>? = nil, load: ClientLoad = .busy,
    traceCapacity: Int = 1_000
  ) {
    self.nodeCount = nodeCount
    self.duration = duration
    self.faults = faults
    self.load = load
    self.traceCapacity = traceCapacity
  }

  /// Gives every node a deliberate bug. False where the build has none of that name.
  public mutating func setMutant(_ name: String) -> Bool {
    #if APUS_MUTANTS
      self.mutant = SimulationMutant.all.first { $0.name == name }
      return self.mutant != nil
    #else
      return false
    #endif
  }

  /// Of the mutant; nil without one.
  var mutantName: String? {
    #if APUS_MUTANTS
      return self.mutant?.name
    #else
      return nil
    #endif
  }

  /// How the command line says the same.
  public func replay(seed: UInt64) -> String {
    var command = "apus sim run --seeds 1 --seed \(seed) --nodes \(self.nodeCount) --seconds \(self.duration.wholeMilliseconds / 1000)"
    if self.roles != .combined { command += " --roles \(self.roles.rawValue)" }
    if let faults {
      let names = faults.count == FaultKind.allCases.count ? "all" : faults.map(\.rawValue).sorted().joined(separator: ",")
      command += " --faults \(faults.isEmpty ? "none" : names)"
    }
    if self.load != .busy { command += " --load \(self.load.rawValue)" }
    for argument in self.conditions.arguments { command += " " + argument }
    if let name = self.mutantName { command += " --mutant \(name)" }
    return command
  }
}
