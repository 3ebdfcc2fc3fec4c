import KafkaClient
import Metadata
import Mirroring
import Mirrors
import Wire

/// The state of the mirrors, the schema registry and floating addresses, from what each broker has described.
struct FeatureCheck {
  /// A failover on either side takes less.
  private static let lagMillisecondsMax: Int64 = 60_000

  /// They make the cluster degraded.
  private(set) var faults: [Diagnosis] = []
  private(set) var warnings: [Diagnosis] = []

  init(_ state: ClusterState) {
    let addresses: [AddressStatus] = AddressStatus.all(state)
    (self.faults, self.warnings) = (addresses.compactMap { $0.fault }, addresses.compactMap { $0.warning(among: addresses) })
    for mirror in MirrorStatus.all(state.inspections.values.compactMap { $0.mirrors }) { self.judge(mirror) }
    for text in Set(state.inspections.values.flatMap { $0.registryWarning.split(separator: "\n") }).sorted() {
      self.warnings.append(
        Diagnosis(kind: .schemaRegistry, problem: String(text), advice: "see \"Repair\" on the manual's page on schemas"))
    }
    for broker in state.cluster.brokers where broker.isFenced != true {
      guard let inspection = state.inspections[broker.id] else { continue }
      if let error = inspection.omission {
        let problem: String = "the disks, uploads, mirrors and registry of broker \(broker.id) were not all checked: \(error)"
        self.warnings.append(
          Diagnosis(kind: .notInspected, node: broker.id, problem: problem, advice: "repeat with a longer --probe-timeout"))
      }
      if inspection.registryProblem.isEmpty { continue }
      let problem: String = "the schema registry fails on broker \(broker.id): \(inspection.registryProblem)"
      self.faults.append(Diagnosis(kind: .schemaRegistry, node: broker.id, problem: problem, advice: "see `apus topic describe _schemas`"))
    }
  }

  private mutating func judge(_ mirror: MirrorStatus) {
    func diagnosis(_ text: String) -> Diagnosis {
      Diagnosis(kind: .mirror, problem: "mirror \(mirror.link.name): \(text)", advice: "see `apus mirror status`")
    }
    let rows: [MirrorStatus.Partition] = mirror.topics(in: .copying).flatMap { $0.partitions }
    let lag: Int64 = rows.map { $0.lagMs }.max() ?? 0
    if let problem = MirrorReport.problems(of: mirror).first {
      let isStopped: Bool = rows.contains { MirrorFault.Kind(rawValue: $0.fault)?.isTransient == false }
      let isCutOff: Bool = rows.contains { !$0.fault.isEmpty && (!mirror.link.problems.isEmpty || $0.lagMs > Self.lagMillisecondsMax) }
      if isStopped || isCutOff { self.faults.append(diagnosis(problem)) } else { self.warnings.append(diagnosis(problem)) }
    } else if mirror.isPaused, !rows.isEmpty {
      self.warnings.append(diagnosis("it is paused until `apus mirror resume \(mirror.link.name)`"))
    } else if lag > Self.lagMillisecondsMax {
      self.warnings.append(diagnosis("\(HistoryWords.duration(milliseconds: lag)) behind"))
    } else if rows.contains(where: { $0.lagRecords < 0 }) {
      self.warnings.append(diagnosis("its lag is not known yet"))
    }
    self.warnings += mirror.gaps.prefix(5).map { diagnosis($0.line) }
  }
}
