import Environment
import NIOCore

/// Closes a connection that is sending a file region whose end a truncation has taken. NIO would try to send it forever.
///
/// Confined to the connection's event loop. One timer serves all regions, because most are sent at once.
final class RegionWatch: @unchecked Sendable {
  private static var interval: TimeAmount { .milliseconds(250) }
  /// In the order in which they are sent.
  private var regions: CircularBuffer<(file: any DiskFile, end: Int64)> = CircularBuffer(initialCapacity: 1)
  private var isScheduled: Bool = false

  func add(_ file: any DiskFile, end: Int64, on channel: any Channel) {
    self.regions.append((file, end))
    if !self.isScheduled { self.schedule(on: channel) }
  }

  /// The first region was written or dropped.
  func removeFirst() { self.regions.removeFirst() }

  private func schedule(on channel: any Channel) {
    self.isScheduled = true
    channel.eventLoop.scheduleTask(in: Self.interval) {
      self.isScheduled = false
      guard let (file, end) = self.regions.first else { return }
      if let size = try? file.byteCount(), size < end { channel.close(promise: nil) } else { self.schedule(on: channel) }
    }
  }
}
