/// Plans the replica moves that even out disk use, write rate and replica count. Pure and deterministic.
///
/// A broker's load is a vector of those three, each relative to the mean. Apart from rack repairs, a replica moves only if that lowers
/// the weighted sum of the squared loads. After one sort, each of a bounded number of passes costs O(replicas x brokers).
struct BalancePlanner {
  struct Broker {
    var id: Int32
    /// Brokers without a rack count as one rack, which takes no replica from another.
    var rack: String?
    /// False: it neither gains nor loses replicas.
    var isEligible: Bool = true
    /// The bytes that it may receive. Replicas that leave do not add to this, because they may leave last.
    var spareBytes: Int64 = .max
  }

  struct Partition {
    /// The preferred leader comes first.
    var replicas: [Int32]
    var byteCount: Int64
    var bytesPerSecond: Double
    /// It adds to its brokers' load, but does not move.
    var isPinned: Bool = false
  }

  /// A deliberate bug that the checker must find. Debug builds only.
  enum Mutant: CaseIterable { case ignoresRacks, ignoresFreeSpace, ignoresWriteRate, overshoots }

  /// Bytes, write rate and count.
  private typealias Load = SIMD3<Double>
  /// The count decides only among small, idle partitions.
  private static let importance: Load = Load(1, 1, 0.1)
  /// Loads are relative to at least this, so that noise in a nearly empty or idle cluster moves nothing.
  private static let meanMin: Load = Load(1_048_576, 16_384, 1)
  private static let passCountMax: Int = 12

  private let brokers: [Broker]
  private let partitions: [Partition]
  private let tolerance: Double
  private let mutant: Mutant?
  /// From here on, brokers are indexes into `brokers`.
  private let eligible: [Int]
  private let racks: [Int]
  private let original: [[Int]]
  private var replicas: [[Int]]
  private var spareBytes: [Int64]
  private var loads: [Load] = []
  private var mean: Load = .zero
  /// By partition: what one replica adds to a broker's load.
  private var weights: [Load] = []

  /// - Parameter tolerance: the difference between two brokers, as a fraction of the mean, that is not worth a move.
  /// - Returns: the replicas of each partition, in the order of `partitions`.
  static func plan(_ partitions: [Partition], on brokers: [Broker], tolerance: Double, mutant: Mutant? = nil) -> [[Int32]] {
    var planner = BalancePlanner(partitions, brokers, tolerance, mutant)
    planner.moveReplicas()
    planner.chooseLeaders()
    return planner.replicas.map { $0.map { planner.brokers[$0].id } }
  }

  private init(_ partitions: [Partition], _ registered: [Broker], _ tolerance: Double, _ mutant: Mutant?) {
    let unregistered = Set(partitions.lazy.flatMap(\.replicas)).subtracting(registered.map(\.id))
    let brokers = registered + unregistered.sorted().map { Broker(id: $0, isEligible: false) }
    var indexes: [Int32: Int] = [:]
    for (index, broker) in brokers.enumerated() { indexes[broker.id] = index }
    (self.brokers, self.partitions, self.tolerance, self.mutant) = (brokers, partitions, tolerance, mutant)
    self.eligible = brokers.indices.filter { brokers[$0].isEligible }
    self.racks = brokers.compactMap { broker in brokers.firstIndex { $0.rack == broker.rack } }
    self.original = partitions.map { $0.replicas.compactMap { indexes[$0] } }
    self.replicas = self.original
    self.spareBytes = brokers.map(\.spareBytes)
  }

  private func mutates(_ mutant: Mutant) -> Bool {
    #if APUS_MUTANTS
      return self.mutant == mutant
    #else
      return false
    #endif
  }

  /// Computes the loads and returns the partitions that may move, heaviest first.
  private mutating func weigh(leadersOnly: Bool) -> [Int] {
    let weights = self.partitions.map {
      Load(leadersOnly ? 0 : Double($0.byteCount), self.mutates(.ignoresWriteRate) ? 0 : $0.bytesPerSecond, 1)
    }
    var loads = [Load](repeating: .zero, count: self.brokers.count)
    for (replicas, weight) in zip(self.replicas, weights) {
      for broker in replicas.prefix(leadersOnly ? 1 : replicas.count) { loads[broker] += weight }
    }
    let mean = self.eligible.reduce(Load.zero) { $0 + loads[$1] } / Double(max(1, self.eligible.count))
    let scale = pointwiseMax(mean, Self.meanMin)
    (self.weights, self.loads, self.mean) = (weights.map { $0 / scale }, loads.map { $0 / scale }, mean / scale)
    let totals = self.weights.map { $0.sum() }
    return totals.indices.filter { !self.partitions[$0].isPinned }.sorted { totals[$0] > totals[$1] }
  }

