import Base
import CommandSupport
import JSON
import Synchronization

/// Holds what is written against what readers get meanwhile. A batch's way to a reader counts from the moment it was due to be sent.
package final class LiveReading: Sendable {
  private struct Place: Hashable {
    var partition: Int32
    /// Of its first record.
    var offset: Int64
  }
  /// The acknowledgement and the readers' copies come in any order.
  private struct Batch {
    var due: Instant?
    var arrivals: [Instant] = []
  }
  private struct State {
    /// Those not yet seen by everybody.
    var batches: [Place: Batch] = [:]
    /// Behind the last acknowledged record.
    var ends: [Int32: Int64] = [:]
    var writingEnded: Instant?
    var lastArrival = Instant.origin
    var latency = LatencyHistogram()
  }
  /// How long readers may take to catch up once nothing more is written.
  private static let patience = Duration.seconds(30)

  let readerCount: Int
  private let state = Mutex(State())

  package init(readerCount: Int) { self.readerCount = readerCount }

  func wrote(_ recordCount: Int, to partition: Int32, at offset: Int64, due: Instant) {
    self.state.withLock { state in
      state.ends[partition] = max(state.ends[partition] ?? 0, offset + Int64(recordCount))
      state.batches[Place(partition: partition, offset: offset), default: Batch()].due = due
      self.settle(Place(partition: partition, offset: offset), &state)
    }
  }

  func read(_ partition: Int32, at offset: Int64, now: Instant) {
    self.state.withLock { state in
      state.lastArrival = now
      state.batches[Place(partition: partition, offset: offset), default: Batch()].arrivals.append(now)
      self.settle(Place(partition: partition, offset: offset), &state)
    }
  }

  private func settle(_ place: Place, _ state: inout State) {
    guard let batch = state.batches[place], let due = batch.due, batch.arrivals.count == self.readerCount else { return }
    for arrival in batch.arrivals { state.latency.record(nanoseconds: (arrival - due).wholeNanoseconds) }
    state.batches[place] = nil
  }

  /// From now on readers stop where the partitions end.
  func endWriting(now: Instant) { self.state.withLock { $0.writingEnded = now } }

  enum Progress { case reading, done, late }

  /// Whether a reader that has read up to `offset` has all there will be.
  func progress(in partition: Int32, at offset: Int64, now: Instant) -> Progress {
    self.state.withLock { state in
      guard let ended = state.writingEnded else { return .reading }
      if offset >= state.ends[partition] ?? 0 { return .done }
      return now - ended > Self.patience ? .late : .reading
    }
  }

  func report(_ total: LaneResult, since start: Instant) -> LiveReport {
    self.state.withLock { state in
      LiveReport(
        readerCount: self.readerCount, records: total.records, bytes: total.bytes,
        seconds: Double((state.lastArrival - start).wholeNanoseconds) / 1e9, latency: state.latency)
    }
  }
}

/// What readers got while it was written.
struct LiveReport {
  var readerCount: Int
  /// Of all readers together.
  var records: Int
  var bytes: Int
  var seconds: Double
  /// From the moment a batch was due to be sent to its arrival at a reader.
  var latency: LatencyHistogram

  var line: String {
    """
      end to end    p50 \(Readable.fixed(self.latency.percentile(50), 3))  p99 \(Readable.fixed(self.latency.percentile(99), 3))  \
    p99.9 \(Readable.fixed(self.latency.percentile(99.9), 3))  max \(Readable.fixed(self.latency.maxMilliseconds, 3)) ms  \
    (\(Readable.count(self.records)) records to \(self.readerCount) readers)
    """
  }

  var json: JSONValue {
    func rounded(_ value: Double) -> JSONValue { .number((value * 1e6).rounded() / 1e6) }
    return .object([
      ("readers", .integer(Int64(self.readerCount))), ("records", .integer(Int64(self.records))), ("bytes", .integer(Int64(self.bytes))),
      ("seconds", rounded(self.seconds)), ("records_per_second", rounded(Double(self.records) / max(self.seconds, 1e-9))),
      ("p50_ms", rounded(self.latency.percentile(50))), ("p99_ms", rounded(self.latency.percentile(99))),
      ("p999_ms", rounded(self.latency.percentile(99.9))), ("max_ms", rounded(self.latency.maxMilliseconds)),
    ])
  }
}
