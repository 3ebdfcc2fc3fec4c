import AccessControl
import Model

@testable import Groups

/// Checks records against the rules by which Kafka's group coordinator fails to load a partition.
struct KafkaReplay {
  private struct Group {
    var isClassic = false
    var isConsumer = false
    var hasTargetEpoch = true
    var unused: Set<UnusedGroupKey> = []
    var members: Set<String> = []
    var targets: Set<String> = []
    /// Members whose current assignment has a tombstone.
    var left: Set<String> = []
    var owned: [String: Set<TopicIDPartition>] = [:]
  }

  private var groups: [ExactName: Group] = [:]
  private(set) var violations: [String] = []

  mutating func replay(_ record: GroupRecord) {
    switch record {
    case .offset: break
    // Kafka requires the same order of tombstones as in a consumer group.
    case .share(let id, .epoch(let epoch)): self.replay(.consumerGroup(id, epoch: epoch))
    case .share(let id, .assignmentEpoch(let epoch)): self.replay(.consumerTargetEpoch(id, epoch: epoch))
    case .share(let id, .target(let member, let target)): self.replay(.consumerTarget(group: id, member, target))
    case .share(let id, .assignment(let member, nil)): self.replay(.consumerAssignment(group: id, member, nil))
    case .share(let id, .subscription(let member, nil)): self.replay(.consumerMember(group: id, member, nil))
    case .share(let id, .subscription(let member, _)): self.groups[ExactName(id), default: Group()].members.insert(member)
    case .share: break
    case .unused(let id, let key, let value):
      if value == nil { self.groups[id]?.unused.remove(key) } else { self.groups[ExactName(id), default: Group()].unused.insert(key) }
    case .classicGroup(let id, let stored):
      if let old = self.groups[id], old.isConsumer || !old.unused.isEmpty { self.violations.append("\(id) has two types") }
      self.groups[id] = stored.map { _ in Group(isClassic: true) }
    case .consumerGroup(let id, let epoch):
      self.update(id, record) { epoch != nil || ($0.members.isEmpty && $0.targets.isEmpty && !$0.hasTargetEpoch && $0.unused.isEmpty) }
      if epoch == nil { self.groups[id] = nil }
    case .consumerTargetEpoch(let id, let epoch):
      self.update(id, record) { group in
        group.hasTargetEpoch = epoch != nil
        return epoch != nil || group.targets.isEmpty
      }
    case .consumerMember(let id, let member, let subscription):
      self.update(id, record) { group in
        if subscription != nil {
          group.members.insert(member)
          return true
        }
        return group.members.remove(member) == nil || (group.left.remove(member) != nil && !group.targets.contains(member))
      }
    case .consumerTarget(let id, let member, let target):
      self.update(id, record) { group in
        if target == nil { group.targets.remove(member) } else { group.targets.insert(member) }
        return true
      }
    case .consumerAssignment(let id, let member, let current):
      self.update(id, record) { group in
        if current == nil { group.left.insert(member) } else { group.left.remove(member) }
        let owned = current.map { $0.assigned.union($0.revoking) } ?? []
        group.owned[member] = owned
        return group.owned.allSatisfy { $0.key == member || $0.value.isDisjoint(with: owned) }
      }
    }
  }

  private mutating func update(_ id: String, _ record: GroupRecord, _ isValid: (inout Group) -> Bool) {
    var group = self.groups[id] ?? Group()
    if group.isClassic || group.unused.contains(where: { ![4, 16].contains($0.type) }) { self.violations.append("\(id) has two types") }
    group.isConsumer = true
    if !isValid(&group) { self.violations.append("\(record) is out of order") }
    self.groups[id] = group
  }
}
