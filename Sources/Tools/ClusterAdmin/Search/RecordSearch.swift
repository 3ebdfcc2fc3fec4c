import KafkaClient
import Model
import Records

/// Reads spans of partitions, one batch at a time, and passes on the records that match. It keeps no records itself.
package struct RecordSearch {
  /// What is left. A search can be continued from here.
  package private(set) var spans: [KafkaClient.TopicPartition: SearchSpan]
  /// Offsets, which include transaction markers and the gaps of compaction.
  package private(set) var searchedCount: Int64 = 0
  /// If set, each partition ends this many offsets after its first match.
  var offsetCountMax: Int64?
  private let filter: RecordFilter
  private let range: SearchRange
  private let consumer: KafkaConsumer

  /// - Parameter consumer: with `offsetReset = .earliest`, so that retention can overtake the search.
  package init(_ spans: [KafkaClient.TopicPartition: SearchSpan], of range: SearchRange, for filter: RecordFilter, consumer: KafkaConsumer)
  {
    (self.spans, self.range, self.filter, self.consumer) = (spans, range, filter, consumer)
    consumer.assign(spans.mapValues { .offset($0.next) })
  }

  package var remainingCount: Int64 { self.spans.values.reduce(0) { $0 &+ $1.count } }

  /// Nil when all is searched, the consumer is closed or the task is cancelled.
  package func nextEvent() async throws(KafkaError) -> ConsumerEvent? {
    let event: ConsumerEvent? = self.spans.isEmpty || Task.isCancelled ? nil : try await self.consumer.next()
    if case .batch(let batch)? = event { try await self.filter.prepare(batch) }
    return event
  }

  /// Once `found` returns false, the search must not go on with this consumer.
  package mutating func search(_ event: ConsumerEvent, found: (StoredRecord) -> Bool) throws(KafkaError) {
    switch event {
    case .endOfPartition(let partition, _): if let span = self.spans[partition] { self.advance(partition, span, to: span.end) }
    case .batch(let batch):
      guard var span = self.spans[batch.partition] else { return }
      var next: Int64 = batch.lastOffset + 1
      if span.end < span.limit, try self.hasEarlyRecord(batch) { span.extend(past: next) }
      try self.filter.forEachMatch(in: batch) { [range = self.range, offsetCountMax = self.offsetCountMax] record in
        if record.offset >= span.end { return false }
        if record.offset < span.next || !range.includes(time: record.timestamp) { return true }
        if let offsetCountMax, offsetCountMax < span.limit - record.offset {
          span.limit = record.offset + offsetCountMax
          span.end = min(span.end, span.limit)
        }
        if found(record) { return true }
        next = record.offset + 1
        return false
      }
      self.advance(batch.partition, span, to: next)
    }
  }

  private func hasEarlyRecord(_ batch: ConsumedBatch) throws(KafkaError) -> Bool {
    let endTime: Int64 = self.range.endTime ?? .max
    var isFound: Bool = batch.view.header.maxTimestamp.rawValue < endTime
    if isFound { return true }
    try batch.forEachRaw { _, timestamp, _, _ in
      isFound = timestamp < endTime
      return !isFound
    }
    return isFound
  }

  private mutating func advance(_ partition: KafkaClient.TopicPartition, _ old: SearchSpan, to offset: Int64) {
    var span: SearchSpan = old
    span.next = max(old.next, min(offset, old.end))
    self.searchedCount &+= span.next - old.next
    self.spans[partition] = span.count > 0 ? span : nil
    if span.count == 0 { self.consumer.unassign(partition) }
  }
}
