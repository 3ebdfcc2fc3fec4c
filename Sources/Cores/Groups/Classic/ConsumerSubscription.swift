import Model

/// What a consumer of the classic protocol says when it joins: Kafka's `ConsumerProtocolSubscription`.
struct ConsumerSubscription: Hashable, Sendable {
  /// The protocol type of consumers.
  static var protocolType: String { "consumer" }

  var topics: [String] = []
  /// What the member keeps while others join (KIP-429). Nil in version 0, whose consumers keep nothing.
  var owned: [TopicPartition]?

  /// Nil if the bytes are none. The version comes first, then the topics, in all versions alike.
  init?(reading bytes: [UInt8]) {
    var reader = ByteReader(bytes)
    guard let version = reader.integer(2), let count = reader.integer(4), count <= bytes.count / 2 else { return nil }
    for _ in 0..<count {
      guard let topic = reader.text() else { return nil }
      self.topics.append(topic)
    }
    if version >= 1, reader.skipBytes() { self.owned = reader.partitions() }
  }
}

/// What a consumer of the classic protocol is told to read: Kafka's `ConsumerProtocolAssignment`, version 0.
enum ConsumerAssignment {
  static func read(_ bytes: [UInt8]) -> [TopicPartition] {
    var reader = ByteReader(bytes)
    return reader.integer(2) == nil ? [] : reader.partitions() ?? []
  }

  /// Whether it is partitions and nothing else. What an assignor adds, as that of Kafka Streams does, a coordinator could not give.
  static func isPlain(_ bytes: [UInt8]) -> Bool {
    var reader = ByteReader(bytes)
    guard reader.integer(2) != nil, reader.partitions() != nil, let userByteCount = reader.integer(4) else { return bytes.isEmpty }
    return userByteCount == 0 || userByteCount == 0xFFFF_FFFF
  }

  /// - Parameter partitions: in their order.
  static func write(_ partitions: [TopicPartition]) -> [UInt8] {
    let topics = partitions.byTopic
    var bytes: [UInt8] = [0, 0]
    func append(_ value: Int, _ byteCount: Int) {
      for place in (0..<byteCount).reversed() { bytes.append(UInt8(truncatingIfNeeded: value >> (8 * place))) }
    }
    append(topics.count, 4)
    for topic in topics {
      append(topic.topic.utf8.count, 2)
      bytes += Array(topic.topic.utf8)
      append(topic.partitions.count, 4)
      for partition in topic.partitions { append(Int(partition), 4) }
    }
    append(-1, 4)
    return bytes
  }
}

/// Reads the numbers and texts that consumers of the classic protocol tell each other.
private struct ByteReader {
  private let bytes: [UInt8]
  private var position = 0

  init(_ bytes: [UInt8]) { self.bytes = bytes }

  /// Without a sign.
  mutating func integer(_ byteCount: Int) -> Int? {
    guard self.bytes.count - self.position >= byteCount else { return nil }
    defer { self.position += byteCount }
    return self.bytes[self.position..<self.position + byteCount].reduce(0) { $0 << 8 | Int($1) }
  }

  mutating func text() -> String? {
    guard let byteCount = self.integer(2), self.bytes.count - self.position >= byteCount else { return nil }
    defer { self.position += byteCount }
    return String(decoding: self.bytes[self.position..<self.position + byteCount], as: UTF8.self)
  }

  /// Passes over bytes with their length in front, or null.
  mutating func skipBytes() -> Bool {
    guard let byteCount = self.integer(4) else { return false }
    if byteCount == 0xFFFF_FFFF { return true }
    guard self.bytes.count - self.position >= byteCount else { return false }
    self.position += byteCount
    return true
  }

  mutating func partitions() -> [TopicPartition]? {
    guard let topicCount = self.integer(4), topicCount <= self.bytes.count else { return nil }
    var partitions: [TopicPartition] = []
    for _ in 0..<topicCount {
      guard let topic = self.text(), let count = self.integer(4), count <= (self.bytes.count - self.position) / 4 else { return nil }
      for _ in 0..<count { partitions.append(TopicPartition(topic, PartitionID(Int32(truncatingIfNeeded: self.integer(4) ?? 0)))) }
    }
    return partitions
  }
}
