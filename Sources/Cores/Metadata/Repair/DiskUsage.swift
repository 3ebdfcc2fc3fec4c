import Model

/// How full the disk of one log directory is.
public struct DiskUsage: Sendable, Hashable {
  /// A replica and its size on the disk.
  public struct Replica: Sendable, Hashable {
    public var id: TopicIDPartition
    public var byteCount: Int64
    public init(_ id: TopicIDPartition, byteCount: Int64) { (self.id, self.byteCount) = (id, byteCount) }
  }

  public static var replicasMax: Int { 128 }
  public static var byteCountMax: Int64 { 1 << 55 }

  public var directory: KafkaUUID
  public var totalByteCount: Int64
  public var usableByteCount: Int64
  /// The largest, in descending order. Only of a nearly full disk.
  public var replicas: [Replica]

  public init(directory: KafkaUUID, totalByteCount: Int64, usableByteCount: Int64, replicas: [Replica] = []) {
    (self.directory, self.totalByteCount, self.usableByteCount, self.replicas) = (directory, totalByteCount, usableByteCount, replicas)
  }

  /// The bytes that fit before the disk is that full; negative if it is fuller. Only if it `isPlausible`.
  public func room(upTo percent: Int) -> Int64 { self.usableByteCount - self.totalByteCount * Int64(100 - percent) / 100 }

  public var isPlausible: Bool {
    let valid: ClosedRange<Int64> = 0...Self.byteCountMax
    return valid.contains(self.totalByteCount) && valid.contains(self.usableByteCount) && self.replicas.count <= Self.replicasMax
      && self.replicas.allSatisfy { valid.contains($0.byteCount) }
  }
}
