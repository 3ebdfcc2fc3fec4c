import KafkaClient

/// Makes a balanced assignment of replicas to brokers that moves as little as it can. A pure function of what it is given: the same cluster
/// gives the same plan.
///
/// 1. A replica stays where it is, unless its broker is not a target.
/// 2. A replica that must go is given to the target with the fewest replicas, in a rack that the partition is not in yet if there is one.
/// 3. Replicas that share a rack though another is free are spread.
/// 4. While one target has at least two replicas more than another, a replica moves from the one to the other: the smallest that may.
/// 5. The order within each assignment, which says who leads by preference, is changed until the leaderships are even: that moves nothing.
package struct ReassignmentPlanner {
  package struct Broker: Hashable {
    var id: Int32
    var rack: String?
    /// A cordoned target keeps its replicas and gets no others.
    var isCordoned: Bool
    package init(_ id: Int32, rack: String? = nil, isCordoned: Bool = false) {
      (self.id, self.rack, self.isCordoned) = (id, rack, isCordoned)
    }
  }
  package struct Failure: Error, CustomStringConvertible {
    package var description: String
  }

  private var racks: [Int32: String]
  private let targets: [Int32]
  private let cordoned: Set<Int32>
  private(set) var assignments: [TopicPartition: [Int32]]
  /// In the order in which they are looked at.
  private let partitions: [TopicPartition]
  /// The smallest first.
  private let bySize: [TopicPartition]
  /// Replicas by target.
  private var loads: [Int32: Int]
  /// Preferred leaders by broker, for `replace`.
  private var preferredCounts: [Int32: Int] = [:]

  /// - Parameters:
  ///   - targets: the brokers that are to hold the replicas.
  ///   - byteCounts: of each partition, to prefer small ones; what is missing counts as empty.
  /// - Throws: if there are fewer targets than a partition has replicas.
  package static func plan(
    _ current: [TopicPartition: [Int32]], targets: [Broker], byteCounts: [TopicPartition: Int64] = [:]
  ) throws(Failure) -> [TopicPartition: [Int32]] {
    if let widest = current.max(by: { ($0.value.count, $1.key) < ($1.value.count, $0.key) }), widest.value.count > targets.count {
      throw Failure(description: """
        \(widest.key) has \(widest.value.count) replicas, but only \(targets.count) \(targets.count == 1 ? "broker is" : "brokers are") \
        available
        """)
    }
    var planner = ReassignmentPlanner(current, targets, byteCounts)
    for id in planner.partitions { try planner.replaceLost(id) }
    for id in planner.partitions { planner.spread(id) }
    while planner.balanceOnce() {}
    planner.balanceLeaders(current)
    return planner.assignments
  }

  /// Adds replicas until every partition has at least `factor`. Existing replicas and preferred leaders stay.
  package static func growing(
    _ current: [TopicPartition: [Int32]], to factor: Int, targets: [Broker], among all: [Broker] = []
  ) throws(Failure) -> [TopicPartition: [Int32]] {
    var planner = ReassignmentPlanner(current, targets: targets, among: all)
    for id in planner.partitions {
      while let replicas = planner.assignments[id], replicas.count < factor {
        guard let best = planner.best(beside: replicas) else {
          throw Failure(description: "replication factor \(factor) exceeds the number of brokers available to \(id) (\(replicas.count))")
        }
        planner.assignments[id] = replicas + [best]
        planner.loads[best]! += 1
      }
    }
    return planner.assignments
  }

  /// Only gives the replicas of one broker to others: nothing else moves. The preferred leader stays, unless it is that broker.
  package static func replacing(
    _ broker: Int32, in current: [TopicPartition: [Int32]], targets: [Broker], among all: [Broker] = []
  ) throws(Failure) -> [TopicPartition: [Int32]] {
    var planner = ReassignmentPlanner(current, targets: targets, among: all)
    for id in planner.partitions where current[id]!.contains(broker) {
      if planner.replace(broker, in: id) == nil { throw planner.noTarget(for: id) }
    }
    return planner.assignments
  }

  /// Gives one replica to the best of the allowed targets, and returns that. Nil if there is none.
  mutating func replace(_ broker: Int32, in id: TopicPartition, where allowed: (Int32) -> Bool = { _ in true }) -> Int32? {
    var others = self.assignments[id]!
    guard let place = others.firstIndex(of: broker) else { return nil }
    others.remove(at: place)
    guard let best = self.best(beside: others, where: allowed) else { return nil }
    self.move(id, at: place, to: best)
    let led = self.preferredCounts
    guard place == 0, let least = others.min(by: { (led[$0] ?? 0, $0) < (led[$1] ?? 0, $1) }) else { return best }
    // A replica that has the records leads at once; the new one has to copy them first.
    self.preferredCounts[least, default: 0] += 1
    let index = self.assignments[id]!.firstIndex(of: least)!
    self.assignments[id]!.swapAt(0, index)
    return best
  }

  private func noTarget(for id: TopicPartition) -> Failure {
    let note = self.cordoned.isEmpty ? "" : ", cordoned: \(ClusterText.list(self.cordoned.sorted()))"
    let reason = "replicas: \(self.assignments[id]!.count), other live brokers: \(self.targets.count)\(note)"
    return Failure(description: "no broker is available to host \(id) (\(reason)); add a broker first")
  }

  /// - Parameter all: a broker that is down is no target, but keeps its replicas in its rack.
  init(_ current: [TopicPartition: [Int32]], targets: [Broker], among all: [Broker]) {
    self.init(current, targets, [:])
    for other in all { self.racks[other.id] = other.rack }
    for replicas in current.values { if let first = replicas.first { self.preferredCounts[first, default: 0] += 1 } }
  }

  private init(_ current: [TopicPartition: [Int32]], _ targets: [Broker], _ byteCounts: [TopicPartition: Int64]) {
    self.assignments = current
    self.targets = targets.map(\.id).sorted()
    self.cordoned = Set(targets.filter(\.isCordoned).map(\.id))
    self.racks = Dictionary(targets.compactMap { broker in broker.rack.map { (broker.id, $0) } }, uniquingKeysWith: { $1 })
    self.partitions = current.keys.sorted()
    self.bySize = self.partitions.sorted { (byteCounts[$0] ?? 0, $0) < (byteCounts[$1] ?? 0, $1) }
    self.loads = Dictionary(uniqueKeysWithValues: self.targets.map { ($0, 0) })
    for replicas in current.values { for replica in replicas where self.loads[replica] != nil { self.loads[replica]! += 1 } }
  }

  // MARK: Racks

  /// A broker without a rack may be in any, so it adds none.
  private func rackCount(_ replicas: [Int32]) -> Int { Set(replicas.compactMap { self.racks[$0] }).count }

  /// How many of `others` share the broker's rack.
  private func crowd(_ broker: Int32, beside others: [Int32]) -> Int {
    self.racks[broker].map { rack in others.count { self.racks[$0] == rack } } ?? others.count
  }

  /// The target that is to hold one more replica beside `others`; nil if all do.
  private func best(beside others: [Int32], where allowed: (Int32) -> Bool = { _ in true }) -> Int32? {
    self.targets.filter { !others.contains($0) && !self.cordoned.contains($0) && allowed($0) }.min { a, b in
      (self.crowd(a, beside: others), self.loads[a]!, a) < (self.crowd(b, beside: others), self.loads[b]!, b)
    }
  }

  // MARK: Steps

  private mutating func move(_ id: TopicPartition, at place: Int, to broker: Int32) {
    let old = self.assignments[id]![place]
    self.assignments[id]![place] = broker
    if self.loads[old] != nil { self.loads[old]! -= 1 }
    self.loads[broker]! += 1
  }

  private mutating func replaceLost(_ id: TopicPartition) throws(Failure) {
    for place in self.assignments[id]!.indices where self.loads[self.assignments[id]![place]] == nil {
      var others = self.assignments[id]!
      others.remove(at: place)
      guard let broker = self.best(beside: others) else { throw self.noTarget(for: id) }
      self.move(id, at: place, to: broker)
    }
  }

  private mutating func spread(_ id: TopicPartition) {
    for place in self.assignments[id]!.indices.reversed() {
      let replicas = self.assignments[id]!
      var others = replicas
      others.remove(at: place)
      let crowd = self.crowd(replicas[place], beside: others)
      guard crowd > 0, let broker = self.best(beside: others, where: { self.crowd($0, beside: others) < crowd }) else { continue }
      self.move(id, at: place, to: broker)
    }
  }

  /// One move from the fullest to the emptiest target between which one is possible. False if none helps.
  private mutating func balanceOnce() -> Bool {
    let byLoad = self.targets.sorted { (self.loads[$0]!, $0) < (self.loads[$1]!, $1) }
    for full in byLoad.reversed() {
      for empty in byLoad where !self.cordoned.contains(empty) {
        if self.loads[full]! - self.loads[empty]! < 2 { break }
        let smallest = self.bySize.first { id in
          let replicas = self.assignments[id]!
          guard let place = replicas.firstIndex(of: full), !replicas.contains(empty) else { return false }
          var moved = replicas
          moved[place] = empty
          let others = replicas.filter { $0 != full }
          return self.rackCount(moved) >= self.rackCount(replicas) && self.crowd(empty, beside: others) <= self.crowd(full, beside: others)
        }
        guard let smallest else { continue }
        self.move(smallest, at: self.assignments[smallest]!.firstIndex(of: full)!, to: empty)
        return true
      }
    }
    return false
  }

  // MARK: Leaders

  /// Evens out who leads by preference. A leadership may have to pass through several brokers: from the fullest a way is looked for to one
  /// that has at least two less, each step from a partition's first replica to another of it.
  private mutating func balanceLeaders(_ current: [TopicPartition: [Int32]]) {
    var led: [Int32: [TopicPartition]] = Dictionary(uniqueKeysWithValues: self.targets.map { ($0, []) })
    for id in self.partitions { if let first = self.assignments[id]!.first { led[first, default: []].append(id) } }
    while true {
      let byCount = self.targets.sorted { (led[$0]!.count, $0) < (led[$1]!.count, $1) }
      guard let least = byCount.first else { return }
      var isChanged = false
      for full in byCount.reversed() where led[full]!.count - led[least]!.count >= 2 {
        guard let way = self.way(from: full, led, current) else { continue }
        for (id, from, to) in way {
          var replicas = self.assignments[id]!
          replicas.swapAt(0, replicas.firstIndex(of: to)!)
          self.assignments[id] = replicas
          led[from]!.removeAll { $0 == id }
          led[to]!.append(id)
        }
        isChanged = true
        break
      }
      if !isChanged { return }
    }
  }

  /// The shortest way, preferring partitions that move anyway.
  private func way(
    from start: Int32, _ led: [Int32: [TopicPartition]], _ current: [TopicPartition: [Int32]]
  ) -> [(TopicPartition, Int32, Int32)]? {
    var cameBy: [Int32: (TopicPartition, Int32)] = [:]
    var queue = [start]
    var next = 0
    while next < queue.count {
      let broker = queue[next]
      next += 1
      for movesAnyway in [true, false] {
        for id in led[broker]! where (self.assignments[id]! != current[id]!) == movesAnyway {
          if cameBy.count == self.targets.count - 1 { break }
          for other in self.assignments[id]!.dropFirst().sorted() where other != start && cameBy[other] == nil {
            cameBy[other] = (id, broker)
            if led[start]!.count - led[other]!.count >= 2 { return Self.way(from: start, to: other, cameBy) }
            queue.append(other)
          }
        }
      }
    }
    return nil
  }

  private static func way(
    from start: Int32, to end: Int32, _ cameBy: [Int32: (TopicPartition, Int32)]
  ) -> [(TopicPartition, Int32, Int32)] {
    var way: [(TopicPartition, Int32, Int32)] = []
    var place = end
    while place != start, let (id, from) = cameBy[place] {
      way.append((id, from, place))
      place = from
    }
    return way.reversed()
  }
}
