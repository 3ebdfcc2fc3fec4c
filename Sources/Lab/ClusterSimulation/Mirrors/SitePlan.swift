import VirtualWorld

/// One of several clusters in a world. It has no topics or clients of its own.
struct SitePlan: Sendable {
  /// The other kinds need a cluster's own operator and clients.
  private static let faults: Set<FaultKind> = [
    .kill, .power, .crashAtWrite, .powerAtWrite, .restart, .rolling, .pause, .fullDisk, .slowDisk, .diskError, .isolate, .cut, .slowWire,
    .reset, .blackout, .clock,
  ]

  let name: String
  var bucket: VirtualBucket?
  /// Lines of `server.properties`.
  var settings: [String] = []
  var hasAuthorizer: Bool = false
  var clusterID: String?

  /// - Parameter board: gets its trace and its violations.
  func cluster(seed: UInt64, like others: SimulationOptions, board: Board) -> SimCluster {
    var options: SimulationOptions = others
    (options.conditions, options.load, options.faults) = (Conditions(), .varied, Self.faults.intersection(options.faults ?? Self.faults))
    return SimCluster(seed: seed, options: options, site: (self, board))
  }
}
