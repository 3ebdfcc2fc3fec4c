import Base
import Model
import Synchronization
import Wire

/// A fetch session that the client does not know of. librdkafka and aiokafka name every partition in every request, and get every one in
/// every response. This remembers the results of the idle ones, so that a request reads only the others.
///
/// A slot is active, and is read, until a response finds it idle. It becomes active again when its partition changes, or when the client
/// asks for something else. One request uses the session at a time, from `begin` until `complete`.
public final class ImplicitSession: Sendable {
  private struct Key: Hashable {
    let topic: Int32
    let partition: Int32
  }

  private struct Position: Equatable {
    var fetchOffset: Int64 = 0
    var currentLeaderEpoch: Int32 = 0
    var lastFetchedEpoch: Int32 = 0
    var maxByteCount: Int32 = 0
  }

  /// Holds no reference, because every request visits all.
  private struct Slot {
    let key: Key
    var position: Position = Position()
    var idle: (highWatermark: Offset, lastStableOffset: Offset, logStartOffset: Offset)?
    /// The last request that named it, and its place there.
    var round: Int = 0
    var place: Int = 0
    /// The slot that followed it then. librdkafka begins each request elsewhere in the same cycle.
    var next: Int = 0
  }

  private struct State {
    var topics: [TopicReference] = []
    var topicNumbers: [TopicReference: Int32] = [:]
    var slots: [Slot] = []
    var slotNumbers: [Key: Int] = [:]
    var round: Int = 0
    var order: [Int] = []
    var active: [Int] = []

    mutating func number(of topic: TopicReference) -> Int32 {
      if let number = self.topicNumbers[topic] { return number }
      self.topicNumbers[topic] = Int32(self.topics.count)
      self.topics.append(topic)
      return Int32(self.topics.count - 1)
    }

    mutating func slot(of key: Key) -> Int {
      let previous: Int? = self.order.last
      if let previous, self.slots[self.slots[previous].next].key == key { return self.slots[previous].next }
      let slot: Int = self.slotNumbers[key] ?? self.slots.count
      if slot == self.slots.count {
        self.slots.append(Slot(key: key))
        self.slotNumbers[key] = slot
      }
      if let previous { self.slots[previous].next = slot }
      return slot
    }

    mutating func activate(_ slot: Int) {
      if self.slots[slot].idle.take() != nil, self.slots[slot].round == self.round { self.active.append(slot) }
    }

    func interest(in number: Int) -> FetchInterest {
      let (key, position): (Key, Position) = (self.slots[number].key, self.slots[number].position)
      var interest: FetchInterest = FetchInterest(
        topic: self.topics[Int(key.topic)], partition: PartitionID(key.partition), fetchOffset: Offset(position.fetchOffset),
        currentLeaderEpoch: LeaderEpoch(max(-1, position.currentLeaderEpoch)),
        lastFetchedEpoch: LeaderEpoch(max(-1, position.lastFetchedEpoch)), maxByteCount: max(0, Int(position.maxByteCount)))
      interest.slot = number
      return interest
    }
  }

  let watch: FetchWatch = FetchWatch(isSession: true)
  /// Slots are never freed, so a consumer that moves on to other partitions gets a new session.
  let slotCountMax: Int
  private let consumer: FetchingConsumer
  private let access: RequestAccess?
  private let inUse: Atomic<Bool> = Atomic(false)
  private let state: Mutex<State> = Mutex(State())

  init(slotCountMax: Int, consumer: FetchingConsumer, access: RequestAccess?) {
    (self.slotCountMax, self.consumer, self.access) = (slotCountMax, consumer, access)
  }

  var isInUse: Bool { self.inUse.load(ordering: .acquiring) }

  /// After false, the session is of no more use.
  func begin(_ request: FetchRequest, usesTopicIDs: Bool, consumer: FetchingConsumer, access: RequestAccess?) -> Bool {
    guard consumer == self.consumer, RequestAccess.decideAlike(access, self.access) else { return false }
    self.inUse.store(true, ordering: .releasing)
    return self.state.withLock { state in
      state.round += 1
      state.order.removeAll(keepingCapacity: true)
      state.active.removeAll(keepingCapacity: true)
      for topic in request.topics where !topic.partitions.isEmpty {
        guard topic.topic.utf8.count <= TopicName.byteCountMax else { return false }
        let number: Int32 = state.number(of: usesTopicIDs ? .id(topic.topicId) : .name(topic.topic))
        for asked in topic.partitions {
          let slot: Int = state.slot(of: Key(topic: number, partition: asked.partition))
          guard slot < self.slotCountMax, state.slots[slot].round != state.round else { return false }
          let position: Position = Position(
            fetchOffset: asked.fetchOffset, currentLeaderEpoch: asked.currentLeaderEpoch, lastFetchedEpoch: asked.lastFetchedEpoch,
            maxByteCount: asked.partitionMaxBytes)
          if position != state.slots[slot].position || state.slots[slot].idle == nil {
            state.slots[slot].position = position
            state.slots[slot].idle = nil
            state.active.append(slot)
          }
          state.slots[slot].round = state.round
          state.slots[slot].place = state.order.count
          state.order.append(slot)
        }
      }
      return true
    }
  }

  /// What the request has to read now, in its order.
  func interests(includesIdle: Bool = false) -> [FetchInterest] {
    self.state.withLock { state in
      self.watch.takeChanges { state.activate($0) }
      if includesIdle { for slot in state.order { state.activate(slot) } }
      return state.active.map { state.slots[$0].place }.ordered().map { state.interest(in: state.order[$0]) }
    }
  }

  /// Nil if the request does not name it.
  func interest(in slot: Int) -> FetchInterest? { self.state.withLock { $0.slots[slot].round == $0.round ? $0.interest(in: slot) : nil } }

  /// Adds the idle partitions to a response that has those of the last `interests`. Returns their count.
  func complete(_ response: inout FetchResponse, _ reads: [FetchRead]) -> Int {
    defer { self.inUse.store(false, ordering: .releasing) }
    let results: [FetchResponse.PartitionData] = exchange(&response.responses, with: []).flatMap { $0.partitions }
    return self.state.withLock { state in
      var (rest, next): (ArraySlice<Int>, Int) = (state.order[...], 0)
      while let topic = rest.first.map({ state.slots[$0].key.topic }) {
        let run: ArraySlice<Int> = rest.prefix { state.slots[$0].key.topic == topic }
        rest = rest[run.endIndex...]
        var entry: FetchResponse.FetchableTopicResponse = .init()
        switch state.topics[Int(topic)] {
        case .name(let name): entry.topic = name
        case .id(let id): entry.topicId = id
        }
        entry.partitions = run.map { slot in
          if let data = self.idleResult(state.slots[slot]) { return data }
          defer { next += 1 }
          if reads[next].isIdle {
            state.slots[slot].idle = (reads[next].highWatermark, reads[next].lastStableOffset, reads[next].logStartOffset)
          }
          return results[next]
        }
        response.responses.append(entry)
      }
      return state.order.count - next
    }
  }

  @inline(__always)
  private func idleResult(_ slot: Slot) -> FetchResponse.PartitionData? {
    guard let idle = slot.idle else { return nil }
    return FetchResponse.PartitionData(
      partitionIndex: slot.key.partition, highWatermark: idle.highWatermark.rawValue, lastStableOffset: idle.lastStableOffset.rawValue,
      logStartOffset: idle.logStartOffset.rawValue, abortedTransactions: self.consumer.isReadCommitted ? [] : nil,
      records: .external(byteCount: 0))
  }
}
