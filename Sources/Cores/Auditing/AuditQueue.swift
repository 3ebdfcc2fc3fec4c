/// What waits for the disk. A kind that has used its share drops what arrives, so no caller ever waits.
public struct AuditQueue<Item: Sendable>: Sendable {
  private let byteCountMax: Int
  private var byteCounts: [AuditKind: Int] = [:]
  private var items: [Item] = []
  public private(set) var droppedCount: Int64 = 0
  /// The part of `droppedCount` that no line on disk reports yet.
  public private(set) var unreportedCount: Int64 = 0

  public init(byteCountMax: Int = 8 << 20) { self.byteCountMax = byteCountMax }

  /// The last item may exceed the share, or padding would keep a request out of the log. Returns true if a write must be scheduled.
  public mutating func add(_ item: Item, _ kind: AuditKind, byteCount: Int) -> Bool {
    guard self.byteCounts[kind, default: 0] < self.byteCountMax else {
      self.noteDropped(1)
      return false
    }
    self.byteCounts[kind, default: 0] += byteCount + 512
    self.items.append(item)
    return self.items.count == 1
  }

  public mutating func take() -> [Item] {
    defer { (self.items, self.byteCounts) = ([], [:]) }
    return self.items
  }

  public mutating func noteDropped(_ count: Int64) {
    self.droppedCount += count
    self.unreportedCount += count
  }

  public mutating func noteReported(_ count: Int64) { self.unreportedCount -= count }
}
