import Base
import Metadata
import Model

/// One broker's share of one mirror: groups the partitions that it leads into requests to the source, within the throttle and the memory
/// limit. `PartitionCopier` decides for each partition.
public struct MirrorMachine: Sendable {
  public enum Input: Sendable {
    case assigned([CopyAssignment], bytesPerSecond: Int?, interval: Duration)
    case metadata(Result<SourceCluster, MirrorFault>)
    case opened([(TopicIDPartition, Result<LocalCopy, MirrorFault>)])
    /// One result for each query.
    case responded(SourceRequest, [SourceResult])
    case requestFailed(SourceRequest, MirrorFault)
    case disconnected(FetcherID, MirrorFault)
    case committed(TopicIDPartition, attempt: UInt64, byteCount: Int, Result<Offset, MirrorFault>)
    case timerFired
  }

  private struct Fetcher: Sendable {
    let id: FetcherID
    /// Those that got records last come last, because the source fills a response in order.
    var members: [TopicIDPartition] = []
    var size: FetchSize = FetchSize()
    var isBusy: Bool = false
  }

  private typealias Step = PartitionCopier.Step

  /// A TCP window limits each connection over a long distance.
  private static var connectionCount: Int { 4 }
  /// Of all fetches in flight. Each connection gets its minimum in any case.
  private static var byteCountMax: Int { 64 << 20 }

  public private(set) var nextDeadline: Instant = .distantFuture
  public private(set) var copiedByteCount: UInt64 = 0
  private var keys: [TopicIDPartition] = []
  private var copiers: [TopicIDPartition: PartitionCopier] = [:]
  private var fetchers: [Fetcher] = []
  private var source: Result<SourceCluster, MirrorFault>?
  private var bytesPerSecond: Int?
  private var throttledUntil: Instant = .origin
  private var interval: Duration = .seconds(5)
  private var lastAttempt: UInt64 = 0
  private let mutant: MirrorMutant?

  public init(mutant: MirrorMutant? = nil) { self.mutant = mutant }

  public var partitions: [PartitionCopier] { self.keys.compactMap { self.copiers[$0] } }

  public mutating func handle(_ input: Input, now: Instant, time: Timestamp) -> [MirrorEffect] {
    var step: Step = Step(now: now, time: time, interval: self.interval, mutant: self.mutant, lastAttempt: self.lastAttempt)
    switch input {
    case .assigned(let assignments, let bytesPerSecond, let interval):
      if bytesPerSecond != self.bytesPerSecond { self.throttledUntil = .origin }
      (self.bytesPerSecond, self.interval) = (bytesPerSecond, interval)
      self.assign(assignments, &step)
    case .metadata(let result):
      self.source = result
      self.locate(self.keys, &step)
    case .opened(let results): for (key, result) in results { self.update(key) { $0.opened(result, &step) } }
    case .responded(let request, let results): self.conclude(request, results, &step)
    case .requestFailed(let request, let fault):
      if let index = self.index(of: request.fetcher) { (self.fetchers[index].size, self.fetchers[index].isBusy) = (FetchSize(), false) }
      self.deliver(request, request.queries.map { _ in .failed(fault) }, &step)
    case .disconnected(let id, let fault):
      for key in self.index(of: id).map({ self.fetchers[$0].members }) ?? [] { self.update(key) { $0.disconnected(fault, &step) } }
      step.effects.append(.refreshMetadata)
    case .committed(let key, let attempt, let byteCount, let result):
      if case .success = result { self.copiedByteCount += UInt64(byteCount) }
      self.update(key) { if $0.attempt == attempt { $0.committed(result, byteCount: byteCount, &step) } }
    case .timerFired:
      self.nextDeadline = .distantFuture
      for key in self.keys { self.update(key) { $0.openIfDue(&step) } }
    }
    self.lastAttempt = step.lastAttempt
    // Requests go first, so that the next records travel while these are appended.
    return self.fetchers.indices.compactMap { self.nextRequest(of: $0, now: now) }.map { .send($0) } + step.effects
  }

  private func index(of id: FetcherID) -> Int? { self.fetchers.firstIndex { $0.id == id } }

  private mutating func update(_ key: TopicIDPartition, _ body: (inout PartitionCopier) -> Void) {
    guard let index = self.copiers.index(forKey: key) else { return }
    body(&self.copiers.values[index])
    self.nextDeadline = min(self.nextDeadline, self.copiers.values[index].retryAt)
  }

  // MARK: - Partitions and connections

  private mutating func assign(_ assignments: [CopyAssignment], _ step: inout Step) {
    let old: [TopicIDPartition: PartitionCopier] = self.copiers
    (self.keys, self.copiers) = (assignments.map { $0.key }, [:])
    for assignment in assignments {
      self.copiers[assignment.key] = old[assignment.key] ?? PartitionCopier(assignment)
      self.update(assignment.key) { $0.assign(assignment, &step) }
    }
    // Metadata from before a topic was created would report it as missing.
    let added: [CopyAssignment] = assignments.filter { old[$0.key] == nil }
    self.locate(added.filter { (try? self.source?.get().leader(of: $0.name, topicID: $0.sourceTopicID)) != nil }.map { $0.key }, &step)
    if !added.isEmpty { step.effects.append(.refreshMetadata) }
  }

