import Base
import Model
import Replication

/// Times every 16th `acks=all` batch of one partition through its stages, one batch at a time.
struct CommitSampler: Sendable {
  private struct Sample: Sendable {
    let endOffset: Offset
    let startedAt: Instant
    let appendedAt: Instant
    var syncStartedAt: Instant?
    var isSynced = false
    /// When the batch was read for each follower that has not reported it yet.
    var reads: [NodeID: Instant] = [:]
  }

  private static var interval: UInt { 16 }
  private let latencies: CommitLatencies
  private var batchCount: UInt = 0
  private var sample: Sample?

  init(_ latencies: CommitLatencies) { self.latencies = latencies }

  var isSampling: Bool { self.sample != nil }

  mutating func appended(endOffset: Offset, startedAt: Instant, now: @autoclosure () -> Instant) {
    defer { self.batchCount &+= 1 }
    guard self.batchCount % Self.interval == 0, self.sample == nil else { return }
    let now = now()
    self.sample = Sample(endOffset: endOffset, startedAt: startedAt, appendedAt: now)
    self.latencies.record(.append, now - startedAt)
  }

  /// Records were read for a follower. The first read that contains the batch counts.
  mutating func read(for follower: NodeID, from offset: Offset, to next: Offset, now: @autoclosure () -> Instant) {
    guard let end = self.sample?.endOffset, offset < end, end <= next, self.sample?.reads[follower] == nil else { return }
    self.sample?.reads[follower] = now()
  }

  /// Call it after the leader has handled `input`. `highWatermark` is nil if the leader has resigned.
  mutating func observe<Token>(_ input: LeaderMachine<Token>.Input, highWatermark: Offset?, now: Instant) {
    guard var sample = self.sample.take(), let highWatermark else { return }
    switch input {
    case .flushBegan where sample.syncStartedAt == nil:
      sample.syncStartedAt = now
      self.latencies.record(.queue, now - sample.appendedAt)
    case .flushed(let offset) where offset >= sample.endOffset && !sample.isSynced:
      sample.isSynced = true
      if let start = sample.syncStartedAt { self.latencies.record(.sync, now - start) }
    case .followerFetched(let fetch) where fetch.fetchOffset >= sample.endOffset:
      guard let read = sample.reads.removeValue(forKey: fetch.node) else { break }
      self.latencies.record(.fetch, read - sample.appendedAt)
      self.latencies.record(.followerSync, now - read)
    default: break
    }
    if highWatermark >= sample.endOffset { self.latencies.record(.total, now - sample.startedAt) } else { self.sample = sample }
  }
}
