import Metadata
import Model
import Wire

extension NoOpRecord {
  init(_ restriction: LeaderRestriction) {
    let cause = restriction.demotion
    self.init(leaderRestrictions: [
      .init(
        brokerId: restriction.nodeID.rawValue, inMaintenance: restriction.isInMaintenance, signal: cause?.signal.rawValue ?? 0,
        measured: cause?.measured ?? 0, reference: cause?.reference ?? 0, slowDirectories: restriction.slowDirectories,
        demotionCount: restriction.demotionCount, decommissioning: restriction.isDecommissioning,
        cordonedDirectories: restriction.cordonedDirectories, unreachableFrom: restriction.unreachableFrom.map { $0.rawValue })
    ])
  }
}

extension LeaderRestriction {
  init(_ record: NoOpRecord.Restriction) {
    self.init(nodeID: NodeID(record.brokerId))
    self.demotion = MoveCause(broker: record.brokerId, signal: record.signal, measured: record.measured, reference: record.reference)
    (self.isInMaintenance, self.slowDirectories, self.demotionCount) = (record.inMaintenance, record.slowDirectories, record.demotionCount)
    (self.isDecommissioning, self.cordonedDirectories) = (record.decommissioning, record.cordonedDirectories)
    self.unreachableFrom = record.unreachableFrom.map { NodeID($0) }
  }
}
