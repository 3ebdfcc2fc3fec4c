import Environment
import Model
import Synchronization
import Wire

/// The produce requests of transactions that wait, by connection. Where the first of a transaction has to wait for the transaction's
/// coordinator, those behind it wait as well: their records have to keep their order.
final class TransactionalProduces: Sendable {
  struct Item: Sendable {
    var context: RequestContext
    var request: ProduceRequest
    var admission: TransactionAdmission = .none
  }
  /// What waits behind the request that is being served. A connection without one has no line.
  private let lines: PerLoop<[UInt64: [Item]]>

  init(loops: EventLoops) { self.lines = PerLoop(loops) { [:] } }

  /// Whether the request is the first of its connection, to be served until `next`. Else it waits.
  func enter(_ item: Item) -> Bool {
    let connectionID = item.context.client.connectionID
    return self.lines.part(of: connectionID).state.withLock { lines in
      if lines[connectionID] == nil {
        lines[connectionID] = []
        return true
      }
      lines[connectionID]!.append(item)
      return false
    }
  }

  func hasLine(_ connectionID: UInt64) -> Bool { self.lines.part(of: connectionID).state.withLock { $0[connectionID] != nil } }

  /// The one before has been served.
  func next(_ connectionID: UInt64) -> Item? {
    self.lines.part(of: connectionID).state.withLock { lines in
      guard lines[connectionID]?.isEmpty == false else {
        lines[connectionID] = nil
        return nil
      }
      return lines[connectionID]!.removeFirst()
    }
  }
}

/// What was found out of the partitions to which a transaction is new.
struct TransactionAdmission: Sendable {
  private var verdicts: [TopicPartition: Result<TransactionProof, ErrorCode.Refusal>] = [:]
  private let adds: Bool
  static let none = TransactionAdmission()

  init(adds: Bool = false) { self.adds = adds }

  subscript(_ partition: TopicPartition) -> Result<TransactionProof, ErrorCode.Refusal> {
    get { self.verdicts[partition] ?? .success(.unasked(adds: self.adds)) }
    set { self.verdicts[partition] = newValue }
  }
}
