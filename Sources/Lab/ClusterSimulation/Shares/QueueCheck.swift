import Base
import Model
import Shares

/// What the workers of a share group saw and did. Each method returns the invariant that is broken, if any.
///
/// - Every record ends accepted, or in the dead-letter topic because it was rejected or exhausted.
/// - No two members hold a record at once. A new leader epoch ends the locks of its partition, so the 3 s around it do not count there.
/// - No fetch that is sent after a confirmed accept or reject gets that record.
struct QueueCheck: Sendable {
  struct Place: Hashable, Sendable, CustomStringConvertible {
    var partition: Int32
    var offset: Int64
    var description: String { "offset \(self.offset) of partition \(self.partition)" }
  }

  /// The record was acquired between the two times.
  struct Delivery: Sendable {
    var place: Place
    var id: RecordID
    var member: String
    var node: NodeID
    var count: Int16
    var sentAt: Instant
    var receivedAt: Instant

    var summary: String { "delivery \(self.count) between \(self.sentAt) and \(self.receivedAt)" }
  }

  private struct History: Sendable {
    var deliveries: [Delivery] = []
    var holds: [(delivery: Delivery, until: Instant)] = []
    var sent: Set<Acknowledgement.Kind> = []
    var confirmedAt: Instant?
    var hasDeadLetter: Bool = false
  }

  static let lockDuration: Duration = .seconds(1)
  static let deliveryLimit: Int16 = 4

  private var records: [Place: History] = [:]
  private var changes: [Int: [(epoch: LeaderEpoch, time: Instant)]] = [:]
  private var lowestDeliveryLimit: Int16 = QueueCheck.deliveryLimit

  /// Both partitions have stored state, so `share.auto.offset.reset` must no longer matter.
  var hasStartOffsets: Bool {
    [0, 1].allSatisfy { index in self.records.contains { $0.key.partition == index && $0.value.confirmedAt != nil } }
  }

  /// An operator asks for a limit of at most `deliveryLimit`.
  mutating func noteDeliveryLimit(_ limit: Int16) { self.lowestDeliveryLimit = min(self.lowestDeliveryLimit, limit) }

  mutating func look(at epochs: [LeaderEpoch], now: Instant) {
    for (partition, epoch) in epochs.enumerated() where self.changes[partition]?.last?.epoch != epoch {
      self.changes[partition, default: []].append((epoch, now))
    }
  }

  mutating func delivered(_ delivery: Delivery) -> String? {
    self.records[delivery.place, default: History()].deliveries.append(delivery)
    guard (1...Self.deliveryLimit).contains(delivery.count) else { return "\(delivery.place) has the delivery count \(delivery.count)" }
    guard let confirmedAt = self.records[delivery.place]?.confirmedAt, confirmedAt < delivery.sentAt else { return nil }
    return "node \(delivery.node) delivered \(delivery.place) \(delivery.sentAt - confirmedAt) after its confirmed acknowledgement"
  }

  mutating func sending(_ kind: Acknowledgement.Kind, for delivery: Delivery) { self.records[delivery.place]?.sent.insert(kind) }

  /// The session that got the delivery was still open when its acknowledgement arrived.
  mutating func arrived(_ kind: Acknowledgement.Kind, for delivery: Delivery, sentAt: Instant, isConfirmed: Bool, now: Instant) {
    // Clocks drift.
    self.records[delivery.place]?.holds.append((delivery, min(sentAt, delivery.sentAt + Self.lockDuration * 0.8)))
    guard isConfirmed, kind == .accept || kind == .reject, self.records[delivery.place]?.confirmedAt == nil else { return }
    self.records[delivery.place]?.confirmedAt = now
  }

  mutating func deadLetter(_ place: Place, id: RecordID?, deliveryCount: Int64) -> String? {
    let history: History = self.records[place] ?? History()
    self.records[place, default: History()].hasDeadLetter = true
    if id == nil || history.deliveries.contains(where: { $0.id != id }) { return "the dead letter of \(place) has another value" }
    let isExhausted: Bool = (Int64(self.lowestDeliveryLimit)...Int64(Self.deliveryLimit)).contains(deliveryCount)
    return history.sent.contains(.reject) || isExhausted ? nil : "\(place) has a dead letter without a reason"
  }

  /// Once the group has no lag, and the dead letters are read.
  func audit(endOffsets: [Int64]) -> String? {
    for (partition, end) in endOffsets.enumerated() {
      for place in (0..<end).map({ Place(partition: Int32(partition), offset: $0) }) {
        guard let history = self.records[place], history.sent.contains(.accept) || history.hasDeadLetter else {
          return "\(place) was neither accepted nor written to the dead-letter topic"
        }
        for (held, until) in history.holds {
          let rival: Delivery? = history.deliveries.first {
            $0.receivedAt < until
              && ($0.sentAt > held.receivedAt || $0.receivedAt > held.sentAt && $0.count > held.count)
          }
          let changes: [Instant] = self.changes[partition, default: []].map { $0.time }
          guard let rival, !changes.contains(where: { held.sentAt - $0 < .seconds(3) && $0 - until < .seconds(3) }) else { continue }
          return "\(rival.member) got \(place) while \(held.member) held it: \(held.summary), then \(rival.summary)"
        }
      }
    }
    return nil
  }
}
