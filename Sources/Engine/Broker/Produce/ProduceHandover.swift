import Base
import Environment
import Model
import Synchronization
import Wire

/// Produce requests that come while this broker hands its leaderships over, so that none of them fails: they wait for the new leader to be
/// known, go on to it, and their answers come back by the way they came.
///
/// What one connection writes to a partition goes one after the other, as the sequence numbers of an idempotent producer ask for. Requests
/// for different partitions do not wait for each other: librdkafka writes to one with each. What is decided and sent is in
/// `ProduceRelay`; this keeps the lines.
final class ProduceHandover: Sendable {
  /// A request of a client.
  struct Item: Sendable {
    var context: RequestContext
    var request: ProduceRequest
    /// After that it is served here, whatever comes of it.
    var deadline: Instant
    var isTimed = false
    let places: Set<Place>

    init(_ context: RequestContext, _ request: ProduceRequest, deadline: Instant) {
      (self.context, self.request, self.deadline) = (context, request, deadline)
      self.places = Set(
        request.topicData.flatMap { topic in
          topic.partitionData.map { Place(topic: context.version >= 13 ? .id(topic.topicId) : .name(topic.name), partition: $0.index) }
        })
    }
  }
  /// A partition as the client names it.
  struct Place: Hashable, Sendable {
    var topic: TopicReference
    var partition: Int32
  }
  private struct Line: Sendable {
    var items: [Item] = []
    /// The partitions of what is looked at or on its way.
    var busy: Set<Place> = []
  }
  private struct State: Sendable {
    var lines: [UInt64: Line] = [:]
    /// Counts the changes of the metadata, so that one that comes while a request is looked at is not missed.
    var changeCount = 0
    var lastSent: Instant?
  }
  private enum Phase: Int, AtomicRepresentable {
    /// Nothing is handed over.
    case none
    /// What comes goes to the new leaders.
    case relaying
    /// What comes is answered here, with the new leaders' names.
    case over
  }

  private let phase = Atomic(Phase.none)
  private let state = Mutex(State())

  /// Whether produce requests take this way. Read for each of them.
  var isActive: Bool { self.phase.load(ordering: .relaxed) != .none }
  var isOver: Bool { self.phase.load(ordering: .acquiring) == .over }
  func begin() { self.phase.store(.relaying, ordering: .releasing) }
  func end() { self.phase.store(.over, ordering: .releasing) }

  func append(_ item: Item) {
    self.state.withLock { $0.lines[item.context.client.connectionID, default: Line()].items.append(item) }
  }

  /// The line's first request, which nobody else gets until `finished` or `putBack`; nil if there is none, or one for the same partition
  /// is on its way.
  func next(_ connectionID: UInt64) -> (item: Item, changeCount: Int)? {
    self.state.withLock { state in
      guard var line = state.lines[connectionID], let item = line.items.first, line.busy.isDisjoint(with: item.places) else { return nil }
      line.items.removeFirst()
      line.busy.formUnion(item.places)
      state.lines[connectionID] = line
      return (item, state.changeCount)
    }
  }

  func finished(_ item: Item) {
    self.state.withLock { state in
      let connectionID = item.context.client.connectionID
      state.lines[connectionID]?.busy.subtract(item.places)
      if let line = state.lines[connectionID], line.items.isEmpty, line.busy.isEmpty { state.lines[connectionID] = nil }
    }
  }

  /// - Returns: whether the metadata have changed since the request was taken: it is to be looked at again.
  func putBack(_ item: Item, changeCount: Int) -> Bool {
    self.state.withLock { state in
      let connectionID = item.context.client.connectionID
      state.lines[connectionID, default: Line()].items.insert(item, at: 0)
      state.lines[connectionID]?.busy.subtract(item.places)
      return state.changeCount != changeCount
    }
  }

  /// The lines, after a change of the metadata.
  func changed() -> [UInt64] {
    self.state.withLock { state in
      state.changeCount += 1
      return state.lines.keys.ordered()
    }
  }

  func noteSent(_ now: Instant) { self.state.withLock { $0.lastSent = now } }

  /// Whether no request is here, and none was sent on for `time`.
  func isQuiet(for time: Duration, _ now: Instant) -> Bool {
    self.state.withLock { state in state.lines.isEmpty && state.lastSent.map { $0 + time <= now } ?? true }
  }
}
