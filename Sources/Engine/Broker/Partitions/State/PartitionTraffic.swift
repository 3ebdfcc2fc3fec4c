import Metadata

/// What clients wrote to a partition and read from it since the last load report.
struct PartitionTraffic: Sendable {
  private var counts: LoadReport.Rates = LoadReport.Rates()

  mutating func noteProduce(byteCount: Int) {
    self.counts.bytesIn &+= Int64(byteCount)
    self.counts.requests &+= 1
  }

  mutating func noteFetch(byteCount: Int) {
    self.counts.bytesOut &+= Int64(byteCount)
    self.counts.requests &+= 1
  }

  /// Starts the next period. Nil if there was no traffic in this one.
  mutating func take() -> LoadReport.Rates? {
    let counts = exchange(&self.counts, with: LoadReport.Rates())
    return counts.requests == 0 ? nil : counts
  }
}