  private mutating func locate(_ keys: [TopicIDPartition], _ step: inout Step) {
    guard let source = self.source else { return }
    var awaitsLeader: Bool = false
    for key in keys {
      self.update(key) { copier in
        // One broker that does not respond says nothing about the others.
        if case .failure(let fault) = source, fault.kind != .wrongCluster, copier.leader != nil { return }
        let (name, id): (TopicPartition, KafkaUUID) = (copier.assignment.name, copier.assignment.sourceTopicID)
        copier.locate(Result { () throws(MirrorFault) in try source.get().leader(of: name, topicID: id) }, &step)
        if copier.fetcher?.node != copier.leader?.node { copier.fetcher = nil }
        if copier.leader == nil, copier.fault?.kind == .sourceUnavailable { awaitsLeader = true }
      }
    }
    if awaitsLeader { step.effects.append(.refreshMetadata) }
    for index in self.fetchers.indices {
      self.fetchers[index].members = self.fetchers[index].members.filter { self.copiers[$0]?.fetcher == self.fetchers[index].id }
    }
    self.fetchers.removeAll { $0.members.isEmpty && !$0.isBusy }
    for key in keys where self.copiers[key]?.fetcher == nil {
      if let node = self.copiers[key]?.leader?.node { self.join(key, node) }
    }
  }

  private mutating func join(_ key: TopicIDPartition, _ node: NodeID) {
    func load(_ id: FetcherID) -> Int { self.index(of: id).map { self.fetchers[$0].members.count } ?? 0 }
    guard let id = (0..<Self.connectionCount).map({ FetcherID(node: node, index: $0) }).min(by: { load($0) < load($1) }) else { return }
    if let index = self.index(of: id) {
      self.fetchers[index].members.append(key)
    } else {
      self.fetchers.append(.init(id: id, members: [key]))
    }
    self.copiers[key]?.fetcher = id
  }

  // MARK: - Requests

  private mutating func nextRequest(of index: Int, now: Instant) -> SourceRequest? {
    if self.fetchers[index].isBusy { return nil }
    var request: SourceRequest = SourceRequest(
      fetcher: self.fetchers[index].id, queries: [], byteCountMax: self.fetchers[index].size.byteCount, waitMax: .milliseconds(500),
      sentAt: now)
    for key in self.fetchers[index].members {
      guard let copier = self.copiers[key] else { continue }
      guard let query = copier.query else {
        request.waitMax = min(request.waitMax, max(copier.retryAt - now, .milliseconds(10)))
        continue
      }
      if query.kind == .copy, now < self.throttledUntil {
        self.nextDeadline = min(self.nextDeadline, self.throttledUntil)
      } else if query.kind == .copy, copier.uncommittedByteCount > max(request.byteCountMax * 2, 16 << 20) {
        // Followers that never reach the log end would leave the ISR.
        request.waitMax = .milliseconds(10)
      } else {
        request.queries.append(query)
      }
    }
    if request.queries.isEmpty { return nil }
    if request.queries.contains(where: { $0.kind == .range }) { request.queries.removeAll { $0.kind != .range } }
    if let rate = self.bytesPerSecond { request.byteCountMax = max(1, min(request.byteCountMax, rate / 2 / self.fetchers.count)) }
    self.fetchers[index].isBusy = true
    return request
  }

  private mutating func conclude(_ request: SourceRequest, _ results: [SourceResult], _ step: inout Step) {
    var (served, byteCount): (Set<TopicIDPartition>, Int) = ([], 0)
    for (query, result) in zip(request.queries, results) {
      if case .compared = result { served.insert(query.assignment.key) }
      guard case .fetched(let batches?, _, _) = result else { continue }
      served.insert(query.assignment.key)
      byteCount += batches.byteCount
    }
    if let rate = self.bytesPerSecond, byteCount > 0 {
      self.throttledUntil = max(self.throttledUntil, request.sentAt) + .microseconds(byteCount * 1_000_000 / rate)
    }
    if let index = self.index(of: request.fetcher) {
      let members: [TopicIDPartition] = self.fetchers[index].members
      let spare: Int = self.fetchers.reduce(Self.byteCountMax) { $0 - $1.size.byteCount }
      self.fetchers[index].size.noteResponse(received: byteCount, after: step.now - request.sentAt, spare: spare)
      self.fetchers[index].members = members.filter { !served.contains($0) } + members.filter { served.contains($0) }
      self.fetchers[index].isBusy = false
    }
    self.deliver(request, results, &step)
  }

  private mutating func deliver(_ request: SourceRequest, _ results: [SourceResult], _ step: inout Step) {
    var needsMetadata: Bool = false
    for (query, result) in zip(request.queries, results) {
      if case .failed(let fault) = result, fault.kind == .sourceUnavailable, query.assignment.state == .copying { needsMetadata = true }
      self.update(query.assignment.key) { if $0.attempt == query.attempt { $0.handle(result, of: query, sentAt: request.sentAt, &step) } }
    }
    if needsMetadata { step.effects.append(.refreshMetadata) }
  }
}
