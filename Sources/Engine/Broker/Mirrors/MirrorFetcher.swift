import Base
import Environment
import Metadata
import Mirroring
import Mirrors
import Model
import NIOCore
import Peers
import Synchronization
import Wire

/// Runs one `MirrorMachine`, on its source's lane.
final class MirrorFetcher: Sendable {
  private struct State: Sendable {
    var machine: MirrorMachine
    var timerDeadline: Instant = .distantFuture
    var isRefreshing: Bool = false
    /// Doubles while requests for metadata follow each other.
    var refreshDelay: Duration = .zero
    var refreshedAt: Instant = .origin
  }

  private let name: String
  private let source: MirrorSource
  private let context: MirrorContext
  private let state: Mutex<State>
  private let chunk: Mutex<ByteBuffer> = Mutex(ByteBuffer())

  init(name: String, source: MirrorSource, context: MirrorContext) {
    (self.name, self.source, self.context) = (name, source, context)
    self.state = Mutex(State(machine: MirrorMachine(mutant: source.mutant)))
    source.onDisconnect { self.handle(.disconnected($0, $1)) }
  }

  /// From any thread.
  var machine: MirrorMachine { self.state.withLock { $0.machine } }
  private var environment: any Environment { self.context.node.environment }

  func handle(_ input: MirrorMachine.Input, fetched: [TopicIDPartition: FetchResponse.PartitionData] = [:]) {
    if self.source.isClosed { return }
    let (now, time): (Instant, Timestamp) = (self.environment.now(), self.environment.wallClock())
    var opened: [(TopicIDPartition, Result<LocalCopy, MirrorFault>)] = []
    var reports: [(CopyAssignment, MirroredPartition, MirrorOperation)] = []
    for effect in self.state.withLock({ $0.machine.handle(input, now: now, time: time) }) {
      switch effect {
      case .send(let request): if request.queries[0].kind == .range { self.listOffsets(request) } else { self.fetch(request) }
      case .refreshMetadata: self.refresh(now: now)
      case .open(let assignment):
        opened.append(
          (
            assignment.key,
            Result { () throws(MirrorFault) in try self.log(assignment).open(divergingAt: assignment.stored.divergingOffset) }
          ))
      case .append(let assignment, let attempt, let offsets, let byteCount):
        self.append(fetched[assignment.key], to: assignment, offsets) { result in
          self.source.run { self.handle(.committed(assignment.key, attempt: attempt, byteCount: byteCount, result)) }
        }
      case .advanceLogStart(let assignment, let offset): try? self.log(assignment).advanceLogStart(to: offset)
      case .abortTransactions(let assignment): try? self.log(assignment).abortTransactions()
      case .dropMarkers(let assignment):
        let partition: AlterMirrorRequest.Partition = .init(assignment.key.partition, assignment.leaderEpoch, assignment.stored)
        let topic: AlterMirrorRequest.Topic = .init(topicId: assignment.key.topicID, partitions: [partition], isPrepared: true)
        self.context.askController(.init(.dropMarkers, self.name, topics: [topic])) { _ in }
      case .report(let assignment, let state):
        reports.append((assignment, state, assignment.state == .copying ? .reportCopying : .reportPromoting))
      case .reportCaughtUp(let assignment): reports.append((assignment, MirroredPartition(), .reportCaughtUp))
      case .stopped(let partition, let fault): self.context.node.events.record(.mirror(self.name, partition, problem: fault?.description))
      }
    }
    if !reports.isEmpty { self.report(reports) }
    if opened.isEmpty { self.armTimer(now: now) } else { self.handle(.opened(opened)) }
  }

  private func armTimer(now: Instant) {
    let earlier: Instant? = self.state.withLock { state in
      // Each timer visits all partitions, so close deadlines share one.
      let deadline: Instant = max(state.machine.nextDeadline, now + .milliseconds(2))
      guard deadline < state.timerDeadline else { return nil }
      state.timerDeadline = deadline
      return deadline
    }
    guard let deadline = earlier else { return }
    self.source.run(after: deadline - now) {
      guard self.state.withLock({ $0.timerDeadline == deadline }) else { return }
      self.state.withLock { $0.timerDeadline = .distantFuture }
      self.handle(.timerFired)
    }
  }

  // MARK: - This cluster

  private func log(_ assignment: CopyAssignment) throws(MirrorFault) -> MirrorLogWriter {
    guard let partition = self.context.partition(assignment.key) else { throw MirrorFault(.localUnavailable, "the log here is not open") }
    return MirrorLogWriter(partition, epoch: assignment.leaderEpoch)
  }

