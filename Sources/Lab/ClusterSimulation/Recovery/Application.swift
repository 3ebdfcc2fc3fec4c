import Base
import Model
import NIOCore
import Records
import Synchronization
import VirtualWorld

/// What the running clients of `RecoveryDrill` share: a bootstrap name that moves between clusters, and the ledger.
final class Application: Sendable {
  struct State: Sendable {
    var cluster: SimCluster
    /// Rises when the name moves, or its cluster is lost. Responses from before do not arrive.
    var era: Int = 0
    var isPaused: Bool = true
    /// Requests take effect, and the clients do not learn of it.
    var losesResponses: Bool = false
    var busyCount: Int = 0
    var partitions: [TopicPartition] = [Application.orders, Application.jobs, Application.table]
  }

  /// Tiered, with transactions and a consumer group.
  static let orders: TopicPartition = TopicPartition("orders", PartitionID(0))
  /// Tiered, with a share group.
  static let jobs: TopicPartition = TopicPartition("jobs", PartitionID(0))
  static let table: TopicPartition = TopicPartition("table", PartitionID(0))
  static let schemas: TopicPartition = TopicPartition(TopicName.schemas, PartitionID(0))

  let board: Board
  let state: Mutex<State>
  let ledger: Mutex<ApplicationLedger> = Mutex(ApplicationLedger())

  init(on cluster: SimCluster, board: Board) {
    self.board = board
    self.state = Mutex(State(cluster: cluster))
  }

  var world: World { self.board.world }
  var era: Int { self.state.withLock { $0.era } }
  var cluster: SimCluster { self.state.withLock { $0.cluster } }
  /// Those that its producers write to.
  var partitions: [TopicPartition] { self.state.withLock { $0.partitions } }

  func after(_ milliseconds: ClosedRange<Int64>, _ body: @escaping @Sendable () -> Void) {
    self.world.after(.milliseconds(self.world.draw(milliseconds)), body)
  }

  /// Runs `turn` again and again, except during a pause. It begins at multiples of `interval`, so that clients compete.
  func every(milliseconds interval: Int64, _ turn: @escaping @Sendable (_ done: @escaping @Sendable () -> Void) -> Void) {
    self.world.after(.milliseconds(interval - (self.world.now - .origin).wholeMilliseconds % interval)) {
      if self.state.withLock({ $0.isPaused }) { return self.every(milliseconds: interval, turn) }
      self.state.withLock { $0.busyCount += 1 }
      turn {
        self.state.withLock { $0.busyCount -= 1 }
        self.every(milliseconds: interval, turn)
      }
    }
  }

  static func value(_ number: Int) -> [UInt8] { Array("\(number)".utf8) + repeatElement(UInt8(ascii: "."), count: 400) }

  static func number(of record: RecordView) -> Int {
    record.value.flatMap { Int(String(decoding: $0.readableBytesView.prefix { $0 != UInt8(ascii: ".") }, as: UTF8.self)) } ?? -1
  }
}
