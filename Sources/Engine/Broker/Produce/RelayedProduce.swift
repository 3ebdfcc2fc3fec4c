import Base
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Peers
import Records
import Replication
import Synchronization
import Wire

/// One produce request on its way to the leaders of its partitions, and back.
final class RelayedProduce: Sendable {
  struct Place: Sendable {
    var topic: TopicReference
    var partition: PartitionID
    var topicIndex: Int
    var partitionIndex: Int
  }
  private struct State: Sendable {
    var response: ProduceResponse
    /// To be sent once more: who leads did not know of it yet.
    var again: [Place] = []
  }

  private let node: NodeContext
  private let cache: MetadataCache
  private let appender: ProduceAppender
  private let peers: BrokerClient
  private let context: RequestContext
  private let request: ProduceRequest
  private let places: [Place]
  private let deadline: Instant
  private let finished: @Sendable () -> Void
  private let state: Mutex<State>

  init(
    node: NodeContext, cache: MetadataCache, appender: ProduceAppender, peers: BrokerClient,
    context: RequestContext, request: ProduceRequest, until deadline: Instant,
    _ finished: @escaping @Sendable () -> Void
  ) {
    (self.node, self.cache, self.appender, self.peers) = (node, cache, appender, peers)
    (self.context, self.request, self.deadline, self.finished) = (context, request, deadline, finished)
    var (places, response): ([Place], ProduceResponse) = ([], ProduceResponse())
    for (topicIndex, topic) in request.topicData.enumerated() {
      let reference: TopicReference = context.version >= 13 ? .id(topic.topicId) : .name(topic.name)
      var answered = ProduceResponse.TopicProduceResponse(name: topic.name, topicId: topic.topicId)
      for (partitionIndex, partition) in topic.partitionData.enumerated() {
        places.append(
          Place(
            topic: reference, partition: PartitionID(partition.index), topicIndex: topicIndex, partitionIndex: partitionIndex))
        answered.partitionResponses.append(.init(index: partition.index, errorCode: .notLeaderOrFollower, baseOffset: -1))
      }
      response.responses.append(answered)
    }
    self.places = places
    self.state = Mutex(State(response: response))
  }

  /// - Parameter leaders: of each partition, in the request's order.
  func send(to leaders: [NodeID]) { self.send(Array(zip(self.places, leaders))) }

  private func send(_ places: [(Place, NodeID)]) {
    BrokerClient.fanOut(
      Dictionary(grouping: places, by: \.1), send: { leader, group, reply in self.send(group.map(\.0), to: leader) { reply(()) } },
      done: { (_: [Void]) in self.goOn() })
  }

  private func send(_ places: [Place], to leader: NodeID, _ done: @escaping @Sendable () -> Void) {
    let image = self.cache.catalog.image
    guard let peer = self.peers.peer(to: leader, image) else { return done() }
    // What asks for no answer is still to be known to have arrived.
    var request = ProduceRequest(
      transactionalId: self.request.transactionalId, acks: self.request.acks == 0 ? 1 : self.request.acks,
      timeoutMs: self.request.timeoutMs)
    var sent: [Place] = []
    for place in places {
      let data = self.request.topicData[place.topicIndex].partitionData[place.partitionIndex]
      let topic =
        switch place.topic {
        case .id(let id): image.topic(id)
        case .name(let name): image.topic(name)
        }
      guard let topic else { continue }
      if request.topicData.last?.topicId != topic.id { request.topicData.append(.init(name: topic.name, topicId: topic.id)) }
      request.topicData[request.topicData.count - 1].partitionData.append(data)
      sent.append(place)
    }
    let patience = Duration.milliseconds(Int64(max(0, self.request.timeoutMs))) + .seconds(1)
    // By the version a leader knows whether the producer adds partitions to its transactions itself.
    let limit = ProduceRequest.addsPartitions(self.context.version) ? Int16.max : ProduceRequest.lastVersionWithoutAdding
    peer.call(request, notAbove: limit, timeout: patience) { [sent, request] result in
      self.conclude(sent, try? result.get().results(inOrderOf: request))
      done()
    }
  }

  /// - Parameter places: those that were sent.
  private func conclude(_ places: [Place], _ answers: [ProduceResponse.PartitionProduceResponse]?) {
    self.state.withLock { state in
      // Without an answer they may be written, and the client may be another broker that sends on: it is told as by a leader.
      for place in places { state.response.responses[place.topicIndex].partitionResponses[place.partitionIndex].logStartOffset = 0 }
      if let answers { self.note(answers, places, &state) }
    }
  }

  private func note(_ answers: [ProduceResponse.PartitionProduceResponse], _ places: [Place], _ state: inout State) {
    guard answers.count == places.count else { return }
    for (place, answer) in zip(places, answers) where answer.index == place.partition.rawValue {
      switch answer.errorCode {
      case .notLeaderOrFollower, .unknownTopicOrPartition, .unknownTopicId, .leaderNotAvailable:
        // What was written there may be committed yet. Sent again it would be there twice, unless its producer numbers it.
        if answer.logStartOffset < 0 || self.isNumbered(place) { state.again.append(place) }
      default: break
      }
      var own = answer
      own.currentLeader = .init()
      // The new leader denied this broker, not the client, which can retry there.
      if own.errorCode == .topicAuthorizationFailed || own.errorCode == .transactionalIdAuthorizationFailed {
        own.fail(.notLeaderOrFollower)
      }
      state.response.responses[place.topicIndex].partitionResponses[place.partitionIndex] = own
    }
  }

  private func isNumbered(_ place: Place) -> Bool {
    let data = self.request.topicData[place.topicIndex].partitionData[place.partitionIndex]
    guard case .bytes(let records)? = data.records else { return false }
    return records.withUnsafeReadableBytes { BatchHeader(reading: $0) }.map { $0.producerID.rawValue >= 0 } ?? false
  }

  private static var newLeaderPause: Duration { .milliseconds(2) }

  private func leader(of place: Place) -> NodeID? {
    self.cache.leaderHint(place.topic, place.partition).flatMap { $0.node == .none || $0.node == self.node.config.nodeID ? nil : $0.node }
  }

  private func goOn() {
    let again = self.state.withLock { state in
      defer { state.again = [] }
      return state.again
    }
    let leaders = again.map { self.leader(of: $0) }
    if again.isEmpty || leaders.contains(nil) || self.node.environment.now() >= self.deadline { return self.end() }
    _ = self.node.environment.schedule(after: Self.newLeaderPause) { self.send(Array(zip(again, leaders.compactMap { $0 }))) }
  }

  private func end() {
    var response = self.state.withLock { $0.response }
    for place in self.places {
      var answer = response.responses[place.topicIndex].partitionResponses[place.partitionIndex]
      self.appender.nameLeader(of: place.topic, place.partition, self.context, &answer, &response)
      response.responses[place.topicIndex].partitionResponses[place.partitionIndex] = answer
    }
    if self.request.acks == 0 { self.appender.endUnacknowledged(self.context, response) } else { self.context.respond(response) }
    self.finished()
  }
}
