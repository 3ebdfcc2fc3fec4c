import Base
import Compression
import Environment
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// Reads the partitions that transactions write to, and passes over what was aborted, as Kafka's consumers do with `read_committed`.
final class SimCommittedReader: Sendable {
  private struct Line: Sendable {
    var position = Offset.zero
    /// A question that was put since `lookAgain` was answered with nothing more, and nothing open.
    var isAtEnd = false
    var mayEnd = false
    var lastStableOffset = Offset.zero
  }

  private let client: SimClient
  private let book: TransactionBook
  private let state: Mutex<(lines: [TopicPartition: Line], isStopped: Bool)>

  init(_ client: SimClient, _ book: TransactionBook) {
    (self.client, self.book) = (client, book)
    self.state = Mutex((Dictionary(uniqueKeysWithValues: book.partitions.map { ($0, Line()) }), false))
  }

  func start() {
    self.client.start {}
    for partition in self.book.partitions { self.turn(partition, after: self.client.random(0...300)) }
  }

  func stop() { self.state.withLock { $0.isStopped = true } }

  /// Nothing more is written from now on: what was at its end may have gone on since.
  func lookAgain() {
    self.state.withLock { state in
      for partition in self.book.partitions { (state.lines[partition]!.isAtEnd, state.lines[partition]!.mayEnd) = (false, false) }
    }
  }

  /// Whether all was read that there is, and every transaction is decided.
  var isAtEnd: Bool { self.state.withLock { $0.lines.values.allSatisfy(\.isAtEnd) } }

  /// What is not read to its end, and why.
  var summary: String {
    self.state.withLock { $0.lines }.sorted { $0.key < $1.key }.filter { !$0.value.isAtEnd }
      .map { "\($0) from \($1.position), decided up to \($1.lastStableOffset)" }.joined(separator: "; ")
  }

  private func turn(_ partition: TopicPartition, after milliseconds: Int64) {
    _ = self.client.environment.schedule(after: .milliseconds(milliseconds)) {
      let (position, isStopped) = self.state.withLock { state in
        state.lines[partition]!.mayEnd = true
        return (state.lines[partition]!.position, state.isStopped)
      }
      if !isStopped { self.fetch(partition, from: position) }
    }
  }

  private func fetch(_ partition: TopicPartition, from position: Offset) {
    guard let known = self.client.view[partition], let peer = self.client.peer(of: known.leader) else {
      self.client.askForMetadata()
      return self.turn(partition, after: 100)
    }
    let request = FetchRequest(
      maxWaitMs: 300, minBytes: 1, maxBytes: 1 << 20, isolationLevel: 1, sessionEpoch: -1,
      topics: [
        .init(
          topic: partition.topic,
          partitions: [.init(partition: partition.partition.rawValue, fetchOffset: position.rawValue, partitionMaxBytes: 2_000)])
      ])
    peer.call(request, notAbove: 12, timeout: .seconds(3)) { result in
      guard case .success(let response) = result, let answer = response.responses.first?.partitions.first, answer.errorCode == .none else {
        self.client.askForMetadata()
        return self.turn(partition, after: self.client.random(20...200))
      }
      self.take(partition, position, answer)
      self.turn(partition, after: self.client.random(0...20))
    }
  }

  private func take(_ partition: TopicPartition, _ start: Offset, _ answer: FetchResponse.PartitionData) {
    var (position, stable) = (start, Offset(answer.lastStableOffset))
    var ahead = (answer.abortedTransactions ?? []).sorted { $0.firstOffset < $1.firstOffset }[...]
    var aborted: Set<Int64> = []
    if case .bytes(let bytes)? = answer.records {
      var batches = BatchSequence(bytes)
      do {
        while let batch = try batches.next() {
          if batch.header.nextOffset <= position { continue }
          if batch.header.nextOffset > stable {
            self.client.board.violate(
              .transactions, "\(partition) returned records up to \(batch.header.nextOffset), beyond the last stable offset \(stable)")
          }
          while let next = ahead.first, next.firstOffset <= batch.header.lastOffset.rawValue {
            aborted.insert(next.producerId)
            ahead = ahead.dropFirst()
          }
          try self.take(partition, batch, from: position, &aborted)
          position = batch.header.nextOffset
        }
      } catch { self.client.board.violate(.content, "\(partition) at \(position): \(error)") }
    }
    if answer.abortedTransactions == nil { stable = .unknown }
    self.state.withLock { state in
      let isEnd = position.rawValue >= answer.highWatermark && stable.rawValue >= answer.highWatermark
      let mayEnd = state.lines[partition]!.mayEnd
      state.lines[partition] = Line(position: position, isAtEnd: isEnd && mayEnd, mayEnd: mayEnd, lastStableOffset: stable)
    }
  }

  private func take(_ partition: TopicPartition, _ batch: RecordBatchView, from position: Offset, _ aborted: inout Set<Int64>) throws {
    let producer = batch.header.producerID.rawValue
    var records = try batch.records(using: Decompressor())
    if batch.header.attributes.isControl {
      if let record = try records.next(), let marker = try EndTransactionMarker(record), !marker.isCommit { aborted.remove(producer) }
      return
    }
    if aborted.contains(producer) { return }
    while let record = try records.next() {
      if record.offset < position { continue }
      guard var value = record.value, let writer = value.readInteger(as: UInt32.self), let number = value.readInteger(as: UInt32.self),
        let place = value.readInteger(as: UInt32.self)
      else { return self.client.board.violate(.content, "\(partition) has a record at \(record.offset) that no producer sent") }
      self.book.read(.init(writer: writer, number: number), Int(place), of: partition, at: record.offset)
    }
  }
}
