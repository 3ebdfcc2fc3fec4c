import Base
import FoundationEssentials
import JSON
import KafkaClient
import Schemas

/// The records of one response of the console, as `apus consume --json` writes them, but bounded in size.
struct RecordPage {
  /// A longer key, value or header is cut.
  private static let textByteCountMax: Int = 64 << 10
  private static let byteCountMax: Int = 8 << 20

  private(set) var records: [JSONValue] = []
  private var byteCount: Int = 0
  private let limit: Int

  init(limit: Int) { self.limit = limit }

  var isFull: Bool { self.records.count >= self.limit || self.byteCount > Self.byteCountMax }

  /// Returns whether it takes more.
  mutating func add(_ record: StoredRecord) -> Bool {
    var headers: [JSONValue] = []
    record.forEachHeader { name, value in headers += [self.text(name), self.text(value)] }
    var members: [(String, JSONValue)] = [
      ("topic", .string(record.partition.topic)), ("partition", .integer(Int64(record.partition.partition))),
      ("offset", .integer(record.offset)), ("tstype", .string(record.isLogAppendTime ? "logappend" : "create")),
      ("ts", .integer(record.timestamp)), ("headers", .array(headers)),
    ]
    for (name, bytes, part) in [("key", record.key, record.decoded?.pointee.key), ("payload", record.value, record.decoded?.pointee.value)]
    {
      // Decoded JSON is text too, because a browser would round its long numbers.
      members.append((name, self.text(bytes)))
      if let tag = part?.tag { members.append((name + "SchemaId", .string(tag.description))) }
      if let error = part?.error { members.append((name + "Error", .string(error))) }
      guard let bytes else { continue }
      if bytes.count > Self.textByteCountMax { members.append((name + "ByteCount", .integer(Int64(bytes.count)))) }
      if String(validating: bytes, as: UTF8.self) == nil {
        members.append(
          (name == "key" ? "keyBase64" : "valueBase64", .string(Data(bytes.prefix(Self.textByteCountMax)).base64EncodedString())))
      }
    }
    self.records.append(.object(members))
    return !self.isFull
  }

  private mutating func text(_ bytes: UnsafeRawBufferPointer?) -> JSONValue {
    // Empty headers take memory too.
    self.byteCount += max(32, min(bytes?.count ?? 0, Self.textByteCountMax))
    return bytes.map { .string(String(decoding: $0.prefix(Self.textByteCountMax), as: UTF8.self)) } ?? .null
  }
}