  private func append(
    _ data: FetchResponse.PartitionData?, to assignment: CopyAssignment, _ offsets: Range<Offset>,
    _ done: @escaping MirrorSource.Reply<Offset>
  ) {
    do throws(MirrorFault) {
      let log: MirrorLogWriter = try self.log(assignment)
      var batches: BatchTranslator = .init(
        SourceMessages.records(data), offsets: offsets, epoch: assignment.leaderEpoch, mask: self.source.mask)
      var end: Partition.WrittenEnd?
      try self.chunk.withLock { chunk throws(MirrorFault) in
        while let start = try batches.next(into: &chunk) {
          end = try log.append(chunk, at: start, sourceEnd: Offset(data?.highWatermark ?? 0))
        }
      }
      if let end { log.awaitCommit(end, done) }
    } catch { done(.failure(error)) }
  }

  private func report(_ reports: [(CopyAssignment, MirroredPartition, MirrorOperation)]) {
    for operation in [MirrorOperation.reportCopying, .reportPromoting, .reportCaughtUp] {
      var topics: [AlterMirrorRequest.Topic] = []
      for (assignment, found, kind) in reports.ordered(by: { $0.0.key < $1.0.key }) where kind == operation {
        if topics.last?.topicId != assignment.key.topicID { topics.append(.init(topicId: assignment.key.topicID)) }
        topics[topics.count - 1].partitions.append(.init(assignment.key.partition, assignment.leaderEpoch, found))
      }
      for first in stride(from: 0, to: topics.count, by: 100) {
        self.context.askController(AlterMirrorRequest(operation, self.name, topics: Array(topics[first...].prefix(100)))) { _ in }
      }
    }
  }

  // MARK: - The source

  private func refresh(now: Instant) {
    let delay: Duration? = self.state.withLock { state in
      if state.isRefreshing { return nil }
      let longer: Duration = ExponentialBackoff.doubled(state.refreshDelay + .milliseconds(10), upTo: .seconds(1))
      state.refreshDelay = now - state.refreshedAt > .seconds(2) ? .zero : longer
      state.isRefreshing = true
      return state.refreshDelay
    }
    guard let delay else { return }
    self.source.run(after: delay) {
      self.source.describe { result in
        self.state.withLock { ($0.isRefreshing, $0.refreshedAt) = (false, self.environment.now()) }
        self.handle(.metadata(result.map { $0.cluster }))
      }
    }
  }

  private func listOffsets(_ asked: SourceRequest) {
    let both: ResponseCollector<Result<ListOffsetsResponse, MirrorFault>> = ResponseCollector(count: 2) { results in
      do throws(MirrorFault) {
        self.handle(.responded(asked, try SourceMessages.ranges(asked.queries, earliest: results[0].get(), latest: results[1].get())))
      } catch { self.handle(.requestFailed(asked, error)) }
    }
    for index in 0...1 {
      let request: ListOffsetsRequest = SourceMessages.listOffsets(asked.queries, isLatest: index == 1)
      self.source.call(request, to: asked.fetcher.node, connection: asked.fetcher.index) { both.note($0, at: index) }
    }
  }

  private func fetch(_ asked: SourceRequest) {
    // The source reads no request while it throttles a connection.
    let timeout: Duration = .seconds(30) + (self.source.throttleDelay ?? .zero)
    self.source.fetch(SourceMessages.fetch(asked), from: asked.fetcher.node, connection: asked.fetcher.index, timeout: timeout) { result in
      let response: FetchResponse
      do throws(MirrorFault) { response = try result.get() } catch { return self.handle(.requestFailed(asked, error)) }
      var fetched: [TopicIDPartition: FetchResponse.PartitionData] = [:]
      let results: [SourceResult] = zip(asked.queries, SourceMessages.partitions(asked.queries, response)).map { query, data in
        let result: SourceResult = SourceMessages.result(data, at: query.offset)
        guard case .fetched(let batches, _, _) = result else { return result }
        if batches != nil { fetched[query.assignment.key] = data }
        return query.kind == .copy ? result : batches == nil ? .nothing : self.compare(SourceMessages.records(data), query)
      }
      self.handle(.responded(asked, results), fetched: fetched)
    }
  }

  private func compare(_ records: ByteBuffer, _ query: SourceQuery) -> SourceResult {
    var comparison: LogComparison = self.source.comparison
    do { return try comparison.first(self.log(query.assignment).read(from: query.offset), records, at: query.offset) } catch {
      return .failed(error)
    }
  }
}
