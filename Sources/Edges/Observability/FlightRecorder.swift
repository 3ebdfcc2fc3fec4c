import Model
import Synchronization

/// The last events of a process, kept as they are: they become text only when somebody wants to know.
public final class FlightRecorder<Event: Sendable>: Sendable {
  public struct Entry: Sendable {
    public var time: Timestamp
    public var event: Event
  }
  /// Shares its memory with the recorder.
  public typealias Entries = FlattenSequence<[ArraySlice<Entry>]>

  private struct State: Sendable {
    /// Oldest first. In chunks, so that neither growing nor reading copies all events under the lock.
    var chunks: [ArraySlice<Entry>] = []
    var count: Int = 0
  }
  private static var chunkSize: Int { 128 }
  private let capacity: Int
  private let state = Mutex(State())

  public init(capacity: Int) { self.capacity = max(1, capacity) }

  public func record(_ event: Event, at time: Timestamp) {
    let entry = Entry(time: time, event: event)
    // What it replaces is released after unlocking.
    let gone = self.state.withLock { state -> ArraySlice<Entry>? in
      if state.chunks.last?.endIndex ?? Self.chunkSize == Self.chunkSize { state.chunks.append([]) }
      state.chunks[state.chunks.count - 1].append(entry)
      if state.count < self.capacity { state.count += 1 } else { state.chunks[0] = state.chunks[0].dropFirst() }
      return state.chunks[0].isEmpty ? state.chunks.removeFirst() : nil
    }
    _ = gone
  }

  /// In their order.
  public var entries: Entries { self.state.withLock { $0.chunks }.joined() }

  /// The same after a crash; nothing if it was the thread that holds the recorder, which will not let go of it any more.
  public var entriesOfCrash: Entries { (self.state.withLockIfAvailable { $0.chunks } ?? []).joined() }
}
