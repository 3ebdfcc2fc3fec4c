import KafkaClient
import Metadata
import Model

/// What the metadata log told so far, kept from one question to the next, so that each reads only what is new.
actor ClusterChronicle {
  /// Older ones are forgotten.
  private static let entriesMax = 200_000

  private var tail: MetadataLogTail
  private var entries: [ClusterHistory.Entry] = []

  init(_ admin: KafkaAdmin) { self.tail = MetadataLogTail(admin) }

  /// Gives `body` the state now, and all that is remembered of how it came about.
  func read<Value: Sendable>(
    _ body: @Sendable (ClusterHistory, [ClusterHistory.Entry]) throws -> Value
  ) async throws -> Value {
    // Two who ask at one time read the same twice, and the history passes over what it has seen.
    var (tail, new) = (self.tail, [ClusterHistory.Entry]())
    try await tail.catchUp { new.append($0) }
    if tail.history.endOffset > self.tail.history.endOffset || self.tail.history.endOffset == 0 {
      let known = self.entries.last?.place.offset ?? -1
      self.entries += new.filter { $0.place.offset > known }
      if self.entries.count > Self.entriesMax { self.entries.removeFirst(self.entries.count - Self.entriesMax / 2) }
      self.tail = tail
    }
    return try body(self.tail.history, self.entries)
  }
}