  /// A load as one number, in which each dimension counts as much as the partition contributes to it.
  private func level(_ load: Load, for partition: Int) -> Double {
    let (weight, importance) = (self.weights[partition], Self.importance)
    let (bytes, rate, count) = (weight.x * importance.x, weight.y * importance.y, weight.z * importance.z)
    return (bytes * load.x + rate * load.y + count * load.z) / (bytes + rate + count)
  }

  /// The level that a target must be below. Across a gap no wider than the partition, a move only reverses the imbalance.
  private func targetLevelMax(_ partition: Int, from source: Int) -> Double {
    let size = self.mutates(.overshoots) ? 0 : self.level(self.weights[partition], for: partition)
    // The last term keeps rounding errors from deciding about a gap that equals the tolerance.
    return self.level(self.loads[source], for: partition) - max(self.tolerance, size * 1.25) - 1e-9
  }

  // MARK: Replicas

  private mutating func moveReplicas() {
    let order = self.weigh(leadersOnly: false)
    if Set(self.racks).count > 1 { for partition in order { self.repairRacks(partition) } }
    // Moves from above the mean to below it copy the least. Racks can rule them out, so the other moves follow.
    for crossesMean in [true, false] {
      for _ in 0..<Self.passCountMax {
        if !self.pass(order, crossesMean: crossesMean) { break }
      }
    }
  }

  private mutating func repairRacks(_ partition: Int) {
    for source in self.sources(partition) where self.rackCount(partition, source) > 1 {
      if let target = self.target(partition, from: source, below: .infinity, mustSpread: true) { self.move(partition, source, target) }
    }
  }

  private mutating func pass(_ order: [Int], crossesMean: Bool) -> Bool {
    var hasMoved = false
    for partition in order {
      let mean = self.level(self.mean, for: partition)
      for source in self.sources(partition) {
        if crossesMean, self.level(self.loads[source], for: partition) <= mean { break }
        let limit = min(self.targetLevelMax(partition, from: source), crossesMean ? mean : .infinity)
        guard let target = self.target(partition, from: source, below: limit, mustSpread: false) else { continue }
        self.move(partition, source, target)
        hasMoved = true
      }
    }
    return hasMoved
  }

  /// The eligible brokers that hold the partition, busiest first.
  private func sources(_ partition: Int) -> [Int] {
    self.replicas[partition].filter { self.brokers[$0].isEligible }
      .sorted { self.level(self.loads[$0], for: partition) > self.level(self.loads[$1], for: partition) }
  }

  /// The number of the partition's replicas in the broker's rack.
  private func rackCount(_ partition: Int, _ broker: Int) -> Int { self.replicas[partition].count { self.racks[$0] == self.racks[broker] } }

  private func copiedBytes(_ partition: Int, to broker: Int) -> Int64 {
    self.original[partition].contains(broker) ? 0 : self.partitions[partition].byteCount
  }

  /// The least loaded broker that may take the replica.
  private func target(_ partition: Int, from source: Int, below limit: Double, mustSpread: Bool) -> Int? {
    var best: (broker: Int?, level: Double) = (nil, limit)
    for broker in self.eligible {
      let level = self.level(self.loads[broker], for: partition)
      guard level < best.level, !self.replicas[partition].contains(broker) else { continue }
      if self.brokers[broker].rack == nil, self.brokers[source].rack != nil { continue }
      let surplus = self.rackCount(partition, source) - self.rackCount(partition, broker)
      let fitsRacks = mustSpread ? surplus > 1 : surplus > 0 || self.racks[broker] == self.racks[source] || self.mutates(.ignoresRacks)
      let fitsDisk = self.copiedBytes(partition, to: broker) <= self.spareBytes[broker] || self.mutates(.ignoresFreeSpace)
      if fitsRacks, fitsDisk { best = (broker, level) }
    }
    return best.broker
  }

  private mutating func move(_ partition: Int, _ source: Int, _ target: Int) {
    self.replicas[partition] = self.replicas[partition].map { $0 == source ? target : $0 }
    self.spareBytes[source] += self.copiedBytes(partition, to: source)
    self.spareBytes[target] -= self.copiedBytes(partition, to: target)
    self.loads[source] -= self.weights[partition]
    self.loads[target] += self.weights[partition]
  }

  // MARK: Preferred leaders

  /// Reorders replicas, which copies nothing.
  private mutating func chooseLeaders() {
    let order = self.weigh(leadersOnly: true)
    for _ in 0..<Self.passCountMax {
      var hasMoved = false
      for partition in order {
        guard let leader = self.replicas[partition].first, self.brokers[leader].isEligible, let target = self.sources(partition).last,
          self.level(self.loads[target], for: partition) < self.targetLevelMax(partition, from: leader)
        else { continue }
        self.replicas[partition] = [target] + self.replicas[partition].filter { $0 != target }
        self.loads[leader] -= self.weights[partition]
        self.loads[target] += self.weights[partition]
        hasMoved = true
      }
      if !hasMoved { return }
    }
  }
}
