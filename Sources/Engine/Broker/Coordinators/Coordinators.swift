import Base
import Environment
import Model
import Synchronization

/// The coordinators of one internal topic on this broker: one for each of its partitions that has a replica here.
final class Coordinators<Machine: CoordinatorMachine>: Sendable {
  private struct Entry: Sendable {
    var partition: Partition
    var coordinator: Coordinator<Machine>
  }
  private let entries = Mutex<[PartitionID: Entry]>([:])
  private let loadingThreads: Int

  init(loadingThreads: Int) { self.loadingThreads = loadingThreads }

  subscript(_ partition: PartitionID) -> Coordinator<Machine>? { self.entries.withLock { $0[partition]?.coordinator } }

  /// In the order of the partitions.
  var all: [Coordinator<Machine>] {
    self.entries.withLock { entries in entries.ordered { $0.key < $1.key }.map { $0.value.coordinator } }
  }

  /// The topic has changed, or who leads its partitions. Nil: there is none.
  func follow(_ topic: HostedTopic?, _ trade: Coordinator<Machine>.Trade) {
    let partitions = topic?.hostedPartitions ?? []
    let (left, present) = self.entries.withLock { entries -> ([Coordinator<Machine>], [Coordinator<Machine>]) in
      let ids = Set(partitions.map { $0.topicPartition.partition })
      var left: [Coordinator<Machine>] = []
      for (id, entry) in entries.ordered(by: { $0.key < $1.key }) where !ids.contains(id) {
        left.append(entry.coordinator)
        entries[id] = nil
      }
      for partition in partitions {
        let id = partition.topicPartition.partition
        if let entry = entries[id] {
          if entry.partition === partition { continue }
          left.append(entry.coordinator)
        }
        let lane = WorkLane.loading(worker: Int(id.rawValue) % self.loadingThreads)
        entries[id] = Entry(partition: partition, coordinator: Coordinator(partition: partition, trade: trade, loadingLane: lane))
      }
      return (left, entries.ordered { $0.key < $1.key }.map { $0.value.coordinator })
    }
    for coordinator in left + present { coordinator.leaderChanged() }
  }

  /// Who leads may be another, or the broker stops: those who wait are told.
  func leadersChanged() { for coordinator in self.all { coordinator.leaderChanged() } }
}

/// The absolute value of Java's `String.hashCode`, by which Kafka finds the partition of a coordinator's topic.
func javaHash(_ text: String) -> Int32 {
  let hash = Int32(bitPattern: text.utf16.reduce(0 as UInt32) { $0 &* 31 &+ UInt32($1) })
  // The one number without an absolute value is 0 there.
  return hash == .min ? 0 : abs(hash)
}
